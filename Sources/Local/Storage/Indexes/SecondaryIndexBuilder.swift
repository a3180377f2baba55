import DataModel
import Environment

/// Builds and opens the index files that belong to the SSTables of one shard.
///
/// `Sendable` is unchecked because every use is on the loop of its shard.
final class SecondaryIndexBuilder: @unchecked Sendable {
    /// The delay before a failed index file is retried.
    private static var retryDelay: Duration { .seconds(10) }

    private unowned let shard: ShardStore
    /// The tables whose missing index files are to be built.
    private var indexQueue: [TableStore] = []

    init(_ shard: ShardStore) {
        self.shard = shard
    }

    /// Builds the index files for SSTables that are about to become live, so that no search has to scan them. Files
    /// that fail are built later.
    ///
    /// - Parameters:
    ///   - memtable: the memtable that was flushed, if there is a single SSTable.
    ///   - inputs: the compaction's inputs, if a single SSTable holds all of its output.
    ///   - throttle: limits the read rate. Nil if another operation is waiting for the index.
    func index(
        _ files: [LiveSSTable], of table: TableStore, from memtable: Memtable? = nil,
        mergedFrom inputs: [LiveSSTable] = [], throttle: ByteThrottle? = nil
    ) async {
        for index in table.indexes {
            for file in files where index.files[file.generation] == nil && index.beginBuilding(file.generation) {
                defer { index.endBuilding(file.generation) }
                do throws(StorageError) {
                    // A compaction has claimed space only for the index files that its inputs have.
                    let writer = IndexFileWriter(
                        shard: shard, table: table, index: index, generation: file.generation, throttle: throttle,
                        keepsReserve: memtable == nil && !table.unindexedSSTables(index).isEmpty)
                    let indexFile: SSTable
                    // Vector and full-text indexes are always built by reading the SSTable.
                    if index.target.hasTermEntries, let entries = memtable?.index(index.id) {
                        indexFile = try await writer.write(entries)
                    } else if let old = index.files(worthMerging: inputs.map(\.indexed), into: file.indexed),
                        let merged = try? await writer.merge(old)
                    {
                        indexFile = merged
                    } else {
                        indexFile = try await writer.write(from: file.table)
                    }
                    index.add(indexFile, for: file.generation)
                    // The index may have been dropped in the meantime.
                    if !table.indexes.contains(where: { $0 === index }) {
                        shard.directory.retire(index.remove([file.generation]))
                    }
                } catch {
                    if !shard.isClosed {
                        shard.health.report(.indexFailed(table: table.displayName, index: index.definition.name, error))
                    }
                }
            }
        }
    }

    /// Builds a table's missing index files in the background.
    func requestIndexing(_ table: TableStore) {
        guard !table.indexes.isEmpty, shard.isOpen, !shard.isClosed else { return }
        if !indexQueue.contains(where: { $0 === table }) { indexQueue.append(table) }
        shard.maintenance.tasks.start("build indexes", on: shard.loop) { [self, shard] in await drainIndexQueue(shard) }
    }

    /// A failed file is retried after all others, so that a corrupt SSTable does not block other indexes.
    private func drainIndexQueue(_ shard: ShardStore) async {
        while !shard.isClosed {
            let unfinished: [TableStore] = await indexQueuedTables()
            if unfinished.isEmpty || shard.isClosed { return }
            guard await shard.host.time.tick(SecondaryIndexBuilder.retryDelay) else { return }
            indexQueue += unfinished.filter { table in !indexQueue.contains { $0 === table } }
        }
    }

    /// - Returns: the tables with an SSTable that could not be indexed.
    private func indexQueuedTables() async -> [TableStore] {
        var failed: Set<IndexedFile> = []
        var unfinished: [TableStore] = []
        while let table = indexQueue.first, !shard.isClosed {
            guard let (index, file) = table.nextToIndex(skipping: failed) else {
                indexQueue.removeFirst()
                guard !table.textIndexes.isEmpty else { continue }
                // Duplicate texts can now be found.
                table.compaction.invalidateRequests()
                shard.maintenance.scheduler.requestCompaction(table)
                continue
            }
            await self.index([file], of: table, throttle: shard.throttle)
            let isLive: Bool = table.sstables.contains { $0.generation == file.generation }
            // The SSTable may have been compacted meanwhile.
            for built in table.indexes where !isLive { shard.directory.retire(built.remove([file.generation])) }
            guard isLive, index.files[file.generation] == nil, table.indexes.contains(where: { $0 === index }) else {
                continue
            }
            failed.insert(IndexedFile(index: index.id, generation: file.generation))
            if !unfinished.contains(where: { $0 === table }) { unfinished.append(table) }
        }
        return unfinished
    }

    /// Opens the existing index files at startup and deletes orphaned ones.
    func openIndexFiles() async throws(StorageError) {
        do throws(DiskError) {
            for name in try await shard.host.disk.list(shard.directory.folder) {
                guard let (generation, id) = IndexFileName.parts(of: name) else { continue }
                let path: String = shard.directory.folder + "/" + name
                let table: TableStore? = shard.tableIDs.lazy.compactMap { self.shard.table($0) }.first { table in
                    table.indexes.contains { $0.id == id }
                }
                guard let table, let index = table.indexes.first(where: { $0.id == id }),
                    index.fileName(generation) == name, table.sstables.contains(where: { $0.generation == generation })
                else {
                    try await shard.host.disk.remove(path)
                    continue
                }
                do throws(StorageError) {
                    var file: SSTable = try await SSTable.open(path: path, disk: shard.host.disk)
                    // An index file that was built after the resharding is this shard's own, and has the new generation.
                    if table.sstables([generation]).contains(where: \.isShared), file.generation != generation {
                        file = await shard.sharedFiles.share(file)
                    }
                    index.add(file, for: generation)
                } catch {
                    shard.health.report(.indexFailed(table: table.displayName, index: index.definition.name, error))
                    try await shard.host.disk.remove(path)
                }
            }
        } catch {
            throw StorageError(error)
        }
        for id in shard.tableIDs {
            if let table = shard.table(id) { requestIndexing(table) }
        }
    }

    /// Rebuilds an index file and replaces the existing one. Searches that are reading the old file continue.
    func rebuild(_ index: TableIndex, for file: LiveSSTable, of table: TableStore) async throws(StorageError) {
        // A build of this file may be in progress, based on older state.
        while !index.beginBuilding(file.generation) {
            do { try await shard.host.time.sleep(for: .milliseconds(50)) } catch { throw .closed }
        }
        defer {
            index.endBuilding(file.generation)
            requestIndexing(table)
        }
        let writer = IndexFileWriter(shard: shard, table: table, index: index, generation: file.generation)
        let indexFile: SSTable = try await writer.write(from: file.table)
        shard.directory.retire(index.remove([file.generation]), isReplaced: true)
        index.add(indexFile, for: file.generation)
        let isStillNeeded: Bool =
            table.sstables.contains { $0.generation == file.generation } && table.indexes.contains { $0 === index }
        if !isStillNeeded { shard.directory.retire(index.remove([file.generation])) }
    }
}

private struct IndexedFile: Hashable {
    let index: UInt64
    let generation: UInt64
}

extension TableStore {
    /// Returns the next SSTable to index. The smallest comes first, so that most SSTables are indexed quickly.
    fileprivate func nextToIndex(skipping failed: Set<IndexedFile>) -> (index: TableIndex, file: LiveSSTable)? {
        var next: (index: TableIndex, file: LiveSSTable)?
        for index in indexes {
            for file in unindexedSSTables(index)
            where !index.isBuilding(file.generation) && file.byteCount < next?.file.byteCount ?? .max {
                if !failed.contains(IndexedFile(index: index.id, generation: file.generation)) { next = (index, file) }
            }
        }
        return next
    }
}
