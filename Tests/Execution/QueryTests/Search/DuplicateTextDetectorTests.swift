import DataModel
import Environment
import SimulatedHost
import Testing

@testable import Indexes
@testable import Query
@testable import Storage
@testable import Tables

@Suite struct DuplicateTextDetectorTests {
    private static let disabled = "{'class': 'SizeTieredCompactionStrategy', 'enabled': false}"
    private static let enabled = "{'class': 'SizeTieredCompactionStrategy'}"

    /// Each element is an SSTable. The timestamp of a row is its key plus the delay.
    private func node(_ files: [(keys: Range<Int>, delay: Int)], compaction: String = enabled) throws -> NodeUnderTest {
        let node = try NodeUnderTest(
            shards: 1, "CREATE TABLE t (k int PRIMARY KEY, body text) WITH compaction = \(compaction)",
            "CREATE INDEX ON t (body) USING 'sai' WITH OPTIONS = {'index_analyzer': 'standard'}")
        for (keys, delay) in files {
            for k in keys { try node.run("INSERT INTO t (k, body) VALUES (\(k), 'a') USING TIMESTAMP \(k + delay)") }
            try node.flush()
        }
        try node.pause(.seconds(30))
        return node
    }

    private func withTable<Result: Sendable>(
        of node: NodeUnderTest, _ body: @escaping @Sendable (TableStore) async throws -> Result
    ) throws -> Result {
        let group = node.group
        return try node.world.run(on: group.host.loops[0]) {
            let shard = group.engine.shards[0]
            return try await body(
                try #require(shard.tableIDs.compactMap { shard.table($0) }.first { !$0.indexes.isEmpty }))
        }
    }

    private func expectRowCount(_ count: Int, _ node: NodeUnderTest, at location: SourceLocation = #_sourceLocation)
        throws
    {
        let plan = try node.rows("EXPLAIN SELECT k FROM t WHERE body : 'a'").joined()
        #expect(plan.contains("in \(count) of \(count) rows"), "\(plan)", sourceLocation: location)
    }

    /// A second SSTable has some of the rows again: with their timestamps, as a stream brings them, or as later writes.
    @Test(arguments: [
        (0..<300, 0, true), (100..<160, 0, true), (0..<3, 0, false), (300..<600, -300, false), (0..<300, 1_000, false),
    ])
    func copiesOfTextsAreCompacted(again: Range<Int>, delay: Int, isCompacted: Bool) throws {
        let node = try node([(0..<300, 0), (again, delay)])
        try expectRowCount(isCompacted ? 300 : 300 + again.count, node)
        #expect(try withTable(of: node) { $0.counters.compactionCount } == (isCompacted ? 1 : 0))
    }

    @Test(arguments: [
        disabled,
        "{'class': 'TimeWindowCompactionStrategy', 'timestamp_resolution': 'SECONDS', "
            + "'compaction_window_unit': 'MINUTES'}",
    ])
    func copiesStayUntilTheCompactionOptionsChange(compaction: String) throws {
        // The SSTables end in different windows.
        let node = try node([(0..<100, 0), (0..<200, 0)], compaction: compaction)
        try expectRowCount(300, node)
        try node.run("ALTER TABLE t WITH compaction = \(Self.enabled)")
        try node.pause(.seconds(30))
        try expectRowCount(200, node)
    }

    @Test func whatIsLeftOfAGroupGetsAnotherLook() throws {
        let node = try node([(0..<100, 0), (0..<100, 0), (0..<100, 0)], compaction: Self.disabled)
        let wantsLook = try withTable(of: node) { table in
            try await table.findDuplicateTexts(among: table.sstables)
            let index = table.indexes[0]
            #expect(index.duplicates.groups.map(\.count) == [3])
            return index.duplicates.needsCheck(at: table.sstables.dropLast().map(\.indexed), index)
        }
        #expect(wantsLook)
    }

    /// A compaction that was stopped has narrowed the tokens of its input.
    @Test func rowsThatAreNoLongerReadFromAnSSTableDoNotCount() throws {
        let node = try node([(0..<100, 0)])
        let count = try node.rows("SELECT k FROM t WHERE token(k) >= 0").count
        try withTable(of: node) { table in
            var entry = table.sstables[0].entry
            entry.tokens = Token(0)...entry.tokens.upperBound
            table.replaceSSTables(
                removing: [entry.generation], adding: [LiveSSTable(table.sstables[0].table, entry: entry)])
        }
        #expect(count < 100)
        try expectRowCount(count, node)
    }

    /// The large SSTable does not fit, and the small ones have no token in common: their result would be compacted again.
    @Test func copiesThatDoNotFitOnTheDiskWait() throws {
        let node = try node([(0..<5_000, 0), (0..<10, 0), (0..<10, 0)], compaction: Self.disabled)
        let machine = node.machine
        let free = try withTable(of: node) { table in
            let files = table.sstables.sorted { $0.byteCount < $1.byteCount }
            for (file, tokens) in zip(files, [Token.minimum...Token(-1), Token(0)...Token(Int64.max)]) {
                var entry = file.entry
                entry.tokens = tokens
                table.replaceSSTables(removing: [entry.generation], adding: [LiveSSTable(file.table, entry: entry)])
            }
            return files[2].byteCount / 2
        }
        machine.disk.faults.capacityByteCount = machine.disk.usedByteCount + free
        let isRefused = try withTable(of: node) { table in
            do {
                try await table.shard.maintenance.compactor.compact(
                    table.sstables.map(\.generation), of: table, isAutomatic: true)
                return false
            } catch StorageError.outOfSpace(let reason) { return reason.contains("compaction needs") }
        }
        #expect(isRefused)
    }

    /// Otherwise the scheduler takes its compactions again and again, and none of them runs.
    @Test func aTableLeavesTheQueueWhenItsAutomaticCompactionIsDisabled() throws {
        let node = try node([(0..<100, 0), (0..<100, 0)], compaction: Self.disabled)
        try withTable(of: node) { $0.compaction.addBarrier() }
        try node.run("ALTER TABLE t WITH compaction = \(Self.enabled)")
        let counts = try withTable(of: node) { table in
            let scheduler = table.shard.maintenance.scheduler
            let before = scheduler.compactionQueue.count { $0 === table }
            table.compaction.isAutoCompactionEnabled = false
            table.compaction.removeBarrier()
            scheduler.startCompactions()
            return [before, scheduler.compactionQueue.count { $0 === table }, scheduler.runningCompactions.count]
        }
        #expect(counts == [1, 0, 0])
    }
}
