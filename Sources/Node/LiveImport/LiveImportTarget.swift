package import AdminProtocol
import AntiEntropy
import CQL
package import CassandraFiles
import Cluster
import Coordination
package import DataModel
import Definitions
import Environment
package import Primitives
import Query
import SSTableTools
package import Storage
import Synchronization
import Views

/// The running node's cluster, as the target of an import.
package final class LiveImportTarget: ImportTarget {
    private struct ActiveImport: Sendable {
        /// Receives no files. It only detects whether the table was truncated or dropped since the import started.
        let ingest: TableIngest
        let hold: ImportHold
        let startMicroseconds: Int64
        /// Truncations with a greater stamp started after the import.
        let truncationCutoff: Int64
    }

    /// What an import that needs no quorum has done without one.
    private enum Shortfall: CaseIterable {
        case wroteAtOne, skippedRows

        var warning: String {
            switch self {
            case .wroteAtOne:
                "Too few replicas were up for QUORUM, so some rows were written at ONE, and reads can miss them. "
                    + "Run nodetool repair when all replicas are up."
            case .skippedRows:
                "Some rows outside this node's token ranges were not imported, because all their replicas are down. "
                    + "Import again when they are up. Until then, deleted rows may be visible."
            }
        }
    }

    private let activeImports: Mutex<[ActiveImport]> = Mutex([])
    private let services: any ImportServices
    private let writes: PartitionWrites
    private let needsQuorum: Bool
    private let shortfalls: Mutex<Set<Shortfall>> = Mutex([])
    private static let timeoutMilliseconds: UInt32 = 10_000
    /// Writes are retried with exponential backoff while replicas are overloaded or briefly down.
    private static let attemptCount = 6

    /// - Parameter needsQuorum: false if the import must work without any other node, as for SSTables that are linked.
    package init(_ services: any ImportServices, needsQuorum: Bool = true) {
        self.needsQuorum = needsQuorum
        self.services = services
        self.writes = PartitionWrites(
            node: services.coordination.replica, writers: services.coordination.shards.map(\.writes))
    }

    package var warnings: [String] { Shortfall.allCases.filter(shortfalls.withLock { $0 }.contains).map(\.warning) }

    /// Whether rows were left out because all their replicas were down. The import must then end with an error.
    package var hasSkippedRows: Bool { shortfalls.withLock { $0.contains(.skippedRows) } }

    private func schema() throws -> Schema {
        guard let metadata = services.metadata.current else {
            throw AdminFailure.unavailable("The node has not joined a cluster yet.")
        }
        return metadata.schema
    }

    package func table(_ keyspace: String, _ name: String) throws -> TableDefinition? {
        try schema().table(keyspace, name)
    }
    package func hasKeyspace(_ name: String) throws -> Bool { try schema().keyspace(name) != nil }
    package var allowsCompactTables: Bool { (services.metadata.current?.formats ?? .first) >= .compactTables }

    package func createTable(_ table: TableDefinition) async throws {
        let changes: any SchemaStatements = services.group.executors[0].node.schemaChanges
        for piece in StatementSplitter.split(CreateStatementText.snapshotSchema(table)).pieces {
            var statement: Statement = try CQLParser.parse(piece.text).statement
            var omittedOptions: Set<String> = table.id.high == 0 ? ["id"] : []
            if table.options.compaction.isEmpty { omittedOptions.insert("compaction") }
            // Skip indexes until the whole cluster supports them.
            if case .createIndex = statement, (services.metadata.current?.formats ?? .first) < .indexes { continue }
            if !omittedOptions.isEmpty, case .createTable(let create) = statement {
                statement = .createTable(
                    create.reduced(keepsCompactStorage: true) { !omittedOptions.contains($0.name) })
            }
            do {
                _ = try await changes.apply(
                    statement, keyspace: table.keyspace, by: nil, guardrails: RetriedGuardrails(),
                    deadline: Deadline(.seconds(10), services.group.executors[0].host.time))
            } catch let error as CQLError {
                throw AdminFailure.unavailable("The table could not be created: \(error.message).")
            }
        }
    }

    package func begin(_ table: UUID) async throws {
        if activeImports.withLock({ $0.contains { $0.ingest.tableID == table } }) {
            _ = try await ticket(for: table)
            return
        }
        let start: Int64 = services.coordination.services.clock.next()
        let truncationCutoff: Int64 = max(start, services.coordination.services.truncations.newest)
        // A new table appears in the schema before the storage engine opens it.
        let isApplied: Bool = await services.coordination.services.applied.wait(
            for: try schema().epoch, within: .milliseconds(LiveImportTarget.timeoutMilliseconds),
            on: services.host.loops[0])
        guard let ingest = try await TableIngest.begin(table, in: services.engine, origin: .import) else {
            guard isApplied else {
                throw AdminFailure.unavailable(
                    "The node has not applied the latest schema yet. Check its log, and import again.")
            }
            return try TableIngest.Outcome.dropped.requireLive()
        }
        let hold: ImportHold = services.importHold(of: table)
        try await hold.begin()
        activeImports.withLock {
            $0.append(
                ActiveImport(ingest: ingest, hold: hold, startMicroseconds: start, truncationCutoff: truncationCutoff))
        }
    }

    package func end() async {
        await ImportHold.end(activeImports.withLock { $0.map(\.hold) })
        for table in activeImports.withLock({ exchange(&$0, with: []) }) {
            services.views.noteImport(into: table.ingest.tableID)
        }
    }

    /// Returns a ticket with the import's start time, so that replicas reject the rows after any later truncation.
    /// Such a truncation has removed the imported tombstones that cover them.
    ///
    /// - Throws: if the table has been truncated or dropped on this node since then.
    private func ticket(for table: UUID) async throws -> WriteTicket {
        let found: ActiveImport? = activeImports.withLock { $0.first { $0.ingest.tableID == table } }
        try await (found?.ingest.check() ?? .dropped).requireLive()
        let truncations: TruncationTimes = services.coordination.services.truncations
        let truncationCutoff: Int64 = found?.truncationCutoff ?? 0
        if truncations.started(table) > truncationCutoff { try TableIngest.Outcome.truncated.requireLive() }
        return WriteTicket(
            .import, truncation: min(truncationCutoff, truncations.newest), madeAt: found?.startMicroseconds)
    }

    package func write(_ pieces: [PartitionPiece], of table: UUID) async throws {
        guard let replication = services.coordination.tables.find(table) else {
            return try TableIngest.Outcome.dropped.requireLive()
        }
        let hasFeed: Bool = services.hasFeed(table)
        let recordLimit: Int = services.coordination.replica.mutationLimit
        let limit: Int = hasFeed ? ChangeStamper.safeByteCount(within: recordLimit) : recordLimit
        var mutations: [[UInt8]] = []
        for piece in pieces { mutations += try MutationSplitter.split(piece.bytes, byteLimit: limit) }
        if let large = mutations.first(where: { $0.count > limit }) {
            throw AdminFailure.unavailable(
                "A value of \(large.count) bytes exceeds the commit log's limit of \(limit), "
                    + (hasFeed ? "with a change feed about a quarter" : "half") + " of commitlog_segment_size.")
        }
        let images: ImportImages? = ImportImages(of: table, byteLimit: limit, services)
        for round in images == nil ? [mutations] : ImportImages.rounds(of: mutations) {
            try await send(round.map { PartitionWrite(mutation: $0, replication: replication) }, to: table, images)
        }
    }

    private func send(_ all: [PartitionWrite], to table: UUID, _ images: ImportImages?) async throws {
        let timeout: UInt32 = LiveImportTarget.timeoutMilliseconds
        var (waiting, level): ([PartitionWrite], Consistency) = (all, .quorum)
        var backoff = Backoff(from: .milliseconds(250), to: .seconds(60))
        for attempt in 1...LiveImportTarget.attemptCount {
            let ticket: WriteTicket = try await ticket(for: table)
            var failures: [CoordinationFailure?]
            do {
                let changes: [PartitionWrite] =
                    try await images?.attached(to: waiting, timeoutMilliseconds: timeout) ?? waiting
                failures = await writes.write(changes, level, .simple, ticket: ticket, timeoutMilliseconds: timeout)
            } catch let failure as CoordinationFailure {
                failures = [CoordinationFailure?](repeating: failure, count: waiting.count)
            }
            // Replicas may be restarting, so the import waits for them once.
            let maySkip: Bool = attempt == LiveImportTarget.attemptCount || hasSkippedRows
            for case (let index, .unavailable(.one, _, alive: 0)?) in failures.enumerated() where maySkip {
                // This node is up, so it is no replica. Its own rows are still imported, as linking would do.
                failures[index] = nil
                shortfalls.withLock { _ = $0.insert(.skippedRows) }
            }
            guard let failure = failures.compactMap({ $0 }).first else { return }
            waiting = zip(waiting, failures).compactMap { $1 == nil ? nil : $0 }
            if case .unavailable(_, let required, _) = failure, !needsQuorum, level == .quorum,
                attempt < LiveImportTarget.attemptCount
            {
                level = .one
                if required > 1 { shortfalls.withLock { _ = $0.insert(.wroteAtOne) } }
                continue
            }
            try requireReachableQuorum(after: failure, isLastAttempt: attempt == LiveImportTarget.attemptCount)
            guard attempt < LiveImportTarget.attemptCount else {
                throw AdminFailure.unavailable(try await services.group.run(on: 0) { $0.clientError(failure).message })
            }
            try await backoff.sleep(services.host.time)
        }
    }

    /// Explains a missing quorum: immediately if the cluster is too small for one, otherwise after the last attempt.
    private func requireReachableQuorum(after failure: CoordinationFailure, isLastAttempt: Bool) throws(AdminFailure) {
        guard case .unavailable(_, let required, let alive) = failure else { return }
        let nodeCount: Int = services.metadata.current?.members.count { $0.state != .left } ?? required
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

extension TableIngest.Outcome {
    /// Stops an import that would undo a TRUNCATE or a DROP.
    package func requireLive() throws(AdminFailure) {
        switch self {
        case .live: return
        case .truncated:
            throw .unavailable(
                "The table was truncated during the import. Import it again if its rows are still wanted.")
        case .dropped:
            throw .unavailable("The table was dropped during the import. Import it again if its rows are still wanted.")
        }
    }
}
