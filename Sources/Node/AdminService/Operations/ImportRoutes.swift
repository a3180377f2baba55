import AdminProtocol
import AntiEntropy
import Backup
import CassandraFiles
import Cluster
import DataModel
import Environment
import LiveImport
import Primitives
import SSTableTools
import Storage

/// Imports SSTables. Those with the table and column IDs of the named table are linked unchanged. All others, and any
/// that are imported without a table name, are written row by row.
struct ImportRoutes: Sendable {
    private let source: ServiceSource<any ImportServices>
    private let operations: Operations
    private let draining: DrainState

    init(_ lifecycle: NodeLifecycle, operations: Operations, draining: DrainState) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.operations = operations
        self.draining = draining
    }

    var routes: [AdminRoute] {
        [.work("/import") { (request) throws(AdminFailure) in try self.importFiles(request) }]
    }

    private func importFiles(_ request: HTTPRequest) throws(AdminFailure) -> Job {
        let services: any ImportServices = try source.current().services
        try request.refuseParameters(except: "keyspace", "table", "directory", "no_verify")
        try request.refuseEmpty("keyspace", "table")
        let namesNoTable: Bool = request.parameter("keyspace") == nil && request.parameter("table") == nil
        let targetTable: TableDefinition? = namesNoTable ? nil : try source.chosenTable(request)
        if let targetTable, targetTable.isView {
            throw .invalid(
                "\(targetTable.keyspace).\(targetTable.name) is a materialized view. Import its base table instead.")
        }
        if targetTable?.isChangeLog == true { throw .invalid("A change log cannot be imported. Name its base table.") }
        let paths: [String] = request.parameters("directory")
        if paths.isEmpty { throw .invalid("The parameter directory is required.") }
        let verifies: Bool = !request.flag("no_verify")
        return operations.begin("import") { operation in
            try await requireOpenArchive(services)
            let folders: [SSTableFolder] = try await FolderSearch.folders(
                paths, on: services.host.disk, withEmptyTables: true)
            operation.note("\(folders.reduce(0) { $0 + $1.cassandra.count + $1.martlet.count }) SSTables")
            let stale: String? = folders.first { $0.martlet.contains { !$0.stale.isEmpty } }?.path
            // Linked files do not reach views, or pending replicas, which may have streamed the table already.
            let replicas: [RingRange: [NodeID]]? = targetTable.flatMap { services.settledReplicas(of: $0) }
            let isLinkable: Bool =
                replicas != nil ? try await ImportRoutes.canLink(folders, into: targetTable, services) : false
            if let targetTable, isLinkable, stale == nil, !ImportRoutes.hasViews(targetTable, services) {
                let files: [SSTableFolder.MartletFile] = folders.flatMap(\.martlet)
                let start: UInt64 = services.host.time.monotonicNanoseconds
                try await ImportRoutes.link(files, into: targetTable, verifies: verifies, services)
                try await requireOpenArchive(services)
                guard services.settledReplicas(of: targetTable) == replicas else {
                    throw AdminFailure.unavailable(
                        "The ring changed during the import, so new replicas may lack rows. Import again.")
                }
                var warnings: [String] = try await services.backups.archiver.confirmImport(
                    into: targetTable, since: start)
                warnings += folders.flatMap(\.warnings) + [Self.warning(for: targetTable, services)].compactMap { $0 }
                return .record([
                    "files": .integer(files.count),
                    "warning": .optional(warnings.isEmpty ? nil : warnings.joined(separator: "\n")),
                ])
            }
            var progress = TableImport.Progress()
            progress.note = { operation.note($0) }
            progress.count = { operation.note(done: $0, of: $1) }
            progress.isStopRequested = { operation.isStopRequested }
            // Linking needs no other node, and a view or stale rows must not make the same command fail.
            let target: LiveImportTarget = LiveImportTarget(services, needsQuorum: !isLinkable)
            let tableImport = TableImport(
                to: target, from: services.host.disk,
                nowSeconds: services.host.time.wallSeconds,
                into: targetTable, verifies: verifies, progress: progress
            )
            let report: JSONValue = try ImportRoutes.report(
                try await tableImport.run(folders), otherWarnings: folders.flatMap(\.warnings) + target.warnings,
                staleFolder: stale)
            if target.hasSkippedRows { throw AdminFailure.unavailable(target.warnings.joined(separator: "\n")) }
            try await requireOpenArchive(services)
            return report
        }
    }

    /// A drain ends continuous archiving, so AS OF would not know of a later import.
    private func requireOpenArchive(_ services: any ImportServices) async throws(AdminFailure) {
        if await !services.backups.archiveStatuses().isEmpty { try draining.requireNotDraining() }
    }

    /// Whether the SSTables fit the named table unchanged, and no change feed needs their rows.
    private static func canLink(
        _ folders: [SSTableFolder], into table: TableDefinition?, _ services: any ImportServices
    ) async throws -> Bool {
        guard let table, !services.hasFeed(table.id), folders.allSatisfy(\.cassandra.isEmpty) else { return false }
        return try await SnapshotColumns.canLink(folders, into: table, on: services.host.disk)
    }

    /// Returns a warning that some rows may not be served, if the node does not own all tokens of the table.
    private static func warning(for table: TableDefinition, _ services: any ImportServices) -> String? {
        guard let metadata = services.metadata.current,
            let owned = metadata.ranges(ownedBy: NodeID(services.local.hostID))[table.keyspace],
            !owned.contains(TokenRanges.wholeRing)
        else { return nil }
        return "Only rows in this node's token ranges were imported; no row was sent to another node. Run the import "
            + "for every node's snapshot: import the snapshots of all nodes on each node, or run 'nodetool import DIRECTORY' "
            + "once with all of them."
    }

    private static func hasViews(_ table: TableDefinition, _ services: any ImportServices) -> Bool {
        services.metadata.current?.schema.keyspace(table.keyspace)?.views(of: table).isEmpty == false
    }

    /// Adds SSTables to this node as they are.
    private static func link(
        _ files: [SSTableFolder.MartletFile], into table: TableDefinition, verifies: Bool,
        _ services: any ImportServices
    ) async throws {
        let hold: ImportHold = services.importHold(of: table.id)
        try await hold.begin()
        do {
            try await services.engine.importFiles(
                files.map(\.path), tokens: files.map(\.tokens), stripes: files.map(\.stripe), into: table.id,
                verifies: verifies, mayCommit: { !hasViews(table, services) }
            ).requireLive()
        } catch {
            await ImportHold.end([hold])
            if error as? StorageError == .cancelled, hasViews(table, services) {
                throw AdminFailure.unavailable(
                    "A view was created during the import, so nothing was imported. Import again.")
            }
            throw error
        }
        await ImportHold.end([hold])
        if hasViews(table, services) {
            throw AdminFailure.unavailable(
                "A view was created during the import, and may lack its rows. Run nodetool checkviews.")
        }
        if services.hasFeed(table.id) {
            throw AdminFailure.unavailable("A change feed began during the import, and lacks its rows. Import again.")
        }
    }

    /// - Throws: if any table failed, with the reasons and a list of what was imported.
    private static func report(
        _ all: [TableImport.Outcome], otherWarnings: [String], staleFolder: String?
    )
        throws(AdminFailure) -> JSONValue
    {
        let outcomes: [TableImport.Outcome] = all.filter { !$0.isSkipped }
        let succeeded: [TableImport.Outcome] = outcomes.filter { $0.failure == nil }
        var warnings: [String] = otherWarnings + all.compactMap(\.warning)
        if let staleFolder {
            warnings.append(
                "Rows of ranges that their node had handed over were skipped, as in \(staleFolder). "
                    + "The snapshots of the new replicas have them.")
        }
        guard succeeded.count == outcomes.count else {
            let done: [String] = succeeded.map { outcome in
                "\(outcome.table ?? outcome.folder) was imported: \(outcome.counts.rows) rows in "
                    + "\(outcome.counts.partitions) partitions, from \(outcome.folder)."
            }
            let tables: [String: [TableImport.Outcome]] = Dictionary(grouping: outcomes) { $0.table ?? $0.folder }
            let failedCount: Int = tables.values.count { $0.contains { $0.failure != nil } }
            throw .unavailable(
                "\(failedCount) of \(tables.count) tables were not imported"
                    + (succeeded.isEmpty ? "" : ", the others were") + ". "
                    + (failures(outcomes) + done + warnings).joined(separator: "\n"))
        }
        return .record([
            "files": .integer(outcomes.reduce(0) { $0 + $1.fileCount }),
            "warning": .optional(warnings.isEmpty ? nil : warnings.joined(separator: "\n")),
            "tables": .array(
                outcomes.map { outcome in
                    .record([
                        "table": .optional(outcome.table), "files": .integer(outcome.fileCount),
                        "partitions": .integer(outcome.counts.partitions), "rows": .integer(outcome.counts.rows),
                        "tombstones": .integer(outcome.counts.tombstones), "directory": .string(outcome.folder),
                    ])
                }),
        ])
    }

    /// Describes the failures, grouping the tables that failed for the same reason.
    private static func failures(_ outcomes: [TableImport.Outcome]) -> [String] {
        var reasons: [String] = []
        var tables: [String: [String]] = [:]
        for outcome in outcomes {
            guard let failure = outcome.failure else { continue }
            let end: String = failure.hasSuffix(".") || failure.hasSuffix(";") ? "" : "."
            let partialNote: String =
                outcome.isPartial
                ? " It may be partly imported; importing it again is safe. Deleted rows may be visible until all its "
                    + "directories are imported." : ""
            let reason: String = failure + end + partialNote
            if tables[reason] == nil { reasons.append(reason) }
            tables[reason, default: []].append(outcome.table.map { "\($0) (\(outcome.folder))" } ?? outcome.folder)
        }
        return reasons.map { reason in
            let named: [String] = tables[reason] ?? []
            let rest: String = named.count > 3 ? " and \(named.count - 3) more" : ""
            return "\(named.prefix(3).joined(separator: ", "))\(rest): \(reason)"
        }
    }
}
