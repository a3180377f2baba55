import DataModel
package import Primitives

/// A snapshot of one table, made of hard links to its SSTables.
package struct Snapshot: Sendable, Hashable {
    package var name: String
    package var keyspace: String
    package var table: String
    package var tableID: UUID
    package var createdMilliseconds: Int64
    /// When the snapshot expires, or nil if never.
    package var expiresMilliseconds: Int64?
    package var byteCount: Int
    /// The size of the files that only the snapshot keeps on disk.
    package var exclusiveByteCount: Int
    package var folder: String

    private static let folderNameByteLimit: Int = 255

    /// The name of a table's directory in a snapshot. A table name too long for the file system is truncated at the
    /// front.
    static func folderName(_ table: TableDefinition) -> String {
        let nameLimit: Int = max(1, folderNameByteLimit - "\(table.keyspace).-\(table.id)".utf8.count)
        return "\(table.keyspace).\(table.name.suffix(nameLimit))-\(table.id)"
    }

    /// Whether a path is the directory of a change log, which only safety snapshots contain.
    package static func isChangeLog(folder path: String) -> Bool {
        guard let name = path.split(separator: "/").last else { return false }
        return parts(of: String(name))?.table.hasSuffix(TableDefinition.changeLogSuffix) == true
    }

    /// Parses a name created by `folderName`. Returns nil for other names.
    package static func parts(of name: String) -> (keyspace: String, table: String, id: UUID)? {
        guard name.utf8.count > 38, let id = UUID(text: String(name.suffix(36))), let dot = name.firstIndex(of: ".")
        else { return nil }
        let rest: Substring = name[name.index(after: dot)...].dropLast(37)
        return (String(name[..<dot]), String(rest), id)
    }

    /// Whether `name` is a valid snapshot name, which can only refer to a direct child of the snapshots directory.
    package static func isValidName(_ name: String) -> Bool {
        !name.isEmpty && name.utf8.count <= 200 && name != "." && name != ".."
            && name.utf8.allSatisfy { $0 > 0x20 && $0 != 0x2F && $0 != 0x7F }
    }
}

/// The contents of a snapshot's `manifest.json`: its file names, creation time and expiration time.
struct SnapshotManifest: Equatable {
    var files: [String]
    var createdMilliseconds: Int64
    var expiresMilliseconds: Int64?
    /// Whether the node removes the snapshot early when disk space is low (`SafetySnapshots`).
    var isEvictable = false

    static let name = "manifest.json"
    static let schemaName = "schema.cql"

    var text: String {
        func time(_ milliseconds: Int64) -> String { "\"\(TimestampText.text(milliseconds))\"" }
        var text = "{\n  \"created_at\": \(time(createdMilliseconds)),\n"
        text += "  \"created_at_ms\": \(createdMilliseconds),\n"
        if let expiresMilliseconds {
            text += "  \"expires_at\": \(time(expiresMilliseconds)),\n  \"expires_at_ms\": \(expiresMilliseconds),\n"
        }
        if isEvictable { text += "  \"gives_way\": true,\n" }
        let names: [String] = files.map { "    \"\($0)\"" }
        text += "  \"ephemeral\": false,\n  \"files\": [\n" + names.joined(separator: ",\n") + "\n  ]\n}\n"
        return text
    }

    init(files: [String], createdMilliseconds: Int64, expiresMilliseconds: Int64?) {
        self.files = files
        self.createdMilliseconds = createdMilliseconds
        self.expiresMilliseconds = expiresMilliseconds
    }

    /// Returns nil if `text` is not a valid manifest.
    init?(_ text: String) {
        guard let json = try? JSONValue(parsing: text), case .object(let members) = json else { return nil }
        func number(_ name: String) -> Int64? {
            guard case .number(let digits)? = members.first(where: { $0.name == name })?.value else { return nil }
            return Int64(digits)
        }
        guard let created = number("created_at_ms"),
            case .array(let names)? = members.first(where: { $0.name == "files" })?.value
        else { return nil }
        files = names.compactMap { if case .string(let name) = $0 { name } else { nil } }
        createdMilliseconds = created
        expiresMilliseconds = number("expires_at_ms")
        isEvictable = members.contains { $0.name == "gives_way" && $0.value == .boolean(true) }
    }
}
