import DataModel

/// Corrects the invalid CQL that Cassandra 3 writes to a snapshot's `schema.cql` (`ColumnFamilyStoreCQLHelper`).
enum SnapshotStatement {
    /// Recognises the file by an option that Cassandra 4 removed, indented as only snapshots indent it.
    static func isFromCassandra3(_ text: String) -> Bool { text.contains("\tAND dclocal_read_repair_chance = ") }

    static func corrected(_ statement: String) -> String {
        let text = String(statement.drop(while: \.isWhitespace))
        if text.hasPrefix("CREATE TYPE ") { return quotingFields(text) }
        if text.hasPrefix("CREATE CUSTOM INDEX ") {
            return text.replacing("' WITH OPTIONS {", with: "' WITH OPTIONS = {")
        }
        // A compact table with a composite partition key lists its hidden clustering column without declaring it.
        if text.contains("\tAND COMPACT STORAGE"), !text.contains("\tcolumn1 ") {
            return text.replacing("), column1)", with: "))")
        }
        return text
    }

    /// Field names are never quoted, even if they have capitals or are reserved words.
    private static func quotingFields(_ text: String) -> String {
        // Cassandra writes the statement on one line. One with several was added by the user.
        guard !text.contains(where: \.isNewline), let open = text.firstIndex(of: "(") else { return text }
        var fields: [String] = [""]
        var depth: Int = 0
        for character in text[open...].dropFirst() {
            if "<(".contains(character) { depth += 1 }
            if ">)".contains(character) { depth -= 1 }
            if character == ",", depth == 0 { fields.append("") } else { fields[fields.count - 1].append(character) }
        }
        let quoted: [String] = fields.map { field in
            let words: [Substring] = field.split(separator: " ", maxSplits: 1)
            guard words.count == 2, !words[0].hasPrefix("\"") else { return field }
            return "\(CQLIdentifier.quotedIfNeeded(String(words[0]))) \(words[1])"
        }
        return text[...open] + quoted.joined(separator: ", ")
    }
}
