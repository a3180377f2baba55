import DataModel
import Environment
import Primitives
import SimulatedHost
import TestSupport
import Testing

@testable import CommitLog
@testable import Storage
@testable import Tables

/// Files with bytes that nobody wrote: the rest is served, merged and kept, and what is lost is never taken for absent.
@Suite struct CorruptSSTableTests {
    private static let table: UUID = EngineChange.table

    private static func options() -> StorageOptions {
        var options = StorageOptions(dataDirectory: "/var/data", commitLogDirectory: "/var/log")
        options.segmentByteCount = 64 << 10
        options.memtableByteCount = 16 << 20
        options.blockCacheByteCount = 1 << 20
        options.isAutoSnapshotEnabled = false
        return options
    }

    private static func insert(_ key: Int, at timestamp: Int64 = 10) -> EngineChange {
        EngineChange(
            key: [UInt8(key >> 8), UInt8(key & 255)], kind: .insert(row: 1, value: 200, ttl: 0),
            timestamp: timestamp, nowSeconds: 1_000)
    }

    private static func write(_ keys: Range<Int>, to test: EngineUnderTest, at timestamp: Int64 = 10) async throws {
        for key in keys { try await test.write(insert(key, at: timestamp)) }
        try await test.engine.flush()
    }

    /// What befalls the file at a path.
    private typealias Corruption = (SimulatedDisk, String) -> Void

    private static func spoilBlock(_ disk: SimulatedDisk, _ path: String) {
        disk.flipBit(3, ofByte: disk.size(of: path) / 4, in: path)
    }

    /// Writes a file of 300 partitions, changes it while no process runs, and opens the engine again.
    private func run(
        after change: Corruption,
        _ body: @escaping @Sendable (EngineUnderTest, TableStore, SimulatedDisk) async throws -> Void
    ) throws {
        let world = SimulatedWorld(seed: 11)
        let machine = world.makeHost(name: "a")
        var host: Host = machine.host
        try world.run(on: host.loops[0]) { [host] in
            let test = try await EngineUnderTest.open(CorruptSSTableTests.options(), host: host)
            try await CorruptSSTableTests.write(0..<300, to: test)
            await test.engine.close()
        }
        let path: String = try #require(machine.disk.files().first { $0.hasSuffix(".sst") })
        change(machine.disk, path)
        host = machine.restart()
        try world.run(on: host.loops[0]) { [host] in
            let test = try await EngineUnderTest.open(CorruptSSTableTests.options(), host: host)
            let table: TableStore = try #require(test.engine.shards[0].table(CorruptSSTableTests.table))
            try await body(test, table, machine.disk)
            await test.engine.close()
        }
    }

    /// How many rows can be read by themselves, and how many reads fail; a row that is not found is neither.
    private static func count(_ test: EngineUnderTest, _ keys: Range<Int> = 0..<300) async throws -> (Int, Int) {
        var (found, failed) = (0, 0)
        for key in keys {
            do {
                let row: String? = try await test.readRow(
                    key: insert(key).key, row: 1, now: test.host.time.wallSeconds)
                if row != nil { found += 1 }
            } catch StorageError.damaged { failed += 1 }
        }
        return (found, failed)
    }

    @Test func aDamagedBlockCostsNothingButItsOwnRows() throws {
        try run(after: CorruptSSTableTests.spoilBlock) { test, table, _ in
            let (found, failed) = try await CorruptSSTableTests.count(test)
            #expect(found > 250 && failed > 0 && found + failed == 300)
            // Merging goes on without the file.
            for round in 1...8 { try await CorruptSSTableTests.write(0..<20, to: test, at: Int64(round) * 100) }
            try await test.host.time.sleep(for: .seconds(5))
            #expect(table.sstables.count < 6)
            #expect(table.rangeState.corruptSSTables.count == 1 && test.engine.health.quarantinedSSTables.count == 1)
            let lost: TokenRanges = try #require(test.engine.health.quarantinedSSTables.first?.lost)
            #expect(!lost.isEmpty && lost.share < 0.2)
            #expect(try await CorruptSSTableTests.count(test, 20..<300).1 > 0)
        }
    }

    @Test func whatAFileHasLostComesBackFromOthers() throws {
        try run(after: CorruptSSTableTests.spoilBlock) { test, table, _ in
            _ = try await CorruptSSTableTests.count(test)
            try await test.waitUntilCorruptionIsExamined()
            let file: QuarantinedSSTable = try #require(test.engine.health.quarantinedSSTables.first)
            try await test.engine.heal(file) { (lost, _) throws(StorageError) in
                for key in 0..<300 where lost.contains(CorruptSSTableTests.insert(key).token) {
                    try await test.write(CorruptSSTableTests.insert(key))
                }
                return HealingProof()
            }
            let (found, failed) = try await CorruptSSTableTests.count(test)
            #expect(found == 300 && failed == 0)
            #expect(table.rangeState.corruptSSTables.isEmpty && test.engine.health.quarantinedSSTables.isEmpty)
        }
    }

    /// The damaged file hides an older row by a tombstone; the other replicas have forgotten both.
    @Test func nothingThatWasDeletedComesBack() throws {
        let world = SimulatedWorld(seed: 12)
        let machine = world.makeHost(name: "a")
        var options: StorageOptions = CorruptSSTableTests.options()
        options.isCompactionEnabled = false
        let frozen: StorageOptions = options
        let host: Host = machine.host
        try world.run(on: host.loops[0]) {
            let test = try await EngineUnderTest.open(frozen, host: host)
            try await CorruptSSTableTests.write(0..<300, to: test)
            for key in 0..<300 {
                var change: EngineChange = CorruptSSTableTests.insert(key, at: 20)
                change.kind = .deleteRow(row: 1)
                try await test.write(change)
            }
            try await test.engine.flush()
            let table: TableStore = try #require(test.engine.shards[0].table(CorruptSSTableTests.table))
            let newer: LiveSSTable = try #require(table.sstables.first)
            machine.disk.flipBit(3, ofByte: 600, in: newer.table.path)
            _ = try? await test.visible(now: host.time.wallSeconds)
            try await host.time.sleep(for: .seconds(1))
            let file: QuarantinedSSTable = try #require(test.engine.health.quarantinedSSTables.first)
            try await test.engine.heal(file) { (lost, _) throws(StorageError) in
                let now: Int64 = host.time.wallSeconds
                return HealingProof(runs: lost.runs.map { HealingProof.Run(tokens: $0, purgedBeforeSeconds: now) })
            }
            #expect(try await test.visible(now: host.time.wallSeconds).isEmpty)
        }
    }

    @Test func aFileThatIsMissingDoesNotKeepTheNodeFromStarting() throws {
        let corruption: Corruption = { disk, path in disk.deleteFile(path) }
        try run(after: corruption) { test, table, _ in
            #expect(test.engine.health.quarantinedSSTables.count == 1 && table.rangeState.lostFiles.count == 1)
            let (found, failed) = try await CorruptSSTableTests.count(test)
            #expect(found == 0 && failed == 300)
            await #expect(throws: StorageError.self) { try await test.visible(now: test.host.time.wallSeconds) }
            try await test.waitUntilCorruptionIsExamined()
            #expect(test.engine.health.quarantinedSSTables.first?.lost == TokenRanges([test.engine.shards[0].tokens]))
            try await CorruptSSTableTests.write(300..<310, to: test)
            let outcome: ScrubOutcome = try await test.engine.scrub(table: CorruptSSTableTests.table)
            #expect(outcome.corrupt.map(\.outcome) == [.lostWithDeletions])
            #expect(try await test.visible(now: test.host.time.wallSeconds).count == 10)
        }
    }

    /// The disk has the file again, as after a cable was loose.
    @Test func aFileThatTheDiskCouldNotReadForAWhileIsWholeAgainByItself() throws {
        let wearOut: Corruption = { disk, path in disk.markUnreadable(0..<disk.size(of: path), in: path) }
        let world = SimulatedWorld(seed: 13)
        let machine = world.makeHost(name: "a")
        var host: Host = machine.host
        try world.run(on: host.loops[0]) { [host] in
            let test = try await EngineUnderTest.open(CorruptSSTableTests.options(), host: host)
            try await CorruptSSTableTests.write(0..<300, to: test)
            await test.engine.close()
        }
        let path: String = try #require(machine.disk.files().first { $0.hasSuffix(".sst") })
        wearOut(machine.disk, path)
        host = machine.restart()
        try world.run(on: host.loops[0]) { [host] in
            let test = try await EngineUnderTest.open(CorruptSSTableTests.options(), host: host)
            try await test.waitUntilCorruptionIsExamined()
            #expect(try await CorruptSSTableTests.count(test).1 == 300)
            machine.disk.markUnreadable(0..<0, in: path)
            let shard: ShardStore = test.engine.shards[0]
            shard.maintenance.corruption.examineAgain(try #require(shard.table(CorruptSSTableTests.table)))
            try await test.wait(until: "the SSTable is readable again", within: .seconds(5)) {
                test.engine.health.quarantinedSSTables.isEmpty
            }
            let counted: (found: Int, failed: Int) = try await CorruptSSTableTests.count(test)
            #expect(counted == (300, 0))
            #expect(test.engine.health.quarantinedSSTables.isEmpty && test.engine.health.healedCount == 1)
            await test.engine.close()
        }
    }

    @Test func whatTheDiskCannotReadIsDamageForReadsAndMerges() throws {
        let corruption: Corruption = { disk, path in disk.markUnreadable(0..<(disk.size(of: path) / 3), in: path) }
        try run(after: corruption) { test, table, _ in
            let (found, failed) = try await CorruptSSTableTests.count(test)
            #expect(found > 0 && failed > 0 && found + failed == 300)
            for round in 1...8 { try await CorruptSSTableTests.write(0..<20, to: test, at: Int64(round) * 100) }
            try await test.host.time.sleep(for: .seconds(5))
            #expect(table.sstables.count < 6 && table.rangeState.corruptSSTables.count == 1)
            let lost: TokenRanges = try #require(test.engine.health.quarantinedSSTables.first?.lost)
            let missing: Int = (0..<300).count { lost.contains(CorruptSSTableTests.insert($0).token) }
            #expect(missing == failed)
        }
    }

    /// Each byte behind the data: root, filter, statistics, footer. Nothing is lost with any of them.
    @Test func noByteBehindTheDataCostsARow() throws {
        for offset in stride(from: 20, to: 1_100, by: 71) {
            let corruption: Corruption = { disk, path in disk.flipBit(1, ofByte: disk.size(of: path) - offset, in: path)
            }
            try run(after: corruption) { test, table, _ in
                try await test.host.time.sleep(for: .seconds(3))
                let counted: (found: Int, failed: Int) = try await CorruptSSTableTests.count(test)
                #expect(counted == (300, 0), "offset \(offset)")
                // It was written anew.
                #expect(
                    test.engine.health.quarantinedSSTables.isEmpty && table.rangeState.corruptSSTables.isEmpty,
                    "offset \(offset)")
                #expect(test.engine.health.healedCount == 1, "offset \(offset)")
            }
        }
    }

    /// Damage that comes while a file is written anew must not be left out like that which is known.
    @Test func damageThatNobodyKnewOfIsNotPassedOver() throws {
        try run(after: CorruptSSTableTests.spoilBlock) { test, table, disk in
            _ = try await CorruptSSTableTests.count(test)
            try await test.waitUntilCorruptionIsExamined()
            let file: LiveSSTable = try #require(table.sstables.first)
            let lost: TokenRanges = try #require(table.rangeState.corruptSSTables[file.generation]?.lost)
            disk.flipBit(3, ofByte: file.byteCount / 2, in: file.table.path)
            await #expect(throws: StorageError.self) {
                _ = try await readAll(
                    file.table.makeCursor(ReadCommand(partitions: .all), cache: nil, avoiding: lost))
            }
            let outcome: ScrubOutcome = try await test.engine.scrub(table: CorruptSSTableTests.table)
            #expect(outcome.corrupt.count == 1)
        }
    }

    @Test func aScrubSavesWhatCanBeReadAndSaysWhatIsLost() throws {
        try run(after: CorruptSSTableTests.spoilBlock) { test, table, _ in
            let outcome: ScrubOutcome = try await test.engine.scrub(table: CorruptSSTableTests.table)
            #expect(outcome.fileCount == 1 && outcome.corrupt.count == 1)
            let lost: TokenRanges = try #require(outcome.corrupt.first?.file.lost)
            let missing: Int = (0..<300).count { lost.contains(CorruptSSTableTests.insert($0).token) }
            #expect(missing > 0 && missing < 50)
            #expect(try await test.visible(now: test.host.time.wallSeconds).count == 300 - missing)
            #expect(table.rangeState.corruptSSTables.isEmpty)
        }
    }
}
