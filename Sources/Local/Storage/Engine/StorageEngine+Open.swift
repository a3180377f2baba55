package import DataModel
package import Environment
package import Primitives
import Synchronization

extension StorageEngine {
    /// Opens the directories, replays the commit log, and starts the engine.
    ///
    /// - Parameters:
    ///   - tables: the known table definitions. Data of other tables is kept until `createTable` or `dropTable` is
    ///     called for them (`orphanTables`).
    ///   - logLoss: the consequence of commit log corruption for a table. The corruption is skipped unless data would
    ///     be lost permanently.
    ///   - isLocked: whether the caller has locked the data directory and will unlock it.
    ///   - events: receives background events from now on, on any thread.
    /// - Throws: `.damaged` with the file's path if the commit log, a manifest or the layout is corrupt;
    ///   `.disk(.locked)` if another process has locked the directory. Corrupt SSTables are quarantined instead
    ///   (`QuarantinedSSTable`).
    package static func open(
        _ options: StorageOptions, host: Host, tables: [TableDefinition], purgeRule: PurgeRule? = nil,
        logLoss: @escaping @Sendable (UUID) -> LogLoss = { _ in .final }, isLocked: Bool = false,
        events: @escaping @Sendable (StorageEvent) -> Void = { _ in }
    ) async throws(StorageError) -> StorageEngine {
        let health = StorageHealth(events)
        if isLocked { return try await openLocked(options, host, tables, purgeRule, logLoss, health) }
        do throws(DiskError) {
            try await host.disk.createDirectory(options.dataDirectory)
            try await host.disk.lockDirectory(options.dataDirectory)
        } catch {
            throw StorageError(error)
        }
        do throws(StorageError) {
            return try await openLocked(options, host, tables, purgeRule, logLoss, health)
        } catch {
            await host.disk.unlockDirectory(options.dataDirectory)
            throw error
        }
    }

    private static func openLocked(
        _ options: StorageOptions, _ host: Host, _ tables: [TableDefinition], _ purgeRule: PurgeRule?,
        _ logLoss: @escaping @Sendable (UUID) -> LogLoss, _ health: StorageHealth
    ) async throws(StorageError) -> StorageEngine {
        do throws(DiskError) {
            try await host.disk.createDirectory(options.commitLogDirectory)
        } catch {
            throw StorageError(error)
        }
        for path in [options.dataDirectory, options.commitLogDirectory] { await syncAncestors(of: path, host.disk) }
        let reserve = SpaceReserve(in: options.dataDirectory, disk: host.disk)
        await reserve.release()
        await ImportedFiles.removeAll(in: options.dataDirectory, on: host.disk)
        let origin: DataOrigin? = try await DataOrigin.read(in: options.dataDirectory, host.disk)
        let opened: OpenedFolders = try await openFolders(options, host, tables, origin, logLoss, health)
        let (folders, layout, manifests) = (opened.folders, opened.layout, opened.manifests)
        let throttles = ShardStore.Throttles(options, host)
        let anchors: [ShardAnchor] = manifests.map { manifest in
            let shard = ShardStore(
                index: manifest.shard, host: host, options: options,
                folder: folders.folder(of: manifest.shard, in: layout), manifest: manifest, slices: layout.slices,
                throttles: throttles, health: health)
            shard.maintenance.compactor.purgeRule = purgeRule
            shard.addStores(for: tables)
            return ShardAnchor(shard)
        }
        let shards: [ShardStore] = anchors.map(\.shard)
        let recovery = Recovery(shards: shards, layout: layout, host: host)
        recovery.logStartSeconds = origin?.openedSeconds ?? .min
        try await recovery.openFiles()
        for shard in shards { await shard.maintenance.hashSaver.loadHashes() }
        let (log, messages, wasInterrupted) = try await replay(options, host, recovery, logLoss, health)
        for shard in shards {
            shard.keepsReplayed = recovery.isOutOfSpace
            shard.attach(log.shards[shard.index])
        }
        let engine = StorageEngine(
            anchors, options: options, host: host, commitLog: log, startupMessages: messages + opened.messages,
            health: health, origin: origin,
            layoutNumber: layout.number, wasInterrupted: wasInterrupted)
        do throws(StorageError) {
            try await engine.begin(tables, isReplayPending: recovery.isOutOfSpace)
        } catch {
            await engine.close()
            throw error
        }
        return engine
    }

    private struct OpenedFolders {
        let folders: ShardFolders
        let layout: ShardLayout
        let manifests: [ShardManifest]
        let messages: [String]
    }

    /// Opens the shard directories, records any losses, and checks that the commit log belongs to them.
    private static func openFolders(
        _ options: StorageOptions, _ host: Host, _ tables: [TableDefinition], _ origin: DataOrigin?,
        _ logLoss: @escaping @Sendable (UUID) -> LogLoss, _ health: StorageHealth
    ) async throws(StorageError) -> OpenedFolders {
        let orphans = OrphanedLog(options.commitLogDirectory, dataDirectory: options.dataDirectory, host: host)
        var message: String?
        var folders = ShardFolders(disk: host.disk, dataDirectory: options.dataDirectory, health: health)
        folders.manifestFormat = options.manifestFormat
        folders.interleavesShards = options.interleavesShards
        folders.origin = origin
        folders.willCreate = { () throws(StorageError) in message = try await orphans.moveAside() }
        folders.loss = ShardLoss(options: options, host: host, tables: tables, origin: origin, logLoss: logLoss)
        let (layout, manifests) = try await folders.open(shardCount: host.loops.count)
        try await orphans.requireOwnLog()
        return OpenedFolders(
            folders: folders, layout: layout, manifests: manifests, messages: message.map { [$0] } ?? [])
    }

    /// Replaces the tables that were recreated while the node was down, and starts background work.
    private func begin(_ tables: [TableDefinition], isReplayPending: Bool) async throws(StorageError) {
        try await onEachShard("check the disk space") { await $0.maintenance.disk.start() }
        let recreated: [TableDefinition] = tables.filter { $0.incarnation > 0 }
        let outdated: [[UUID]] = try await fromEachShard("find predecessors") { shard in
            recreated.filter { shard.holdsPredecessor(of: $0) }.map(\.id)
        }
        for table in recreated where outdated.contains(where: { $0.contains(table.id) }) {
            try await createTable(table)
        }
        guard isReplayPending else {
            try await startWork(tables)
            return await reserve.fill()
        }
        let missingIDs: [[UUID]] = try await fromEachShard("find dropped tables") { shard in
            tables.map(\.id).filter { shard.table($0) == nil }
        }
        finishReplay(tables.filter { table in missingIDs.contains { $0.contains(table.id) } })
    }

    /// Makes a directory's entry durable by syncing its ancestors, as far up as permitted. This runs at every start,
    /// because an earlier process may have been killed between creating and syncing the directory.
    private static func syncAncestors(of path: String, _ disk: any Disk) async {
        var path: Substring = path[...]
        while let slash = path.lastIndex(of: "/") {
            path = path[..<slash]
            do throws(DiskError) {
                try await disk.syncDirectory(path.isEmpty ? "/" : String(path))
            } catch {
                // An ancestor that the process may not open existed before the process started.
                return
            }
        }
    }

    /// Replays the commit log into SSTables and opens a new commit log.
    private static func replay(
        _ options: StorageOptions, _ host: Host, _ recovery: Recovery, _ logLoss: @Sendable (UUID) -> LogLoss,
        _ health: StorageHealth
    ) async throws(StorageError) -> (log: CommitLog, messages: [String], wasInterrupted: Bool) {
        let logOptions: CommitLogOptions = options.commitLog
        var lenientOptions: CommitLogOptions = logOptions
        lenientOptions.failurePolicy = .ignore
        let location = LogLocationFile(in: options.dataDirectory, disk: host.disk)
        var messages: [String] = []
        var known: LogLocation?
        do throws(StorageError) {
            known = try await location.read()
        } catch { messages.append("cannot determine whether the first or last segments are missing: \(error)") }
        let outcome: LogReplay.Outcome = try await LogReplay.run(lenientOptions, host: host, known: known) {
            (batch: LogReplay.Batch) async throws(StorageError) in
            try batch.visit { (position, mutation) throws(StorageError) in
                try recovery.replay(sourceShard: batch.shard, position: position, mutation)
            }
            if recovery.isFull { try await recovery.flush() }
        }
        if let corruption = outcome.corruptions.first {
            let isRecoverable: Bool =
                outcome.missingLogError == nil && !recovery.tables.contains { logLoss($0) == .final }
            guard isRecoverable || options.commitFailurePolicy == .ignore else { throw corruption }
            try await recovery.recordCommitLogLoss(of: recovery.tables.filter { logLoss($0) == .healable }, corruption)
            if isRecoverable {
                messages.append("the data lost from the commit log will be restored from other replicas")
            }
        }
        // In periodic mode, a power failure can lose acknowledged writes that other replicas already have.
        if !outcome.corruptions.isEmpty || (known != nil && logOptions.isPeriodic) {
            for shard in recovery.shards {
                try await shard.directory.renewLossSalts(of: shard.tableIDs.compactMap { shard.table($0) })
            }
        }
        try await recovery.flush()
        let shards: [ShardStore] = recovery.shards
        let log: CommitLog = try await CommitLog.open(
            logOptions, host: host, replayed: outcome, flushed: recovery.lastFlushed, location: location,
            observer: health
        ) { dirty in
            for entry in dirty {
                let shard: ShardStore = shards[entry.shard]
                shard.loop.execute {
                    if let table = shard.table(entry.table) { shard.maintenance.flusher.requestFlush(table) }
                }
            }
        }
        if !recovery.isOutOfSpace { try await log.discardReplayed() }
        messages += outcome.notices + outcome.corruptions.map { "skipped in the commit log: \($0)" }
        if recovery.rejectedCount > 0 {
            messages.append("\(recovery.rejectedCount) records of the commit log were refused when they were written")
        }
        return (log, messages, known != nil)
    }

    /// After a start on a full disk, retries flushing the replayed data until there is space, and then discards the old
    /// commit log.
    ///
    /// - Parameter tables: tables that were dropped and are defined again. They are created only after that.
    private func finishReplay(_ tables: [TableDefinition]) {
        host.background.run("finish the replay", on: host.loops[0]) { [self] in
            repeat {
                do throws(StorageError) {
                    try await flush()
                    try await commitLog.discardReplayed()
                    try await onEachShard("go on after the replay") { (shard) in shard.keepsReplayed = false }
                    try await startWork(tables)
                    return await reserve.fill()
                } catch {
                    if case .closed = error { return }
                }
            } while await host.time.tick(.seconds(1))
        }
    }

    /// Starts the work that must wait until the old commit log is gone.
    private func startWork(_ tables: [TableDefinition]) async throws(StorageError) {
        try await onEachShard("start a shard") { (shard) throws(StorageError) in
            if shard.directory.manifest.tables.contains(where: \.isDropped) {
                try await shard.directory.editManifest { $0.removeDroppedTables() }
            }
            // A table that was dropped and is defined again starts empty.
            for table in tables where shard.table(table.id) == nil {
                try await shard.create(table, isLogged: true)
            }
            shard.maintenance.corruption.scrubber = BackgroundScrubber(
                shard, windowSeconds: shard.options.verifyWindowSeconds)
            shard.maintenance.corruption.scrubber?.restart()
            try await shard.maintenance.indexBuilder.openIndexFiles()
            for id in shard.tableIDs {
                guard let table = shard.table(id) else { continue }
                shard.maintenance.scheduler.requestCompaction(table)
                shard.maintenance.corruption.scheduleExamination(
                    at: table.rangeState.lostFiles.map(\.entry.generation), of: table)
            }
            shard.maintenance.scheduler.restartIdleTimer()
            shard.maintenance.disk.startObserving()
        }
        guard options.isCompactionEnabled, layoutNumber > 1 else { return }
        tasks.start("convert shards") { await StripeConversion(engine: self).run() }
    }
}

extension ShardStore {
    /// Adds the stores into which the SSTables are opened and the log is replayed.
    fileprivate func addStores(for tables: [TableDefinition]) {
        for table in tables where directory.manifest.table(table.id)?.isDropped != true {
            guard directory.manifest.table(table.id)?.incarnation ?? 0 < table.incarnation else {
                addTable(TableStore(table, isLogged: true, shard: self))
                continue
            }
            // Any data here belongs to a predecessor, whose columns are unknown.
            let predecessor = TableDefinition(
                keyspace: table.keyspace, name: table.name, id: table.id, columns: [], nextColumnID: 0)
            addTable(TableStore(predecessor, isLogged: true, isOrphan: true, shard: self))
        }
    }
}

extension StorageOptions {
    /// The commit log's subset of these options.
    var commitLog: CommitLogOptions {
        CommitLogOptions(
            directory: commitLogDirectory, sync: sync, segmentByteCount: segmentByteCount,
            totalByteCount: logSpaceByteCount, failurePolicy: commitFailurePolicy)
    }
}
