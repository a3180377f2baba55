import CQL
import DataModel
import Testing

@testable import Query

/// Decimals in keys are compared by value and come back as they were written.
@Suite struct DecimalKeyTests {
    private static let values = ["-0.10", "0.00", "1", "1.50", "19.90", "100", "1200.000"]

    @Test func theirScaleIsKept() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int, c decimal, v int, s set<decimal>, m map<decimal, int>, PRIMARY KEY (k, c))")
        for value in DecimalKeyTests.values {
            let bytes = TermValue.bytes(try CQLType.decimal.valueBytes(ofText: value))
            try node.run("INSERT INTO t (k, c, v) VALUES (1, ?, 1)", [bytes])
            try node.run("UPDATE t SET s = s + {\(value)}, m[?] = 2 WHERE k = 2 AND c = 0", [bytes])
            try node.run("UPDATE t SET m = {\(value): 3} WHERE k = 3 AND c = \(value)")
        }
        for _ in 0..<2 {
            #expect(try node.rows("SELECT c FROM t WHERE k = 1") == DecimalKeyTests.values)
            #expect(try node.rows("SELECT c, v FROM t WHERE k = 1 AND c = 100.0") == ["100 | 1"])
            #expect(
                try node.rows("SELECT s FROM t WHERE k = 2") == ["{\(DecimalKeyTests.values.joined(separator: ", "))}"])
            #expect(
                try node.rows("SELECT m FROM t WHERE k = 2")
                    == ["{\(DecimalKeyTests.values.map { "\($0): 2" }.joined(separator: ", "))}"])
            #expect(
                try node.rows("SELECT c, m FROM t WHERE k = 3") == DecimalKeyTests.values.map { "\($0) | {\($0): 3}" })
            try node.flush()
        }
    }

    @Test func eachColumnOfAKeyKeepsItsOwn() throws {
        let node = try NodeUnderTest(
            "CREATE TABLE t (k int, a decimal, b frozen<tuple<decimal, int>>, c decimal, v int, PRIMARY KEY (k, a, b, c))"
        )
        for key in ["1.5, (7.0, 1), 8", "1.5, (7.00, 2), 8.0", "2.50, (0, 3), 100.00"] {
            try node.run("INSERT INTO t (k, a, b, c, v) VALUES (1, \(key), 1)")
        }
        for _ in 0..<2 {
            let found = try node.rows("SELECT a, b, c FROM t")
            #expect(found == ["1.5 | (7.0, 1) | 8", "1.5 | (7.00, 2) | 8.0", "2.50 | (0, 3) | 100.00"])
            try node.flush()
        }
    }

    @Test func theyOutliveValuesWithATimeToLive() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int, c decimal, v int, w int, PRIMARY KEY (k, c))")
        try node.run("INSERT INTO t (k, c, v) VALUES (1, 19.90, 1)")
        try node.run("UPDATE t USING TTL 1 SET w = 1 WHERE k = 1 AND c = 19.90")
        try node.pause(.seconds(3))
        #expect(try node.rows("SELECT c, w FROM t") == ["19.90 | null"])
        try node.run("UPDATE t USING TTL 1 SET w = 1 WHERE k = 2 AND c = 19.90")
        try node.pause(.seconds(3))
        #expect(try node.rows("SELECT c FROM t WHERE k = 2") == [])
    }

    @Test func countersKeepThemToo() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int, c decimal, n counter, PRIMARY KEY (k, c))")
        for _ in 0..<2 { try node.run("UPDATE t SET n = n + 1 WHERE k = 1 AND c = 19.90") }
        #expect(try node.rows("SELECT c, n FROM t") == ["19.90 | 2"])
    }

    @Test func equalOnesAreOneKey() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int, c decimal, v int, s set<decimal>, PRIMARY KEY (k, c))")
        try node.run("INSERT INTO t (k, c, v, s) VALUES (1, 1.0, 1, {5.0}) USING TIMESTAMP 1")
        try node.run("INSERT INTO t (k, c, v) VALUES (1, 1.00, 2) USING TIMESTAMP 2")
        #expect(try node.rows("SELECT c, v, s FROM t") == ["1.00 | 2 | {5.0}"])
        try node.run("UPDATE t SET s = s - {5} WHERE k = 1 AND c = 1")
        #expect(try node.rows("SELECT c, v, s FROM t") == ["1.00 | 2 | null"])
        try node.run("DELETE FROM t WHERE k = 1 AND c = 1")
        #expect(try node.rows("SELECT c FROM t") == [])
        try node.run("UPDATE t SET v = 1 WHERE k = 1 AND c = 1.0")
        try node.run("DELETE v FROM t WHERE k = 1 AND c = 1.0")
        #expect(try node.rows("SELECT c FROM t") == [])
    }

    @Test func valuesOfAnInKeepTheirScale() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int, a decimal, b decimal, v int, PRIMARY KEY (k, a, b))")
        try node.run("UPDATE t SET v = 1 WHERE k = 1 AND a IN (2.0, 1.50, 1.500) AND b IN (3.00, 4)")
        #expect(try node.rows("SELECT a, b FROM t") == ["1.50 | 3.00", "1.50 | 4", "2.0 | 3.00", "2.0 | 4"])
    }
}
