import CQL
package import CassandraFiles
package import DataModel
import Definitions
package import Environment
package import Primitives
import Query
import Storage

/// The cluster that an import writes to.
package protocol ImportTarget: Sendable {
    /// Returns the table's current definition, or nil if it does not exist.
    func table(_ keyspace: String, _ name: String) throws -> TableDefinition?
    /// Whether the keyspace exists and tables can be created in it.
    func hasKeyspace(_ name: String) throws -> Bool
    /// Whether tables can be created `WITH COMPACT STORAGE`.
    var allowsCompactTables: Bool { get }
    /// Creates a table and its types. A table whose ID starts with zeros gets a new ID.
    func createTable(_ table: TableDefinition) async throws
    /// Called for each directory, before a table's rows are written. From the first call until `end`, replicas keep the
    /// table's tombstones.
    ///
    /// - Throws: if the table was truncated or dropped after the first call. `write` then throws too.
    func begin(_ table: UUID) async throws
    /// Called once when the import has ended, whatever its outcome.
    func end() async
    /// Sends mutations to their replicas, and returns once they are acknowledged.
    func write(_ pieces: [PartitionPiece], of table: UUID) async throws
}

/// Imports directories of SSTables into a cluster row by row, with their original timestamps. Each row is sent to its
/// replicas, and repeating an import changes nothing.
///
///     all directories opened ─▶ all SSTables validated, and missing tables created ─▶ read again and written
///
/// A table with an unreadable SSTable in any of its directories is skipped entirely, and the other tables are still imported.
package struct TableImport: Sendable {
    /// The result of importing a directory's tables.
    package struct Outcome: Sendable {
        package var folder: String
        package var table: String?
        package var fileCount = 0
        package var counts = PieceCounts()
        /// Why the import failed, entirely or in part.
        package var failure: String?
        /// Names the options and indexes without which the table was created.
        package var warning: String?
        /// Whether the table was skipped as a materialized view or a change log. The warning says which.
        package var isSkipped: Bool = false
        /// Whether the directory failed after rows of its table, from any directory, were sent to replicas.
        package var isPartial: Bool = false
        fileprivate var hasSentRows: Bool = false

        fileprivate var isPending: Bool { failure == nil && !isSkipped }
    }

    /// Callbacks for progress reporting and cancellation.
    package struct Progress: Sendable {
        package var note: @Sendable (String) -> Void = { _ in }
        package var count: @Sendable (_ done: Int, _ all: Int) -> Void = { _, _ in }
        package var isStopRequested: @Sendable () -> Bool = { false }

        package init() {}
    }

    /// Each pass visits all directories before the next one starts, with one directory open at a time.
    private enum Pass: CaseIterable {
        case identify
        /// Retries the directories that failed to open. A later one may have supplied a type that their schema file omits.
        case identifyAgain
        case check, write

        var identifies: Bool { self == .identify || self == .identifyAgain }
    }

    /// What earlier directories and passes have found. The keys are the names of the target tables.
    private struct Findings {
        var refusals: ImportRefusals = ImportRefusals()
        /// The table of the first Martlet snapshot.
        var sources: [String: TableDefinition] = [:]
        var startedTableIDs: [String: UUID] = [:]
        /// The distinct schemas of each Martlet table that have column IDs.
        var versions: [UUID: [TableDefinition]] = [:]
        /// The column types of Cassandra's tables, also by the table ID in the directory's name.
        var types: [String: [CQLType]] = [:]

        mutating func addTypes(of table: TableDefinition, in folder: SSTableFolder, as name: String) {
            guard folder.martlet.isEmpty else { return }
            for label in [name, CassandraFolderName(folder.path)?.id.lowercased()].compactMap({ $0 }) {
                for column in table.columns where types[label]?.contains(column.type) != true {
                    types[label, default: []].append(column.type)
                }
            }
        }
    }

    private let target: any ImportTarget
    private let disk: any Disk
    private let nowSeconds: Int64
    private let progress: Progress
    /// The target table for all SSTables, overriding what their directories specify.
    private let targetTable: TableDefinition?
    private let verifies: Bool

    /// The size of a write batch, whose mutations are sent to their replicas concurrently.
    private static let batchByteCount = 1 << 20
    private static let batchCount = 256

    package init(
        to target: any ImportTarget, from disk: any Disk, nowSeconds: Int64, into targetTable: TableDefinition? = nil,
        verifies: Bool = true, progress: Progress = Progress()
    ) {
        self.target = target
        self.disk = disk
        self.nowSeconds = nowSeconds
        self.targetTable = targetTable
        self.verifies = verifies
        self.progress = progress
    }

    package func run(_ folders: [SSTableFolder]) async throws -> [Outcome] {
        let outcomes: [Outcome]
        do { outcomes = try await importFolders(folders) } catch {
            await target.end()
            throw error
        }
        await target.end()
        return outcomes
    }

    private func importFolders(_ folders: [SSTableFolder]) async throws -> [Outcome] {
        var findings: Findings = Findings()
        var outcomes: [[Outcome]] = folders.map {
            Snapshot.isChangeLog(folder: $0.path) ? [TableImport.skippedLog(in: $0)] : []
        }
        // The newest directory goes first, because its schema creates a missing table, and its tombstones cover older rows.
        var newest: [(schema: Int, timestamp: Int64)] = folders.map { _ in (0, .min) }
        for pass in Pass.allCases {
            for (index, folder) in folders.enumerated().sorted(by: { newest[$0.offset] > newest[$1.offset] }) {
                guard pass.identifies ? outcomes[index].isEmpty : outcomes[index].contains(where: \.isPending) else {
                    continue
                }
                var tables: [FolderTable] = []
                do {
                    tables = try await open(folder, findings)
                    if pass.identifies {
                        newest[index] = tables.map(\.recency).max(by: <) ?? (0, .min)
                        outcomes[index] = try tables.map { try identify($0, in: folder, among: folders, &findings) }
                    } else {
                        try await perform(pass, on: tables, in: folder, &outcomes[index], &findings)
                    }
                } catch let stop as CancellationError {
                    for file in tables.flatMap(\.files) { await file.close() }
                    throw stop
                } catch {
                    if pass != .identify { await refuse(folder, because: "\(error)", &outcomes[index], &findings) }
                }
                for file in tables.flatMap(\.files) { await file.close() }
            }
        }
        var all: [Outcome] = outcomes.flatMap { $0 }
        let partial: Set<String> = Set(all.filter(\.hasSentRows).compactMap(\.table))
            .filter { findings.refusals.reason(for: $0) != nil }
        for index in all.indices where all[index].failure != nil {
            all[index].isPartial = all[index].table.map(partial.contains) ?? false
        }
        return all
    }

    /// Records the failure of a whole directory.
    private func refuse(
        _ folder: SSTableFolder, because reason: String, _ outcomes: inout [Outcome], _ findings: inout Findings
    ) async {
        var labels: [String] = outcomes.compactMap(\.table)
        if let targetTable { labels.append("\(targetTable.keyspace).\(targetTable.name)") }
        if labels.isEmpty { labels = await folder.recoverLabels(on: disk) }
        findings.refusals.refuse(labels, because: reason, in: folder)
        if outcomes.isEmpty { outcomes = [Outcome(folder: folder.path)] }
        for index in outcomes.indices where outcomes[index].isPending { outcomes[index].failure = reason }
    }

    /// Determines the table that SSTables are imported into, if any.
    private func identify(
        _ table: FolderTable, in folder: SSTableFolder, among folders: [SSTableFolder], _ findings: inout Findings
    ) throws -> Outcome {
        let (source, name): (TableDefinition, String) = (table.definition, targetName(of: table))
        if source.isChangeLog { return TableImport.skippedLog(in: folder) }
        if targetTable == nil {
            if try table.isView || existingTable(table)?.isView == true {
                let warning: String =
                    "\(folder.path) was skipped: a materialized view gets its rows from its base "
                    + "table. Create the view if it does not exist."
                return Outcome(folder: folder.path, warning: warning, isSkipped: true)
            }
            do {
                try requireName(of: table)
                try requireMatch(of: table, with: folder, among: folders)
            } catch {
                findings.refusals.refuse(folder.pathLabels, because: "\(error)", in: folder)
                return Outcome(folder: folder.path, failure: "\(error)")
            }
        }
        if SystemKeyspaceNames.isSystem(source.keyspace) || FolderSearch.isSystem(source.keyspace) {
            let failure: String =
                "\(source.keyspace).\(source.name) is a system keyspace or table and cannot be imported. "
                + "Recreate roles and permissions with CQL."
            return Outcome(folder: folder.path, table: name, failure: failure)
        }
        findings.refusals.add(table, in: folder, as: name)
        findings.addTypes(of: source, in: folder, as: name)
        if case .martlet? = table.files.first, !table.isView {
            let first: TableDefinition = findings.sources[name] ?? source
            findings.sources[name] = first
            if table.hasColumnIDs, findings.versions[source.id]?.contains(source) != true {
                findings.versions[source.id, default: []].append(source)
            }
            if first.id != source.id {
                let names: [String] = [first, source].map { "\($0.keyspace).\($0.name) with id \($0.id)" }
                let reason: String =
                    "The SSTables belong to different tables: \(names[0]), and \(names[1]). Name only the directories of one of them."
                findings.refusals.refuse([name], because: reason, in: folder)
            }
        }
        return Outcome(folder: folder.path, table: name)
    }

    /// Checks or writes the tables of a directory, and records their failures.
    private func perform(
        _ pass: Pass, on tables: [FolderTable], in folder: SSTableFolder, _ outcomes: inout [Outcome],
        _ findings: inout Findings
    ) async throws {
        guard tables.elementsEqual(outcomes, by: { !$1.isPending || targetName(of: $0) == $1.table }) else {
            throw SSTableToolError("\(folder.path) changed during the import. Import again.")
        }
        for (index, table) in tables.enumerated() where outcomes[index].isPending {
            let name: String = targetName(of: table)
            outcomes[index].failure = findings.refusals.reason(for: name)
            guard outcomes[index].isPending else { continue }
            do {
                // A table that was dropped during the import must not be recreated or written.
                if let earlier = findings.startedTableIDs[name] { try await target.begin(earlier) }
                if pass == .check {
                    findings.startedTableIDs[name] = try await prepare(table, in: folder, &outcomes[index])
                } else {
                    try await importTable(table, in: folder, &outcomes[index])
                }
            } catch let stop as CancellationError {
                throw stop
            } catch {
                outcomes[index].failure = "\(error)"
                // A view has no tombstones for its base table.
                if table.isView { continue }
                findings.refusals.refuse(folder.pathLabels + [name], because: "\(error)", in: folder)
            }
        }
    }

    private func targetName(of folderTable: FolderTable) -> String {
        let table: TableDefinition = targetTable ?? folderTable.definition
        return "\(table.keyspace).\(table.name)"
    }

    private static func skippedLog(in folder: SSTableFolder) -> Outcome {
        Outcome(folder: folder.path, warning: "The change log in \(folder.path) was skipped.", isSkipped: true)
    }

    private func open(_ folder: SSTableFolder, _ findings: Findings) async throws -> [FolderTable] {
        var existing: TableDefinition? = targetTable
        var namesKeyspace: Bool = false
        if existing == nil, let folderName = CassandraFolderName(folder.path), let keyspace = folderName.keyspace {
            existing = try target.table(keyspace, folderName.table)
            namesKeyspace = try target.hasKeyspace(keyspace)
        }
        let types: [CQLType] = existing?.columns.map(\.type) ?? []
        let found: [CQLType] = folder.martlet.isEmpty ? folder.pathLabels.flatMap { findings.types[$0] ?? [] } : []
        return try await FolderTable.tables(
            in: folder, fallback: targetTable, types: types + found, namesKeyspace: namesKeyspace,
            on: disk
        ).map { opened in
            var table: FolderTable = opened
            table.versions = findings.versions[table.definition.id] ?? []
            return table
        }
    }

    /// Validates SSTables against their table, and creates it if it is missing. Writes no rows.
    ///
    /// - Returns: the table's ID.
    private func prepare(_ folderTable: FolderTable, in folder: SSTableFolder, _ outcome: inout Outcome) async throws
        -> UUID
    {
        let name: String = targetName(of: folderTable)
        progress.note("checking \(name) from \(folder.path)")
        let exists: Bool = try targetTable != nil || existingTable(folderTable) != nil
        if !exists {
            try checkCanBeCreated(folderTable)
            for file in folderTable.files where verifies {
                try await read(file, folderTable.definition, folderTable, nil) { _ in }
            }
            outcome.warning = try await create(folderTable, named: name, from: folder)
        }
        // Even a new table may not fit: it uses the keyspace's user-defined types, and a concurrent import that also creates it
        // briefly drops its re-added columns.
        let (table, mapping): (TableDefinition, ColumnMapping?) = try fittingTable(for: folderTable, in: folder)
        try await target.begin(table.id)
        for file in folderTable.files {
            // Only its rows show whether an SSTable has a column that its schema file lacks.
            if verifies && exists || mapping != nil {
                try await read(file, table, folderTable, mapping) { _ in }
            } else if case .cassandra = file {
                // Opening it compares its header with the table.
                try await file.source(table, droppedAt: folderTable.droppedAt).close()
            }
        }
        return table.id
    }

    /// - Throws: if the target table is missing, or cannot hold the rows.
    private func fittingTable(for folderTable: FolderTable, in folder: SSTableFolder) throws -> (
        TableDefinition, ColumnMapping?
    ) {
        guard let table = try targetTable ?? existingTable(folderTable) else {
            throw SSTableToolError("The table \(targetName(of: folderTable)) was dropped during the import.")
        }
        let mapping: ColumnMapping? = try SnapshotColumns.mapping(of: folderTable, to: table)
        try SnapshotColumns.requireFieldOrder(of: folderTable, in: table)
        if !folder.cassandra.isEmpty { try folderTable.requireReaddedColumns(in: table) }
        return (table, mapping)
    }

    private func importTable(_ folderTable: FolderTable, in folder: SSTableFolder, _ outcome: inout Outcome)
        async throws
    {
        let (table, mapping): (TableDefinition, ColumnMapping?) = try fittingTable(for: folderTable, in: folder)
        progress.note("\(targetName(of: folderTable)) from \(folder.path)")
        // Import the newest first, so that no reader sees a row before the tombstone that deletes it.
        for file in folderTable.files.sorted(by: { $0.latestTimestamp > $1.latestTimestamp }) {
            try await write(file, table, folderTable, mapping, &outcome)
            outcome.fileCount += 1
        }
    }

    /// - Returns: a warning that lists what was omitted or invented.
    private func create(_ folderTable: FolderTable, named name: String, from folder: SSTableFolder) async throws
        -> String?
    {
        var table: TableDefinition = folderTable.definition
        var omissions: [String] = folderTable.omissions
        var warnings: [String]
        do { warnings = try folderTable.translation?.get().map { "\(name): \($0)." } ?? [] } catch {
            throw SSTableToolError(
                "\(name) cannot be created from \(folder.schemaPath ?? FolderSearch.schemaName). \(error.message).")
        }
        // Cassandra's rows also fit an ordinary table. Cassandra 3 allowed more in compact tables than Cassandra 5
        // does.
        if folderTable.declaresCompactStorage, !table.isCompact {
            if !target.allowsCompactTables {
                warnings.append("\(name) was created without COMPACT STORAGE, which needs a finished upgrade.")
            } else if folderTable.isNamed, let compact = try? CompactLayout.applied(to: table) {
                table = compact
            } else {
                omissions.append("COMPACT STORAGE")
            }
        }
        try await target.createTable(table)
        if !folderTable.isNamed {
            let keys: [String] = (table.partitionKey + table.clustering).map(\.name)
            let renames: String = keys.map { "\($0) TO <name>" }.joined(separator: " AND ")
            warnings.append(
                "\(name) was created with placeholder names for its primary key (\(keys.joined(separator: ", "))), because no "
                    + "schema.cql describes it. Restore the names with ALTER TABLE \(name) RENAME \(renames). To also get its "
                    + "options and dropped columns right, drop it, create it from Cassandra's DESCRIBE TABLE \(name) WITH INTERNALS, "
                    + "and import again.")
        }
        if !omissions.isEmpty {
            warnings.append(
                "\(name) was created without \(omissions.joined(separator: ", ")): not supported as written in "
                    + "\(folder.schemaPath ?? FolderSearch.schemaName).")
        }
        return warnings.isEmpty ? nil : warnings.joined(separator: " ")
    }

    /// Rejects a table from a `schema.cql` above the table's directory if the directory is named after another table.
    /// Cassandra's SSTables do not name their table, so those of a view or of another keyspace may fit it. The file may
    /// rename a table, as long as it does not merge several.
    private func requireMatch(of folderTable: FolderTable, with folder: SSTableFolder, among folders: [SSTableFolder])
        throws
    {
        let table: TableDefinition = folderTable.definition
        guard !folder.cassandra.isEmpty, let folderName = CassandraFolderName(folder.path),
            let path = folder.schemaPath,
            CassandraFolderName(path) != folderName, !folderName.hasID(of: table)
        else { return }
        // The parent directory may be named after a node instead.
        let keyspace: String = folderName.keyspace ?? table.keyspace
        guard try folderName.table != table.name || keyspace != table.keyspace && target.hasKeyspace(keyspace) else {
            return
        }
        // The names differ only if the file has a single table, which then applies to every directory.
        let isRenamed: Bool = folderName.table != table.name
        let combinesTables: Bool = folders.contains {
            guard $0.schemaPath == path, let other = CassandraFolderName($0.path) else { return false }
            return other.table == folderName.table
                ? other.keyspace != folderName.keyspace && other.id != folderName.id : isRenamed
        }
        guard combinesTables || isRenamed && folderTable.mayBeView else { return }
        throw SSTableToolError(
            "\(path) does not create the table \(keyspace).\(folderName.table). Move its directory away if it is a materialized "
                + "view. Otherwise add the table to that file, or name it: nodetool import KEYSPACE TABLE DIRECTORY.")
    }

    /// Returns the cluster's table that a directory's SSTables belong to.
    private func existingTable(_ folderTable: FolderTable) throws -> TableDefinition? {
        try target.table(folderTable.definition.keyspace, folderTable.definition.name)
    }

    private func requireName(of folderTable: FolderTable) throws(SSTableToolError) {
        guard !folderTable.definition.keyspace.isEmpty, !folderTable.definition.name.isEmpty else {
            throw SSTableToolError(
                "Cannot determine the table of the SSTables in \(folderTable.path): there is no schema.cql, and the "
                    + "directory is not named KEYSPACE/TABLE-ID. Create the table and name it: nodetool import "
                    + "KEYSPACE TABLE DIRECTORY.")
        }
    }

    private func checkCanBeCreated(_ folderTable: FolderTable) throws(SSTableToolError) {
        let keyspace: String = folderTable.definition.keyspace
        let hasKeyspace: Bool
        do { hasKeyspace = try target.hasKeyspace(keyspace) } catch { throw SSTableToolError("\(error)") }
        guard hasKeyspace else {
            throw SSTableToolError(
                "There is no keyspace \(keyspace). Create it first, with the replication that you need: CREATE "
                    + "KEYSPACE \(keyspace) WITH replication = {'class': 'NetworkTopologyStrategy', "
                    + "'replication_factor': 3};")
        }
    }

    /// Reads an entire SSTable and passes each piece to `receive`.
    private func read(
        _ file: TableFile, _ table: TableDefinition, _ folderTable: FolderTable, _ mapping: ColumnMapping?,
        _ receive: (PartitionPiece) async throws -> Void
    ) async throws {
        let source: any PieceSource
        if case .martlet(let sstable) = file, let mapping {
            source = MartletPieceSource(sstable, mapping: mapping, importedSeconds: nowSeconds)
        } else {
            source = try await file.source(table, droppedAt: folderTable.droppedAt, importedSeconds: nowSeconds)
        }
        do {
            while let piece = try await source.next() {
                if progress.isStopRequested() { throw CancellationError() }
                progress.count(source.offset, source.byteCount)
                try await receive(piece)
            }
        } catch {
            await source.close()
            throw error
        }
        await source.close()
    }

    private func write(
        _ file: TableFile, _ table: TableDefinition, _ folderTable: FolderTable, _ mapping: ColumnMapping?,
        _ outcome: inout Outcome
    ) async throws {
        var batch: [PartitionPiece] = []
        var byteCount = 0
        var counts = PieceCounts()
        try await read(file, table, folderTable, mapping) { piece in
            batch.append(piece)
            byteCount += piece.bytes.count
            counts.add(piece.counts)
            guard byteCount >= TableImport.batchByteCount || batch.count >= TableImport.batchCount else { return }
            outcome.hasSentRows = true
            try await target.write(batch, of: table.id)
            (batch, byteCount) = ([], 0)
        }
        if !batch.isEmpty {
            outcome.hasSentRows = true
            try await target.write(batch, of: table.id)
        }
        // Such a table stores each of its rows as a static row.
        if table.isStaticCompact { counts.rows += counts.staticRows }
        outcome.counts.add(counts)
    }
}
