import DataModel
import Environment
import Primitives

/// Restores the shards to their state in the previous process: opens their SSTables, replays the commit log into
/// memtables, and flushes them.
///
/// Used by one task, before the shards are handed to their event loops.
///
/// `Sendable` is unchecked because replay calls it only from that task.
final class Recovery: @unchecked Sendable {
    let shards: [ShardStore]
    private let slices: ShardSlices
    private let host: Host
    /// The flushed commit log position of each table on each shard of an earlier `ShardLayout`.
    private var inherited: [DirtyTable: LogPosition] = [:]
    private(set) var replayedCount = 0
    /// The number of records that were also rejected when they were first written.
    private(set) var rejectedCount = 0
    /// No commit log record was written before this second.
    var logStartSeconds: Int64 = .min

    init(shards: [ShardStore], layout: ShardLayout, host: Host) {
        self.shards = shards
        self.slices = layout.slices
        self.host = host
        for entry in layout.inherited {
            inherited[DirtyTable(shard: entry.shard, table: entry.table)] = entry.flushed
        }
    }

    /// Opens the SSTables of all manifests and quarantines the corrupt ones. A table that is in a manifest but not in
    /// the schema gets an orphan store. This keeps its data until the table is created or dropped.
    func openFiles() async throws(StorageError) {
        for shard in shards {
            for table in shard.directory.manifest.tables where !table.isDropped {
                if let store = shard.table(table.id) { ShardRanges(shard).load(store) }
                guard !table.files.isEmpty else { continue }
                let store: TableStore = store(of: table.id, in: shard)
                var sstables: [LiveSSTable] = []
                for entry in table.files {
                    do throws(StorageError) {
                        sstables.append(
                            try await open(entry, of: table.id, in: shard))
                    } catch {
                        guard case .damaged = error else { throw error }
                        shard.maintenance.corruption.quarantine(entry, of: store, error)
                    }
                }
                store.replaceSSTables(removing: [], adding: sstables)
                // Manifests in earlier formats lack tombstone summaries. The next edit records them.
                shard.directory.manifest.replace(sstables.map(\.generation), with: sstables.map(\.entry), in: table.id)
            }
        }
    }

    private func open(_ entry: ShardManifest.File, of table: UUID, in shard: ShardStore) async throws(StorageError)
        -> LiveSSTable
    {
        let folder: String = shard.directory.folder
        if let known = shard.sharedFiles.view(at: folder + "/" + SSTableName.file(entry.generation), clip: entry.tokens)
        {
            if case .file(known.byteCount)? = try? await host.disk.kind(of: known.path) {
                return LiveSSTable(known, entry: entry)
            }
            await known.close()
        }
        let file: LiveSSTable = try await LiveSSTable.open(entry, folder: folder, disk: host.disk, of: table)
        return file.isShared ? LiveSSTable(await shard.sharedFiles.share(file.table), entry: entry) : file
    }

    /// The highest position recorded as flushed anywhere. The new commit log must start after it.
    var lastFlushed: LogPosition {
        var last: LogPosition = inherited.values.max() ?? .start
        for shard in shards {
            for table in shard.directory.manifest.tables { last = max(last, table.flushed) }
        }
        return last
    }

    /// Replays one commit log record that `sourceShard` wrote.
    func replay(sourceShard: Int, position: LogPosition, _ mutation: RawSpan) throws(StorageError) {
        let table: UUID
        let token: Token
        do throws(DecodingError) {
            let head = try MutationReader(mutation)
            table = head.table
            token = head.token
        } catch {
            // The checksum matched, so these are the original bytes, which were also rejected when they were written.
            rejectedCount += 1
            return
        }
        if isFlushed(table, sourceShard: sourceShard, position) { return }
        let shard: ShardStore = shards[slices.shard(of: token)]
        if shard.directory.manifest.table(table)?.isDropped == true { return }
        let store: TableStore = store(of: table, in: shard)
        let memtable: Memtable = store.memtable ?? store.makeMemtable()
        store.firstWriteSeconds = logStartSeconds
        let before: Int = memtable.byteCount
        do throws(StorageError) {
            try memtable.apply(mutation)
            replayedCount += 1
        } catch .decoding {
            rejectedCount += 1
        }
        shard.budget.memtableReplayed(memtable.byteCount - before)
    }

    /// Whether the memtables are large enough that `flush` is due.
    var isFull: Bool { !isOutOfSpace && shards.contains { $0.budget.needsFlush } }

    /// Whether a flush ran out of disk space. Until space is available, replayed data stays in memory and the old
    /// commit log stays on disk.
    private(set) var isOutOfSpace = false

    /// Flushes the replayed data, as far as disk space allows. No flushed positions are recorded. Until the old commit
    /// log is deleted, another crash replays each record again, into the shard that then owns it. This is safe because
    /// applying a mutation twice has no further effect.
    func flush() async throws(StorageError) {
        let calls: [LoopCall<Void>] = shards.map { shard in
            LoopCall<Void>("flush what was replayed", on: shard.loop, of: host) { () throws(StorageError) in
                try await shard.maintenance.flusher.flushAll()
            }
        }
        var failure: StorageError?
        for call in calls {
            do throws(StorageError) {
                try await call.value()
            } catch {
                failure = failure ?? error
            }
        }
        isOutOfSpace = false
        guard let failure else { return }
        if case .outOfSpace = failure {
            isOutOfSpace = true
            return
        }
        // Startup has failed, so prevent background retries.
        for shard in shards { shard.loop.execute { shard.markClosed() } }
        throw failure
    }

    var tables: Set<UUID> { Set(shards.flatMap(\.tableIDs)) }

    /// Records that the commit log may have held more writes to these tables than were replayed.
    func recordCommitLogLoss(of tables: Set<UUID>, _ corruption: StorageError) async throws(StorageError) {
        for shard in shards {
            let stores: [TableStore] = shard.tableIDs.filter { tables.contains($0) }.compactMap { shard.table($0) }
            try await ShardRanges(shard).markIncomplete(.all, of: stores, .lost, cause: corruption)
        }
    }

    private func isFlushed(_ table: UUID, sourceShard: Int, _ position: LogPosition) -> Bool {
        if let flushed = inherited[DirtyTable(shard: sourceShard, table: table)], position <= flushed { return true }
        guard shards.indices.contains(sourceShard), let entry = shards[sourceShard].directory.manifest.table(table)
        else {
            return false
        }
        return position <= entry.flushed
    }

    private func store(of table: UUID, in shard: ShardStore) -> TableStore {
        if let store = shard.table(table) { return store }
        let definition = TableDefinition(
            keyspace: "unknown", name: "unknown", id: table, columns: [], nextColumnID: 0)
        let store = TableStore(definition, isLogged: true, isOrphan: true, shard: shard)
        shard.addTable(store)
        return store
    }
}
