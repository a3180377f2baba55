import Environment
import Glibc
import SystemHost

/// `martlet-engine FOLDER NAME=NUMBER…`: carries out the parts of work that standard input names, on Martlet's storage
/// engine, and answers each with a line of JSON. `Benchmarks/peers` drives it, beside the same program on RocksDB.
///
/// `main` is synchronous because callgrind follows such a program more reliably.
@main
enum EngineProgram {
    static func main() {
        guard let settings = EngineSettings(CommandLine.arguments) else {
            _ = Terminal.write("usage: martlet-engine FOLDER NAME=NUMBER…\n", to: .error)
            exit(64)
        }
        let system = OperatingSystem(loopCount: 1, diskThreadCount: 4)
        let host: Host = system.host
        let peer = EnginePeer(settings, host: host)
        while let line = readLine() {
            guard let order = EngineOrder(line) else {
                _ = Terminal.write("martlet-engine: this is no order: \(line)\n", to: .error)
                exit(64)
            }
            waitForWork(on: host) { CurrentProcess.print(try await carryOut(order, peer)) }
        }
        waitForWork(on: host) { await peer.close() }
        exit(0)
    }

    /// Runs `body` on the loop and blocks until it has ended.
    private static func waitForWork(on host: Host, _ body: @escaping @Sendable () async throws -> Void) {
        let end = UnsafeMutablePointer<sem_t>.allocate(capacity: 1)
        sem_init(end, 0, 0)
        let place = UInt(bitPattern: end)
        host.background.run("measure", on: host.loops[0]) {
            do {
                try await body()
            } catch {
                _ = Terminal.write("martlet-engine: \(error)\n", to: .error)
                exit(1)
            }
            if let end = UnsafeMutablePointer<sem_t>(bitPattern: place) { sem_post(end) }
        }
        while sem_wait(end) != 0 {}
        end.deallocate()
    }

    private static func carryOut(_ order: EngineOrder, _ peer: EnginePeer) async throws -> String {
        try await peer.open(cacheByteCount: order.cacheByteCount)
        if order.isWarm { try await peer.warm(ofRuns: order.part.isOfRuns) }
        peer.rowByteCount = 0
        peer.checksum = 0
        let before = Usage()
        try await peer.run(order)
        let done = Usage()
        try await peer.settle(isFlushed: order.isLast)
        let after = Usage()
        let files: (count: Int, byteCount: Int) = try await peer.files(ofRuns: order.part.isOfRuns)
        let fields: [(String, String)] = [
            ("engine", "\"martlet\""), ("part", "\"\(order.part.rawValue)\""), ("requests", "\(order.requests.count)"),
            ("seconds", "\(done.seconds - before.seconds)"),
            ("settled_seconds", "\(after.seconds - before.seconds)"),
            ("user_seconds", "\(after.userSeconds - before.userSeconds)"),
            ("system_seconds", "\(after.systemSeconds - before.systemSeconds)"),
            ("written_bytes", "\(after.writtenByteCount - before.writtenByteCount)"),
            ("read_bytes", "\(after.readByteCount - before.readByteCount)"), ("row_bytes", "\(peer.rowByteCount)"),
            ("checksum", "\"\(String(peer.checksum, radix: 16))\""), ("files", "\(files.count)"),
            ("table_bytes", "\(files.byteCount)"),
        ]
        return "{" + fields.map { "\"\($0.0)\":\($0.1)" }.joined(separator: ",") + "}"
    }
}
