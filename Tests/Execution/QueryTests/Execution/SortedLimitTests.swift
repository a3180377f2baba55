import Testing

/// ORDER BY over several partitions drops the rows beyond its limit while it reads.
@Suite struct SortedLimitTests {
    @Test func theFirstRowsAndTheOrderOfTiesAreKept() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int, c int, v int, PRIMARY KEY (k, c))")
        let keys: String = (0..<600).map { String($0) }.joined(separator: ", ")
        for key in 1...4 { try node.run("UPDATE t SET v = 1 WHERE k = \(key) AND c IN (\(keys))") }
        for direction in ["ASC", "DESC"] {
            let text: String = "SELECT k, c FROM t WHERE k IN (1, 2, 3, 4) ORDER BY c \(direction)"
            let all: [String] = try node.rows(text)
            #expect(try node.rows(text + " LIMIT 6") == Array(all.prefix(6)))
        }
    }
}
