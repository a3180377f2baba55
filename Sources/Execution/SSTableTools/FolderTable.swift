import CQL
package import CassandraFiles
import Cluster
package import DataModel
package import Environment
import Primitives
import Query
package import Storage

/// An open Cassandra or Martlet SSTable.
package enum TableFile: Sendable {
    case cassandra(CassandraSSTable)
    case martlet(SSTable)

    package var path: String {
        switch self {
        case .cassandra(let file): file.path
        case .martlet(let file): file.path
        }
    }

    /// Opens a reader that converts the SSTable's rows for `table`.
    ///
    /// - Parameters:
    ///   - droppedAt: the drop times of the Cassandra table's columns, in microseconds.
    ///   - importedSeconds: the time of the import, or nil if the rows are not being imported.
    package func source(
        _ table: TableDefinition, droppedAt: [String: Int64] = [:], importedSeconds: Int64? = nil
    ) async throws -> any PieceSource {
        switch self {
        case .martlet(let file): return MartletPieceSource(file, importedSeconds: importedSeconds)
        case .cassandra(let file):
            let translation: TableTranslation
            do throws(InvalidValue) {
                translation = try TableTranslation(table, from: file.header, droppedAt: droppedAt)
            } catch { throw CassandraFileError.mismatch(path: file.path, what: error.message) }
            return try await MutationSource(file, translation, importedSeconds: importedSeconds)
        }
    }

    /// The maximum timestamp in the SSTable, in microseconds.
    var latestTimestamp: Int64 {
        switch self {
        case .cassandra(let file): file.statistics.maximumTimestamp
        case .martlet(let file): file.statistics.maxTimestamp
        }
    }

    func close() async {
        if case .martlet(let file) = self { await file.close() }
    }
}

/// The open SSTables of one table in a directory, with the table's schema as far as it is known there.
package struct FolderTable: Sendable {
    package let path: String
    package let files: [TableFile]
    /// From the schema file next to the SSTables, the metadata of the node that owns them, or the SSTables themselves.
    package let definition: TableDefinition
    /// Whether all names are known, not only those of the static and regular columns.
    package let isNamed: Bool
    /// Whether the SSTables belong to a materialized view, whose rows are all in its base table.
    var isView = false
    /// Whether the schema file also creates a materialized view, which the SSTables may belong to.
    var mayBeView: Bool = false
    /// Whether the schema file defines the Cassandra table and all its user-defined types.
    var hasDeclaredTypes: Bool = false
    /// Whether the column IDs of `definition` were recorded, rather than derived from the column names.
    var hasColumnIDs: Bool = true
    /// The schemas of the same Martlet table in all directories of the import.
    var versions: [TableDefinition] = []
    /// The options and indexes in the schema file that Martlet rejects.
    var omissions: [String] = []
    /// The warnings about options of other servers, or the error for one that forbids creating the table.
    var translation: Result<[String], CQLError>?
    /// Whether the schema file specifies `WITH COMPACT STORAGE`. `definition` has it only for Martlet's own SSTables.
    var declaresCompactStorage: Bool = false

    /// Orders the directories of a table. Each added or dropped column of a Martlet table raises `schema` by one.
    var recency: (schema: Int, timestamp: Int64) {
        let timestamp: Int64 = files.map(\.latestTimestamp).max() ?? .min
        guard case .martlet? = files.first else { return (0, timestamp) }
        return (2 * Int(definition.nextColumnID) - definition.statics.count - definition.regulars.count, timestamp)
    }

    /// The drop times of the Cassandra table's columns, in microseconds.
    var droppedAt: [String: Int64] {
        Dictionary(definition.droppedColumns.map { ($0.name, $0.droppedAt) }) { max($0, $1) }
    }

    /// Rejects a table that cannot hold a column that Cassandra dropped and re-added. The column's new cells would be
    /// discarded with the dropped ones.
    func requireReaddedColumns(in table: TableDefinition) throws(SSTableToolError) {
        for column in definition.statics + definition.regulars {
            guard let dropped = droppedAt[column.name],
                !table.droppedColumns.contains(where: { $0.name == column.name && $0.droppedAt > dropped }),
                !table.columns.contains(where: {
                    $0.name == column.name && ($0.kind == column.kind || table.isStaticCompact)
                        && $0.type.isCompatible(column.type)
                })
            else { continue }
            throw SSTableToolError(
                "The snapshot has a column \(column.name) \(column.type.cqlName), which \(table.keyspace).\(table.name) "
                    + "does not have with that type. Add it, or drop the table and let the import create it.")
        }
    }

    /// Opens the SSTables of a directory.
    ///
    /// - Parameters:
    ///   - schema: overrides the schema file next to the SSTables.
    ///   - fallback: the definition for SSTables with its table ID, if no other is found.
    ///   - types: additional column types, for user-defined types that the schema file omits.
    ///   - namesKeyspace: whether the path names an existing keyspace. If so, a comment cannot redirect the SSTables.
    /// - Returns: one table, or all tables in a shard's directory.
    package static func tables(
        in folder: SSTableFolder, schema: SchemaText? = nil, fallback: TableDefinition? = nil, types: [CQLType] = [],
        namesKeyspace: Bool = false, on disk: any Disk
    ) async throws -> [FolderTable] {
        let folderName = CassandraFolderName(folder.path)
        var files: [CassandraSSTable] = []
        for path in folder.cassandra { files.append(try await CassandraSSTable(path, disk: disk)) }
        var text: SchemaText? = schema
        var hasIDs: Bool = true
        if text == nil, let path = folder.schemaPath {
            let statements: String = try await disk.text(of: path)
            hasIDs = SnapshotColumns.hasColumnIDs(statements)
            text = try SchemaText(
                statements, path: path, keyspace: folderName?.keyspace,
                columnTypes: folder.martlet.isEmpty || !hasIDs ? types + files.flatMap(\.header.types) : [])
        }
        if namesKeyspace, let folderName { text?.keepComments(about: folderName) }
        var tables: [FolderTable] = []
        if !folder.cassandra.isEmpty { tables.append(try cassandra(folder, folderName, text, files)) }
        if !folder.martlet.isEmpty { tables += try await martletTables(folder, text, fallback, disk) }
        // Return an empty table if the schema file creates one. That of a materialized view does not.
        if folder.isEmpty, let definition = text?.table(of: folderName), !FolderSearch.isSystem(definition.keyspace) {
            tables.append(FolderTable(path: folder.path, files: [], definition: definition, isNamed: true))
        }
        for index in tables.indices {
            let id: UUID = tables[index].definition.id
            tables[index].hasColumnIDs = hasIDs || text?.tables.contains { $0.id == id } != true
            tables[index].omissions = text?.omissions(of: tables[index].definition) ?? []
            tables[index].translation = text?.translation(of: tables[index].definition)
            tables[index].declaresCompactStorage = text?.declaresCompactStorage(for: tables[index].definition) ?? false
        }
        for index in tables.indices where text?.isViewLayout == true || tables[index].definition.isView {
            tables[index].isView = true
        }
        return tables
    }

    private static func cassandra(
        _ folder: SSTableFolder, _ folderName: CassandraFolderName?, _ text: SchemaText?, _ files: [CassandraSSTable]
    ) throws -> FolderTable {
        let known: TableDefinition? = text?.table(of: folderName, headers: files.map(\.header))
        let id: UUID = folderName.flatMap { UUID(text: $0.id.dashed) } ?? UUID(high: 0, low: 0)
        let definition: TableDefinition? =
            known
            ?? SchemaInference.definition(
                keyspace: folderName?.keyspace ?? "", name: folderName?.table ?? "", id: id,
                headers: files.map(\.header))
        guard let definition else {
            throw SSTableToolError(
                "The SSTables in \(folder.path) belong to different tables: put each table's SSTables in a separate directory."
            )
        }
        return FolderTable(
            path: folder.path, files: files.map(TableFile.cassandra), definition: definition, isNamed: known != nil,
            isView: known == nil && text?.hasView == true && text?.tables.isEmpty == true,
            mayBeView: text?.hasView == true, hasDeclaredTypes: known != nil && text?.omitsTypes == false)
    }

    private static func martletTables(
        _ folder: SSTableFolder, _ text: SchemaText?, _ fallback: TableDefinition?, _ disk: any Disk
    ) async throws -> [FolderTable] {
        var files: [UUID: [TableFile]] = [:]
        do {
            for file in folder.martlet {
                let table: SSTable = try await SSTable.open(path: file.path, disk: disk, clip: file.tokens)
                table.hide(file.stale)
                table.restrict(to: file.stripe)
                files[table.statistics.tableID, default: []].append(.martlet(table))
            }
            return try await tables(of: files, in: folder, text, fallback, disk)
        } catch {
            for (_, opened) in files.sorted(by: { $0.key.description < $1.key.description }) {
                for file in opened { await file.close() }
            }
            throw error
        }
    }

    private static func tables(
        of files: [UUID: [TableFile]], in folder: SSTableFolder, _ text: SchemaText?, _ fallback: TableDefinition?,
        _ disk: any Disk
    ) async throws -> [FolderTable] {
        var known: [TableDefinition] =
            try text.map { try $0.tables.filter { files[$0.id] != nil }.map($0.stored) } ?? []
        if !files.keys.allSatisfy({ id in known.contains { $0.id == id } }) {
            known += try await nodeSchema(around: folder.path, disk)
            known += SystemTables.keyspaces.flatMap(\.sortedTables)
            if let fallback { known.append(fallback) }
        }
        return try files.sorted { $0.key.description < $1.key.description }.map { id, files in
            guard let definition = known.first(where: { $0.id == id }) else {
                throw SSTableToolError(
                    "\(files[0].path) belongs to table id \(id), whose schema is unknown. Put the schema.cql of a "
                        + "snapshot of that table beside it. With martlet sstable, you can also name one with --schema."
                )
            }
            return FolderTable(path: folder.path, files: files, definition: definition, isNamed: true)
        }
    }

    /// Returns the tables of the node whose data directory contains `path`.
    private static func nodeSchema(around path: String, _ disk: any Disk) async throws -> [TableDefinition] {
        var folder: Substring = path[...]
        for _ in 0..<4 {
            let metadata = "\(folder)/metadata"
            if let loaded = try await ClusterMetadata.load(in: metadata, on: disk) {
                return loaded.schema.sortedTables
            }
            guard let slash = folder.lastIndex(of: "/"), slash != folder.startIndex else { return [] }
            folder = folder[..<slash]
        }
        return []
    }
}

extension String {
    /// These hexadecimal digits with the dashes of a UUID.
    fileprivate var dashed: String {
        var text = ""
        for (offset, digit) in enumerated() {
            if [8, 12, 16, 20].contains(offset) { text.append("-") }
            text.append(digit)
        }
        return text
    }
}
