/// The rules for the names of keyspaces, tables and indexes.
package enum SchemaNames {
    /// The keyspaces that are local to each node.
    package static let localKeyspaces: Set<String> = [
        "system", "system_schema", "system_virtual_schema", "system_views",
    ]
    /// The maximum length of a keyspace name.
    package static let maximumNameLength: Int = 48
    /// The maximum length of a table name: the limit for a directory name, less the table ID that it includes.
    package static let maximumTableNameLength: Int = 222

    package static func isValidName(_ name: String, upTo maximum: Int = maximumNameLength) -> Bool {
        guard !name.isEmpty, name.utf8.count <= maximum else { return false }
        return name.utf8.allSatisfy { byte in
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "_"):
                true
            default: false
            }
        }
    }

    /// Returns an unused name for an index whose statement does not name it.
    package static func freeName(_ preferred: String, _ taken: Set<String>) -> String {
        let plain: String = String(
            preferred.filter { $0.isASCII && ($0.isLetter || $0.isNumber) || $0 == "_" })
        if !taken.contains(plain) { return plain }
        var number = 1
        while taken.contains("\(plain)_\(number)") { number += 1 }
        return "\(plain)_\(number)"
    }
}
