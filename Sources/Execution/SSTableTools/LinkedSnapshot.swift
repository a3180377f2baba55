import DataModel
import Environment
import Primitives
import Storage

/// The files of one table's snapshot in Cassandra's directory layout, named so that Medusa stores them correctly.
///
///     DIGEST-0-17.sst          an SSTable
///     schema.cql
///     schema-DIGEST.cql        the same file: Medusa omits `schema.cql` and `manifest.json`
///     manifest-DIGEST.json     the names of the other files
///
/// A differential backup assumes that files with the same name and size are equal. Generations are not unique: they
/// restart when a node is replaced or its shard count changes. So each name includes a digest of the file.
struct LinkedSnapshot {
    /// The files of the original snapshot, and their names here.
    private(set) var files: [(path: String, name: String)] = []
    private let isIncomplete: Bool

    /// Marks the manifest of a table that had corrupt or missing SSTables.
    static let incompleteMark: String = "\"incomplete\": true"
    /// The end of an SSTable has its statistics, which include its creation time, and their checksum.
    private static let tailByteCount: Int = 4_096

    init(of folder: String, isIncomplete: Bool, on disk: any Disk) async throws {
        self.isIncomplete = isIncomplete
        for name in try await disk.list(folder) {
            let path: String = "\(folder)/\(name)"
            if name == FolderSearch.schemaName {
                let digest: String = LinkedSnapshot.digest(Array(try await disk.text(of: path).utf8))
                files += [(path, name), (path, "schema-\(digest).cql")]
            } else if name.hasSuffix(".sst") {
                let suffix: String = StaleTokensFile.suffix
                let stale: String = try await disk.kind(of: path + suffix) == nil ? "" : disk.text(of: path + suffix)
                let digest: String = LinkedSnapshot.digest(try await LinkedSnapshot.tail(of: path, disk) + stale.utf8)
                files.append((path, "\(digest)-\(name)"))
                if !stale.isEmpty { files.append((path + suffix, "\(digest)-\(name)\(suffix)")) }
            }
        }
    }

    var manifest: (name: String, bytes: [UInt8]) {
        let names: [String] = files.map(\.name).filter { $0 != FolderSearch.schemaName }.map(JSONValue.quoted)
        let mark: String = isIncomplete ? LinkedSnapshot.incompleteMark + ", " : ""
        let bytes: [UInt8] = Array("{\(mark)\"files\": [\(names.joined(separator: ", "))]}\n".utf8)
        return ("manifest-\(LinkedSnapshot.digest(bytes)).json", bytes)
    }

    static func isManifest(_ name: String) -> Bool { hasDigest(name, between: "manifest-", ".json") }
    static func isSchema(_ name: String) -> Bool { hasDigest(name, between: "schema-", ".cql") }

    private static func hasDigest(_ name: String, between prefix: String, _ suffix: String) -> Bool {
        guard name.hasPrefix(prefix), name.hasSuffix(suffix) else { return false }
        let digits: Substring = name.dropFirst(prefix.count).dropLast(suffix.count)
        return digits.utf8.count == 32 && digits.allSatisfy(\.isHexDigit)
    }

    private static func digest(_ bytes: [UInt8]) -> String {
        let digest: [UInt8] = MD5.digest(bytes)
        return digest.span.bytes.hexadecimal
    }

    private static func tail(of path: String, _ disk: any Disk) async throws -> [UInt8] {
        let file: any DiskFile = try await disk.open(path, .read)
        return try await file.closing { try await file.read(tailByteCount, at: max(0, file.byteCount - tailByteCount)) }
    }
}
