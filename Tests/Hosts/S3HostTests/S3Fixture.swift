import Environment
import Synchronization
import SystemHost
import Testing

@testable import S3Host

/// A clock that records sleeps instead of waiting, and stands still unless it is given a step.
final class SteppedTime: TimeSource {
    let sleeps = Mutex<[Duration]>([])
    /// How far each reading advances the clock.
    let stepSeconds = Atomic<UInt64>(0)
    let wallOffsetSeconds = Atomic<Int64>(0)
    var wallMicroseconds: Int64 { (1_369_353_600 + wallOffsetSeconds.load(ordering: .relaxed)) * 1_000_000 }
    private let seconds = Atomic<UInt64>(0)

    var monotonicNanoseconds: UInt64 {
        seconds.add(stepSeconds.load(ordering: .relaxed), ordering: .relaxed).newValue * 1_000_000_000
    }

    func sleep(for duration: Duration) async throws(CancellationError) {
        stepSeconds.store(0, ordering: .relaxed)
        sleeps.withLock { $0.append(duration) }
    }
}

/// A loopback server, a client for it, and a temporary folder that is the client's home.
struct S3Fixture: Sendable {
    static let keys = ["access_key_id": "KEYID", "secret_access_key": "SECRET", "session_token": "TOKEN"]

    let host: Host
    let folder: String
    let server: LoopbackServer
    let time: SteppedTime
    var service: S3Service
    let url: String

    static func run(_ body: (S3Fixture) async throws -> Void) async throws {
        let system = OperatingSystem(loopCount: 1)
        let (host, server, time) = (system.host, LoopbackServer(), SteppedTime())
        let folder: String = try TemporaryDirectory.create()
        do {
            try await host.disk.createDirectory(folder + "/.aws")
            let address = SocketAddress(host: [127, 0, 0, 1], port: 0)
            let listener = try await host.network.listen(at: address, on: host.loops) { _ in LoopbackConnection(server)
            }
            var service = S3Service(variables: [("HOME", folder)], time: time, entropy: host.entropy)
            // The first load initialises libcurl. The second gives this test its own connections.
            let library = try #require(CurlLibrary.system.flatMap { _ in CurlLibrary(names: ["libcurl.so.4"]) })
            service.loadLibrary = { library }
            let url = "http://127.0.0.1:\(listener.address.port)"
            try await body(
                S3Fixture(host: host, folder: folder, server: server, time: time, service: service, url: url))
        } catch { Issue.record(error) }
        await TemporaryDirectory.remove(folder, on: host.disk)
        await system.shutdown()
    }

    func open(_ settings: [String: String] = keys) async throws -> any ObjectStore {
        try await service.open(bucket: "bucket", settings: settings.merging(["endpoint": url]) { $1 })
    }

    func write(_ name: String, _ text: String) throws {
        try SmallFiles.write(Array(text.utf8), to: "\(folder)/.aws/\(name)")
    }
}

/// The reason of a refusal; empty after success or any other error.
func refusal<Value>(_ body: () async throws -> Value) async -> String {
    do { _ = try await body() } catch { if case ObjectStoreError.refused(let reason) = error { return reason } }
    return ""
}

/// The reason why the store is unavailable; empty after success or any other error.
func outage<Value>(_ body: () async throws -> Value) async -> String {
    do { _ = try await body() } catch { if case ObjectStoreError.unavailable(let reason) = error { return reason } }
    return ""
}

extension ObjectStore {
    /// An unfinished upload of 8 MiB and 3 bytes, in which each byte is the number of its part.
    func uploadParts(_ key: String) async throws -> any ObjectUpload {
        let byteCount: Int = 8 << 20 + 3
        let upload = try await beginUpload(key, byteCount: byteCount)
        for (index, offset) in stride(from: 0, to: byteCount, by: upload.partByteCount).enumerated() {
            let count: Int = min(upload.partByteCount, byteCount - offset)
            try await upload.append([UInt8](repeating: UInt8(index + 1), count: count))
        }
        return upload
    }
}
