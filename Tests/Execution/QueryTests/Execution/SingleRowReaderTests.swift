import CQL
import Cluster
import DataModel
import Primitives
import TestSupport
import Testing

/// Rows that an index or an IN names, compared with the same rows of a table whose static column rules out lookups.
@Suite struct SingleRowReaderTests {
    private static let tables = ["plain", "other"]

    private func change(_ random: inout SeededGenerator, _ place: String, key: Int) -> String {
        let text = String(repeating: "v", count: random.oneIn(6) ? 3_000 : random.below(80))
        return switch random.below(12) {
        case 0: "DELETE FROM $ WHERE k = \(key)"
        case 1: "DELETE FROM $ WHERE \(place)"
        case 2: "DELETE FROM $ WHERE \(place.replacing("c =", with: "c >="))"
        case 3: "DELETE \(random.oneIn(2) ? "g" : "n, v") FROM $ WHERE \(place)"
        case 4: "UPDATE $ SET m = m + {\(key)} WHERE \(place)"
        case 5, 6: "UPDATE $ SET n = \(random.below(9)) WHERE \(place)"
        default: "UPDATE $ SET g = \(random.below(2)), n = \(random.below(9)), v = '\(text)' WHERE \(place)"
        }
    }

    private func query(_ random: inout SeededGenerator, hasClustering: Bool) -> String {
        func pick(_ choices: String...) -> String { choices[random.below(choices.count)] }
        let keys = (0..<70).filter { _ in !random.oneIn(4) }.map(String.init).joined(separator: ", ")
        let place = pick("g = \(random.below(2))", "k IN (\(keys))" + (hasClustering ? " AND c = 1" : ""))
        let selection = pick(
            "k, g, n FROM $ ?", "k, v, ttl(v) FROM $ ?", "count(*), sum(n), max(v), k FROM $ ?",
            "k, count(n) FROM $ ? GROUP BY k", "k, n FROM $ ? PER PARTITION LIMIT 1")
        return "SELECT " + selection.replacing("?", with: "WHERE \(place)\(pick("", " AND n > 3", " AND n = 2"))")
            + "\(pick("", " LIMIT \(1 + random.below(40))")) ALLOW FILTERING"
    }

    @Test(arguments: [1, 3], [0, 1_000]) func lookupsEndAtTheDeadline(shardCount: Int, firstKey: Int) throws {
        let cluster = try ClusterUnderTest(
            nodes: 1, shards: shardCount, replication: ClusterUnderTest.simple(1), formats: .newest,
            "CREATE TABLE ks.t (k int PRIMARY KEY, v int)")
        func keys(from first: Int) -> String { (first..<(first + 200)).map(String.init).joined(separator: ", ") }
        try cluster.run("UPDATE t SET v = 1 WHERE k IN (\(keys(from: 0)))", .one)
        let select = "SELECT v FROM t WHERE k IN (\(keys(from: firstKey)))"
        #expect(try cluster.rows(select, .one).count == (firstKey == 0 ? 200 : 0))
        #expect(cluster.refusal(select + " USING TIMEOUT 0ms", .one)?.code == 0x1200)
    }

    @Test func largeRowsAfterSmallOnesAreAllReturned() throws {
        let cluster = try ClusterUnderTest(
            nodes: 1, shards: 4, replication: ClusterUnderTest.simple(1), formats: .newest,
            "CREATE TABLE ks.t (k int PRIMARY KEY, v text)")
        func keys(_ range: Range<Int>) -> String { range.map(String.init).joined(separator: ", ") }
        try cluster.run("UPDATE t SET v = 'v' WHERE k IN (\(keys(0..<32)))", .one)
        let value = String(repeating: "v", count: 300_000)
        for key in 32..<160 { try cluster.run("UPDATE t SET v = '\(value)' WHERE k = \(key)", .one) }
        let rows = try cluster.rows("SELECT k, v FROM t WHERE k IN (\(keys(0..<160)))", .one)
        #expect(rows.map { $0.prefix { $0 != " " } } == (0..<160).map { Substring("\($0)") })
    }

    @Test(arguments: [1, 3], seeds(4, long: 40)) func resultsAreThoseOfCursors(shardCount: Int, seed: UInt64) throws {
        let cluster = try ClusterUnderTest(
            nodes: 1, shards: shardCount, seed: seed, replication: ClusterUnderTest.simple(1), formats: .newest)
        let hasClustering = seed.isMultiple(of: 2)
        let columns = "k int, c int, g int, n int, v text, m set<int>"
        try cluster.change("CREATE TABLE ks.plain (\(columns), PRIMARY KEY (\(hasClustering ? "k, c" : "k")))")
        try cluster.change("CREATE TABLE ks.other (\(columns), s int STATIC, PRIMARY KEY (k, c))")
        for table in Self.tables { try cluster.change("CREATE INDEX ON ks.\(table) (g) USING 'sai'") }
        var (random, rowCount) = (SeededGenerator(seed: seed), 0)
        for step in 1...400 {
            let (key, row) = (random.below(70), hasClustering ? random.below(3) : 1)
            let text = change(&random, "k = \(key) AND c = \(row)", key: key)
            let plain = hasClustering ? text : text.replacing(" AND c = 1", with: "").replacing(" AND c >= 1", with: "")
            try cluster.run(plain.replacing("$", with: "plain"), .one)
            try cluster.run(text.replacing("$", with: "other"), .one)
            if step % 90 == 0 { try cluster.flush() }
            if step == 300 {
                // Afterwards no block is cached.
                try cluster.flush()
                cluster.kill(0)
                try cluster.restart(0)
            }
            guard step > 100, step % 4 == 0 else { continue }
            let (select, size) = (query(&random, hasClustering: hasClustering), [-1, 3, 50][random.below(3)])
            let results = try Self.tables.map { table in
                try cluster.pages(select.replacing("$", with: table), .one, size: size).filter { !$0.isEmpty }
            }
            #expect(results[0] == results[1], "step \(step), page size \(size): \(select)")
            rowCount += results[0].joined().count
        }
        #expect(rowCount > 200)
    }
}
