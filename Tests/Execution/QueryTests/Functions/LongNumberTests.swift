import DataModel
import Testing

/// Long numbers are converted exactly, and the work for them is limited.
@Suite struct LongNumberTests {
    @Test func digitsAgreeWithArithmetic() {
        for count in 1...200 {
            let power: BigInteger = .powerOfTen(count)
            let nines = String(repeating: "9", count: count)
            #expect(power.text == "1" + String(repeating: "0", count: count))
            #expect((power - BigInteger.one).text == nines)
            #expect(BigInteger(text: nines) == power - BigInteger.one)
        }
    }

    @Test func tooManyInOneRowAreRefused() throws {
        let node = try NodeUnderTest("CREATE TABLE t (k int PRIMARY KEY, l list<varint>)")
        let list: String = Array(repeating: String(repeating: "9", count: 65_000), count: 20).joined(separator: ", ")
        try node.run("INSERT INTO t (k, l) VALUES (1, [\(list)])")
        for text in [
            "SELECT JSON l, l AS m FROM t", "INSERT INTO t (k, l) VALUES (1, [\(list), \(list)])",
            "INSERT INTO t JSON '{\"k\": 1, \"l\": [\(list), \(list)]}'",
        ] {
            let message: String = node.message(text) ?? ""
            #expect(message.hasPrefix("The request needs too much CPU time"))
        }
    }
}
