import CQL
import Testing

@testable import Query

@Suite struct LikeTests {
    @Test(arguments: [
        ("a", "a", true), ("a", "ab", false), ("a%", "ab", true), ("a%", "ba", false), ("%a", "ba", true),
        ("%a", "ab", false),
        ("%a%", "bab", true), ("%aab%", "aaab", true), ("%abc%", "ab", false), ("a%b", "a%b", true),
        ("a%b", "axb", false),
        ("%ß%", "Straße", true), ("%%a%", "x%a", true),
    ])
    func aPercentSignAtAnEndStandsForAnyText(pattern: String, value: String, isMatch: Bool) throws {
        #expect(try LikePattern(Array(pattern.utf8)).matches(Array(value.utf8)) == isMatch, "\(pattern) \(value)")
    }

    @Test(arguments: ["", "%", "%%"]) func aPatternHasText(pattern: String) {
        #expect(throws: CQLError.invalid(message: "LIKE value can't be empty.")) {
            try LikePattern(Array(pattern.utf8))
        }
    }

    @Test func rowsAreFilteredByText() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int, c text, v text, n int, PRIMARY KEY (k, c))")
        for (row, value) in [("red", "wine"), ("green", "winter"), ("blue", "twin")] {
            _ = try node.run("INSERT INTO t (k, c, v) VALUES (1, '\(row)', '\(value)')")
        }
        #expect(try node.rows("SELECT c FROM t WHERE v LIKE 'win%' ALLOW FILTERING") == ["'green'", "'red'"])
        #expect(
            try node.rows("SELECT c FROM t WHERE k = 1 AND c LIKE '%e%' AND v LIKE '%win' ALLOW FILTERING") == [
                "'blue'"
            ])
        let pattern: TermValue = .bytes(Array("%nt%".utf8))
        #expect(try node.rows("SELECT c FROM t WHERE v LIKE ? ALLOW FILTERING", [pattern]) == ["'green'"])
        for text in ["SELECT c FROM t WHERE v LIKE 'win%'", "SELECT c FROM t WHERE n LIKE 1 ALLOW FILTERING"] {
            let error = #expect(throws: CQLError.self, "\(text)") { try node.run(text) }
            #expect(String(describing: error).contains("properly indexed columns"))
        }
    }

    @Test(arguments: ["x", "x%", "%x", "%x%"]) func severalWordsMatchIfOneOfThemDoes(shape: String) throws {
        let pattern = try LikePattern(Array(shape.utf8))
        // All texts of one to five binary digits.
        let texts: [[UInt8]] = (2..<64).map { (number: Int) in Array(String(number, radix: 2).utf8.dropFirst()) }
        for first in texts.indices {
            let words: [[UInt8]] = [texts[first], texts[first * 7 % 62], texts[61 - first]]
            let together = LikeWords(words, of: pattern)
            let expected: [Bool] = texts.map { text in words.contains { pattern.replacingText(with: $0).matches(text) }
            }
            let found: [Bool] = texts.map { together.matches($0) }
            #expect(found == expected, "\(words)")
        }
        #expect(!LikeWords([], of: pattern).matches([0x30]))
    }

    @Test func eachConditionSeesTheWordsOfItsOwnRowAndColumn() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int, c int, v text, w text, PRIMARY KEY (k, c))")
        for column in ["v", "w"] {
            try node.run(
                "CREATE CUSTOM INDEX ON t (\(column)) USING 'org.apache.cassandra.index.sasi.SASIIndex' "
                    + "WITH OPTIONS = {'analyzed': 'true'}")
        }
        // Long enough for the read to pause after each row.
        let filler = String(repeating: " filler", count: 3_000)
        for (c, v, w) in [(1, "a b", "c"), (2, "a b c", "a"), (3, "a", "c"), (4, "b a", "d")] {
            try node.run("INSERT INTO t (k, c, v, w) VALUES (1, \(c), '\(v)\(filler)', '\(w)')")
        }
        let query: String = "SELECT c FROM t WHERE v LIKE 'a' AND w LIKE 'c d' AND v LIKE 'b' ALLOW FILTERING"
        #expect(try node.rows(query) == ["1", "4"])
    }
}
