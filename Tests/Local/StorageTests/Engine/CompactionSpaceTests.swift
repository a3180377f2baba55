import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Storage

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
            var definition = EngineChange.definition
            definition.options.compaction = [
                "class": "UnifiedCompactionStrategy", "target_sstable_size": "50000B", "min_sstable_size": "300B",
                "sstable_growth": "0", "scaling_parameters": "L10",
            ]
            let test = try await EngineUnderTest.open(options, host: host, tables: [definition])
            let table = try #require(test.engine.shards[0].table(EngineChange.table))
            try await test.engine.setCompactedByItself(false, tables: [EngineChange.table])
            for _ in 0..<2 {
                let older = table.sstables.map(\.generation)
                for _ in 0..<Self.keyCount {
                    let key = (0..<200).map { _ in UInt8(truncatingIfNeeded: host.entropy.next()) }
                    try await test.write(
                        EngineChange(
                            key: key,
                            kind: .insert(row: 1, value: 1, ttl: 0), timestamp: 10, nowSeconds: 1_000))
                }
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
        try onNearlyFullDisk(snapshots: true) { test, _, disk in
            do {
                try await test.engine.compact(table: EngineChange.table)
                Issue.record("compacted without room")
            } catch StorageError.outOfSpace(let reason) { #expect(reason.contains("compaction needs")) }
            #expect(disk.usedByteCount < disk.faults.capacityByteCount ?? 0)
        }
    }

    @Test func aCleanupFreesTheSpaceOfEachSSTableInTurn() throws {
        try onNearlyFullDisk { test, table, _ in
            // Leaves out a sixteenth of each 256th of the ring.
            let runs = (0..<256 as Range<UInt64>).map { Token(ordinal: $0 << 56)...Token(ordinal: $0 << 56 | 15 << 52) }
            let before = table.sstables.count
            await table.shard.setOwned(TokenRanges(runs), of: table)
            let cleanedCount = try await table.shard.clean(table)
            #expect(cleanedCount == before)
        }
    }

    @Test(arguments: [false, true]) func aPostponedCompactionIsForgottenWhenItIsNoLongerNeeded(truncates: Bool) throws {
        try onNearlyFullDisk { test, table, disk in
            disk.faults.capacityByteCount = nil
            table.postponed = .outOfSpace("full")
            if truncates {
                try await table.shard.truncate(table, isDropped: false)
            } else {
                try await test.engine.compact(table: EngineChange.table)
            }
            #expect(table.postponed == nil)
        }
    }
}
