import Administration
import AntiEntropy
import Backup
import CQL
import CassandraFiles
import Cluster
import Coordination
import DataModel
import Environment
import NodeCore
import Primitives
import Query
import Storage
import Synchronization
import TableFiles
import Views

/// Imports SSTables. Those of a snapshot of this cluster are linked as they are. Cassandra's, and those imported
/// without naming a table, are written row by row.
struct ImportRoutes: Sendable {
    private let source: PartsSource<any ImportParts>
    private let operations: Operations
    private let draining: DrainState

    init(_ lifecycle: NodeLifecycle, operations: Operations, draining: DrainState) {
        self.source = PartsSource(lifecycle) { $0 }
        self.operations = operations
        self.draining = draining
    }

    var routes: [AdminRoute] {
        [.work("/import") { (request) throws(AdminFailure) in try self.importFiles(request) }]
    }

    private func importFiles(_ request: HTTPRequest) throws(AdminFailure) -> Operation {
        let parts: any ImportParts = try source.current().parts
        try request.refuseParameters(except: "keyspace", "table", "directory", "no_verify")
        try request.refuseEmpty("keyspace", "table")
        let namesNone: Bool = request.parameter("keyspace") == nil && request.parameter("table") == nil
        let wanted: TableDefinition? = namesNone ? nil : try source.chosenTable(request)
        if let wanted, wanted.isView {
            throw .invalid("\(wanted.keyspace).\(wanted.name) is a materialized view. Import its base table instead.")
        }
        if wanted?.isChangeLog == true { throw .invalid("A change log cannot be imported. Name its base table.") }
        let paths: [String] = request.parameters("directory")
        if paths.isEmpty { throw .invalid("The parameter directory is required.") }
        let verifies: Bool = !request.flag("no_verify")
        return operations.begin("import") { operation in
            try await requireOpenArchive(parts)
            let folders: [FileFolder] = try await FolderSearch.folders(
                paths, on: parts.host.disk, withEmptyTables: true)
            operation.note("\(folders.reduce(0) { $0 + $1.cassandra.count + $1.own.count }) SSTables")
            // Linked files reach neither a change feed nor pending replicas, which may have streamed the table already.
            if let wanted, folders.allSatisfy(\.cassandra.isEmpty), !parts.hasFeed(wanted.id),
                let replicas = parts.settledReplicas(of: wanted)
            {
                for folder in folders { try await SnapshotColumns.require(of: folder, in: wanted, on: parts.host.disk) }
                let files: [FileFolder.OwnFile] = folders.flatMap(\.own)
                let start: UInt64 = parts.host.time.monotonicNanoseconds
                try await ImportRoutes.link(files, into: wanted, verifies: verifies, parts)
                try await requireOpenArchive(parts)
                guard parts.settledReplicas(of: wanted) == replicas else {
                    throw AdminFailure.unavailable(
                        "The ring changed during the import, so new replicas may lack rows. Import again.")
                }
                var warnings: [String] = try await parts.backups.archiver.confirmImport(into: wanted, since: start)
                if let warning = ImportRoutes.warning(for: wanted, parts) { warnings.append(warning) }
                return .record([
                    "files": .integer(files.count),
                    "warning": .optional(warnings.isEmpty ? nil : warnings.joined(separator: "\n")),
                ])
            }
            var progress = TableImport.Progress()
            progress.note = { operation.note($0) }
            progress.count = { operation.note(done: $0, of: $1) }
            progress.isStopWanted = { operation.isStopWanted }
            let work = TableImport(
                to: LiveImportTarget(parts), from: parts.host.disk, nowSeconds: parts.host.time.wallSeconds,
                into: wanted, verifies: verifies, progress: progress
            )
            let report: JSONValue = try ImportRoutes.report(try await work.run(folders))
            try await requireOpenArchive(parts)
            return report
        }
    }

    /// A drain ends continuous archiving, so AS OF would not know of a later import.
    private func requireOpenArchive(_ parts: any ImportParts) async throws(AdminFailure) {
        if await !parts.backups.archiveStatuses().isEmpty { try draining.refuseOnceBegun() }
    }

    /// Returns a warning that some rows may not be served, if the node does not own all tokens of the table.
    private static func warning(for table: TableDefinition, _ parts: any ImportParts) -> String? {
        guard let metadata = parts.metadata.current, let owned = parts.ring.owned(in: metadata)[table.keyspace],
            !owned.contains(RangeSet.wholeRing)
        else { return nil }
        return "Only rows in this node's token ranges were imported; no row was sent to another node. If the ring has "
            + "changed since the snapshot, import the snapshots of all nodes here, or run 'nodetool import DIRECTORY'."
    }

    /// Adds SSTables to this node as they are.
    private static func link(
        _ files: [FileFolder.OwnFile], into table: TableDefinition, verifies: Bool, _ parts: any ImportParts
    ) async throws {
        let hold: ImportHold = parts.importHold(of: table.id)
        try await hold.begin()
        do {
            try await parts.engine.importFiles(
                files.map(\.path), tokens: files.map(\.tokens), into: table.id, verifies: verifies
            ).requireLive()
        } catch {
            await ImportHold.end([hold])
            throw error
        }
        await ImportHold.end([hold])
        if parts.hasFeed(table.id) {
            throw AdminFailure.unavailable("A change feed began during the import, and lacks its rows. Import again.")
        }
    }

    /// - Throws: if any table failed, with the reasons and a list of what was imported.
    private static func report(_ all: [TableImport.Outcome]) throws(AdminFailure) -> JSONValue {
        let outcomes: [TableImport.Outcome] = all.filter { !$0.isSkipped }
        let good: [TableImport.Outcome] = outcomes.filter { $0.failure == nil }
        let warnings: [String] = all.compactMap(\.warning)
        guard good.count == outcomes.count else {
            let done: [String] = good.map { outcome in
                "\(outcome.table ?? outcome.folder) was imported: \(outcome.counts.rows) rows in "
                    + "\(outcome.counts.partitions) partitions, from \(outcome.folder)."
            }
            throw .unavailable(
                "\(outcomes.count - good.count) of \(outcomes.count) tables were not imported"
                    + (good.isEmpty ? "" : ", the others were") + ". "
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
            let began: String =
                outcome.counts.partitions > 0 ? " It was partly imported; importing it again is safe." : ""
            let reason: String = failure + end + began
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

extension ImportParts {
    fileprivate func hasFeed(_ table: UUID) -> Bool {
        metadata.current?.schema.changeFeeds.contains { $0.base.id == table } ?? false
    }

    /// The replicas of each range of a table; nil while they are changing, or if they cannot be determined.
    fileprivate func settledReplicas(of table: TableDefinition) -> [RingRange: [NodeID]]? {
        guard let replication = metadata.current?.schema.keyspace(table.keyspace)?.replication,
            let topology = repair.topology()
        else { return [:] }
        // The import then falls back to row by row, which reports the error.
        guard let placement = try? topology.placement(forKeyspace: table.keyspace, replication: replication) else {
            return nil
        }
        let ranges: [PlacedRange] = placement.scanRanges
        guard ranges.allSatisfy(\.replicas.isSettled) else { return nil }
        return ranges.reduce(into: [:]) { $0[$1.range] = $1.replicas.natural }
    }

    /// Other replicas take part even if they receive no row: their watermarks would claim that they have the imported ones.
    fileprivate func importHold(of table: UUID) -> ImportHold {
        let (metadata, liveness, local): (MetadataLog, Liveness, NodeID) = (
            metadata, gossip.liveness, NodeID(local.hostID)
        )
        return ImportHold(table, watermarks: repair.watermarks, messenger: messages.service, host: host) {
            guard let current = metadata.current, current.formats >= .checkedWrites else { return [] }
            return current.members.filter { $0.state != .left && $0.id != local && liveness.isAlive($0.id) }.map(\.id)
        }
    }
}

extension TableIngest.Outcome {
    /// Stops an import that would undo a TRUNCATE or a DROP.
    fileprivate func requireLive() throws(AdminFailure) {
        switch self {
        case .live: return
        case .truncated:
            throw .unavailable(
                "The table was truncated during the import. Import it again if its rows are still wanted.")
        case .gone:
            throw .unavailable("The table was dropped during the import. Import it again if its rows are still wanted.")
        }
    }
}

/// The running node's cluster, as the target of an import.
final class LiveImportTarget: ImportTarget {
    private struct BegunTable: Sendable {
        /// Receives no files. It only detects whether the table was truncated or dropped since the import started.
        let ingest: TableIngest
        let hold: ImportHold
        let startMicroseconds: Int64
        /// Truncations with a greater stamp started after the import.
        let truncation: Int64
    }

    private let begun: Mutex<[BegunTable]> = Mutex([])
    private let parts: any ImportParts
    private let writes: PartitionWrites
    private static let timeoutMilliseconds: UInt32 = 10_000
    /// Writes are retried with exponential backoff while replicas are overloaded or briefly down.
    private static let attemptCount = 6
    private static let firstPause: Duration = .milliseconds(250)

    init(_ parts: any ImportParts) {
        self.parts = parts
        self.writes = PartitionWrites(
            node: parts.coordination.replica, writers: parts.coordination.shards.map(\.writes), host: parts.host)
    }

    private func schema() throws -> Schema {
        guard let metadata = parts.metadata.current else {
            throw AdminFailure.unavailable("The node has not joined a cluster yet.")
        }
        return metadata.schema
    }

    func table(_ keyspace: String, _ name: String) throws -> TableDefinition? { try schema().table(keyspace, name) }
    func hasKeyspace(_ name: String) throws -> Bool { try schema().keyspace(name) != nil }
    var allowsCompactTables: Bool { (parts.metadata.current?.formats ?? .first) >= .compactTables }

    func make(_ table: TableDefinition) async throws {
        let changes: SchemaChanges = parts.group.executors[0].node.schemaChanges
        for piece in StatementSplitter.split(CreateStatementText.whole(table)).pieces {
            var statement: Statement = try CQLParser.parse(piece.text).statement
            var unsaid: Set<String> = table.id.high == 0 ? ["id"] : []
            if table.options.compaction.isEmpty { unsaid.insert("compaction") }
            // Skip indexes until the whole cluster supports them.
            if case .createIndex = statement, (parts.metadata.current?.formats ?? .first) < .indexes { continue }
            if !unsaid.isEmpty, case .createTable(let create) = statement {
                statement = .createTable(create.reduced(keepsCompactStorage: true) { !unsaid.contains($0.name) })
            }
            do { _ = try await changes.apply(statement, keyspace: table.keyspace) } catch let error as CQLError {
                throw AdminFailure.unavailable("The table could not be created: \(error.message).")
            }
        }
    }

    func begin(_ table: UUID) async throws {
        if begun.withLock({ $0.contains { $0.ingest.tableID == table } }) {
            _ = try await ticket(for: table)
            return
        }
        let start: Int64 = parts.coordination.parts.clock.next()
        let truncation: Int64 = max(start, parts.coordination.parts.truncations.newest)
        // A table that was just created, as by a concurrent import, is in the schema before storage has it.
        let isApplied: Bool = await parts.coordination.parts.applied.wait(
            for: try schema().epoch, within: .milliseconds(LiveImportTarget.timeoutMilliseconds),
            on: parts.host.loops[0])
        guard let ingest = try await TableIngest.begin(table, in: parts.engine, origin: .import) else {
            guard isApplied else {
                throw AdminFailure.unavailable(
                    "The node has not applied the latest schema yet. Check its log, and import again.")
            }
            return try TableIngest.Outcome.gone.requireLive()
        }
        let hold: ImportHold = parts.importHold(of: table)
        try await hold.begin()
        begun.withLock {
            $0.append(BegunTable(ingest: ingest, hold: hold, startMicroseconds: start, truncation: truncation))
        }
    }

    func end() async {
        await ImportHold.end(begun.withLock { $0.map(\.hold) })
        for table in begun.withLock({ exchange(&$0, with: []) }) { parts.views.noteImport(into: table.ingest.tableID) }
    }

    /// Dates rows at the start of the import, so that replicas reject them after any later truncation. Such a
    /// truncation has removed the imported tombstones that cover them.
    ///
    /// - Throws: if the table has been truncated or dropped on this node since then.
    private func ticket(for table: UUID) async throws -> WriteTicket {
        let found: BegunTable? = begun.withLock { $0.first { $0.ingest.tableID == table } }
        try await (found?.ingest.check() ?? .gone).requireLive()
        let truncations: TruncationTimes = parts.coordination.parts.truncations
        let limit: Int64 = found?.truncation ?? 0
        if truncations.begun(table) > limit { try TableIngest.Outcome.truncated.requireLive() }
        return WriteTicket(.import, truncation: min(limit, truncations.newest), madeAt: found?.startMicroseconds)
    }

    func write(_ pieces: [PartitionPiece], of table: UUID) async throws {
        guard let replication = parts.coordination.tables.find(table) else {
            return try TableIngest.Outcome.gone.requireLive()
        }
        let hasFeed: Bool = parts.hasFeed(table)
        let recordLimit: Int = parts.coordination.replica.mutationLimit
        let limit: Int = hasFeed ? ChangeStamper.safeByteCount(within: recordLimit) : recordLimit
        var mutations: [[UInt8]] = []
        for piece in pieces { mutations += try MutationSplitter.split(piece.bytes, byteLimit: limit) }
        if let large = mutations.first(where: { $0.count > limit }) {
            throw AdminFailure.unavailable(
                "A value of \(large.count) bytes exceeds the commit log's limit of \(limit), "
                    + (hasFeed ? "with a change feed about a quarter" : "half") + " of commitlog_segment_size.")
        }
        let images: ImportImages? = ImportImages(of: table, byteLimit: limit, parts)
        for round in images == nil ? [mutations] : ImportImages.rounds(of: mutations) {
            try await send(round.map { PartitionWrite(mutation: $0, replication: replication) }, to: table, images)
        }
    }

    private func send(_ all: [PartitionWrite], to table: UUID, _ images: ImportImages?) async throws {
        let timeout: UInt32 = LiveImportTarget.timeoutMilliseconds
        var waiting: [PartitionWrite] = all
        var pause: Duration = LiveImportTarget.firstPause
        for attempt in 1...LiveImportTarget.attemptCount {
            let ticket: WriteTicket = try await ticket(for: table)
            var failures: [CoordinationFailure?]
            do {
                let changes: [PartitionWrite] =
                    try await images?.attached(to: waiting, timeoutMilliseconds: timeout) ?? waiting
                failures = await writes.write(changes, .quorum, .simple, ticket: ticket, timeoutMilliseconds: timeout)
            } catch let failure as CoordinationFailure {
                failures = [CoordinationFailure?](repeating: failure, count: waiting.count)
            }
            guard let failure = failures.compactMap({ $0 }).first else { return }
            try requireQuorumInReach(after: failure, isLastAttempt: attempt == LiveImportTarget.attemptCount)
            guard attempt < LiveImportTarget.attemptCount else {
                throw AdminFailure.unavailable(try await parts.group.run(on: 0) { $0.clientError(failure).message })
            }
            waiting = zip(waiting, failures).compactMap { $1 == nil ? nil : $0 }
            try await parts.host.time.sleep(for: pause)
            pause = pause * 2
        }
    }

    /// Explains a missing quorum: immediately if the cluster is too small for one, otherwise after the last attempt.
    private func requireQuorumInReach(after failure: CoordinationFailure, isLastAttempt: Bool) throws(AdminFailure) {
        guard case .unavailable(_, let required, let alive) = failure else { return }
        let nodeCount: Int = parts.metadata.current?.members.count { $0.state != .left } ?? required
        guard nodeCount < required || isLastAttempt else { return }
        let remedy: String =
            nodeCount < required
            ? "The cluster has too few nodes: add nodes, or lower the replication factor with ALTER KEYSPACE"
            : "Start the nodes that are down, or check the keyspace's replication"
        throw .unavailable(
            "Cannot achieve consistency level QUORUM, which an import needs (replicas required: \(required), "
                + "up: \(alive)). \(remedy). Then import again.")
    }
}

/// The parts of a node that `ImportRoutes` uses.
protocol ImportParts: Sendable {
    var backups: BackupService { get }
    var host: Host { get }
    var local: LocalNode { get }
    var messages: NodeMessages { get }
    var metadata: MetadataLog { get }
    var engine: StorageEngine { get }
    var coordination: NodeCoordination { get }
    var gossip: GossipLoop { get }
    var repair: NodeRepair { get }
    var ring: RingOperations { get }
    var group: ShardGroup { get }
    var views: NodeViews { get }
}

extension Node.Parts: ImportParts {}
