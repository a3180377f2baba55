import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import CommitLog
@testable import Storage

/// A commit log with bytes that nobody wrote, or that the disk cannot read.
@Suite struct DamagedLogTests {
    private static let options: StorageOptions = {
        var options = StorageOptions(dataDirectory: "/var/data", commitLogDirectory: "/var/log")
        options.segmentByteCount = 64 << 10
        options.memtableByteCount = 16 << 20
        options.isAutoSnapshotEnabled = false
        return options
    }()

    private static func insert(_ key: UInt8) -> EngineChange {
        EngineChange(
            key: [key], kind: .insert(row: 1, value: 200, ttl: 0), timestamp: 10, nowSeconds: 1_000)
    }

    /// Writes 100 rows into the log and none into files, has the process die, and changes what the log has of some of
    /// them.
    private func world(
        isFilling: Bool = false, _ change: (SimulatedDisk, String) -> Void
    ) throws -> (SimulatedWorld, SimulatedMachine, Host) {
        let world = SimulatedWorld(seed: 31)
        let machine = world.makeHost(name: "a")
        let host: Host = machine.host
        try world.run(on: host.loops[0]) {
            let test = try await EngineUnderTest.open(DamagedLogTests.options, host: host)
            if isFilling {
                try await test.engine.setManifestFormat(.records)
                let shard = test.engine.shards[0]
                try await test.engine.markIncomplete(
                    TokenRanges([shard.tokens]), tables: Array(shard.tableIDs), .unstreamed)
            }
            for key in 0..<UInt8(100) { try await test.write(DamagedLogTests.insert(key)) }
        }
        machine.kill()
        let path: String = try #require(
            machine.disk.files(under: "/var/log").first { machine.disk.size(of: $0) > 8_192 })
        change(machine.disk, path)
        return (world, machine, machine.restart())
    }

    private static func count(_ test: EngineUnderTest) async throws -> (found: Int, failed: Int) {
        var (found, failed) = (0, 0)
        for key in 0..<UInt8(100) {
            do {
                let row: String? = try await test.readRow(
                    key: insert(key).key, row: 1, now: test.host.time.wallSeconds)
                if row != nil { found += 1 }
            } catch StorageError.damaged { failed += 1 }
        }
        return (found, failed)
    }

    @Test(arguments: [true, false])
    func whatALogHasLostIsNotTakenForAbsentUntilOthersHaveBroughtItBack(isBitFlipped: Bool) throws {
        let (world, machine, first): (SimulatedWorld, SimulatedMachine, Host) = try world { disk, path in
            if isBitFlipped {
                disk.flipBit(1, ofByte: 4_500, in: path)
            } else {
                disk.markUnreadable(4_096..<8_192, in: path)
            }
        }
        try world.run(on: first.loops[0]) {
            let test = try await EngineUnderTest.open(DamagedLogTests.options, host: first, logLoss: .healable)
            let counted: (found: Int, failed: Int) = try await DamagedLogTests.count(test)
            #expect(counted == (0, 100))
        }
        // The log is gone by now; what it has lost is not forgotten.
        machine.kill()
        let second: Host = machine.restart()
        try world.run(on: second.loops[0]) {
            let test = try await EngineUnderTest.open(DamagedLogTests.options, host: second)
            try await test.waitUntilCorruptionIsExamined()
            let file: QuarantinedSSTable = try #require(test.engine.health.quarantinedSSTables.first)
            #expect(file.lost == .wholeRing)
            try await test.engine.heal(file) { (_, _) throws(StorageError) in
                for key in 0..<UInt8(50) { try await test.write(DamagedLogTests.insert(key)) }
                return HealingProof()
            }
            // What was whole of the log is there too.
            let counted: (found: Int, failed: Int) = try await DamagedLogTests.count(test)
            #expect(counted.failed == 0 && counted.found >= 50)
            #expect(test.engine.health.quarantinedSSTables.isEmpty)
            await test.engine.close()
        }
    }

    @Test func aLossIsRecordedInRangesThatAreStillBeingFilled() throws {
        let (world, _, host) = try world(isFilling: true) { disk, path in disk.flipBit(1, ofByte: 4_500, in: path) }
        try world.run(on: host.loops[0]) {
            let test = try await EngineUnderTest.open(DamagedLogTests.options, host: host, logLoss: .healable)
            try await host.time.sleep(for: .seconds(1))
            #expect(Set(test.engine.health.quarantinedSSTables.map { $0.kind }) == [.lost])
        }
    }

    @Test func ignoringTheDamageLeavesReplicatedTablesIncomplete() throws {
        let (world, _, host): (SimulatedWorld, SimulatedMachine, Host) = try world { disk, path in disk.deleteFile(path)
        }
        try world.run(on: host.loops[0]) {
            var options: StorageOptions = DamagedLogTests.options
            options.commitFailurePolicy = .ignore
            let test = try await EngineUnderTest.open(options, host: host, logLoss: .healable)
            let counted: (found: Int, failed: Int) = try await DamagedLogTests.count(test)
            #expect(counted == (0, 100))
            #expect(test.engine.health.incompleteTables == ["ks.t"])
        }
    }

    @Test(arguments: [0, 100, 4_096, 9_000]) func aSegmentThatIsCutShortIsALoss(byteCount: Int) throws {
        let (world, _, host): (SimulatedWorld, SimulatedMachine, Host) = try world { disk, path in
            let start: [UInt8] = Array(disk.contents(of: path)?.prefix(byteCount) ?? [])
            disk.deleteFile(path)
            disk.putFile(start, at: path)
        }
        try world.run(on: host.loops[0]) {
            let test = try await EngineUnderTest.open(DamagedLogTests.options, host: host, logLoss: .healable)
            #expect(test.engine.health.incompleteTables == ["ks.t"])
        }
    }

    @Test func whatNobodyElseHasIsForAnOperatorToGiveUp() throws {
        let (world, _, host): (SimulatedWorld, SimulatedMachine, Host) = try world { disk, path in
            disk.markUnreadable(4_096..<8_192, in: path)
        }
        try world.run(on: host.loops[0]) {
            do {
                _ = try await EngineUnderTest.open(DamagedLogTests.options, host: host, logLoss: .final)
                Issue.record("the node has started")
            } catch StorageError.damaged(let path, _, _) {
                #expect(path.hasPrefix("/var/log/"))
            }
        }
    }
}
