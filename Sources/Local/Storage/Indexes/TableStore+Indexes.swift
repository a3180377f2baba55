import DataModel
import Environment
import Primitives

extension TableStore: IndexedTable {
    /// Updates the indexes to match the current table definition.
    func updateIndexes() {
        let defined: [ColumnIndex] = definition.indexes
        if defined.isEmpty, indexes.isEmpty { return }
        let previous: [TableIndex] = indexes
        indexes = defined.map { column in
            // A new field can change the version of the terms, and with it the ID. The index is then rebuilt.
            let target = Indexes.IndexTarget(column.index, on: column.column, of: definition)
            guard let index = previous.first(where: { $0.id == target.id }) else {
                if let reason = target.analyzerFailure {
                    shard.health.report(.analyzerUnusable(table: displayName, index: column.index.name, reason: reason))
                }
                return TableIndex(column, of: definition)
            }
            // Existing entries stay valid: terms leave out trailing null fields.
            index.target = target
            return index
        }
        memtable?.updateIndexTargets(of: indexes)
        for index in previous where !indexes.contains(where: { $0 === index }) {
            shard.directory.retire(index.remove(Array(index.files.keys)))
        }
        // The current memtable has no entries for a new index.
        let hasNewIndex: Bool = indexes.contains { index in !previous.contains { $0 === index } }
        if hasNewIndex, memtable != nil, shard.hasLog { shard.maintenance.flusher.requestFlush(self) }
        if hasNewIndex { shard.maintenance.indexBuilder.requestIndexing(self) }
    }

    /// Returns a snapshot of an index's entries, with cursors over the rows that are not indexed yet. It omits
    /// the files of SSTables that have no live data at `nowSeconds`.
    package func indexView(_ index: TableIndex, _ read: ReadCommand, at nowSeconds: Int64 = .min) -> IndexView {
        let memtables: [Memtable] = self.memtables
        return IndexView(
            runs: memtables.flatMap { $0.index(index.id)?.runs ?? [] },
            vectors: memtables.compactMap { $0.index(index.id)?.vectors },
            texts: memtables.compactMap { $0.index(index.id)?.texts },
            files: sstables.compactMap { file in
                file.table.statistics.isFullyExpired(before: nowSeconds)
                    ? nil : index.files[file.generation].map { (file.generation, $0, file.entry.tokens) }
            },
            rows: unindexedSources(index, read), stripe: shard.stripe,
            borrowed: sstables.filter { file in
                file.table.restriction?.contains(file.table.statistics.firstToken) == false
                    && index.files[file.generation]?.generation != file.generation
            }.map(\.generation))
    }

    func byteCountWithIndexes(of file: LiveSSTable) -> Int {
        indexes.reduce(file.byteCount) { $0 + ($1.files[file.generation]?.byteCount ?? 0) }
    }

    func unindexedSSTables(_ index: TableIndex) -> [LiveSSTable] {
        sstables.filter { index.files[$0.generation] == nil }
    }

    var memtables: [Memtable] { (memtable.map { [$0] } ?? []) + frozen.map(\.memtable) }

    /// Returns cursors over the rows that are not indexed yet.
    private func unindexedSources(_ index: TableIndex, _ read: ReadCommand) -> [any SourceCursor] {
        var sources: [any SourceCursor] = []
        for memtable in memtables where memtable.index(index.id) == nil {
            sources.append(memtable.makeCursor(read))
        }
        for file in unindexedSSTables(index) where file.canHold(read, shard.cache) {
            sources.append(file.table.makeCursor(read, cache: shard.cache))
        }
        return sources + lostSources(read)
    }

    /// Searches an index for matching row keys. SSTables that have no index file yet are scanned.
    ///
    /// - Throws: read errors, except for corruption of an index file.
    package func searchIndex(_ command: IndexCommand) async throws(StorageError) -> IndexResponse {
        let pacer: SearchPacer = SearchPacer(shard, shares: command.shares)
        let response: IndexResponse = try await CombinedSearch(table: self, pacer: pacer).run(command)
        await pacer.endSlice()
        return response
    }

    func searchOneIndex(_ command: IndexCommand, _ pacer: SearchPacer) async throws(StorageError) -> IndexResponse {
        while true {
            shard.mustBeOnLoop()
            guard let index = indexes.first(where: { $0.id == command.index }) else { return .tooMany }
            do throws(StorageError) {
                if let vector = command.nearestTo {
                    memtable?.index(index.id)?.clusterVectors(on: shard)
                    return try await NearestSearch.answer(command, vector, index, self, pacer)
                }
                if let text = command.text {
                    var search: TextIndexSearch = TextIndexSearch(command, text, index, self, pacer)
                    return try await search.run()
                }
                guard index.target.analyzers == nil else { return .tooMany }
                return try await IndexTermSearch(command, index, self, pacer).run()
            } catch { try discardFile(of: index, after: error) }
        }
    }

    /// Schedules a corrupt index file for rebuilding, so that a search can retry without it. Rethrows any other error.
    func discardFile(of index: TableIndex, after error: StorageError) throws(StorageError) {
        guard case .damaged(let path, _, _) = error, IndexFileName.isFile(path) else { throw error }
        // Another search may have found it first.
        guard let corruptFile = index.files.first(where: { $0.value.path == path }) else { return }
        shard.health.report(.indexFailed(table: displayName, index: index.definition.name, error))
        shard.directory.retire(index.remove([corruptFile.key]), isReplaced: true)
        shard.maintenance.indexBuilder.requestIndexing(self)
    }
}
