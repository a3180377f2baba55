import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import CommitLog
@testable import Storage
@testable import Tables

/// Compactions of a table that is larger than the free disk space.
@Suite struct CompactionSpaceTests {
    private static let keyCount = 2_000

    /// Two layers of small SSTables with different rows, and free space for a third of them.
    private func onNearlyFullDisk(
        snapshots: Bool = false,
        _ body: @escaping @Sendable (EngineUnderTest, TableStore, SimulatedDisk) async throws -> Void
    ) throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a")
        let (host, disk) = (machine.host, machine.disk)
        try world.run(on: host.loops[0]) {
            var options = StorageOptions(dataDirectory: "/var/data", commitLogDirectory: "/var/log")
            (options.segmentByteCount, options.memtableByteCount) = (1 << 20, 16 << 20)
            options.isAutoSnapshotEnabled = false
            var definition = EngineChange.definition
            definition.options.compaction = [
                "class": "UnifiedCompactionStrategy", "target_sstable_size": "50000B", "min_sstable_size": "300B",
                "sstable_growth": "0", "scaling_parameters": "L10",
            ]
            let test = try await EngineUnderTest.open(options, host: host, tables: [definition])
            let table = try #require(test.engine.shards[0].table(EngineChange.table))
            try await test.engine.setAutoCompactionEnabled(false, tables: [EngineChange.table])
            for _ in 0..<2 {
                let older = table.sstables.map(\.generation)
                for _ in 0..<Self.keyCount { try await test.write(Self.insert(Self.key(host))) }
                try await test.engine.flush()
                try await table.shard.maintenance.compactor.compact(table, .compaction) { files in
                    files.filter { !older.contains($0.generation) }
                }
            }
            if snapshots { try await test.engine.snapshot(named: "kept") }
            try await host.time.sleep(for: .seconds(1))
            #expect(table.sstables.count >= 16 && table.readDepth == 2)
            disk.faults.capacityByteCount = disk.usedByteCount + table.sstables.map(\.byteCount).reduce(0, +) / 3
            try await body(test, table, disk)
        }
    }

    private static func key(_ host: Host) -> [UInt8] {
        (0..<25).flatMap { _ in withUnsafeBytes(of: host.entropy.next(), Array.init) }
    }

    private static func insert(_ key: [UInt8]) -> EngineChange {
        EngineChange(key: key, kind: .insert(row: 1, value: 1, ttl: 0), timestamp: 10, nowSeconds: 1_000)
    }

    private static func partitionCount(_ table: TableStore) -> Int {
        table.sstables.map(\.table.statistics.partitionCount).reduce(0, +)
    }

    @Test func inputsFreeTheirSpaceAsTheCompactionPassesThem() throws {
        try onNearlyFullDisk { test, table, _ in
            try await test.engine.compact(table: EngineChange.table)
            #expect(table.readDepth == 1 && Self.partitionCount(table) == 2 * Self.keyCount)
        }
    }

    /// The snapshot keeps the inputs on the disk.
    @Test func aCompactionStopsBeforeAPieceThatDoesNotFit() throws {
        try onNearlyFullDisk(snapshots: true) { test, _, _ in
            do {
                try await test.engine.compact(table: EngineChange.table)
                Issue.record("compacted without room")
            } catch StorageError.outOfSpace(let reason) { #expect(reason.contains("compaction needs")) }
        }
    }

    /// Nearly all data is in the first piece, so the later ones need next to no space, also after an interruption.
    @Test(arguments: [false, true]) func piecesAreChargedTheirOwnSize(isInterrupted: Bool) throws {
        try onNearlyFullDisk { test, table, disk in
            disk.faults.capacityByteCount = nil
            try await table.shard.truncate(table, isDropped: false)
            for _ in 0..<2 {
                for index in 0..<2_000 {
                    var key = Self.key(test.host)
                    while index % 50 != 0, Token(ofKey: key.span.bytes).ordinal >> 58 != 0 {
                        key[Int(test.host.entropy.next() % 200)] &+= 1
                    }
                    try await test.write(Self.insert(key))
                }
                try await test.engine.flush()
            }
            try await test.host.time.sleep(for: .seconds(1))
            let generations = table.sstables.map(\.generation)
            disk.faults.capacityByteCount = disk.usedByteCount + table.sstables.map(\.byteCount).reduce(0, +) * 8 / 7
            if isInterrupted {
                // A compaction does not yield while the disk is short of space.
                let capacity = disk.faults.capacityByteCount.take()
                defer { disk.faults.capacityByteCount = capacity }
                let claim = SSTableClaim(automatic: generations, of: table)
                let waiter = test.host.background.run("wait", on: table.shard.loop) {
                    await SSTableClaim(generations, of: table, .urgent).release()
                }
                #expect(
                    try await table.shard.maintenance.compactor.compact(generations, of: table, resuming: claim)
                        == .stopped)
                claim.release()
                await waiter.wait()
            }
            try await table.shard.maintenance.compactor.compact(generations, of: table)
            #expect(table.readDepth == 1 && Self.partitionCount(table) == 4_000)
        }
    }

    /// Snapshots and verification use the path of an SSTable that they hold, which a compaction opens anew after each piece.
    @Test func anInputStaysOnTheDiskWhileItIsHeld() throws {
        try onNearlyFullDisk { test, table, disk in
            disk.faults.capacityByteCount = nil
            for _ in 0..<100 { try await test.write(Self.insert(Self.key(test.host))) }
            try await test.engine.flush()
            var held = table.sstables.max { $0.generation < $1.generation }
            let name = SSTableName.file(held?.generation ?? 0)
            try await test.engine.compact(table: EngineChange.table)
            for isHeld in [true, false] {
                try await test.host.time.sleep(for: .seconds(1))
                let names = try await test.host.disk.list(table.shard.directory.folder)
                #expect(names.contains(name) == isHeld)
                withExtendedLifetime(held) {}
                held = nil
            }
        }
    }

    @Test func repeatedCompactionsKeepTheSizeOfSSTables() throws {
        try onNearlyFullDisk { test, table, disk in
            disk.faults.capacityByteCount = nil
            var counts: [Int] = []
            for _ in 0..<3 {
                try await test.engine.compact(table: EngineChange.table)
                counts.append(table.sstables.count)
            }
            #expect(counts == [16, 16, 16])
        }
    }

    /// A reader holds a replaced SSTable, so the compaction waits for its space.
    @Test(arguments: [false, true]) func aCompactionThatWaitsForSpaceCanBeCancelled(truncates: Bool) throws {
        try onNearlyFullDisk { test, table, disk in
            let (held, compactor) = (table.sstables[0], table.shard.maintenance.compactor)
            try await compactor.drop([held], of: table)
            disk.faults.capacityByteCount = disk.usedByteCount + 20_000
            let generations = table.sstables.map(\.generation)
            let work = LoopWork("compact", on: table.shard.loop, of: test.host) {
                try await compactor.compact(generations, of: table, isAutomatic: true)
            }
            try await test.host.time.sleep(for: .seconds(1))
            if truncates {
                try await table.shard.truncate(table, isDropped: false)
            } else {
                disk.faults.capacityByteCount = nil
                await test.engine.close()
            }
            await #expect(throws: StorageError.cancelled) { try await work.value() }
            withExtendedLifetime(held) {}
        }
    }

    /// One shard's part would fit, but its space would not return.
    @Test func sstablesThatShardsShareAreChargedInFull() throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a", loopCount: 4)
        var options = StorageOptions(dataDirectory: "/var/data", commitLogDirectory: "/var/log")
        (options.segmentByteCount, options.isCompactionEnabled) = (1 << 20, false)
        let (first, disk) = (EngineTests.limited(machine.host, 1), machine.disk)
        try world.run(on: first.loops[0]) { [options] in
            let test = try await EngineUnderTest.open(options, host: first)
            for _ in 0..<2 {
                for _ in 0..<500 { try await test.write(Self.insert(Self.key(first))) }
                try await test.engine.flush()
            }
            await test.engine.close()
        }
        machine.kill()
        let host = machine.restart()
        try world.run(on: host.loops[0]) { [options] in
            let test = try await EngineUnderTest.open(options, host: host)
            let table = try #require(test.engine.shards[0].table(EngineChange.table))
            disk.faults.capacityByteCount = disk.usedByteCount + table.sstables.map(\.byteCount).reduce(0, +) / 2
            await #expect(throws: StorageError.self) {
                try await table.shard.maintenance.compactor.compact(table.sstables.map(\.generation), of: table)
            }
            #expect(table.readDepth == 2)
        }
    }

    @Test func aCompactionThatFailsAtAnyStepOfAPieceLeavesNoTemporaryFile() throws {
        try onNearlyFullDisk { _, table, disk in
            var failureCount = 0
            (disk.faults.failingPathPart, disk.faults.failsAsFull) = (FileSuffix.temporary, true)
            for step in 0..<30 {
                disk.faults.failingOperation = disk.operationCount + step
                do {
                    try await table.shard.maintenance.compactor.compact(table, .compaction) { $0 }
                } catch {
                    failureCount += 1
                }
                #expect(!disk.files().contains { $0.hasSuffix(".sst" + FileSuffix.temporary) })
                // Creating, writing, syncing and renaming have failed by now.
                if failureCount == 6 { break }
            }
            #expect(failureCount >= 4)
        }
    }

    @Test func aCleanupFreesTheSpaceOfEachSSTableInTurn() throws {
        try onNearlyFullDisk { test, table, _ in
            // Leaves out a sixteenth of each 256th of the ring.
            let runs = (0..<256 as Range<UInt64>).map { Token(ordinal: $0 << 56)...Token(ordinal: $0 << 56 | 15 << 52) }
            let before = table.sstables.count
            let foreign = TokenRanges.all.subtracting(TokenRanges(runs))
            try await ShardRanges(table.shard).apply(.discarded, to: foreign, of: [table])
            let cleanedCount = try await table.shard.clean(table)
            #expect(cleanedCount == before)
        }
    }

    @Test(arguments: [false, true]) func aPostponedCompactionIsForgottenWhenItIsNoLongerNeeded(truncates: Bool) throws {
        try onNearlyFullDisk { test, table, disk in
            disk.faults.capacityByteCount = nil
            table.compaction.recordFailure(.outOfSpace("full"))
            if truncates {
                try await table.shard.truncate(table, isDropped: false)
            } else {
                try await test.engine.compact(table: EngineChange.table)
            }
            #expect(table.compaction.failure == nil)
        }
    }
}
