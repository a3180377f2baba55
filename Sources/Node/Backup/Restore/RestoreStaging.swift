import AntiEntropy
package import Cluster
import DataModel
package import Environment
package import Logging
import Primitives
package import Storage

/// This node's staging tables: storage has them, and the schema does not.
///
///     staged ─┬─▶ published after this node loaded it ─▶ an ordinary table
///             ├─▶ published without this node ─▶ emptied and marked as incomplete ─▶ self-healing
///             └─▶ failed or cancelled ─▶ dropped
///
/// A staging table only grows, so a task that is repeated or late cannot undo what this node has reported as loaded.
/// Confined to loop 0; `Sendable` is unchecked for that reason.
package final class RestoreStaging: @unchecked Sendable {
    /// The work that this node has done for a job, so that later tasks do not repeat it. Only `loaded` is durable.
    final class Ledger {
        let staged: RestoredSchema
        /// The tokens that were loaded, by table and backed-up node.
        var loaded: [UUID: [NodeID: TokenRanges]] = [:]
        var replayed: [UUID: TokenRanges] = [:]
        /// What is wrong with each missing or corrupt object, by its key.
        var corrupt: [String: String] = [:]
        var archiveWarnings: [String] = []
        var downloadedByteCount: Int = 0
        /// An unfinished replay, and the tokens that it covers.
        var replay: (tokens: [UUID: TokenRanges], progress: ArchivePlan.Progress)?
        /// By staging table, the tokens that a salvage has handled, and those of them that may lack rows.
        var salvaged: [UUID: (done: TokenRanges, lost: TokenRanges)] = [:]

        init(_ staged: RestoredSchema) {
            self.staged = staged
        }

    }

    private let engine: StorageEngine
    private let metadata: MetadataLog
    private let local: NodeID
    private let host: Host
    private let log: Logger
    /// Makes loading mutually exclusive with publishing and dropping.
    private let gate: SerialGate = SerialGate()
    private var epoch: UInt64 = 0
    private var ledgers: [(job: UUID, ledger: Ledger)] = []
    /// The tables of failed and cancelled jobs that storage may still have.
    private var abandoned: [UUID] = []
    /// The missed restores that are marked in storage and still listed in the metadata.
    private var marked: [UUID] = []
    private var hasWarned: Bool = false
    private var hasEndedJobs: Bool = false

    private var progress: RestoreProgress { RestoreProgress(in: engine.options.dataDirectory, on: host.disk) }
    private var stagingTables: [UUID] { ledgers.flatMap { $0.ledger.staged.tables.map(\.id) } }

    /// - Parameter opened: the metadata with whose tables storage was opened.
    package init(
        _ engine: StorageEngine, _ metadata: MetadataLog, opened: ClusterMetadata?, local: NodeID, host: Host,
        log: Logger
    ) async throws {
        self.engine = engine
        self.metadata = metadata
        self.local = local
        self.host = host
        self.log = log
        if let opened { try await follow(opened) }
        try await progress.removeAll(except: stagingTables)
        for (_, ledger) in ledgers {
            for table in ledger.staged.tables {
                do { ledger.loaded[table.id] = try await progress.load(table.id) } catch {
                    log.warning(
                        "Cannot read the progress of a restore; loading the table again",
                        metadata: ["reason": "\(error)"])
                }
            }
        }
    }

    /// Must succeed before the node serves the tables of this metadata. Called on any loop, for one version at a time.
    package func follow(_ next: ClusterMetadata) async throws {
        if next.backupRecords.isEmpty { return }
        try await LoopWork("follow restores", on: host.loops[0], of: host) { try await self.apply(next) }.value()
    }

    private func apply(_ next: ClusterMetadata) async throws {
        guard next.epoch >= epoch else { return }
        epoch = next.epoch
        for job in next.stagingJobs where !ledgers.contains(where: { $0.job == job }) {
            if let staged = try next.staged(job) { ledgers.append((job, Ledger(staged))) }
        }
        for (job, ledger) in ledgers where !next.isStaged(job) {
            await gate.enter()
            ledgers.removeAll { $0.job == job }
            hasEndedJobs = true
            abandoned += ledger.staged.tables.filter { next.schema.table($0.keyspace, $0.name)?.id != $0.id }.map(\.id)
            gate.leave()
        }
        let missed: [UUID] = next.missedRestores(of: local)
        for job in missed where !marked.contains(job) { try await markUnloaded(job, next) }
        marked = missed
    }

    func ledger(of job: UUID) throws -> Ledger {
        guard metadata.current?.isStaged(job) == true, let found = ledgers.first(where: { $0.job == job }) else {
            throw CancellationError()
        }
        return found.ledger
    }

    /// Changes the tables of a job, unless they have been published or abandoned.
    func whileStaged<Value>(_ job: UUID, _ body: () async throws -> Value) async throws -> Value {
        await gate.enter()
        defer { gate.leave() }
        _ = try ledger(of: job)
        return try await body()
    }

    /// Records that a staging table durably has these tokens of some backed-up nodes.
    func noteLoaded(_ copies: [(node: NodeID, tokens: TokenRanges)], of table: UUID, job: UUID) async throws {
        try await whileStaged(job) {
            let ledger: Ledger = try ledger(of: job)
            var loaded: [NodeID: TokenRanges] = ledger.loaded[table] ?? [:]
            for (node, tokens) in copies { loaded[node] = loaded[node]?.union(tokens) ?? tokens }
            ledger.loaded[table] = loaded
            guard let current = metadata.current, current.formats >= .rangeStates else { return }
            do { try await progress.save(loaded, of: table) } catch {
                log.warning("Cannot save the progress of a restore", metadata: ["reason": "\(error)"])
            }
        }
    }

    /// Discards partly loaded rows, since the other replicas may have purged the tombstones that cover them. An empty
    /// marker file records that this is done, so that a restart does not discard client writes.
    private func markUnloaded(_ job: UUID, _ next: ClusterMetadata) async throws {
        let folder: String = engine.options.dataDirectory + "/missed-restores"
        if try await host.disk.kind(of: "\(folder)/\(job)") == nil {
            let unloaded: Set<UUID> = try next.unloadedTables(of: local, job: job)
            let owned: [String: TokenRanges] = next.ranges(ownedBy: local)
            for keyspace in next.schema.sortedKeyspaces {
                for table in keyspace.sortedTables where unloaded.contains(table.id) {
                    try await engine.alterTable(table.forStaging)
                    try await engine.dropTable(id: table.id)
                    try await engine.createTable(table, isLogged: keyspace.logsWrites(to: table))
                    try await engine.renewLossSalts(of: [table.id])
                    try await engine.markIncomplete(
                        owned[keyspace.name] ?? TokenRanges.none, tables: [table.id], .lost)
                }
            }
            try await host.disk.createDirectory(folder)
            try await host.disk.open("\(folder)/\(job)", .create).close()
        }
        for path in [folder, engine.options.dataDirectory] { try await host.disk.syncDirectory(path) }
    }

    /// Drops abandoned tables, and removes this node's entries from the metadata. The next call retries failures.
    func cleanUp(_ context: BackupContext) async {
        do {
            for id in abandoned {
                try await engine.dropTable(id: id)
                abandoned.removeAll { $0 == id }
            }
            for job in marked { try await context.change { $0.setUnloadedTables([], of: context.local, job: job) } }
            if hasEndedJobs {
                await gate.enter()
                defer { gate.leave() }
                try await progress.removeAll(except: stagingTables)
                hasEndedJobs = false
            }
            hasWarned = false
        } catch {
            if hasWarned || Task.isCancelled { return }
            log.warning("Cannot clean up after a restore; retrying", metadata: ["reason": "\(error)"])
            hasWarned = true
        }
    }
}
