import DataModel
import Environment
import Primitives
import SimulatedHost
import TestSupport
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

    /// Nothing is written after the load, so only copies could take the floor. What compactions have
    /// borrowed of it when the snapshot is taken cannot return.
    @Test(arguments: seeds(2, long: 16)) func randomSnapshotsAndCommandsLeaveTheFloor(seed: UInt64) throws {
        var choices = SeededGenerator(seed: seed)
        let shardCount = try #require([1, 4, 8].randomElement(using: &choices))
        let (rowCount, spareShare) = (
            Int.random(in: 1_000...2_500, using: &choices), Double.random(in: 0.25...1.3, using: &choices)
        )
        try TightDiskTests.run(seed: seed, shardCount: shardCount, diskByteCount: nil) { node in
            let (engine, id) = (node.engine, node.definition.id)
            node.random = SeededGenerator(seed: seed)
            try await engine.setAutoCompactionEnabled(false, tables: [id])
            for key in 0..<rowCount { try await node.write(key) }
            try await engine.flush()
            try await node.host.time.sleep(for: .seconds(60))
            node.disk.faults.capacityByteCount =
                node.disk.usedByteCount + Int(spareShare * Double(rowCount * TightDiskNode.rowByteCount))
            try await engine.setAutoCompactionEnabled(true, tables: [id])
            for round in 0..<3 {
                let (kind, delay) = (node.random.next() % 4, Int(node.random.next() % 1_500) - 500)
                let command = node.host.background.run("operate", on: node.host.loops[0]) {
                    try? await node.host.time.sleep(for: .milliseconds(max(0, -delay)))
                    do throws(StorageError) {
                        switch kind {
                        case 0: try await engine.compact(table: id)
                        case 1: try await engine.compact(table: id, tokens: .minimum...Token(1 << 62))
                        case 2: _ = try await engine.scrub(table: id)
                        default: _ = try await engine.rewrite(table: id, onlyOlderFormats: false, as: .upgrade)
                        }
                    } catch { #expect(error.description.contains("compaction needs")) }
                }
                try await node.host.time.sleep(for: .milliseconds(max(0, delay)))
                try await engine.snapshot(named: "round\(round)")
                let before = try await engine.ledger.measure()
                let unfinished = engine.ledger.lines.count { !$0.isWaiting } * 2 * before.pieceByteLimit
                let hasBorrowed =
                    before.freeByteCount - min(unfinished, before.rewriteByteCount) < before.floorByteCount
                await command.wait()
                try await node.host.time.sleep(for: .seconds(200))
                let balance = try await engine.ledger.measure()
                #expect(
                    balance.writableByteCount > 0 || hasBorrowed, "\(shardCount) shards, command \(kind): \(balance)")
                if node.random.next() % 2 == 0 { try await engine.remove(engine.snapshots()) }
            }
        }
    }

    private static func overwrite(_ node: TightDiskNode, count: Int) async throws {
        for _ in 0..<count { try await node.write(Int(node.random.next(upperBound: UInt64(node.keys.count)))) }
        try await node.engine.flush()
    }

    /// An import links the files of the snapshot under new generations.
    @Test(arguments: ["nightly", "cleanup-1"]) func anImportedSnapshotStillKeepsItsSSTables(name: String) throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: 48 << 20) { node in
            let id = node.definition.id
            try await node.engine.setAutoCompactionEnabled(false, tables: [id])
            for run in 0..<4 { try await node.writeSSTable(of: run * 450..<(run + 1) * 450) }
            try await node.engine.snapshot(named: name)
            try await node.engine.truncate(id: id)
            let paths = node.disk.files().filter { $0.contains("/snapshots/\(name)/") && $0.hasSuffix(".sst") }
            try await node.engine.importFiles(paths, into: id, verifies: false)
            try await node.engine.setAutoCompactionEnabled(true, tables: [id])
            try await node.host.time.sleep(for: .seconds(600))
            let error = await #expect(throws: StorageError.self) { try await node.engine.compact(table: id) }
            #expect(error?.description.contains("snapshots/\(name)") == true)
            #expect(try await node.engine.ledger.measure().freeByteCount > 9 << 20)
        }
    }

    /// Only some shards have room for their copies on any day. Without them, the disk would be full after two weeks.
    @Test func garbageIsRemovedBesideARotatedSnapshot() throws {
        try TightDiskTests.run(shardCount: 8, diskByteCount: 96 << 20) { node in
            for key in 0..<3_200 { try await node.write(key) }
            try await node.engine.compact(table: node.definition.id)
            for day in 0..<24 {
                let older = try await node.engine.snapshots()
                try await node.engine.snapshot(named: "day\(day)")
                try await node.engine.remove(older)
                try await Self.overwrite(node, count: 110)
                try await node.host.time.sleep(for: .seconds(1_800))
            }
            #expect(node.engine.health.count(of: .refusal) == 0)
            let balance = try await node.engine.ledger.measure()
            #expect(balance.tableByteCount < 75 << 20, "50 MiB are live, and 41 were overwritten: \(balance)")
        }
    }

    /// The manual's rule: 3.5 times the live data, plus four or twelve times what is written while one snapshot is kept.
    @Test(arguments: seeds(3, long: 24)) func aDiskOfTheAdvisedSizeTakesAllWritesBesideSnapshots(seed: UInt64) throws {
        var choices = SeededGenerator(seed: seed)
        let shardCount = [1, 2, 8][Int(seed % 3)]
        let (strategy, factor) = seed % 4 == 3 ? ("Leveled", 12) : ("Unified", 4)
        let keptCount = try #require([1, 1, 3, 7, 30].randomElement(using: &choices))
        let rowCount = 1_200
        let busiestDay = max(24, (600 / keptCount) >> Int.random(in: 0...4, using: &choices))
        let diskByteCount = (rowCount * 7 / 2 + factor * keptCount * busiestDay) * TightDiskNode.rowByteCount
        // Without garbage removal, this would fill the disk.
        let dayCount = 3 * rowCount / busiestDay + 4 * keptCount
        try TightDiskTests.run(seed: seed, shardCount: shardCount, diskByteCount: diskByteCount, strategy: strategy) {
            node in
            node.random = SeededGenerator(seed: seed)
            for key in 0..<rowCount { try await node.write(key) }
            for day in 0..<dayCount {
                try await node.engine.snapshot(named: "day\(day)")
                try await node.engine.remove(node.engine.snapshots().filter { $0.name == "day\(day - keptCount)" })
                for _ in 0..<2 {
                    try await node.host.time.sleep(for: .seconds(min(700, 30_000 / dayCount)))
                    try await Self.overwrite(node, count: busiestDay / (node.random.next() % 6 == 0 ? 16 : 2))
                }
            }
            #expect(node.engine.health.count(of: .refusal) == 0, "\(shardCount) shards, \(keptCount) snapshots")
        }
    }

    @Test func aCommandOnSeveralTablesIsCheckedAsAWhole() throws {
        try TightDiskTests.run(shardCount: 2, diskByteCount: 48 << 20) { node in
            let id = node.definition.id
            for key in 0..<1_000 { try await node.write(key) }
            try await node.engine.snapshot(named: "nightly")
            try await node.engine.checkRewriteFits(tables: [id], merges: false)
            // The same table stands in for a second one of its size.
            await #expect(throws: StorageError.self) {
                try await node.engine.checkRewriteFits(tables: [id, id], merges: false)
            }
            try await node.engine.checkRewriteFits(tables: [id, id], merges: false, onlyOlderFormats: true)
        }
    }

    /// The copies take less than the garbage frees, but the garbage may be freed only at the end.
    @Test(arguments: [1, 4, 16]) func aCommandThatFreesSpaceSucceedsBesideASnapshot(shardCount: Int) throws {
        try TightDiskTests.run(shardCount: shardCount, diskByteCount: 96 << 20) { node in
            let id = node.definition.id
            try await node.engine.setAutoCompactionEnabled(false, tables: [id])
            for key in 0..<1_500 { try await node.write(key) }
            try await node.engine.compact(table: id)
            try await node.engine.snapshot(named: "nightly")
            for key in 1_500..<4_600 { try await node.write(key) }
            try await node.engine.flush()
            for key in 1_500..<4_600 { try await node.write(key, deletes: true) }
            try await node.engine.compact(table: id)
            try await node.host.time.sleep(for: .seconds(60))
            #expect(try await node.engine.ledger.measure().freeByteCount > 40 << 20)
        }
    }

    @Test func aCommandIsNotRefusedByAnOldSurvey() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: 48 << 20) { node in
            let table = try #require(node.engine.shards[0].table(node.definition.id))
            try await node.engine.setAutoCompactionEnabled(false, tables: [table.id])
            for key in 0..<1_700 { try await node.write(key) }
            try await node.engine.compact(table: table.id)
            for key in 100..<1_700 { try await node.write(key, deletes: true) }
            try await node.engine.snapshot(named: "nightly")
            table.compaction.garbage = GarbageEstimate(
                table.sstables.map(table.candidate), share: 0, table.compactionContext)
            try await node.engine.compact(table: table.id)
            #expect(table.sstableByteCount < 3 << 20)
        }
    }

    @Test func theCompactionOfAPartitionLeavesOtherShardsAlone() throws {
        try TightDiskTests.run(shardCount: 8, diskByteCount: 48 << 20) { node in
            let id = node.definition.id
            try await node.engine.setAutoCompactionEnabled(false, tables: [id])
            for key in 0..<1_700 { try await node.write(key) }
            try await node.engine.snapshot(named: "nightly")
            let token = AgingRow(key: 7, timestamp: 1, deletionSeconds: .max, isTombstone: false).token
            try await node.engine.compact(table: id, tokens: token...token)
            let statistics = try await node.engine.statistics(of: id)
            #expect((1...statistics.flushedByteCount / 6).contains(statistics.compactedByteCount))
        }
    }

    @Test func garbageThatNoSnapshotKeepsIsRemoved() throws {
        try TightDiskTests.run(shardCount: 1, diskByteCount: 48 << 20) { node in
            for key in 0..<1_600 { try await node.write(key) }
            try await node.engine.compact(table: node.definition.id)
            try await node.engine.snapshot(named: "nightly")
            _ = try await node.fill()
            for key in node.keys.sorted() where key >= 1_600 { try await node.write(key, deletes: true) }
            try await node.host.time.sleep(for: .seconds(3_600))
            #expect(try await node.engine.ledger.measure().freeByteCount > 8 << 20)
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
