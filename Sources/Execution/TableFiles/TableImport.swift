package import CassandraFiles
package import DataModel
package import Environment
package import Primitives
import Query
import Storage

/// The cluster that takes rows in.
package protocol ImportTarget: Sendable {
    /// The table of that name as it is now; nil when there is none.
    func table(_ keyspace: String, _ name: String) throws -> TableDefinition?
    /// Whether there is such a keyspace, in which tables can be made.
    func hasKeyspace(_ name: String) throws -> Bool
    /// Whether tables can be created `WITH COMPACT STORAGE`.
    var allowsCompactTables: Bool { get }
    /// Makes a table like this one, with its types. One whose id begins with zeros gets another id.
    func make(_ table: TableDefinition) async throws
    /// Called before rows of a table are written, once for each folder. From the first call until `end`, replicas keep the
    /// table's tombstones.
    ///
    /// - Throws: when the table was truncated or dropped after the first call; `write` throws then too.
    func begin(_ table: UUID) async throws
    /// Called once when the import has ended, whatever its outcome.
    func end() async
    /// Brings mutations to the replicas of their partitions; returns when they have them.
    func write(_ pieces: [PartitionPiece], of table: UUID) async throws
}

/// Takes the tables in folders into a cluster, row by row with their own times: whoever owns a row gets it, and taking
/// it in again changes nothing.
///
///     folder ─▶ its table, made if need be ─▶ every file read once, to see that it can be ─▶ read again and written
///
/// A table whose files cannot all be read is left out as a whole, and the others are taken in.
package struct TableImport: Sendable {
    /// What has become of the tables in a folder.
    package struct Outcome: Sendable {
        package var folder: String
        package var table: String?
        package var fileCount = 0
        package var counts = PieceCounts()
        /// Why it was not taken in, or not as a whole.
        package var failure: String?
        /// Names the options and indexes without which the table was created.
        package var warning: String?
        /// Whether it is a materialized view or a change log, as the warning then says.
        package var isSkipped: Bool = false
    }

    /// How far an import is.
    package struct Progress: Sendable {
        package var note: @Sendable (String) -> Void = { _ in }
        package var count: @Sendable (_ done: Int, _ all: Int) -> Void = { _, _ in }
        package var isStopWanted: @Sendable () -> Bool = { false }

        package init() {}
    }

    private let target: any ImportTarget
    private let disk: any Disk
    private let nowSeconds: Int64
    private let progress: Progress
    /// The table that all files are for, whatever their folders say.
    private let wanted: TableDefinition?
    private let verifies: Bool

    /// What is written at once; its parts go to their replicas side by side.
    private static let batchByteCount = 1 << 20
    private static let batchCount = 256

    package init(
        to target: any ImportTarget, from disk: any Disk, nowSeconds: Int64, into wanted: TableDefinition? = nil,
        verifies: Bool = true, progress: Progress = Progress()
    ) {
        self.target = target
        self.disk = disk
        self.nowSeconds = nowSeconds
        self.wanted = wanted
        self.verifies = verifies
        self.progress = progress
    }

    package func run(_ folders: [FileFolder]) async throws -> [Outcome] {
        let outcomes: [Outcome]
        do { outcomes = try await take(folders) } catch {
            await target.end()
            throw error
        }
        await target.end()
        return outcomes
    }

    private func take(_ folders: [FileFolder]) async throws -> [Outcome] {
        var outcomes: [Outcome] = []
        var begun: [String: UUID] = [:]
        for folder in folders {
            if Snapshot.isChangeLog(folder: folder.path) {
                outcomes.append(TableImport.skippedLog(in: folder))
                continue
            }
            var tables: [FolderTable] = []
            do { tables = try await open(folder) } catch {
                outcomes.append(Outcome(folder: folder.path, failure: "\(error)"))
            }
            for table in tables {
                var outcome = Outcome(folder: folder.path)
                do {
                    if table.definition.isChangeLog {
                        outcome = TableImport.skippedLog(in: folder)
                    } else if wanted == nil, try table.isView || own(table)?.isView == true {
                        outcome.isSkipped = true
                        outcome.warning =
                            "\(folder.path) was skipped: a materialized view gets its rows from its base "
                            + "table. Create the view if it does not exist."
                    } else {
                        if wanted == nil { try requireMatch(of: table, with: folder, among: folders) }
                        try await take(table, in: folder, &outcome, &begun)
                    }
                } catch let stop as CancellationError {
                    throw stop
                } catch {
                    outcome.failure = "\(error)"
                }
                for file in table.files { await file.close() }
                outcomes.append(outcome)
            }
        }
        return outcomes
    }

    private static func skippedLog(in folder: FileFolder) -> Outcome {
        Outcome(folder: folder.path, warning: "The change log in \(folder.path) was skipped.", isSkipped: true)
    }

    private func open(_ folder: FileFolder) async throws -> [FolderTable] {
        var existing: TableDefinition? = wanted
        var namesKeyspace: Bool = false
        if existing == nil, let place = CassandraFolderName(folder.path), let keyspace = place.keyspace {
            existing = try target.table(keyspace, place.table)
            namesKeyspace = try target.hasKeyspace(keyspace)
        }
        return try await FolderTable.tables(
            in: folder, fallback: wanted, types: existing?.columns.map(\.type) ?? [], namesKeyspace: namesKeyspace,
            on: disk)
    }

    /// - Parameter begun: the ids of the tables that earlier folders were imported into, by name.
    private func take(
        _ found: FolderTable, in folder: FileFolder, _ outcome: inout Outcome, _ begun: inout [String: UUID]
    ) async throws {
        let name = "\(found.definition.keyspace).\(found.definition.name)"
        outcome.table = wanted.map { "\($0.keyspace).\($0.name)" } ?? name
        if SystemKeyspaceNames.isSystem(found.definition.keyspace) || FolderSearch.isSystem(found.definition.keyspace) {
            throw FileProblem(
                "\(name) is a system keyspace or table and cannot be imported. Recreate roles and permissions with CQL."
            )
        }
        // A table that was dropped after an earlier folder must not be created again by this one.
        if let earlier = begun[name] { try await target.begin(earlier) }
        var table: TableDefinition = try wanted ?? own(found) ?? found.definition
        let isThere: Bool = try wanted != nil || own(found) != nil
        if isThere { try await SnapshotColumns.require(of: folder, in: table, on: disk) }
        if isThere { try SnapshotColumns.requireFieldOrder(of: found, in: table) }
        if !folder.cassandra.isEmpty { try found.requireReaddedColumns(in: table) }
        if isThere { try await target.begin(table.id) } else { try checkCanBeMade(found) }
        progress.note("\(outcome.table ?? name) from \(folder.path)")
        if verifies {
            for file in found.files { try await read(file, table, found) { _ in } }
        }
        if !isThere {
            outcome.warning = try await create(found, named: name, from: folder)
            guard let made = try own(found) else {
                throw FileProblem("The table \(name) was dropped during the import.")
            }
            table = made
            // The new table uses the user-defined types that the keyspace already had.
            try await SnapshotColumns.require(of: folder, in: table, on: disk)
            try SnapshotColumns.requireFieldOrder(of: found, in: table)
            // A concurrent import that also creates the table drops its re-added columns for a moment.
            if !folder.cassandra.isEmpty { try found.requireReaddedColumns(in: table) }
            try await target.begin(table.id)
        }
        begun[name] = table.id
        // Newest first, so that nobody sees a row before what has deleted it.
        for file in found.files.sorted(by: { $0.latestTimestamp > $1.latestTimestamp }) {
            try await write(file, table, found, &outcome)
            outcome.fileCount += 1
        }
    }

    /// Creates the table of a folder.
    ///
    /// - Returns: a warning that names what was left out.
    private func create(_ found: FolderTable, named name: String, from folder: FileFolder) async throws -> String? {
        var table: TableDefinition = found.definition
        var omissions: [String] = found.omissions
        var warnings: [String] = []
        // Cassandra's rows also fit an ordinary table. Its release 3 allowed more in compact tables than release 5 does.
        if found.declaresCompactStorage, !table.isCompact {
            if !target.allowsCompactTables {
                warnings.append("\(name) was created without COMPACT STORAGE, which needs a finished upgrade.")
            } else if found.isNamed, let compact = try? CompactLayout.applied(to: table) {
                table = compact
            } else {
                omissions.append("COMPACT STORAGE")
            }
        }
        try await target.make(table)
        if !omissions.isEmpty {
            warnings.append(
                "\(name) was created without \(omissions.joined(separator: ", ")): not supported as written in "
                    + "\(folder.schemaPath ?? FolderSearch.schemaName).")
        }
        return warnings.isEmpty ? nil : warnings.joined(separator: " ")
    }

    /// Refuses a table from a `schema.cql` above the table's directory if the directory is named after another table.
    /// Cassandra's SSTables do not name their table, so those of a view or of another keyspace may fit it.
    /// The file may rename a table, as long as it does not merge several.
    private func requireMatch(of found: FolderTable, with folder: FileFolder, among folders: [FileFolder]) throws {
        let table: TableDefinition = found.definition
        guard !folder.cassandra.isEmpty, let place = CassandraFolderName(folder.path), let path = folder.schemaPath,
            CassandraFolderName(path) != place, !place.hasID(of: table)
        else { return }
        // The parent directory may be named after a node instead.
        let keyspace: String = place.keyspace ?? table.keyspace
        guard try place.table != table.name || keyspace != table.keyspace && target.hasKeyspace(keyspace) else {
            return
        }
        // The names differ only if the file has a single table, which then takes every directory.
        let isRenamed: Bool = place.table != table.name
        let merges: Bool = folders.contains {
            guard $0.schemaPath == path, let other = CassandraFolderName($0.path) else { return false }
            return other.table == place.table ? other.keyspace != place.keyspace && other.id != place.id : isRenamed
        }
        guard merges || isRenamed && found.mayBeView else { return }
        throw FileProblem(
            "\(path) does not create the table \(keyspace).\(place.table). Move its directory away if it is a materialized "
                + "view. Otherwise add the table to that file, or name it: nodetool import KEYSPACE TABLE DIRECTORY.")
    }

    /// The table of the cluster that a folder's files are of.
    private func own(_ found: FolderTable) throws -> TableDefinition? {
        try target.table(found.definition.keyspace, found.definition.name)
    }

    private func checkCanBeMade(_ found: FolderTable) throws(FileProblem) {
        let (keyspace, name) = (found.definition.keyspace, found.definition.name)
        guard !keyspace.isEmpty, !name.isEmpty else {
            throw FileProblem(
                "Cannot determine the table of the SSTables in \(found.path): there is no schema.cql, and the "
                    + "directory is not named KEYSPACE/TABLE-ID. Create the table and name it: nodetool import "
                    + "KEYSPACE TABLE DIRECTORY.")
        }
        let hasKeyspace: Bool
        do { hasKeyspace = try target.hasKeyspace(keyspace) } catch { throw FileProblem("\(error)") }
        guard hasKeyspace else {
            throw FileProblem(
                "There is no keyspace \(keyspace). Create it first, with the replication that you need: CREATE "
                    + "KEYSPACE \(keyspace) WITH replication = {'class': 'NetworkTopologyStrategy', "
                    + "'replication_factor': 3};")
        }
    }

    // MARK: Files

    /// Reads all of a file, handing out each piece.
    private func read(
        _ file: TableFile, _ table: TableDefinition, _ found: FolderTable, _ take: (PartitionPiece) async throws -> Void
    ) async throws {
        if case .own(let own) = file, own.statistics.tableID != table.id {
            throw FileProblem(
                "\(file.path) belongs to table id \(own.statistics.tableID), but \(table.keyspace).\(table.name) has "
                    + "id \(table.id). Drop that table, or import the SSTables into another cluster.")
        }
        let source: any PieceSource = try await file.source(
            table, droppedAt: found.droppedAt, importedSeconds: nowSeconds)
        do {
            while let piece = try await source.next() {
                if progress.isStopWanted() { throw CancellationError() }
                progress.count(source.offset, source.byteCount)
                try await take(piece)
            }
        } catch {
            await source.close()
            throw error
        }
        await source.close()
    }

    private func write(
        _ file: TableFile, _ table: TableDefinition, _ found: FolderTable, _ outcome: inout Outcome
    ) async throws {
        var batch: [PartitionPiece] = []
        var byteCount = 0
        var counts = PieceCounts()
        try await read(file, table, found) { piece in
            batch.append(piece)
            byteCount += piece.bytes.count
            counts.add(piece.counts)
            guard byteCount >= TableImport.batchByteCount || batch.count >= TableImport.batchCount else { return }
            try await target.write(batch, of: table.id)
            (batch, byteCount) = ([], 0)
        }
        if !batch.isEmpty { try await target.write(batch, of: table.id) }
        // Such a table stores each of its rows as a static row.
        if table.isStaticCompact { counts.rows += counts.staticRows }
        outcome.counts.add(counts)
    }
}
