import CQL
import Primitives
import Testing

@Suite struct CombinedSearchTests {
    private static func shop(_ options: String = "'index_analyzer': 'standard'") throws -> NodeUnderTest {
        try NodeUnderTest(
            "CREATE TABLE t (k int PRIMARY KEY, a int, name text, other int, title text, body text, v vector<float, 2>)",
            "CREATE INDEX ON t (a) USING 'sai'", "CREATE INDEX ON t (name) USING 'sai'",
            "CREATE INDEX ON t (title) USING 'sai' WITH OPTIONS = {\(options)}",
            "CREATE INDEX ON t (body) USING 'sai' WITH OPTIONS = {\(options)}",
            "CREATE INDEX ON t (v) USING 'sai' WITH OPTIONS = {'similarity_function': 'euclidean', 'source_model': 'bert'}"
        )
    }

    @Test func rankingsFindRowsWhoseColumnsAreInDifferentSSTables() throws {
        let node = try Self.shop()
        var random = SeededGenerator(seed: 1)
        func text(_: Int) -> String {
            "'" + (0...random.below(9)).map { _ in "w\(random.below(12))" }.joined(separator: " ") + "'"
        }
        let columns: [(String, (Int) -> String)] = [
            ("v", { "[\($0), 0]" }), ("title", text), ("a", { "\($0 % 50)" }), ("body", text),
            ("name", { "'n\($0 % 3)'" }),
        ]
        for (column, value) in columns {
            for k in 0..<600 {
                try node.run("UPDATE t SET \(column) = \(value(k)) WHERE k = \(k)")
                if k == 500 { try node.flush() }
            }
        }
        func scores(_ column: String) throws -> [Double] {
            try (0..<600).map {
                Double(Float(try node.rows("SELECT bm25(\(column), 'w1 w2') FROM t WHERE k = \($0)")[0]) ?? .nan)
            }
        }
        let sums = zip(try scores("title"), try scores("body")).map { Float(2.5 * $0 + $1) }
        let ring = try node.rows("SELECT k FROM t").compactMap { Int($0) }
        let filters: [(String, (Int) -> Bool)] = [
            ("a IN (7, 8) AND name = 'n1'", { [7, 8].contains($0 % 50) && $0 % 3 == 1 }), ("a != 3", { $0 % 50 != 3 }),
            (
                "a = 1 OR a > 40 AND (name = 'n0' OR a = 49)",
                { [1, 49].contains($0 % 50) || $0 % 50 > 40 && $0 % 3 == 0 }
            ),
        ]
        for (filter, holds) in filters {
            let matches = ring.filter(holds)
            let orders: [(String, [Int])] = [
                ("v ANN OF [0, 0]", matches.sorted()), ("a DESC", matches.sorted { $0 % 50 < $1 % 50 }.reversed()),
                (
                    "title BM25 OF 'w1 w2' WEIGHT 2.5, body BM25 OF 'w1 w2'",
                    matches.filter { sums[$0] > 0 }.sorted { sums[$0] > sums[$1] }
                ),
            ]
            for (order, expected) in orders {
                let pages = try [0, 3].flatMap {
                    try node.rows("SELECT k FROM t WHERE \(filter) ORDER BY \(order) LIMIT 3 OFFSET \($0)")
                }
                #expect(pages == expected.prefix(6).map { "\($0)" }, "\(filter) by \(order)")
            }
        }
        let plan = try node.rows("EXPLAIN SELECT k FROM t WHERE name = 'n1' AND (a = 1 OR body : 'w1')").joined()
        #expect(
            ["Intersect indexes", "Unite indexes", "t_a_idx", "t_name_idx", "t_body_idx"].allSatisfy {
                plan.contains($0)
            })
    }

    @Test func longValuesAreOrderedWhole() throws {
        let node = try Self.shop()
        for k in 10..<60 {
            try node.run("UPDATE t SET name = '\(String(repeating: "x", count: 1_000))\(k)' WHERE k = \(k)")
        }
        try node.flush()
        #expect(try node.rows("SELECT k FROM t ORDER BY name LIMIT 2") == ["10", "11"])
        #expect(try node.rows("SELECT k FROM t ORDER BY name DESC LIMIT 2") == ["59", "58"])
    }

    @Test(arguments: ["'index_analyzer': 'standard', 'query_analyzer'", "'index_analyzer'"])
    func synonymsAreAlternatives(option: String) throws {
        let filter =
            #"{"name": "synonym", "args": {"synonyms": "couch, sofa, day-bed\nnyc, new york\nin, inch"}}, {"name": "stop"}"#
        let node = try Self.shop(#"\#(option): '{"tokenizer": {"name": "standard"}, "filters": [\#(filter)]}'"#)
        for (k, text) in ["red couch nyc sale", "red sofa new york sale", "new sofa sale", "sale nyc"].enumerated() {
            try node.run("UPDATE t SET body = '\(text)' WHERE k = \(k)")
        }
        for (search, expected) in [
            ("'couch'", "012"), ("'sofa nyc'", "01"), ("'new york'", "013"), ("PHRASE 'couch nyc sale'", "01"),
            ("PHRASE 'new york sale'", "01"),
            ("PHRASE 'sofa sale'", "2"), ("ANY 'nyc'", "013"), ("PREFIX 'nyc sa'", "013"), ("'sale in nyc'", "013"),
            ("'day bed'", "012"), ("'sale inch'", ""), ("PREFIX 'sofa in sa'", "012"), ("PREFIX 'couch re'", "01"),
        ] {
            #expect(try node.rows("SELECT k FROM t WHERE body : \(search)").sorted().joined() == expected, "\(search)")
        }
    }

    @Test(arguments: ["'index_analyzer': 'standard', 'query_analyzer'", "'index_analyzer'"])
    func synonymsWorkWithPrefixesStopWordsAndFolding(option: String) throws {
        let rules = #"nyc, new york\nwont, will not\nvélo, bike"#
        let filter = #"{"name": "synonym", "args": {"synonyms": "\#(rules)"}}, {"name": "stop"}"#
        let node = try Self.shop(
            #"'ascii': 'true', \#(option): '{"tokenizer": {"name": "standard"}, "filters": [\#(filter)]}'"#)
        let texts = [
            "new hotels boston", "new hotels nyc today", "car will not start", "car can start", "bike", "vélo",
        ]
        for (k, text) in texts.enumerated() { try node.run("UPDATE t SET body = '\(text)' WHERE k = \(k)") }
        for (search, expected) in [
            ("PREFIX 'new hotels nyc'", "1"), ("PHRASE 'car will not start'", "2"), ("PREFIX 'car will not sta'", "23"),
            ("PHRASE 'hotels the today'", "1"), ("'vélo'", "45"), ("'bike'", "45"), ("'velo'", "45"),
            ("ANY 'new york'", "01"), ("ANY 'nyc'", "1"),
        ] {
            #expect(try node.rows("SELECT k FROM t WHERE body : \(search)").sorted().joined() == expected, "\(search)")
        }
    }

    @Test func foldingAlsoAppliesToStopWords() throws {
        let node = try Self.shop("'index_analyzer': 'german', 'ascii': 'true'")
        try node.run("UPDATE t SET body = 'Schuhe für Kinder' WHERE k = 1")
        #expect(try node.rows("SELECT k FROM t WHERE body : 'schuhe fur kinder'") == ["1"])
    }

    @Test func aTypedPrefixIsRankedWithTheWholeWordFirst() throws {
        let node = try Self.shop()
        for (k, text) in ["art of a longer kind", "artist", "an artist paints", "cart"].enumerated() {
            try node.run("UPDATE t SET body = '\(text)' WHERE k = \(k)")
        }
        for clause in ["WHERE body : PREFIX 'Art' ORDER BY body BM25 OF 'art'", "ORDER BY body BM25 OF PREFIX 'art'"] {
            #expect(try node.rows("SELECT k FROM t \(clause) LIMIT 9") == ["0", "1", "2"])
        }
    }

    @Test func aNameThatIsLongerThanItsGramsIsFound() throws {
        let filter = #"{"name": "edgengram", "args": {"minGramSize": 1, "maxGramSize": 10}}"#
        let node = try Self.shop(
            #"'query_analyzer': 'whitespace', 'index_analyzer': '{"tokenizer": {"name": "standard"}, "filters": [\#(filter)]}'"#
        )
        try node.run("UPDATE t SET body = 'Christopher Miller' WHERE k = 1")
        #expect(try node.rows("SELECT k FROM t WHERE body : 'Christopher Mil'") == ["1"])
    }

    @Test func invalidCombinationsAreRefused() throws {
        let node = try Self.shop()
        for (statement, reason) in [
            ("SELECT k FROM t WHERE a = 1 OR other = 1", "ALLOW FILTERING"),
            ("SELECT k FROM t WHERE other != 1", "ALLOW FILTERING"),
            ("SELECT k FROM t WHERE a = 1 OR token(k) > 0", "OR cannot contain"),
            ("SELECT k FROM t WHERE token(k) != 0", "Unsupported"),
            ("DELETE FROM t WHERE k = 1 AND (k = 2 OR k = 3)", "OR"), ("DELETE FROM t WHERE k != 1", "Unsupported"),
            ("SELECT k FROM t LIMIT 1 OFFSET 1", "OFFSET needs"),
            ("SELECT k FROM t ORDER BY a LIMIT 1 OFFSET -1", "between 0 and"),
            ("SELECT k FROM t ORDER BY a", "must have a limit"),
            ("SELECT k FROM t ORDER BY body BM25 OF 'a' WEIGHT 0 LIMIT 1", "WEIGHT"),
        ] {
            let error = #expect(throws: CQLError.self) { try node.run(statement) }
            #expect("\(error as Any)".contains(reason), "\(statement)")
        }
    }

    @Test func aPhraseContinuesAfterAShortSynonymInTheText() throws {
        let filter = #"{"name": "synonym", "args": {"synonyms": "nyc, new york"}}"#
        let node = try Self.shop(
            #"'query_analyzer': 'standard', 'index_analyzer': '{"tokenizer": {"name": "standard"}, "filters": [\#(filter)]}'"#
        )
        try node.run("UPDATE t SET body = 'nyc pizza' WHERE k = 1")
        let counts = try ["nyc", "new york", "new"].map {
            try node.rows("SELECT k FROM t WHERE body : PHRASE '\($0) pizza'").count
        }
        #expect(counts == [1, 1, 0])
    }

    @Test func negationsAndOrderFollowTheComparisonOfTheIndex() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int PRIMARY KEY, s text, ip inet)", "CREATE INDEX ON t (ip) USING 'sai'",
            "CREATE INDEX ON t (s) USING 'sai' WITH OPTIONS = {'case_sensitive': false}",
            "UPDATE t SET s = 'a', ip = '200.1.1.1' WHERE k = 1", "UPDATE t SET s = 'B', ip = '2001::1' WHERE k = 2")
        for clause in ["WHERE s != 'A'", "WHERE s NOT IN ('A') ALLOW FILTERING", "ORDER BY s DESC LIMIT 1"] {
            #expect(try node.rows("SELECT k FROM t \(clause)") == ["2"], "\(clause)")
        }
        #expect(throws: CQLError.self) { try node.run("SELECT k FROM t ORDER BY ip LIMIT 1") }
    }

    @Test func aGramDoesNotStandForItsWord() throws {
        let synonyms = #"{"name": "synonym", "args": {"synonyms": "nyc, new york"}}"#
        let grams = #"{"name": "ngram", "args": {"minGramSize": 2, "maxGramSize": 3}}"#
        let node = try Self.shop(
            #"'index_analyzer': '{"tokenizer": {"name": "standard"}, "filters": [\#(synonyms), \#(grams)]}'"#)
        for (k, text) in ["nyc couch", "beach pony"].enumerated() {
            try node.run("UPDATE t SET body = '\(text)' WHERE k = \(k)")
        }
        for search in ["PREFIX 'couch'", "PREFIX 'nyc cou'", "PHRASE 'ny couch'"] {
            #expect(try node.rows("SELECT k FROM t WHERE body : \(search)") == ["0"], "\(search)")
        }
    }

    @Test func anIndexDoesNotChangeTheClusteringOrder() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int, c int, d int, v int, PRIMARY KEY (k, c, d)) WITH CLUSTERING ORDER BY (c DESC, d DESC)",
            "CREATE INDEX ON t (c) USING 'sai'", "CREATE INDEX ON t (v) USING 'sai'",
            "UPDATE t SET v = 1 WHERE k = 1 AND c = 1 AND d IN (1, 2)")
        #expect(try node.rows("SELECT d FROM t WHERE k = 1 AND v = 1 ORDER BY c LIMIT 5") == ["1", "2"])
    }
}
