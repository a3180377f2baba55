import DataModel
import Definitions

/// Corrects the invalid CQL that Cassandra writes to a snapshot's `schema.cql`, mostly in release 3 (`ColumnFamilyStoreCQLHelper`).
enum SnapshotStatement {
    /// Recognizes the file by an option that Cassandra 4 removed, indented as only snapshots indent it.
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

    /// The statements of each compact table, which Cassandra 4 and 5 put in a comment (`CompactTableMetadata`).
    static func commentedTables(in text: String) -> [String] {
        text.split(separator: CreateStatementText.compactTableWarningEnd).dropFirst().compactMap { rest in
            guard let end = rest.firstRange(of: "\n*/") else { return nil }
            var lines: [Substring] = rest[..<end.lowerBound].split(separator: "\n", omittingEmptySubsequences: false)
            guard let options = lines.firstIndex(of: ") WITH COMPACT STORAGE"), options > 0 else { return nil }
            // A table without clustering columns is ordered by a hidden one, and its dropped columns are static.
            if lines[options - 1].hasSuffix("))") || !lines[options - 1].contains(",") {
                lines.removeAll { $0.hasPrefix("    AND CLUSTERING ORDER BY (") }
            }
            return lines.joined(separator: "\n").replacing(" static,\n", with: ",\n")
        }
    }

    /// Spells out the type `empty`, which Cassandra shows after DROP COMPACT STORAGE and does not accept itself.
    static func spellingEmptyType(in text: String) -> String {
        // A user-defined type may have that name.
        if text.contains("empty (") || text.contains("empty(") { return text }
        return text.replacing("\n    value empty,\n", with: "\n    value \(CQLType.emptyType.cqlName),\n")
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
