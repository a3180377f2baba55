import Environment
import SimulatedHost
import Testing

@testable import CommitLog
@testable import Storage

/// A commit log that is not where it was when the node ended.
@Suite struct MissingLogTests {
    private static func options(
        _ directory: String = "log", _ policy: CommitLogOptions.FailurePolicy = .stop
    ) -> StorageOptions {
        var options = StorageOptions(dataDirectory: "data", commitLogDirectory: directory)
        options.segmentByteCount = 1 << 20
        options.commitFailurePolicy = policy
        return options
    }

    /// Writes ten partitions, ends the process, and hands over the machine as it starts again.
    private func run(
        closes: Bool, _ body: @escaping @Sendable (SimulatedMachine, Host) async throws -> Void
    ) throws {
        let world = SimulatedWorld(seed: 3)
        let machine = world.makeHost(name: "a")
        var host: Host = machine.host
        try world.run(on: host.loops[0]) { [host] in
            let test = try await EngineUnderTest.open(MissingLogTests.options(), host: host)
            for number in 0..<10 {
                try await test.write(
                    EngineChange(
                        key: [UInt8(number)], kind: .insert(row: 1, value: 7, ttl: 0), timestamp: 10, nowSeconds: 1_000)
                )
            }
            if closes { await test.engine.close() }
        }
        host = machine.restart()
        try world.run(on: host.loops[0]) { [host] in try await body(machine, host) }
    }

    private static func count(_ options: StorageOptions, _ host: Host) async throws -> Int {
        let test = try await EngineUnderTest.open(options, host: host)
        let count: Int = try await test.visible(now: host.time.wallSeconds).count
        await test.engine.close()
        await host.disk.unlockDirectory(options.dataDirectory)
        return count
    }

    @Test func anotherFolderIsNoNewBeginning() throws {
        try run(closes: false) { _, host in
            let refusal: StorageError? = await #expect(throws: StorageError.self) {
                _ = try await MissingLogTests.count(MissingLogTests.options("elsewhere"), host)
            }
            guard case .damaged(_, _, let reason)? = refusal else {
                Issue.record("\(String(describing: refusal))")
                return
            }
            #expect(reason.contains("is not in elsewhere"))
            let found = try await MissingLogTests.count(MissingLogTests.options(), host)
            #expect(found == 10)
        }
    }

    @Test func segmentsThatAreGoneAreNoticed() throws {
        try run(closes: false) { machine, host in
            for path in machine.disk.files() where path.contains("commitlog-") && path.hasSuffix(".log") {
                machine.disk.deleteFile(path)
            }
            await #expect(throws: StorageError.self) {
                _ = try await MissingLogTests.count(MissingLogTests.options(), host)
            }
            let damaged = try await MissingLogTests.count(MissingLogTests.options("log", .ignore), host)
            #expect(damaged == 0)
            let again = try await MissingLogTests.count(MissingLogTests.options(), host)
            #expect(again == 0)
        }
    }

    @Test func whereItCannotBeSaidWhichSegmentsThereAreNoneGoes() throws {
        let world = SimulatedWorld(seed: 4)
        let machine = world.makeHost(name: "a")
        var host: Host = machine.host
        try world.run(on: host.loops[0]) { [host] in
            let test = try await EngineUnderTest.open(MissingLogTests.options(), host: host)
            for number in 0..<2_000 {
                try await test.write(
                    EngineChange(
                        key: [UInt8(number >> 8), UInt8(number & 255)], kind: .insert(row: 1, value: 7, ttl: 0),
                        timestamp: 10, nowSeconds: 1_000))
            }
            machine.disk.faults.failureProbability = 1
            machine.disk.faults.failingPathPart = LogLocation.fileName
            try await test.engine.flush()
            try await host.time.sleep(for: .seconds(3))
        }
        machine.disk.faults = DiskFaults()
        host = machine.restart()
        try world.run(on: host.loops[0]) { [host] in
            let found = try await MissingLogTests.count(MissingLogTests.options(), host)
            #expect(found == 2_000)
        }
    }

    @Test func aLogThatWasClosedMayGo() throws {
        try run(closes: true) { _, host in
            let found = try await MissingLogTests.count(MissingLogTests.options("elsewhere"), host)
            #expect(found == 10)
        }
    }
}
