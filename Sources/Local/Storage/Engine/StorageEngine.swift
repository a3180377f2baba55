public import DataModel
package import Environment
package import Primitives
import Synchronization

/// The storage engine of a node: one shard per event loop, one commit log, and the data directories.
///
/// Requests go to the shard that owns their token, on its event loop (`slices`, `shards`). This type handles what
/// concerns all shards: opening, creating and dropping tables, flushes, compactions, snapshots and closing. All of it
/// is cold.
public final class StorageEngine: Sendable {
    public let shards: [ShardStore]
    private let anchors: [ShardAnchor]
    /// Maps tokens to shards.
    public let slices: ShardSlices
    package let options: StorageOptions
    let host: Host
    package let commitLog: CommitLog
    /// Messages about the commit log from startup, to be logged for the operator.
    package let startupMessages: [String]
    /// The engine's health, readable at any time from any thread.
    package let health: StorageHealth
    /// Tables whose final snapshot has been taken but whose drop has not finished.
    private let dropsInProgress = Mutex<Set<UUID>>([])
    /// Tables whose last truncation has not succeeded.
    private let unfinishedTruncations = Mutex<Set<UUID>>([])
    package let snapshotThrottle = SnapshotThrottle()
    /// The origin recorded in the data directory.
    let origin: Mutex<DataOrigin?>
    let openedSeconds: Int64
    let layoutNumber: UInt32
    let tasks: TaskSet
    /// Whether the previous process exited without flushing, so that unlogged writes are lost.
    package let wasInterrupted: Bool

    init(
        _ anchors: [ShardAnchor], options: StorageOptions, host: Host, commitLog: CommitLog, startupMessages: [String],
        health: StorageHealth, origin: DataOrigin? = nil, layoutNumber: UInt32 = 1, wasInterrupted: Bool = false
    ) {
        self.origin = Mutex(origin)
        self.openedSeconds = host.time.wallSeconds
        self.layoutNumber = layoutNumber
        self.wasInterrupted = wasInterrupted
        self.anchors = anchors
        self.shards = anchors.map(\.shard)
        self.slices = anchors[0].shard.slices
        self.options = options
        (self.host, tasks) = (host, TaskSet(host))
        self.commitLog = commitLog
        self.startupMessages = startupMessages
        self.health = health
    }

    /// Returns the shard that owns a token. Hot: once per request.
    @inlinable
    public func shard(of token: Token) -> ShardStore {
        shards[slices.shard(of: token)]
    }

    /// Returns the shards with tokens in both `ranges` and `stripe`, or all if there are no such tokens.
    func shards(with ranges: TokenRanges, in stripe: TokenStripe) -> [ShardStore] {
        let chosen: [ShardStore] = shards.filter { $0.stripe.intersection(stripe) != nil && $0.hasTokens(in: ranges) }
        return chosen.isEmpty ? shards : chosen
    }

    package var ledger: DiskLedger { shards[0].ledger }

    /// The disk space reserved for recovering from a full disk.
    package var reserve: SpaceReserve { SpaceReserve(in: options.dataDirectory, disk: host.disk) }

    // MARK: Tables

    /// Adds a table. Its existing data on disk becomes visible, unless it belongs to an earlier incarnation. If the
    /// table is already known, only its definition is updated.
    ///
    /// - Parameter isLogged: whether writes go to the commit log (the keyspace's `durable_writes`).
    package func createTable(_ definition: TableDefinition, isLogged: Bool = true) async throws(StorageError) {
        try await snapshotPredecessor(of: definition)
        try await onEachShard("create a table") { (shard) throws(StorageError) in
            try await shard.create(definition, isLogged: isLogged)
        }
        dropsInProgress.withLock { _ = $0.remove(definition.id) }
    }

    /// Updates the definition of a table. A definition with a later incarnation replaces the table.
    package func alterTable(_ definition: TableDefinition) async throws(StorageError) {
        try await snapshotPredecessor(of: definition)
        try await onEachShard("alter a table") { (shard) throws(StorageError) in
            // A missing store means that an earlier attempt dropped the predecessor and then failed.
            guard shard.table(definition.id) != nil || definition.incarnation > 0 else { return }
            try await shard.create(definition, isLogged: shard.table(definition.id)?.isLogged ?? true)
        }
        dropsInProgress.withLock { _ = $0.remove(definition.id) }
    }

    private func snapshotPredecessor(of definition: TableDefinition) async throws(StorageError) {
        guard definition.incarnation > 0 else { return }
        let found: [Bool] = try await fromEachShard("find a predecessor") { $0.holdsPredecessor(of: definition) }
        guard found.contains(true) else { return }
        snapshotThrottle.suspend()
        defer { snapshotThrottle.resume() }
        try await prepareDrop(definition.id, snapshots: true)
    }

    private func prepareDrop(_ id: UUID, snapshots: Bool) async throws(StorageError) {
        await reserve.release()
        guard snapshots, !dropsInProgress.withLock({ $0.contains(id) }) else { return }
        try await snapshotBefore("dropped", id)
        dropsInProgress.withLock { _ = $0.insert(id) }
    }

    /// Sets the fields that manifests may include.
    package func setManifestFormat(_ format: ShardManifest.Format) async throws(StorageError) {
        try await onEachShard("change the format of manifests") { (shard) throws(StorageError) in
            try await shard.directory.setManifestFormat(format)
            for id in shard.tableIDs { shard.table(id)?.updateDroppedCells() }
        }
    }

    /// Sets whether a table's writes go to the commit log.
    package func setLogged(_ isLogged: Bool, table id: UUID) async throws(StorageError) {
        try await onEachShard("change durable writes") { (shard) throws(StorageError) in
            shard.table(id)?.isLogged = isLogged
        }
    }

    /// Drops a table and all its data, including its commit log records. A retry completes a drop that failed halfway.
    package func dropTable(id: UUID) async throws(StorageError) {
        try await drop(id, snapshots: true)
    }

    func drop(_ id: UUID, snapshots: Bool) async throws(StorageError) {
        try await prepareDrop(id, snapshots: snapshots)
        try await onEachShard("drop a table") { (shard) throws(StorageError) in
            guard let table = shard.table(id) else { return }
            try await shard.truncate(table, isDropped: true)
        }
        dropsInProgress.withLock { _ = $0.remove(id) }
    }

    /// Removes all data of a table that was written before this call.
    ///
    /// - Throws: `.cancelled` if a shard has kept its data, because it could not begin by the deadline.
    package func truncate(id: UUID, by deadline: Deadline? = nil) async throws(StorageError) {
        // The table may be dropped and created again with its ID while the snapshot is taken.
        let incarnations: [UInt64?] = try await fromEachShard("find a table") { $0.table(id)?.incarnation }
        await reserve.release()
        // A throttled snapshot that has outlasted one deadline would outlast that of every retry.
        let isFirstAttempt: Bool = unfinishedTruncations.withLock { $0.insert(id).inserted }
        try await snapshotBefore("truncated", id, isThrottled: isFirstAttempt)
        try await onEachShard("truncate a table") { (shard) throws(StorageError) in
            guard let table = shard.table(id), table.incarnation == incarnations[shard.index] else { return }
            try await shard.truncate(table, isDropped: false, by: deadline)
        }
        unfinishedTruncations.withLock { _ = $0.remove(id) }
    }

    /// Returns the IDs of tables with data here but no schema, ascending. The caller must create or drop them.
    package func orphanTables() async throws(StorageError) -> [UUID] {
        var result: Set<UUID> = []
        for shard in shards {
            let found: [UUID] = try await LoopCall("list tables", on: shard.loop, of: host) {
                shard.tableIDs.filter { shard.table($0)?.isOrphan == true }
            }.value()
            result.formUnion(found)
        }
        return result.sorted { ($0.high, $0.low) < ($1.high, $1.low) }
    }

    /// Returns the statistics of a table, summed over all shards.
    package func statistics(of id: UUID) async throws(StorageError) -> TableStatistics {
        var result = TableStatistics()
        for shard in shards {
            let part: TableStatistics? = try await LoopCall("count a table", on: shard.loop, of: host) {
                shard.table(id)?.statistics
            }.value()
            if let part { result.add(part) }
        }
        return result
    }

    // MARK: Files

    /// Flushes the given tables, or all tables if nil.
    package func flush(tables: [UUID]? = nil) async throws(StorageError) {
        try await onEachShard("flush tables") { (shard) throws(StorageError) in
            try await shard.maintenance.flusher.flush(tables ?? shard.tableIDs)
        }
    }

    /// Runs a major compaction of a table on each shard.
    package func compact(table id: UUID) async throws(StorageError) {
        try await checkRewriteFits(tables: [id], merges: true)
        try await onEachShard("compact a table") { (shard) throws(StorageError) in
            if let table = shard.table(id) { try await shard.maintenance.compactor.compactFully(table) }
        }
    }

    /// Limits the number of snapshot links created per second (`nodetool setsnapshotthrottle`); 0 for no limit.
    package func setSnapshotThrottle(linksPerSecond: Int) { snapshotThrottle.set(linksPerSecond: linksPerSecond) }

    /// Sets whether flushed SSTables are also linked into the `backups` directory (`nodetool enablebackup`).
    package func setBackups(_ isEnabled: Bool) async throws(StorageError) {
        let folder: String? = isEnabled ? options.dataDirectory + "/backups" : nil
        try await onEachShard("switch backups") { (shard) throws(StorageError) in
            shard.backups.backupFolder = folder
            guard shard.index == 0, folder != nil else { return }
            // A flush writes the same temporary file.
            await shard.maintenance.flusher.flushGate.enter()
            defer { shard.maintenance.flusher.flushGate.leave() }
            for id in shard.tableIDs {
                if let table = shard.table(id) { await shard.backups.describeBackup(of: table) }
            }
        }
    }

    // MARK: Shutdown

    /// Flushes all tables and shuts down. Later writes and background work fail with `.closed`.
    package func close() async {
        tasks.close()
        for shard in shards {
            let call = LoopCall<Void>("close a shard", on: shard.loop, of: host) { () throws(StorageError) in
                await shard.maintenance.corruption.scrubber?.stop()
                await shard.close()
            }
            // If this fails, the unflushed data is still in the commit log.
            try? await call.value()
        }
        await tasks.wait()
        do throws(StorageError) {
            try await commitLog.close()
            if commitLog.isFullyFlushed {
                try await LogLocationFile(in: options.dataDirectory, disk: host.disk).remove()
            }
        } catch {
            // The shards flushed what they could; acknowledged writes are durable either way.
        }
    }

    /// Frees the block caches of a closed engine.
    package func releaseCaches() async {
        try? await onEachShard("free a block cache") { $0.cache.resize(byteLimit: 0) }
    }

    /// Runs `body` on all shards concurrently, waits for all of them, and then throws the first failure.
    func onEachShard(
        _ name: StaticString, _ body: @escaping @Sendable (ShardStore) async throws(StorageError) -> Void
    ) async throws(StorageError) {
        _ = try await fromEachShardAsync(name, body)
    }
}
