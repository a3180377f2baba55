package import AdminProtocol
package import DataModel
import Primitives
package import Storage

/// Converts partition keys to and from the text that users type.
package enum PartitionKeyText {
    /// - Parameter text: the key. The components of a composite key are separated by `:`, and a backslash escapes a
    ///   literal colon.
    /// - Throws: `.invalid` if the text is not a valid key for these columns.
    package static func token(of text: String, _ columns: [ColumnDefinition]) throws(AdminFailure) -> Token {
        let parts: [String] = columns.count == 1 ? [text] : split(text)
        guard parts.count == columns.count else {
            throw .invalid("The partition key has \(columns.count) columns; separate their values with ':'.")
        }
        var key = ByteWriter()
        for (part, column) in zip(parts, columns) {
            let value: [UInt8]
            do throws(InvalidValue) {
                value = try column.type.valueBytes(ofText: part)
            } catch {
                throw .invalid("\(part) is not a valid value for the column \(column.name): \(error).")
            }
            guard value.count <= PartitionKey.maximumByteCount else { throw .invalid("The key is too long.") }
            if columns.count == 1 {
                key.write(value)
            } else {
                PartitionKey.appendComponent(value.span.bytes, to: &key)
            }
        }
        return Token(ofKey: key.span)
    }

    /// Formats a key as a user would type it, or in hexadecimal if it does not match the columns.
    package static func text(of key: [UInt8], _ columns: [ColumnDefinition]) -> String {
        var components: [[UInt8]] = [key]
        if columns.count > 1 {
            components = (try? PartitionKey.components(of: key.span.bytes, count: columns.count)) ?? []
        }
        guard components.count == columns.count else {
            return "0x" + key.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined()
        }
        let texts: [String] = zip(components, columns).map { component, column in
            let isText: Bool = column.type == .text || column.type == .ascii
            let text: String =
                isText ? String(decoding: component, as: UTF8.self) : column.type.cqlLiteral(of: component.span.bytes)
            if columns.count == 1 { return text }
            return text.unicodeScalars.map { $0 == ":" || $0 == "\\" ? "\\\($0)" : String($0) }.joined()
        }
        return texts.joined(separator: ":")
    }

    private static func split(_ text: String) -> [String] {
        var parts: [String] = [""]
        var isEscaped = false
        for character in text.unicodeScalars {
            if isEscaped || (character != "\\" && character != ":") {
                parts[parts.count - 1].unicodeScalars.append(character)
                isEscaped = false
            } else if character == ":" {
                parts.append("")
            } else {
                isEscaped = true
            }
        }
        return parts
    }

    /// Like the text of a key, but shows the token if the key was too long to record, or `showsKey` is false.
    package static func logText(of label: PartitionLabel, _ table: TableDefinition, showsKey: Bool = true)
        -> String
    {
        label.key.isEmpty || !showsKey ? "token \(label.token.value)" : logText(of: label.key, table)
    }

    /// Returns the text for a log, which roles without access to the table can read. A masked key is shown as its token,
    /// and so is an exported key, which may be masked in its own table.
    package static func logText(of key: [UInt8], _ table: TableDefinition) -> String {
        table.partitionKey.contains { $0.mask != nil } || ExportState(table) == .keys
            ? "token \(Token(ofKey: key.span.bytes).value)" : String(text(of: key, table.partitionKey).prefix(256))
    }
}
