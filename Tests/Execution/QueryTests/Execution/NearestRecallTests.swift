import DataModel
import Primitives
import SimulatedHost
import TestSupport
import Testing

@testable import Query

/// A vector search finds the nearest rows after overwrites, and while a replica is silent.
@Suite struct NearestRecallTests {
    enum Layout: CaseIterable {
        case memtable, sstables, clusteringKey, partitionKey

        var primaryKey: String {
            switch self {
            case .memtable, .sstables: "k"
            case .clusteringKey: "k, v"
            case .partitionKey: "(k, v)"
            }
        }
    }

    private static let options = "WITH OPTIONS = {'similarity_function': 'euclidean'}"

    private static func vector(_ generator: inout SeededGenerator) -> [Int] {
        (0..<8).map { _ in generator.below(1_000) }
    }

    /// The same text as `description`, which is slow because it casts each element.
    private static func literal(_ vector: [Int]) -> String {
        var text = "["
        forEachIndex(below: vector.count) { text += ($0 == 0 ? "" : ", ") + vector[$0].description }
        return text + "]"
    }

    private static func dotProduct(_ left: [Int], _ right: [Int]) -> Int {
        var sum = 0
        forEachIndex(below: left.count) { sum += left[$0] * right[$0] }
        return sum
    }

    @Test(arguments: cases([Layout.memtable, .clusteringKey], long: [.sstables, .partitionKey]))
    func recallStaysHighAfterEveryVectorIsReplacedTwice(layout: Layout) throws {
        var generator = SeededGenerator(seed: 11)
        let node = try NodeUnderTest("CREATE TABLE t (k int, v vector<float, 8>, PRIMARY KEY (\(layout.primaryKey)))")
        try node.run("CREATE INDEX ON t (v) USING 'sai' \(Self.options)")
        var vectors: [Int: [Int]] = [:]
        for _ in 0..<3 {
            for key in 0..<1_000 {
                let vector: [Int] = Self.vector(&generator)
                if let old = vectors.updateValue(vector, forKey: key), layout.primaryKey != "k" {
                    try node.run("DELETE FROM t WHERE k = \(key) AND v = \(old)")
                }
                try node.run("INSERT INTO t (k, v) VALUES (\(key), \(vector))")
            }
            if layout != .memtable { try node.flush() }
        }
        var foundCount = 0
        for _ in 0..<20 {
            let wanted: [Int] = Self.vector(&generator)
            var ranked: [(Int, Int)] = []
            for (key, vector) in vectors {
                var distance = 0
                for (left, right) in zip(vector, wanted) { distance += (left - right) * (left - right) }
                ranked.append((distance, key))
            }
            let nearest: [String] = ranked.sorted(by: <).prefix(10).map { "\($0.1)" }
            let found: [String] = try node.rows("SELECT k FROM t ORDER BY v ANN OF \(wanted) LIMIT 10")
            foundCount += Set(found).intersection(nearest).count
        }
        #expect(foundCount >= 190, "of 200")
    }

    /// Each search starts the clustering of the rows that were written before it.
    @Test func vectorsAreFoundWhileTheirMemtableIsClustered() throws {
        var generator = SeededGenerator(seed: 14)
        let node = try NodeUnderTest(shards: 1, "CREATE TABLE t (k int PRIMARY KEY, v vector<float, 64>)")
        try node.run("CREATE INDEX ON t (v) USING 'sai' \(Self.options)")
        var vectors: [[Int]] = []
        for _ in 0..<8 {
            for _ in 0..<1_100 {
                vectors.append((0..<64).map { _ in generator.below(1_000) })
                try node.run(
                    "INSERT INTO t (k, v) VALUES (\(vectors.count - 1), \(Self.literal(vectors[vectors.count - 1])))")
            }
            for key in stride(from: 0, to: vectors.count, by: 300) {
                #expect(try node.rows("SELECT k FROM t ORDER BY v ANN OF \(vectors[key]) LIMIT 1") == ["\(key)"])
            }
        }
    }

    /// A file has the old topics. Among the newer rows, a few are of those, and no list is made for them.
    @Test(.enabled(if: runsLongTests), arguments: ["cosine", "dot_product"]) func rowsOfARareTopicAreFound(
        similarity: String
    ) throws {
        var generator = SeededGenerator(seed: 16)
        let topics = (0..<130).map { _ in (0..<64).map { _ in Float(generator.below(2_001) - 1_000) } }
        func vector(_ topic: Int) -> [Int] {
            var (numbers, squares): ([Float], Float) = (topics[topic], 0)
            forEachIndex(below: 64) { index in
                numbers[index] += 0.35 * Float(generator.below(2_001) - 1_000)
                squares += numbers[index] * numbers[index]
            }
            var vector = [Int](repeating: 0, count: 64)
            forEachIndex(below: 64) { vector[$0] = Int(numbers[$0] / squares.squareRoot() * 1_000) }
            return vector
        }
        let node = try NodeUnderTest(shards: 1, "CREATE TABLE t (k int PRIMARY KEY, v vector<float, 64>)")
        try node.run("CREATE INDEX ON t (v) USING 'sai' WITH OPTIONS = {'similarity_function': '\(similarity)'}")
        let vectors = (0..<23_060).map { vector($0 < 3_060 ? $0 % 30 : 30 + $0 % 100) }
        for key in vectors.indices {
            try node.run("INSERT INTO t (k, v) VALUES (\(key), \(Self.literal(vectors[key])))")
            if key == 2_999 { try node.flush() }
        }
        func foundCount() throws -> Int {
            try (3_000..<3_060).count { key in
                // The length of a query does not change its neighbours.
                let query = vectors[key].map { $0 * [1, 100][key % 2] }
                return try node.rows("SELECT k FROM t ORDER BY v ANN OF \(query) LIMIT 10").contains("\(key)")
            }
        }
        // The first searches start the clustering of the memtable.
        _ = try foundCount()
        try node.pause(.seconds(1))
        #expect(try foundCount() == 60)
        try node.flush()
        #expect(try foundCount() == 60)
    }

    /// The candidates have all expired, so the search scans, and must not count their tombstones again.
    @Test func aSearchThatEndsInAScanCountsTombstonesOnce() throws {
        var limits = QueryLimits()
        limits.tombstoneWarnCount = 10
        let cluster = try ClusterUnderTest(
            nodes: 1, shards: 1, replication: ClusterUnderTest.simple(1), limits: limits,
            "CREATE TABLE t (k int, c int, v vector<float, 2>, PRIMARY KEY (k, c))")
        try cluster.change("CREATE INDEX ON t (v) USING 'sai' \(Self.options)")
        for c in 0..<21_000 {
            try cluster.run("INSERT INTO t (k, c, v) VALUES (\(c % 7), \(c), [\(c), 0]) USING TTL 600")
        }
        try cluster.world.run(for: .seconds(700))
        func counts(_ clause: String) throws -> [Substring] {
            try cluster.run("SELECT v FROM t \(clause)").warnings.map { $0.split(separator: " ")[5] }
        }
        #expect(try counts("").count == 1)
        #expect(try counts("ORDER BY v ANN OF [0, 0] LIMIT 1") == counts(""))
    }

    @Test func theLargestDotProductsOfLongVectorsAreFoundInFiles() throws {
        var generator = SeededGenerator(seed: 12)
        let node = try NodeUnderTest("CREATE TABLE t (k int, c int, v vector<float, 2>, PRIMARY KEY (k, c))")
        try node.run("CREATE INDEX ON t (v) USING 'sai' WITH OPTIONS = {'similarity_function': 'dot_product'}")
        for row in 0..<20_000 {
            let vector: [Int] = row == 7 ? [1_001, 1_001] : [generator.below(1_000), generator.below(1_000)]
            try node.run("INSERT INTO t (k, c, v) VALUES (0, \(row), \(vector))")
        }
        try node.flush()
        #expect(try node.rows("SELECT c FROM t ORDER BY v ANN OF [1, 1] LIMIT 1") == ["7"])
    }

    /// Products that differ by less than a percent and were overwritten; and a large file without clusters.
    @Test(arguments: cases([(rows: 1_000, rounds: 3, offset: 5_000)], long: [(rows: 24_000, rounds: 1, offset: 0)]))
    func theLargestDotProductsAreFound(rows: Int, rounds: Int, offset: Int) throws {
        var generator = SeededGenerator(seed: 13)
        func vector() -> [Int] { (0..<32).map { $0 == 0 && offset > 0 ? offset : generator.below(201) - 100 } }
        let node = try NodeUnderTest("CREATE TABLE t (k int, c int, v vector<float, 32>, PRIMARY KEY (k, c))")
        try node.run("CREATE INDEX ON t (v) USING 'sai' WITH OPTIONS = {'similarity_function': 'dot_product'}")
        var vectors: [[Int]] = []
        for _ in 0..<rounds {
            vectors = (0..<rows).map { _ in vector() }
            for row in 0..<rows {
                try node.run("INSERT INTO t (k, c, v) VALUES (0, \(row), \(Self.literal(vectors[row])))")
            }
        }
        if rounds == 1 { try node.flush() }
        var foundCount = 0
        for _ in 0..<20 {
            let wanted = vector()
            let products = vectors.map { Self.dotProduct($0, wanted) }
            let nearest = products.indices.sorted { products[$0] > products[$1] }.prefix(10).map(String.init)
            let found = try node.rows("SELECT c FROM t ORDER BY v ANN OF \(wanted) LIMIT 10")
            foundCount += Set(found).intersection(nearest).count
        }
        #expect(foundCount >= 192, "of 200")
    }

    /// The first component of every second vector, or of only one, which may make that vector invalid.
    @Test(arguments: [("100000", 2), ("1e7", 1_000), ("1e30", 1_000)])
    func aComponentOfAnotherScaleDoesNotHideTheOthers(first: String, every: Int) throws {
        var generator = SeededGenerator(seed: 14)
        let node = try NodeUnderTest("CREATE TABLE t (k int PRIMARY KEY, v vector<float, 64>)")
        let vectors = (0..<200).map { key in
            "[\(key % every == 0 ? first : "0"), \((1..<64).map { _ in "\(generator.below(200))" }.joined(separator: ", "))]"
        }
        for key in 0..<200 { try node.run("INSERT INTO t (k, v) VALUES (\(key), \(vectors[key]))") }
        try node.run("CREATE INDEX ON t (v) USING 'sai' \(Self.options)")
        try node.flush()
        for key in 1..<20 {
            #expect(try node.rows("SELECT k FROM t ORDER BY v ANN OF \(vectors[key]) LIMIT 1") == ["\(key)"])
        }
    }

    @Test func aFewNearDuplicatesKeepTheirOrderInAFile() throws {
        var generator = SeededGenerator(seed: 15)
        let node = try NodeUnderTest("CREATE TABLE t (k int PRIMARY KEY, v vector<float, 64>)")
        try node.run("CREATE INDEX ON t (v) USING 'sai' \(Self.options)")
        var vectors = (0..<1_000).map { _ in (0..<64).map { _ in generator.below(20_000) } }
        for key in 1..<40 { vectors[key] = vectors[0].map { $0 + generator.below(40) } }
        for key in vectors.indices { try node.run("INSERT INTO t (k, v) VALUES (\(key), \(vectors[key]))") }
        try node.flush()
        var foundCount = 0
        for key in 1...10 {
            let distances = vectors.map { zip($0, vectors[key]).reduce(0) { $0 + ($1.0 - $1.1) * ($1.0 - $1.1) } }
            let nearest = distances.indices.sorted { distances[$0] < distances[$1] }.prefix(10).map(String.init)
            let found = try node.rows("SELECT k FROM t ORDER BY v ANN OF \(vectors[key]) LIMIT 10")
            foundCount += Set(found).intersection(nearest).count
        }
        #expect(foundCount >= 95, "of 100")
    }

    @Test func longVectorsAreRankedByTheirAngles() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int PRIMARY KEY, v vector<float, 2>)")
        try node.run("CREATE INDEX ON t (v) USING 'sai'")
        for key in 0..<8 { try node.run("INSERT INTO t (k, v) VALUES (\(key), [1e10, \(key)e9])") }
        #expect(try node.rows("SELECT k FROM t ORDER BY v ANN OF [1e10, 0] LIMIT 3") == ["0", "1", "2"])
    }

    /// The coordinator takes the silent node for live.
    @Test(arguments: [1, 2, 3]) func aSearchOfSeveralRangesDoesNotWaitForASilentReplica(silent: Int) throws {
        let cluster = try ClusterUnderTest(
            nodes: 4, replication: ClusterUnderTest.simple(2),
            "CREATE TABLE ks.t (k int PRIMARY KEY, v vector<float, 2>) WITH speculative_retry = '50ms'")
        try cluster.change("CREATE INDEX ON ks.t (v) USING 'sai' \(Self.options)")
        for key in 0..<40 { try cluster.run("INSERT INTO t (k, v) VALUES (\(key), [\(key), 0])", .all) }
        let text = "SELECT k FROM t ORDER BY v ANN OF [17.1, 0] LIMIT 3"
        #expect(try cluster.rows(text, .one) == ["17", "18", "16"])
        cluster.machines[silent].suspend()
        let start: UInt64 = cluster.world.nowNanoseconds
        #expect(try cluster.rows(text, .one) == ["17", "18", "16"])
        #expect(cluster.world.nowNanoseconds - start < 2_000_000_000)
        cluster.machines[silent].resume()
    }
}
