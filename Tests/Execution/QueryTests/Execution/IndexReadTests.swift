import CQL
import DataModel
import Primitives
import SimulatedHost
import Storage
import Testing

@testable import Query

/// Reads by indexes give what a filtered scan gives, whatever lies where.
@Suite struct IndexReadTests {
    private static let columns =
        "(k int, c int, v int, t text, s int STATIC, tags set<text>, m map<text, int>, PRIMARY KEY (k, c))"
    private static let indexes = ["v", "t", "s", "c", "tags", "entries(m)", "keys(m)"]

    /// The same statements for a table that has indexes and one that has none.
    private func both(_ cluster: ClusterUnderTest, _ text: (String) -> String, _ node: Int, _ level: Consistency) throws
    {
        for table in ["indexed", "plain"] { try cluster.run(text(table), on: node, level) }
    }

    private func change(_ generator: inout SeededGenerator) -> (String) -> String {
        let (k, c) = (generator.below(6), generator.below(40))
        let row = "k = \(k) AND c = \(c)"
        let (v, word) = (generator.below(8), ["ape", "bee", "cat", ""][generator.below(4)])
        switch generator.below(12) {
        case 0: return { "DELETE FROM \($0) WHERE \(row)" }
        case 1: return { "DELETE FROM \($0) WHERE k = \(k) AND c > \(c)" }
        case 2: return { "DELETE v FROM \($0) WHERE \(row)" }
        case 3: return { "UPDATE \($0) SET s = \(v) WHERE k = \(k)" }
        case 4: return { "UPDATE \($0) SET tags = tags - {'\(word)'}, m = m - {'\(word)'} WHERE \(row)" }
        case 5: return { "UPDATE \($0) SET tags = tags + {'\(word)'}, m['\(word)'] = \(v) WHERE \(row)" }
        case 6: return { "UPDATE \($0) SET v = \(v) WHERE \(row)" }
        default:
            return {
                "INSERT INTO \($0) (k, c, v, t, tags, m) VALUES (\(k), \(c), \(v), '\(word)', {'\(word)', 'dog'}, "
                    + "{'\(word)': \(v)})"
            }
        }
    }

    private func conditions(_ generator: inout SeededGenerator) -> String {
        let word = ["ape", "bee", "cat", "dog", ""][generator.below(5)]
        let number: Int = generator.below(8)
        let all: [String] = [
            "v = \(number)", "v > \(number)", "v >= 2 AND v < \(number)", "v IN (1, \(number))", "t = '\(word)'",
            "s = \(number)", "c = \(generator.below(40))", "c > \(generator.below(40))", "tags CONTAINS '\(word)'",
            "m['\(word)'] = \(number)", "m CONTAINS KEY '\(word)'",
        ]
        var chosen: [String] = [all[generator.below(all.count)]]
        let other: String = all[generator.below(all.count)]
        if generator.oneIn(3), other.prefix(2) != chosen[0].prefix(2) { chosen.append(other) }
        if generator.oneIn(4), !chosen[0].hasPrefix("c") { chosen.append("k = \(generator.below(6))") }
        return chosen.joined(separator: " AND ")
    }

    @Test(arguments: 0..<4) func theyGiveWhatAFilteredScanGives(seed: Int) throws {
        var generator = SeededGenerator(seed: UInt64(seed))
        let cluster = try ClusterUnderTest(
            seed: UInt64(seed), replication: ClusterUnderTest.simple(min(seed + 1, 3)),
            "CREATE TABLE ks.indexed \(Self.columns)", "CREATE TABLE ks.plain \(Self.columns)")
        for (place, target) in Self.indexes.enumerated() {
            try cluster.change("CREATE INDEX i\(place) ON ks.indexed (\(target)) USING 'sai'")
        }
        for step in 0..<400 {
            let node: Int = generator.below(3)
            let change = change(&generator)
            if seed > 1, generator.oneIn(3) {
                // One replica alone has it, the same of both tables.
                try cluster.alone(node) { try both($0, change, node, .one) }
            } else {
                try both(cluster, change, node, .all)
            }
            if generator.oneIn(60) {
                let group: ShardGroup = try #require(cluster.nodes[node]).group
                try cluster.world.run { try await group.engine.flush() }
            }
            guard step % 8 == 0 else { continue }
            let conditions: String = conditions(&generator)
            let text: (String) -> String = { "SELECT k, c, v, s FROM \($0) WHERE \(conditions) ALLOW FILTERING" }
            let wanted: [String] = try cluster.rows(text("plain"), .all)
            #expect(try cluster.rows(text("indexed"), .all) == wanted, "\(conditions)")
            let pages: [[String]] = try cluster.pages(text("indexed"), .all, size: 1 + generator.below(9))
            #expect(pages.flatMap { $0 } == wanted, "in pages: \(conditions)")
        }
    }

    @Test func aLargePartitionIsReadPieceByPiece() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int, c int, v int, PRIMARY KEY (k, c))", "CREATE INDEX ON t (v)")
        for key in 0..<2 {
            for start in stride(from: 0, to: 600, by: 100) {
                let rows: String = (start..<(start + 100))
                    .map { "INSERT INTO t (k, c, v) VALUES (\(key), \($0), \($0 % 2))" }.joined(separator: "; ")
                try node.run("BEGIN UNLOGGED BATCH \(rows) APPLY BATCH")
            }
        }
        #expect(try node.rows("SELECT count(*) FROM t WHERE v = 1") == ["600"])
        #expect(try node.rows("SELECT k, count(*) FROM t WHERE v = 1 GROUP BY k") == ["1 | 300", "0 | 300"])
        #expect(try node.rows("SELECT k, c FROM t WHERE v = 0 PER PARTITION LIMIT 1") == ["1 | 0", "0 | 0"])
        #expect(try node.rows("SELECT c FROM t WHERE v = 0 PER PARTITION LIMIT 250").count == 500)
        try node.flush()
        #expect(try node.rows("SELECT count(*) FROM t WHERE v = 1 AND k = 1") == ["300"])
    }

    @Test func aSearchCoversOnlyTheWantedRowsOfAPartition() {
        func place(_ row: [UInt8]) -> IndexedRowKey { IndexedRowKey(token: .minimum, key: [1], clustering: row) }
        let command = ReadCommand(
            partitions: .one(token: .minimum, key: [1]), slices: [ClusteringSlice(start: [3, 5, 0], end: [3, 9])])
        #expect(command.indexStartKey == place([3, 5]))
        #expect(!command.ends(before: place([3, 8])))
        #expect(command.ends(before: place([3, 9])))
        #expect(ReadCommand(partitions: .all).indexStartKey == nil)
    }

    @Test func anIndexOfRowsThatAreThereFindsThem() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int PRIMARY KEY, v int)")
        for key in 0..<50 { try node.run("INSERT INTO t (k, v) VALUES (\(key), \(key % 5))") }
        try node.flush()
        try node.run("INSERT INTO t (k, v) VALUES (50, 0)")
        try node.run("CREATE INDEX i ON t (v)")
        #expect(try node.rows("SELECT k FROM t WHERE v = 0").count == 11)
        try node.pause(.seconds(1))
        #expect(try node.rows("SELECT k FROM t WHERE v = 0").count == 11)
        try node.run("TRUNCATE t")
        #expect(try node.rows("SELECT k FROM t WHERE v = 0") == [])
    }

    /// Nothing is in memory that a flush would bring the index to.
    @Test func anIndexOfFilesAloneIsMade() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int PRIMARY KEY, v int)")
        for key in 0..<50 { try node.run("INSERT INTO t (k, v) VALUES (\(key), \(key % 5))") }
        try node.flush()
        try node.run("CREATE INDEX i ON t (v)")
        try node.pause(.seconds(1))
        let group: ShardGroup = node.group
        let table = try #require(group.executors[0].catalog.schema.table("ks", "t"))
        let states = try node.world.run { try await group.engine.indexStates(table: table.id) }
        #expect(states["i"]?.unindexedSSTableCount == 0 && states["i"]?.entryCount == 50)
    }

    /// Files get their part of the index, and are merged, between searches.
    @Test func searchesFindAllWhileFilesChange() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int PRIMARY KEY, v int, w vector<float, 2>)")
        for key in 0..<600 {
            try node.run("INSERT INTO t (k, v, w) VALUES (\(key), \(key % 20), [\(key), 1])")
            if key % 100 == 99 { try node.flush() }
        }
        let terms: String = (0..<20).map(String.init).joined(separator: ", ")
        for round in 0..<3 {
            try node.run("CREATE INDEX i\(round) ON t (v)\(round % 2 == 0 ? "" : " USING 'sai'")")
            try node.run(
                "CREATE INDEX n\(round) ON t (w) USING 'sai' WITH OPTIONS = {'similarity_function': 'euclidean'}")
            for key in stride(from: round, to: 600, by: 12) {
                try node.run("UPDATE t SET v = \(key % 20) WHERE k = \(key)")
            }
            try node.flush()
            for _ in 0..<4 {
                #expect(try node.rows("SELECT k FROM t WHERE v IN (\(terms)) ALLOW FILTERING").count == 600)
                #expect(try node.rows("SELECT k FROM t ORDER BY w ANN OF [600, 1] LIMIT 3") == ["599", "598", "597"])
            }
            try node.run("DROP INDEX i\(round)")
            try node.run("DROP INDEX n\(round)")
        }
    }

    @Test func aColumnWithoutVectorsCanHaveAnIndex() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int, c int, PRIMARY KEY (k, c))")
        for row in 0..<2_100 { try node.run("INSERT INTO t (k, c) VALUES (1, \(row))") }
        try node.run("ALTER TABLE t ADD v vector<float, 2>")
        try node.flush()
        try node.run("CREATE INDEX ON t (v) USING 'sai'")
        try node.pause(.seconds(1))
        #expect(try node.rows("SELECT c FROM t ORDER BY v ANN OF [1, 2] LIMIT 3") == [])
        try node.run("INSERT INTO t (k, c, v) VALUES (1, 5, [1, 2])")
        #expect(try node.rows("SELECT c FROM t ORDER BY v ANN OF [1, 2] LIMIT 3") == ["5"])
    }

    @Test func noIndexHasExpressionsOfItsOwn() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int PRIMARY KEY, v int, w int)", "CREATE INDEX i ON t (v)",
            "CREATE INDEX j ON t (w) USING 'sai'")
        for (condition, message) in [
            ("expr(i, 'x')", "Only CUSTOM indexes may be used in custom index expressions, i is not valid"),
            ("expr(j, 'x')", "Index j does not support custom expressions"),
            ("expr(l, 'x')", "Invalid index expression, index l not found for ks.t"),
            ("expr(i, 'x') AND expr(j, 'x')", "Multiple custom index expressions in a single query are not supported"),
        ] {
            #expect(node.message("SELECT * FROM t WHERE \(condition)") == message)
        }
    }

    // MARK: Vectors

    private static func vector(
        _ generator: inout SeededGenerator, _ dimension: Int, around centre: Int
    ) -> [Double] {
        (0..<dimension).map { index in
            (index % 6 == centre % 6 ? 10 : 0) + Double(generator.below(1_000)) / 250 + Double(centre / 6)
        }
    }

    /// Few numbers are kept as they are in files of indexes, many as steps.
    @Test(arguments: [6, 66]) func theNearestOfWhatMatchesAreFound(dimension: Int) throws {
        var generator = SeededGenerator(seed: 7)
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int PRIMARY KEY, kind int, v vector<float, \(dimension)>)",
            "CREATE INDEX ON t (v) USING 'sai' WITH OPTIONS = {'similarity_function': 'euclidean'}",
            "CREATE INDEX ON t (kind) USING 'sai'")
        var vectors: [[Double]] = []
        for key in 0..<2_500 {
            vectors.append(Self.vector(&generator, dimension, around: key % 30))
            try node.run("INSERT INTO t (k, kind, v) VALUES (\(key), \(key % 200 == 0 ? 1 : 0), \(vectors[key]))")
            if key == 2_200 { try node.flush() }
        }
        func nearest(to wanted: [Double], of keys: [Int]) -> [Int] {
            func distance(_ key: Int) -> Double {
                var sum: Double = 0
                forEachIndex(below: dimension) {
                    sum += (vectors[key][$0] - wanted[$0]) * (vectors[key][$0] - wanted[$0])
                }
                return sum
            }
            return Array(keys.map { (distance($0), $0) }.sorted(by: <).prefix(10).map(\.1))
        }
        var foundCount = 0
        for round in 0..<10 {
            let wanted: [Double] = Self.vector(&generator, dimension, around: round)
            let order = "ORDER BY v ANN OF \(wanted) LIMIT 10"
            let found: [Int] = try node.rows("SELECT k FROM t \(order)").compactMap { Int($0) }
            foundCount += Set(found).intersection(nearest(to: wanted, of: Array(0..<2_500))).count
            // Few rows are of this kind, and all of them are looked at.
            let ofKind: [Int] = try node.rows("SELECT k FROM t WHERE kind = 1 \(order)").compactMap { Int($0) }
            #expect(ofKind == nearest(to: wanted, of: Array(stride(from: 0, to: 2_500, by: 200))))
        }
        #expect(foundCount >= 97, "of 100")
        #expect(try node.rows("SELECT k FROM t WHERE k = 17 ORDER BY v ANN OF \(vectors[3]) LIMIT 3") == ["17"])
    }

    private func ringOfManyParts() throws -> ClusterUnderTest {
        let cluster = try ClusterUnderTest(
            nodes: 6, replication: ClusterUnderTest.simple(2),
            "CREATE TABLE ks.t (k int, c int, v int, e vector<float, 2>, PRIMARY KEY (k, c))")
        for column in ["v", "e"] { try cluster.change("CREATE INDEX ON ks.t (\(column)) USING 'sai'") }
        for key in 0..<40 {
            try cluster.run("INSERT INTO t (k, c, v, e) VALUES (\(key), 0, \(key % 4), [\(key), 1])", .all)
        }
        return cluster
    }

    /// One after the other, the 48 parts would take a second of the world's time.
    @Test(arguments: ["", " ORDER BY e ANN OF [1, 1] LIMIT 20"]) func partsOfTheRingAreSearchedAtOnce(order: String)
        throws
    {
        let cluster = try ringOfManyParts()
        let text = "SELECT k FROM t WHERE v = 1" + order
        let rows: [String] = try cluster.rows(text)
        for machine in cluster.machines.dropFirst() {
            cluster.world.network.changeLink(from: machine, to: cluster.machines[0]) {
                $0.latency = SimulatedLatency(minimum: .milliseconds(20), maximum: .milliseconds(20))
            }
        }
        let start: UInt64 = cluster.world.nowNanoseconds
        #expect(try cluster.rows(text) == rows && rows.count == 10)
        #expect(cluster.world.nowNanoseconds - start < 200_000_000)
    }

    @Test func aPartWithManyRowsKeepsItsPlaceAmongThoseWithFew() throws {
        let cluster = try ringOfManyParts()
        let inserts: [String] = (1...250).map { "INSERT INTO t (k, c, v) VALUES (21, \($0), 1)" }
        try cluster.run("BEGIN UNLOGGED BATCH \(inserts.joined(separator: "; ")); APPLY BATCH", .all)
        let wanted: [String] = try cluster.rows("SELECT v, k, c FROM t").filter { $0.hasPrefix("1") }
        #expect(wanted.count == 260)
        for size in [7, 120, 5_000] {
            #expect(try cluster.pages("SELECT v, k, c FROM t WHERE v = 1", size: size).flatMap { $0 } == wanted)
        }
        #expect(try cluster.rows("SELECT count(*) FROM t WHERE v = 1") == ["260"])
    }

    @Test func aSelectiveQueryAsksEachNodeAboutOnce() throws {
        let cluster = try ClusterUnderTest(
            nodes: 6, replication: ClusterUnderTest.simple(2), "CREATE TABLE ks.t (k int PRIMARY KEY, v int)")
        try cluster.change("CREATE INDEX ON ks.t (v)")
        for key in 0..<60 { try cluster.run("INSERT INTO t (k, v) VALUES (\(key), \(key % 20))", .all) }
        let text = "SELECT k FROM t WHERE v = 7"
        #expect(try cluster.rows(text, .all).sorted() == ["27", "47", "7"])
        #expect(
            (5...7).contains(
                try cluster.rows("EXPLAIN ANALYZE " + text, .all).count { $0.contains("searching the index") }))
        cluster.kill(3)
        #expect(try cluster.rows(text, .one).sorted() == ["27", "47", "7"])
    }

    /// Every node has a third of the ring in many pieces, and is asked once.
    @Test func theNearestOfAllPartsOfTheRing() throws {
        let cluster = try ClusterUnderTest(
            nodes: 6, replication: ClusterUnderTest.simple(2),
            "CREATE TABLE ks.t (k int PRIMARY KEY, v vector<float, 2>)")
        try cluster.change("CREATE INDEX ON ks.t (v) USING 'sai' WITH OPTIONS = {'similarity_function': 'euclidean'}")
        for key in 0..<200 { try cluster.run("INSERT INTO t (k, v) VALUES (\(key), [\(key), 0])", .all) }
        let text = "SELECT k FROM t ORDER BY v ANN OF [77.1, 0] LIMIT 5"
        for level in [Consistency.one, .quorum, .all] {
            #expect(try cluster.rows(text, level) == ["77", "78", "76", "79", "75"])
        }
        let searches: Int = try cluster.rows("EXPLAIN ANALYZE " + text, .one).count {
            $0.contains("searching the index")
        }
        #expect((1...5).contains(searches))
        cluster.kill(3)
        #expect(try cluster.rows(text, .one) == ["77", "78", "76", "79", "75"])
    }

    /// The first row is written more often than a search takes rows at once.
    @Test func aRowThatIsWrittenRepeatedlyDoesNotHideOthers() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int, c int, v int, PRIMARY KEY (k, c))")
        try node.run("CREATE INDEX ON t (v)")
        for _ in 0..<5_100 { try node.run("INSERT INTO t (k, c, v) VALUES (1, 1, 7)") }
        try node.run("INSERT INTO t (k, c, v) VALUES (1, 2, 7)")
        #expect(try node.rows("SELECT c FROM t WHERE v = 7") == ["1", "2"])
    }

    /// More vectors are overwritten than the first round of a search keeps.
    @Test(arguments: [false, true]) func overwrittenVectorsDoNotCountAsNear(flushes: Bool) throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int, c int, v vector<float, 2>, PRIMARY KEY (k, c))")
        try node.run("CREATE INDEX ON t (v) USING 'sai' WITH OPTIONS = {'similarity_function': 'euclidean'}")
        for row in 0..<100 { try node.run("INSERT INTO t (k, c, v) VALUES (1, \(row), [\(row + 1), 1])") }
        if flushes { try node.flush() }
        for row in 0..<50 { try node.run("UPDATE t SET v = [\(1_000 + row), 1] WHERE k = 1 AND c = \(row)") }
        if flushes { try node.flush() }
        #expect(try node.rows("SELECT c FROM t ORDER BY v ANN OF [0, 1] LIMIT 3") == ["50", "51", "52"])
        // From here, all squared distances differ by less than 1%.
        #expect(try node.rows("SELECT c FROM t ORDER BY v ANN OF [0, 12000] LIMIT 3") == ["50", "51", "52"])
    }

    @Test(arguments: ["k, v", "(k, v)"]) func vectorsInThePrimaryKeyAreFound(key: String) throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int, v vector<float, 2>, PRIMARY KEY (\(key)))")
        try node.run("CREATE INDEX ON t (v) USING 'sai'")
        try node.run("INSERT INTO t (k, v) VALUES (1, [1, 0])")
        try node.flush()
        try node.run("INSERT INTO t (k, v) VALUES (2, [0, 1])")
        #expect(try node.rows("SELECT k FROM t ORDER BY v ANN OF [0, 1] LIMIT 2") == ["2", "1"])
    }

    @Test func explainShowsNoIndexForASerialRead() throws {
        let cluster = try ClusterUnderTest(
            nodes: 3, replication: ClusterUnderTest.simple(3),
            "CREATE TABLE ks.t (k int, c int, v int, PRIMARY KEY (k, c))")
        try cluster.change("CREATE INDEX ON ks.t (v)")
        let text = "EXPLAIN SELECT c FROM t WHERE k = 1 AND v = 1"
        #expect(try cluster.rows(text, .quorum).contains { $0.contains("Index lookup") })
        #expect(try cluster.rows(text, .serial).allSatisfy { !$0.contains("Index lookup") })
    }
}
