import DataModel
import Environment
import SimulatedHost
import Testing

@testable import Storage

/// A snapshot keeps the inputs of compactions, so their copies must not take the space of writes.
@Suite struct SnapshotSpaceTests {
    @Test(arguments: ["compact", "scrub", "upgradesstables"])
    func aCommandThatWouldFillTheDiskNamesTheSnapshot(command: String) throws {
        try TightDiskTests.run(shardCount: 2, diskByteCount: 48 << 20) { node in
            let id = node.definition.id
            for key in 0..<1_700 { try await node.write(key) }
            try await node.engine.snapshot(named: "nightly")
            do throws(StorageError) {
                switch command {
                case "compact": try await node.engine.compact(table: id)
                case "scrub": _ = try await node.engine.scrub(table: id)
                default: _ = try await node.engine.rewrite(table: id, onlyOlderFormats: false, as: .upgrade)
                }
                Issue.record("There is no room for a second copy.")
            } catch {
                #expect(error.description.contains("snapshots/nightly"))
            }
            for key in 1_700..<1_850 { try await node.write(key) }
            #expect(node.engine.health.count(of: .refusal) == 0)
        }
    }

    @Test func theStrategyLeavesKeptSSTablesAloneUntilTheSnapshotIsCleared() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: 48 << 20) { node in
            let table = try #require(node.engine.shards[0].table(node.definition.id))
            try await node.engine.setAutoCompactionEnabled(false, tables: [table.id])
            for run in 0..<4 { try await node.writeSSTable(of: run * 450..<(run + 1) * 450) }
            try await node.engine.snapshot(named: "nightly")
            try await node.engine.setAutoCompactionEnabled(true, tables: [table.id])
            for key in 1_800..<2_000 {
                try await node.write(key)
                guard key % 10 == 9 else { continue }
                try await node.engine.flush()
                try await node.host.time.sleep(for: .seconds(10))
            }
            #expect(node.engine.health.count(of: .refusal) == 0 && table.compaction.failure == nil)
            #expect((4..<PendingCompactions.urgentDepth).contains(table.readDepth))
            let depth = table.readDepth
            try await node.engine.remove(node.engine.snapshots())
            try await node.host.time.sleep(for: .seconds(300))
            #expect(table.readDepth < depth && table.compaction.keptBySnapshots.isEmpty)
        }
    }

    /// An input that spans all tokens ends only with the last piece.
    @Test(arguments: [false, true]) func aSnapshotDuringACompactionStopsItAboveTheFloor(areInputsPieces: Bool) throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: nil) { node in
            let table = try #require(node.engine.shards[0].table(node.definition.id))
            try await node.engine.setAutoCompactionEnabled(false, tables: [table.id])
            for run in 0..<4 { try await node.writeSSTable(of: run * 250..<(run + 1) * 250) }
            try await node.host.time.sleep(for: .seconds(5))
            node.disk.faults.capacityByteCount = node.disk.usedByteCount + (areInputsPieces ? 12 : 18) << 20
            if areInputsPieces { try await node.engine.compact(table: table.id) }
            let command = node.host.background.run("compact", on: table.shard.loop) {
                await #expect(throws: StorageError.self) { try await node.engine.compact(table: table.id) }
            }
            try await node.host.time.sleep(for: .milliseconds(300))
            try await node.engine.snapshot(named: "nightly")
            await command.wait()
            try await node.host.time.sleep(for: .seconds(300))
            #expect(try await node.engine.ledger.measure().pressure == .none)
        }
    }

    @Test func keptDeletionsStillFreeAFullDisk() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: 48 << 20) { node in
            _ = try await node.fill()
            try await node.engine.flush()
            try await node.engine.setBackups(true)
            for key in node.keys.sorted() where key % 2 == 0 { try await node.write(key, deletes: true) }
            try await node.engine.flush()
            try await node.host.time.sleep(for: .seconds(3_600))
            #expect(try await node.engine.ledger.measure().freeByteCount > 16 << 20)
        }
    }
}
