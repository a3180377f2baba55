import CQL
import DataModel
import Testing

@testable import Query

/// The limit on the work of one write or one row.
@Suite struct WorkMeterTests {
    private let table: String =
        "CREATE TABLE t (k int PRIMARY KEY, x text, b blob, s set<decimal>, f frozen<set<decimal>>)"
    private let mebibyte: TermValue = .bytes([UInt8](repeating: 97, count: 1 << 20))
    private let keys: String = (0..<40).map { (key: Int) in String(key) }.joined(separator: ", ")

    @Test func theLimitHoldsUntilAReset() throws {
        let meter = WorkMeter()
        try meter.add(WorkMeter.limit)
        #expect(throws: WorkMeter.exceeded) { try meter.add(1) }
        #expect(throws: WorkMeter.exceeded) { try meter.add(0) }
        meter.reset()
        try meter.add(WorkMeter.limit)
    }

    @Test func theStatementsOfABatchShareTheLimit() throws {
        let node = try NodeUnderTest(table)
        let members = String(repeating: "UPDATE t SET b = textAsBlob(?) WHERE k = 1; ", count: 40)
        let values: [TermValue] = Array(repeating: mebibyte, count: 40)
        #expect(throws: WorkMeter.exceeded) { try node.run("BEGIN BATCH \(members) APPLY BATCH", values) }
    }

    @Test func aStaticRowDoesNotCountForStatementsThatLeaveItAlone() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int, c int, b blob static, n int static, PRIMARY KEY (k, c))")
        try node.run("UPDATE t SET b = ?, n = 0 WHERE k = 1", [mebibyte])
        let inserts: String = (0..<1_100).map { (row: Int) in "INSERT INTO t (k, c) VALUES (1, \(row)); " }.joined()
        try node.run("BEGIN BATCH UPDATE t SET n = 1 WHERE k = 1 IF n = 0; \(inserts) APPLY BATCH")
        #expect(try node.rows("SELECT count(*) FROM t WHERE k = 1") == ["1100"])
    }

    @Test func aRefusedStatementWritesNoPartition() throws {
        let node = try NodeUnderTest(table)
        #expect(throws: WorkMeter.exceeded) {
            try node.run("UPDATE t SET b = textAsBlob(?) WHERE k IN (\(keys))", [mebibyte])
        }
        #expect(try node.rows("SELECT k FROM t") == [])
    }

    @Test(arguments: ["s", "f"]) func boundDecimalsCountByTheirDigits(column: String) throws {
        let node = try NodeUnderTest(table)
        let numbers: [[UInt8]] = (1...40).map { (byte: UInt8) -> [UInt8] in
            [0, 0, 0, 0] + [UInt8](repeating: byte, count: 32_000)
        }
        let value: TermValue = .bytes(CollectionValue.list(numbers))
        #expect(throws: WorkMeter.exceeded) { try node.run("UPDATE t SET \(column) = ? WHERE k = 1", [value]) }
    }

    @Test func eachRowOfAReadHasItsOwnLimit() throws {
        let node = try NodeUnderTest(table)
        try node.run("UPDATE t SET x = 'a' WHERE k IN (\(keys))")
        try node.run("SELECT count(textAsBlob((text)?)) FROM t", [mebibyte])
    }

    @Test func repeatedConditionsOnALargeValueAreRefused() throws {
        let node = try NodeUnderTest(table)
        try node.run("UPDATE t SET x = ? WHERE k = 1", [mebibyte])
        let conditions = String(repeating: " AND x LIKE 'a%'", count: 1_100)
        #expect(throws: WorkMeter.exceeded) { try node.run("SELECT k FROM t WHERE k = 1\(conditions) ALLOW FILTERING") }
    }

    @Test func aDocumentCountsOnceForAllColumns() throws {
        let columns: String = (0..<100).map { "c\($0) text" }.joined(separator: ", ")
        let node = try NodeUnderTest("CREATE TABLE t (k int PRIMARY KEY, \(columns))")
        try node.run("INSERT INTO t JSON '{\"k\": 1, \"c0\": \"\(String(repeating: "a", count: 700_000))\"}'")
        #expect(try node.rows("SELECT k FROM t") == ["1"])
    }
}
