import AdminProtocol
import DataModel

/// Formats the rows that the backup routes return.
enum BackupText {
    static func table(_ rows: [JSONValue]) -> String {
        guard let first = rows.first else { return "There are none.\n" }
        var table: TextTable = TextTable(separator: "  ")
        table.add(cells: first.members.map(title))
        for row in rows { table.add(cells: row.members.map { value($0) ?? "-" }) }
        return table.text()
    }

    /// One row, with a line for each column that has a value.
    static func record(_ row: JSONValue) -> String {
        var table: TextTable = TextTable(separator: " : ")
        for member in row.members {
            if let text = value(member) { table.add(title(member), text) }
        }
        return table.text()
    }

    private static func title(_ member: JSONValue.Member) -> String { member.name.replacing("_bytes", with: "") }

    private static func value(_ member: JSONValue.Member) -> String? {
        if member.value == .null || member.value == .string("") { return nil }
        return member.name.contains("bytes") ? NumberText.byteCount(member.value.integerValue) : member.value.plainText
    }
}
