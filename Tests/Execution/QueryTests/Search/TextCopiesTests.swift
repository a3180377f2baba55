import Environment
import SimulatedHost
import Testing

@testable import Query
@testable import Storage

@Suite struct TextCopiesTests {
    /// A second SSTable has some of the rows again: with their timestamps, as a stream brings them, or as later writes.
    @Test(arguments: [
        (0..<300, 0, true), (100..<160, 0, true), (0..<3, 0, false), (300..<600, -300, false), (0..<300, 1_000, false),
    ])
    func copiesOfTextsAreCompacted(again: Range<Int>, delay: Int, isCompacted: Bool) throws {
        let node = try NodeUnderTest(
            shards: 1, "CREATE TABLE t (k int PRIMARY KEY, body text)",
            "CREATE INDEX ON t (body) USING 'sai' WITH OPTIONS = {'index_analyzer': 'standard'}")
        for (keys, delay) in [(0..<300, 0), (again, delay)] {
            for k in keys { try node.run("INSERT INTO t (k, body) VALUES (\(k), 'a') USING TIMESTAMP \(k + delay)") }
            try node.flush()
        }
        try node.pause(.seconds(30))
        let count = isCompacted ? 300 : 300 + again.count
        let plan = try node.rows("EXPLAIN SELECT k FROM t WHERE body : 'a'").joined()
        #expect(plan.contains("in \(count) of \(count) rows"), "\(plan)")
        let group = node.group
        let compactionCount = try node.world.run(on: group.host.loops[0]) {
            let shard = group.engine.shards[0]
            return shard.tableIDs.compactMap { shard.table($0) }.first { !$0.indexes.isEmpty }?.compactionCount
        }
        #expect(compactionCount == (isCompacted ? 1 : 0))
    }
}
