import CQL
import Testing

@Suite struct TransactionSyntaxTests {
    private static let read = "LET a = (SELECT v FROM t WHERE k = ?);"
    private static let write = "UPDATE t SET v = a.v + 1, w = w - (a.v + 1), l = [a.v] + l WHERE k = ?;"

    static let bodies = [
        "\(read) SELECT a.v, a.v AS b;",
        "SELECT branch(), branch.v, branch() AS b; \(write) IF NOT a.v THEN \(write) END IF \(write)",
        "IF (a.v NOT IN (1, ?)) AND (a.contains) IN ? OR (a.m CONTAINS key.v) OR a.m NOT CONTAINS KEY 1 THEN \(write) END IF",
        "UPDATE t SET v = v - 1 + 2, w -= 1 + 2 WHERE k = 1;",
        "USING TIMEOUT ? AND ID ? SELECT * FROM t WHERE k = 1;",
        "USING ID ? AND TIMEOUT 1s \(read) \(write) DELETE FROM t WHERE k = 2;",
        "\(read) IF a IS NULL OR (a.v > 1 OR a.v IS NOT NULL) AND (a.v + 1) < (int) ? THEN \(write) END IF",
        "\(read) IF (a.list < (list<int>) ?) THEN \(write) END IF",
        "\(read) IF a.v = 1 THEN \(write) ELSE IF a.v = 2 THEN \(write) ELSE \(write) END IF",
    ]

    @Test(arguments: bodies)
    func aTransactionIsPrintedAsItIsRead(body: String) throws {
        let statement = try CQLParser.parse("BEGIN TRANSACTION \(body) COMMIT TRANSACTION").statement
        #expect(try CQLParser.parse(statement.cqlText).statement == statement)
    }

    @Test(arguments: [
        ("\(write) SELECT a.v;", "before its writes"),
        ("IF a.v = 1 THEN \(write) END IF IF a.v = 2", "at most one IF"),
        ("IF \(String(repeating: "NOT ", count: 5_000))a.v = 1", "nesting"),
        ("IF \(String(repeating: "(", count: 5_000))a.v = 1", "nesting"),
    ])
    func aMistakeIsNamed(body: String, expected: String) {
        let error = #expect(throws: CQLSyntaxError.self) {
            try CQLParser.parse("BEGIN TRANSACTION \(body) COMMIT TRANSACTION")
        }
        #expect(error?.description.contains(expected) == true)
    }

    @Test func itsWordsRemainNames() throws {
        _ = try CQLParser.parse("SELECT let, then, end, else, commit FROM transaction")
        #expect(throws: CQLSyntaxError.self) { try CQLParser.parse("UPDATE t SET v = a.v WHERE k = 1") }
    }

    @Test func aScriptIsNotSplitInsideATransaction() {
        let text = "begin transaction \(Self.read) SELECT commit, transaction FROM t; Commit\nTransaction"
        let split = StatementSplitter.split("\(text); USE k; BEGIN TRANSACTION \(Self.read)")
        #expect(split.pieces.map(\.text) == [text, "USE k"])
        #expect(split.remainder == .batch)
    }
}
