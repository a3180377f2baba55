import CQL
import Testing

@testable import Query

/// Short statements whose values would exhaust a node's memory.
@Suite struct LargeValueTests {
    private func makeNode() throws -> NodeUnderTest {
        let node = try NodeUnderTest("CREATE TABLE ks.t (k int PRIMARY KEY, x text, b blob)")
        try node.run("UPDATE t SET x = 'a', b = ? WHERE k = 1", [.bytes([UInt8](repeating: 1, count: 1 << 20))])
        return node
    }

    private func nested(_ open: String, _ inner: String, _ close: String, _ depth: Int) -> String {
        String(repeating: open, count: depth) + inner + String(repeating: close, count: depth)
    }

    private func list(_ item: String, _ count: Int) -> String {
        [String](repeating: item, count: count).joined(separator: ", ")
    }

    @Test func deeplyNestedCallsAreRefused() throws {
        let node = try makeNode()
        try node.run("SELECT \(nested("to_json(", "x", ")", 9)) FROM t")
        let text: String = "SELECT \(nested("to_json(", "max(x)", ")", 30)) FROM t"
        #expect(throws: WorkMeter.exceeded) { try node.run(text) }
    }

    @Test func deeplyNestedMapKeysAreNotConvertedToJSON() throws {
        let node = try makeNode()
        let message: String = "The map keys of a value are nested too deeply to convert it to JSON"
        try node.run("SELECT JSON \(nested("{", "x", ": k}", 4)) FROM t")
        let map: String = nested("{", "x", ": k}", 20)
        #expect(node.message("SELECT JSON \(map) FROM t") == message)
        #expect(node.message("SELECT to_json(\(map)) FROM t") == message)
    }

    @Test func aggregatesKeepBoundedValues() throws {
        let node = try makeNode()
        #expect(
            node.message("SELECT [\(list("max(b)", 65))] FROM t")
                == "The arguments of construct are larger than 67108864 bytes")
        for item in ["collection_count([max(b)])", "collection_count([b]) + count(k)"] {
            #expect(throws: ResultMemory.tooLarge(limit: 256 << 20)) {
                try node.run("SELECT \(list(item, 257)) FROM t")
            }
        }
        try node.run("SELECT \(list("count(b)", 257)) FROM t")
    }

    @Test func functionResultsInALiteralAreBounded() throws {
        let node = try NodeUnderTest("CREATE TABLE ks.t (k int PRIMARY KEY, s set<blob>)")
        let text: String = "UPDATE t SET s = {\(list("textAsBlob(?)", 65))} WHERE k = 1"
        let value: [UInt8] = [UInt8](repeating: 97, count: 1 << 20)
        #expect(throws: WorkMeter.exceeded) {
            try node.run(text, Array(repeating: .bytes(value), count: 65))
        }
    }
}
