import CQL
import Testing

@testable import Query

@Suite struct ExplainTests {
    private static let table = "CREATE TABLE t (k int, c int, v int, PRIMARY KEY (k, c))"

    /// The steps of an explanation, without what the last columns say.
    private static func steps(_ rows: [String]) -> [String] {
        rows.map { row in
            let columns = row.replacing("'", with: "").split(separator: " | ").prefix(2)
            return columns.map { String($0.reversed().drop { $0 == " " }.reversed()) }.joined(separator: ": ")
        }
    }

    @Test func aNodeThatHasEverythingReadsItsOwnShards() throws {
        let node = try NodeUnderTest(ExplainTests.table)
        for key in 0..<20 {
            for row in 0..<5 { _ = try node.run("INSERT INTO t (k, c, v) VALUES (\(key), \(row), 1)") }
        }
        let plans: [(String, [String])] = [
            ("SELECT v FROM t WHERE k = 1 AND c = 2", ["Read a row: k = 1 AND c = 2"]),
            ("SELECT v FROM t WHERE k = 1 AND c > 2", ["Read from a partition: k = 1 AND c > 2"]),
            (
                "SELECT v FROM t WHERE k IN (1, 2) AND v = 1 ORDER BY c ALLOW FILTERING",
                [
                    "Sort: across all partitions", "Filter: on each row: v = 1",
                    "Read from 2 partitions: k IN (1, 2)",
                ]
            ),
            (
                "SELECT k, count(*) FROM t GROUP BY k",
                ["Aggregate: one row for each k", "Read all partitions: full table scan"]
            ),
        ]
        for (text, wanted) in plans {
            let steps: [String] = ExplainTests.steps(try node.rows("EXPLAIN " + text))
            #expect(steps.first == "Select: " + text)
            for (depth, step) in wanted.enumerated() {
                #expect(steps[depth + 1] == String(repeating: "   ", count: depth) + "└─ " + step)
            }
            #expect(steps.last?.contains("└─ On this node: shard") == true)
        }
    }

    @Test func estimatesComeFromWhatIsStored() throws {
        let node = try NodeUnderTest(ExplainTests.table)
        for key in 0..<200 {
            for row in 0..<5 { _ = try node.run("INSERT INTO t (k, c, v) VALUES (\(key), \(row), 1)") }
        }
        func rowCount(_ text: String) throws -> Int? {
            let read: String? = try node.rows("EXPLAIN " + text).first { $0.contains("Read ") }
            return read.flatMap { Int($0.split(separator: " | ")[2]) }
        }
        #expect(try rowCount("SELECT * FROM t WHERE k = 1 AND c = 1") == 1)
        #expect(try rowCount("SELECT * FROM t WHERE k = 1") == 5)
        let all: Int = try #require(try rowCount("SELECT * FROM t"))
        #expect((700...1_300).contains(all))
    }

    @Test func analyzeSaysWhatWasReadAndWhere() throws {
        let cluster = try ClusterUnderTest(nodes: 3, ExplainTests.table)
        for row in 0..<7 { try cluster.run("INSERT INTO t (k, c, v) VALUES (1, \(row), \(row))") }
        let plan: [String] = try cluster.rows("EXPLAIN SELECT * FROM t WHERE k = 1")
        #expect(
            plan.contains { $0.contains("2 of 3 replicas must respond at QUORUM") }
                && !plan.contains { $0.contains("Executed") })
        let run: [String] = try cluster.rows("EXPLAIN ANALYZE SELECT * FROM t WHERE k = 1 AND c > 2")
        let whole: String = try #require(run.first { $0.contains("Executed") })
        #expect(whole.split(separator: " | ")[2] == "4")
        #expect(run.count { $0.contains("Merged data from memtables and 0 sstables") } >= 2)
        #expect(run.last?.contains("└─") == true)
    }

    @Test func analyzeNamesFilesAndWhyOthersAreSkipped() throws {
        let node = try NodeUnderTest(ExplainTests.table)
        for (key, row) in [(1, 1), (2, 1), (1, 9)] {
            try node.run("INSERT INTO t (k, c, v) VALUES (\(key), \(row), 0)")
            try node.flush()
        }
        let run: String = try node.rows("EXPLAIN ANALYZE SELECT * FROM t WHERE k = 1 AND c > 5").joined(separator: "\n")
        #expect(run.contains("Reading 3.sst "))
        #expect(run.contains("Skipping 2.sst: excluded by the Bloom filter"))
        #expect(run.contains("Skipping 1.sst: outside its clustering range"))
    }

    @Test func theTreeIsDrawn() {
        var explanation = Explanation()
        for depth in [0, 1, 2, 2, 1, 2] { explanation.add(.init(depth: depth, name: "x")) }
        #expect(explanation.branches == ["", "├─ ", "│  ├─ ", "│  └─ ", "└─ ", "   └─ "])
    }

    @Test func wordsOfExplainAreStillNames() throws {
        let node = try NodeUnderTest("CREATE TABLE explain (analyze int PRIMARY KEY)")
        _ = try node.run("INSERT INTO explain (analyze) VALUES (3)")
        #expect(try node.rows("SELECT analyze FROM explain") == ["3"])
        let error = #expect(throws: CQLError.self) { try node.run("EXPLAIN DELETE FROM explain WHERE analyze = 3") }
        #expect(String(describing: error).contains("expecting K_SELECT"))
    }
}
