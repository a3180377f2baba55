import CQL
import Cluster
import DataModel
import Primitives
import SimulatedHost
import Testing

@testable import Query

@Suite struct TextSearchTests {
    private static func index(_ analyzer: String, _ more: String = "") -> String {
        "CREATE INDEX ON t (body) USING 'sai' WITH OPTIONS = {'index_analyzer': '\(analyzer)'\(more)}"
    }

    private static func birds(flushes: Bool = false, analyzer: String = "english") throws -> NodeUnderTest {
        let node = try NodeUnderTest(
            "CREATE TABLE t (p int, k int, body text, year int, v vector<float, 2>, PRIMARY KEY (p, k))",
            index(analyzer),
            "CREATE INDEX ON t (year) USING 'sai'",
            "CREATE INDEX ON t (v) USING 'sai' WITH OPTIONS = {'similarity_function': 'euclidean'}")
        let texts = [
            "The swift migrates south", "Migration of the swift", "Swifts, swifts, swifts", "A martin migrating",
            "Swiftly, the end", "the", "東京都のツバメ", "京都 데이터베이스를",
        ]
        for (k, text) in texts.enumerated() {
            try node.run("INSERT INTO t (p, k, body, year, v) VALUES (0, \(k), '\(text)', \(2020 + k), [\(k), 0])")
        }
        if flushes { try node.flush() }
        return node
    }

    @Test(arguments: [false, true]) func theModesMatchTheseRows(flushes: Bool) throws {
        let node = try Self.birds(flushes: flushes)
        for (condition, expected) in [
            ("body : 'swift migration'", "0 1"), ("body : ALL 'Swift' AND body : 'south'", "0"),
            ("body : ANY 'martin south'", "0 3"), ("body : PHRASE 'swift migration'", "0"),
            ("body : PHRASE 'migrating in a swift'", "1"), ("body : PHRASE 'migration swift'", ""),
            ("body : PREFIX 'the swi mig'", "0 1"), ("body : PREFIX 'migration'", "0 1 3"), ("body : 'the'", ""),
            ("body : ''", ""), ("body : 'swift' AND year > 2020", "1 2 4"),
            ("p = 0 AND k > 1 AND body : 'swift'", "2 4"),
            ("body = 'swift' ALLOW FILTERING", ""), ("body = 'the' ALLOW FILTERING", "5"),
            ("body : PHRASE '京都'", "6 7"),
        ] {
            #expect(
                try node.rows("SELECT k FROM t WHERE \(condition)").joined(separator: " ") == expected, "\(condition)")
        }
    }

    @Test func chineseJapaneseAndKoreanAreFound() throws {
        let node = try Self.birds(flushes: true, analyzer: "cjk")
        for (text, expected) in [("東京", ["6"]), ("都", ["6", "7"]), ("ツバ", ["6"]), ("데이터베이스", ["7"]), ("都東", [])] {
            #expect(try node.rows("SELECT k FROM t WHERE body : '\(text)'") == expected, "\(text)")
        }
    }

    @Test func longTermsAreComparedWhole() throws {
        let long = String(repeating: "x", count: 2_000)
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int PRIMARY KEY, body text)", Self.index("keyword"),
            "INSERT INTO t (k, body) VALUES (1, '\(long)a')", "INSERT INTO t (k, body) VALUES (2, '\(long)b')")
        try node.flush()
        #expect(try node.rows("SELECT k FROM t WHERE body : '\(long)b'") == ["2"])
        #expect(try node.rows("SELECT k FROM t WHERE body : PREFIX '\(long)a'") == ["1"])
        #expect(try node.rows("SELECT k FROM t ORDER BY body BM25 OF '\(long)b' LIMIT 5") == ["2"])
    }

    @Test func searchesTakeINAndAClusteringOrder() throws {
        let node = try Self.birds()
        try node.run("INSERT INTO t (p, k, body) VALUES (1, 9, 'swift')")
        try node.run("INSERT INTO t (p, k, body) VALUES (2, 8, 'swift')")
        #expect(try node.rows("SELECT k FROM t WHERE p IN (1, 0) AND body : 'swift'") == ["0", "1", "2", "4", "9"])
        #expect(try node.rows("SELECT k FROM t WHERE p = 0 AND body : 'swift' ORDER BY k DESC LIMIT 2") == ["4", "2"])
        #expect(try node.rows("SELECT k FROM t WHERE p IN (1, 0) ORDER BY body BM25 OF 'swift' LIMIT 2") == ["2", "9"])
    }

    @Test func aTextBeyondTheLimitIsRefusedOrSearchedInItsBeginning() throws {
        let text = "a " + String(repeating: "b", count: (256 << 10) - 3) + "c"
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int PRIMARY KEY, body text)", "INSERT INTO t (k, body) VALUES (1, '\(text)d')",
            Self.index("ngram"), "INSERT INTO t (k, body) VALUES (2, '\(text)')")
        #expect(node.message("INSERT INTO t (k, body) VALUES (3, '\(text)d')")?.contains("at most 262144") == true)
        #expect(try node.rows("SELECT k FROM t WHERE body : PHRASE '\(text.suffix(1_000))'") == ["1", "2"])
        #expect(try node.rows("SELECT k FROM t WHERE body : 'd'").isEmpty)
    }

    @Test func aLongINFindsAndRanksWithoutTheIndex() throws {
        let node = try Self.birds()
        let keys = "p IN (\((0..<65).map(String.init).joined(separator: ", ")))"
        #expect(try node.rows("SELECT k FROM t WHERE \(keys) AND body : 'swift'") == ["0", "1", "2", "4"])
        #expect(try node.rows("SELECT k FROM t WHERE \(keys) ORDER BY body BM25 OF 'swift' LIMIT 2") == ["2", "1"])
        #expect(
            try !node.rows("EXPLAIN SELECT k FROM t WHERE \(keys) AND body : 'swift'").joined().contains("Index lookup")
        )
    }

    @Test func theTextsOfABatchAreLimitedTogether() throws {
        let node = try Self.birds(analyzer: "ngram")
        let text = String(repeating: "b", count: 250_000)
        func batch(_ count: Int) -> String {
            "BEGIN UNLOGGED BATCH \((0..<count).map { "INSERT INTO t (p, k, body) VALUES (1, \($0), '\(text)');" }.joined()) APPLY BATCH"
        }
        #expect(node.message(batch(5))?.contains("too much text") == true)
        #expect(node.message(batch(3)) == nil)
    }

    @Test func aPrefixOfVeryManyTermsFindsTheRowsOfAPartition() throws {
        let node = try Self.birds()
        let words = (0..<3_000).map { "h\($0)" }.joined(separator: " ")
        try node.run("INSERT INTO t (p, k, body) VALUES (0, 9, '\(words)')")
        try node.run("INSERT INTO t (p, k, body) VALUES (0, 10, 'hz')")
        try node.flush()
        #expect(try node.rows("SELECT k FROM t WHERE p = 0 AND body : PREFIX 'h h'") == ["9", "10"])
    }

    @Test(arguments: [
        ("turkish", "'case_sensitive': false", "IŞIK İzmir", "ışık izmir"),
        ("russian", "'ascii': true", "красный", "красная"),
    ])
    func textOptionsKeepTheRulesOfALanguage(analyzer: String, option: String, text: String, query: String) throws {
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int PRIMARY KEY, body text)", Self.index(analyzer, ", \(option)"),
            "INSERT INTO t (k, body) VALUES (1, '\(text)')")
        #expect(try node.rows("SELECT k FROM t WHERE body : '\(query)'") == ["1"])
    }

    @Test func aTermOfTwoSearchesCountsOnceForSnippets() throws {
        let node = try Self.birds()
        try node.run("UPDATE t SET body = 'aa aa xx xx xx bb cc' WHERE p = 0 AND k = 0")
        let found = try node.row(
            "SELECT snippets(body, null, 1, 5) FROM t WHERE body : 'aa' ORDER BY body BM25 OF 'aa bb cc' LIMIT 1")
        #expect(found == "[('bb cc', 15, [(0, 2), (3, 5)])]")
    }

    @Test func scoresFollowLucenesFormula() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int PRIMARY KEY, body text)", Self.index("standard"),
            "INSERT INTO t (k, body) VALUES (1, 'a a b')", "INSERT INTO t (k, body) VALUES (2, 'b')",
            "INSERT INTO t (k) VALUES (3)")
        // ln(1 + 1.5 / 1.5) × 2 / (2 + 1.2 × (0.25 + 0.75 × 3 / 2))
        let score = try #require(Double(try node.row("SELECT bm25(body, 'a') FROM t WHERE k = 1")))
        #expect(abs(score - 0.379_806_7) < 1e-6)
        #expect(try node.rows("SELECT bm25(body, 'a') FROM t WHERE k IN (2, 3)").map { Double($0) } == [0, nil])
    }

    @Test(arguments: [false, true]) func textThatIsGoneNeverRanks(flushes: Bool) throws {
        let node = try Self.birds(flushes: flushes)
        let best = "SELECT k FROM t ORDER BY body BM25 OF 'swift' LIMIT 1"
        #expect(try node.rows(best) == ["2"])
        try node.run("UPDATE t SET body = 'gone' WHERE p = 0 AND k = 2")
        #expect(try node.rows(best) == ["1"])
        try node.run("DELETE FROM t WHERE p = 0 AND k = 1")
        try node.run("UPDATE t USING TTL 1 SET body = 'swift swift' WHERE p = 0 AND k = 3")
        #expect(try node.rows(best) == ["3"])
        try node.pause(.seconds(3))
        #expect(try node.rows(best) == ["4"])
    }

    @Test func aHybridSearchFusesTheRanks() throws {
        let node = try Self.birds()
        // By text: 2, 1, 4, 0. By vector: 4, 3, 5, 2, 6, 1, 7, 0.
        let order = "ORDER BY body BM25 OF 'swift', v ANN OF [3.9, 0]"
        #expect(try node.rows("SELECT k FROM t \(order) LIMIT 5") == ["4", "2", "1", "0", "3"])
        #expect(try node.rows("SELECT k FROM t WHERE p = 0 AND k < 4 \(order) LIMIT 2") == ["2", "1"])
    }

    /// Every range is counted once, and the best rows of the index are the best of all rows.
    @Test func scoresAndRanksDoNotDependOnWhereRowsAre() throws {
        var answers: [[String]] = []
        for (nodeCount, factor, shards) in [(1, 1, 1), (3, 3, 2), (3, 1, 2), (5, 2, 3)] {
            var random = SeededGenerator(seed: 5)
            func words(_ count: Int) -> String {
                (0..<count).map { _ in "w\(random.below(1 + random.below(30)))" }.joined(separator: " ")
            }
            let cluster = try ClusterUnderTest(
                nodes: nodeCount, shards: shards, replication: ClusterUnderTest.simple(factor), formats: .newest,
                "CREATE TABLE t (k int PRIMARY KEY, body text)", Self.index("standard"))
            for k in 0..<400 {
                try cluster.run("INSERT INTO t (k, body) VALUES (\(k), '\(words(1 + random.below(20)))')", on: 0, .all)
                if k == 150 || k == 300 { try cluster.flush() }
            }
            var answer: [String] = []
            for number in 0..<12 {
                let query = words(1 + number % 4)
                let select = "SELECT k, bm25(body, '\(query)') FROM t"
                let all = try cluster.rows("\(select) WHERE body : ANY '\(query)'").map {
                    (row: $0, score: Double($0.split(separator: " ")[2]) ?? 0)
                }
                let best = try cluster.rows(
                    "\(select) ORDER BY body BM25 OF '\(query)' LIMIT 10", on: number % nodeCount)
                #expect(best == all.sorted { $0.score > $1.score }.prefix(10).map(\.row))
                answer += best
            }
            answers.append(answer)
        }
        #expect(answers[0].count > 100 && Set(answers).count == 1)
    }

    @Test func scoresAreCalledApproximateWhenARangeHasNoReplica() throws {
        let cluster = try ClusterUnderTest(
            replication: ClusterUnderTest.simple(1), formats: .newest, "CREATE TABLE t (k int PRIMARY KEY, body text)",
            Self.index("standard"))
        for k in 0..<30 { try cluster.run("INSERT INTO t (k, body) VALUES (\(k), 'a')", on: 0, .one) }
        let own = try #require(try cluster.own("SELECT k FROM t", 0).first)
        let select = "SELECT bm25(body, 'a') FROM t WHERE k = \(own)"
        #expect(try cluster.run(select, on: 0, .one).warnings.isEmpty)
        cluster.kill(2)
        // A replica that counts as up and is silent leaves time for the read.
        cluster.nodes[0]?.liveness.set(ClusterUnderTest.id(2), alive: true)
        let twice = "SELECT bm25(body, 'a'), bm25(body, 'b') FROM t WHERE k = \(own) USING TIMEOUT 1s"
        #expect(try cluster.run(twice, on: 0, .one).warnings.count == 1)
        cluster.publishLiveness()
        #expect(try cluster.run(select, on: 0, .one).warnings.first?.hasPrefix("BM25 scores are approximate") == true)
    }

    @Test func snippetsHaveOffsetsInCodePoints() throws {
        let node = try Self.birds()
        try node.run(
            "UPDATE t SET body = '😀 Swifts nest. Far from here, many days later, a swift migrates.' WHERE p = 0 AND k = 0"
        )
        #expect(
            try node.row("SELECT snippets(body, 'swift migration', 2, 18) FROM t WHERE p = 0 AND k = 0")
                == "[('😀 Swifts nest. Far', 0, [(2, 8)]), ('a swift migrates.', 47, [(2, 7), (8, 16)])]")
        #expect(
            try node.row("SELECT snippets(body) FROM t WHERE body : PREFIX 'mar'")
                == "[('A martin migrating', 0, [(2, 8)])]")
        #expect(try node.row("SELECT snippets(body, 'owl') FROM t WHERE p = 0 AND k = 1") == "[]")
    }

    @Test func snippetsAreApartAndShowMatches() throws {
        var random = SeededGenerator(seed: 6)
        let node = try NodeUnderTest("CREATE TABLE t (k int PRIMARY KEY, body text)", Self.index("ngram"))
        for _ in 0..<200 {
            let text = (0..<random.below(40)).map { _ in ["a", "b", " ", "é"][random.below(4)] }.joined()
            try node.run("INSERT INTO t (k, body) VALUES (1, '\(text)')")
            let found = try node.row("SELECT snippets(body, 'abé', 5, \(1 + random.below(9))) FROM t WHERE k = 1")
            #expect((found == "[]") == text.allSatisfy { $0 == " " }, "\(text)")
            #expect(!found.contains("[])"), "\(text): \(found)")
        }
    }

    @Test func explainShowsTermsWithTheirRowCounts() throws {
        let rows = try Self.birds().rows(
            "EXPLAIN SELECT k FROM t WHERE body : 'martins' ORDER BY body BM25 OF 'the swifts' LIMIT 1")
        #expect(rows.contains { $0.contains("BM25 terms") && $0.contains("''swift'' in 4 of 7 rows") }, "\(rows)")
        #expect(rows.contains { $0.contains("Match all") && $0.contains("''martin'' in 1 of 7 rows") })
    }

    @Test func masksApplyToSearchesScoresAndSnippets() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int PRIMARY KEY, body text MASKED WITH DEFAULT)", Self.index("standard"),
            "INSERT INTO t (k, body) VALUES (1, 'secret plan')")
        func rows(_ text: String, _ permissions: PermissionSet) throws -> [String] {
            var (context, rules) = (RequestContext(keyspace: "ks"), AccessRules())
            rules.set(Role(name: "ann", canLogin: true))
            rules.set(permissions, of: "ann", on: .allKeyspaces)
            context.login = Login(Principal("ann", rules, enforcesPermissions: true))
            guard case .rows(let rows) = try node.run(text, [], context).kind else { return [] }
            return NodeUnderTest.texts(rows)
        }
        for text in [
            "SELECT k FROM t WHERE body : 'secret'", "SELECT bm25(body, 'secret') FROM t",
            "SELECT k FROM t ORDER BY body BM25 OF 'secret' LIMIT 1", "EXPLAIN SELECT k FROM t WHERE body : 'secret'",
        ] {
            let error = #expect(throws: CQLError.self) { try rows(text, [.select]) }
            #expect(error?.message.contains("cannot query masked columns [body]") == true)
        }
        #expect(try rows("SELECT snippets(body, 'secret') FROM t", [.select]) == ["[]"])
        let ranked = "SELECT snippets(body), bm25(body, 'secret') FROM t ORDER BY body BM25 OF 'secret' LIMIT 1"
        #expect(try rows(ranked, [.select, .selectMasked]) == ["[] | 0.0"])
    }

    @Test func otherOptionsOfSAIWorkWithTheOperator() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int PRIMARY KEY, body text, name text)",
            Self.index("whitespace", ", 'case_sensitive': false, 'equals_behaviour_when_analyzed': 'match'"),
            "CREATE INDEX ON t (name) USING 'sai' WITH OPTIONS = {'case_sensitive': false}",
            "INSERT INTO t (k, body, name) VALUES (1, 'Big Nest', 'Ann Lee')")
        #expect(try node.rows("SELECT k FROM t WHERE body = 'NEST' AND name : 'ann lee'") == ["1"])
        #expect(try node.row("SELECT sai_analyze(body, 'english') FROM t") == "['big', 'nest']")
    }

    @Test func misuseIsRefusedWithItsCause() throws {
        let node = try Self.birds()
        try node.run("CREATE TABLE u (k int, c text, s set<text>, x text, PRIMARY KEY (k, c))")
        func create(_ column: String, _ options: String) -> String {
            "CREATE INDEX ON u (\(column)) USING 'sai' WITH OPTIONS = {\(options)}"
        }
        for (text, cause) in [
            (create("c", "'index_analyzer': 'standard'"), "not supported on primary key columns"),
            (create("s", "'index_analyzer': 'standard'"), "needs a text or ascii column"),
            (create("x", "'query_analyzer': 'standard'"), "without an index_analyzer"),
            (create("x", "'index_analyzer': 'standard', 'query_analyzer': '{'"), "Invalid query_analyzer"),
            ("SELECT * FROM u WHERE x : 'a' ALLOW FILTERING", "needs a full-text index on column x"),
            ("SELECT bm25(x, 'a') FROM u", "needs a full-text index"),
            ("SELECT bm25(body, body) FROM t", "bind marker"),
            ("SELECT * FROM t ORDER BY body BM25 OF 'a'", "must have a limit"),
            ("SELECT * FROM t ORDER BY body BM25 OF 'a' LIMIT 1001", "not greater than 1000"),
            ("SELECT * FROM t ORDER BY body BM25 OF 'a', k LIMIT 1", "any other ordering"),
            ("SELECT * FROM t WHERE body : null", "null"),
            ("SELECT snippets(body, 'a', 0) FROM t", "between 1 and 100"),
            ("SELECT * FROM t WHERE body : '\(String(repeating: "b ", count: 4_097))'", "more than 4096 terms"),
            ("DELETE FROM t WHERE p = 0 AND body : 'a'", "Non PRIMARY KEY columns"),
        ] {
            #expect(node.message(text)?.contains(cause) == true, "\(text.prefix(80)): \(node.message(text) ?? "")")
        }
    }

    @Test func aClusterWithOlderFormatsRefusesTheIndex() throws {
        let cluster = try ClusterUnderTest("CREATE TABLE t (k int PRIMARY KEY, body text)")
        let error = #expect(throws: CQLError.self) {
            try cluster.change(Self.index("standard"), formats: .groupedReads)
        }
        #expect(error?.message.hasPrefix("Full-text indexes cannot be created until") == true)
    }
}
