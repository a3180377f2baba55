import CassandraFiles
import DataModel
import Environment
import Primitives
import Storage

/// Decides which tables an import must skip because a directory has failed. That directory may hold the tombstones for the
/// rows in the table's other directories.
///
/// A failed directory may lack a usable schema, so it is matched by labels: qualified table names, and table IDs in hexadecimal.
struct ImportRefusals {
    /// The labels of the readable directories, by the name of their target table.
    private var labelsByTable: [String: Set<String>] = [:]
    private var reasonsByLabel: [String: String] = [:]
    /// The failure of a directory that may belong to any table.
    private var generalReason: String?

    mutating func add(_ table: FolderTable, in folder: SSTableFolder, as name: String) {
        labelsByTable[name, default: [name]].formUnion(folder.pathLabels)
        if case .martlet? = table.files.first { labelsByTable[name]?.insert(table.definition.id.label) }
    }

    /// - Parameter labels: empty if the directory's table is unknown.
    mutating func refuse(_ labels: [String], because reason: String, in folder: SSTableFolder) {
        guard !folder.isEmpty else { return }
        for label in labels where reasonsByLabel[label] == nil { reasonsByLabel[label] = reason }
        guard labels.isEmpty, generalReason == nil else { return }
        generalReason =
            "The table of \(folder.path) is unknown, so it may hold tombstones for any table. Fix that directory, or move it away."
    }

    func reason(for name: String) -> String? {
        labelsByTable[name]?.compactMap { reasonsByLabel[$0] }.min() ?? generalReason
    }
}

extension SSTableFolder {
    /// The labels of the table that the directory is named after.
    var pathLabels: [String] {
        if let name = path.split(separator: "/").last, let parts = Snapshot.parts(of: String(name)) {
            return ["\(parts.keyspace).\(parts.table)", parts.id.label]
        }
        guard martlet.isEmpty, let name = CassandraFolderName(path) else { return [] }
        return ["\(name.keyspace ?? "").\(name.table)", name.id.lowercased()]
    }

    /// Collects labels from whatever is readable in a directory that failed to open.
    ///
    /// - Returns: no labels if one of its SSTables may belong to any table.
    func recoverLabels(on disk: any Disk) async -> [String] {
        var labels: [String] = pathLabels
        let name: CassandraFolderName? = CassandraFolderName(path)
        if let schemaPath,
            let schema = try? SchemaText(await disk.text(of: schemaPath), path: schemaPath, keyspace: name?.keyspace),
            let table = schema.table(of: name)
        {
            labels.append("\(table.keyspace).\(table.name)")
        }
        var ids: [String] = []
        for file in martlet {
            guard let sstable = try? await SSTable.open(path: file.path, disk: disk) else { continue }
            ids.append(sstable.statistics.tableID.label)
            await sstable.close()
        }
        return labels.isEmpty && ids.count < martlet.count + cassandra.count ? [] : labels + ids
    }
}

extension UUID {
    fileprivate var label: String { description.filter { $0 != "-" }.lowercased() }
}
