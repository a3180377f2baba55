import DataModel

/// Cleanup: removes data that the node no longer owns. It runs one SSTable at a time between other compactions, subject
/// to the compaction throttle.
extension ShardStore {
    /// Follows a change of the tokens that may be deleted. On return, no running compaction uses the previous ones.
    func restartCleanup(of table: TableStore, formerlyOwning before: TokenRanges?) async {
        let ranges: TokenRanges? = table.rangeState.owned
        table.hasDroppedForeignRows = false
        resetCleanupCandidates(of: table)
        await maintenance.scheduler.stopCompaction(of: table)
        // Compactions may have removed data outside the old ranges, and will remove data outside the new ones.
        for tokens in [before, ranges].compactMap({ $0?.missing(in: .minimum ... .maximum) }).joined() {
            table.markChanged(tokens)
        }
        table.compaction.removeBarrier()
        if let foreign = ranges?.missing(in: tokens), foreign.contains(where: { table.hasUnflushed($0) }) {
            maintenance.flusher.requestFlush(table)
        }
        maintenance.scheduler.requestCompaction(table)
    }

    /// Marks every SSTable that may contain unowned tokens as a cleanup candidate.
    func resetCleanupCandidates(of table: TableStore) {
        table.rangeState.cleanupCandidates = []
        addCleanupCandidates(table.sstables, of: table)
    }

    /// Marks those of `files` that may contain unowned tokens as cleanup candidates.
    func addCleanupCandidates(_ files: [LiveSSTable], of table: TableStore) {
        guard let owned = table.rangeState.owned else { return }
        let withUnownedRows: [LiveSSTable] = files.filter { file in
            file.table.tokens.map { !owned.contains($0) } ?? false
        }
        table.rangeState.cleanupCandidates.formUnion(withUnownedRows.map(\.generation))
    }

    /// Removes all of a table's data for unowned tokens immediately.
    ///
    /// - Returns: the number of SSTables that were rewritten or removed.
    /// - Throws: also `.cancelled`, if a truncation or an ownership change prevented it from finishing.
    func clean(_ table: TableStore) async throws(StorageError) -> Int {
        let owned: TokenRanges = table.rangeState.owned ?? .all
        let before: Int = table.counters.cleanedCount
        if owned.missing(in: tokens).contains(where: { table.hasUnflushed($0) }) {
            try await maintenance.flusher.flush(table)
        }
        // If there is nothing to remove, do not wait for compactions.
        if try await withUnownedRows(table.sstables, owned).isEmpty { return table.counters.cleanedCount - before }
        await table.compactionLock.lockExclusive()
        defer { table.compactionLock.unlockExclusive() }
        // Keep only the generations, because holding the SSTables would keep each on disk until all are done.
        let generations: [UInt64] = try await withUnownedRows(table.sstables, owned).map(\.generation)
        for generation in generations {
            try table.checkIsNotHealing(generation)
            try await clean(table.sstables([generation]), of: table)
            if !table.sstables([generation]).isEmpty { throw .cancelled }
        }
        guard table.rangeState.owned ?? .all == owned else { throw .cancelled }
        return table.counters.cleanedCount - before
    }

    /// Rewrites the healthy SSTables that have hidden rows. Snapshots and backups take whole files, so this comes before a
    /// range is filled.
    func removeHiddenRows(of table: TableStore) async throws(StorageError) {
        guard table.hasHiddenRows else { return }
        await table.compactionLock.lockExclusive()
        defer { table.compactionLock.unlockExclusive() }
        for generation in table.compactable.filter(\.hasHiddenRows).map(\.generation) {
            try await clean(table.sstables([generation]), of: table)
            if !table.sstables([generation]).isEmpty { throw .cancelled }
        }
    }

    /// Returns those of `files` that contain hidden partitions or ones with unowned tokens.
    private func withUnownedRows(_ files: [LiveSSTable], _ owned: TokenRanges) async throws(StorageError)
        -> [LiveSSTable]
    {
        var found: [LiveSSTable] = []
        for file in files {
            guard let tokens = file.table.tokens else { continue }
            let isUnowned: Bool = try await hasPartitions(file, in: owned.missing(in: tokens))
            if isUnowned || !file.entry.discarded.isEmpty { found.append(file) }
        }
        return found
    }

    /// Removes unowned data from SSTables. The caller ensures that they are not being compacted.
    func clean(_ files: [LiveSSTable], of table: TableStore) async throws(StorageError) {
        let owned: TokenRanges = table.rangeState.owned ?? .all
        for file in files {
            guard let tokens = file.table.tokens else {
                table.rangeState.cleanupCandidates.remove(file.generation)
                continue
            }
            if try await !withUnownedRows([file], owned).isEmpty {
                // A compaction does this itself, but a drop does not.
                if !owned.intersects(tokens) { try await keepForeignRows(of: [file], in: table) }
                guard !table.compaction.isBlocked, table.rangeState.owned ?? .all == owned else { return }
                if owned.intersects(tokens) {
                    try await maintenance.compactor.compact([file.generation], of: table, .cleanup)
                } else {
                    try await maintenance.compactor.drop([file], of: table)
                }
                guard !table.sstables.contains(where: { $0.table === file.table }) else { return }
                table.counters.cleanedCount += 1
            }
            table.rangeState.cleanupCandidates.remove(file.generation)
        }
    }

    /// Keeps a recoverable copy of the unowned data that a compaction of `files` is about to remove.
    func keepForeignRows(of files: [LiveSSTable], in table: TableStore) async throws(StorageError) {
        var covered: TokenRanges?
        while case let owned = table.rangeState.owned ?? .all, owned != covered {
            // Skip corrupt SSTables, which the caller has already preserved.
            let withUnownedRows: [LiveSSTable] = try await withUnownedRows(
                files.filter { table.rangeState.corruptSSTables[$0.generation] == nil }, owned)
            try await backups.keepRecoverable(withUnownedRows, of: table, for: .cleanup)
            if !withUnownedRows.isEmpty, !table.hasDroppedForeignRows {
                try await directory.renewLossSalts(of: [table])
                table.hasDroppedForeignRows = table.rangeState.owned == owned
            }
            covered = owned
        }
    }

    /// Like `hasPartitions`, but true if the SSTable is too corrupt to tell.
    func mayHavePartitions(_ file: LiveSSTable, in tokens: TokenRanges) async throws(StorageError) -> Bool {
        do throws(StorageError) {
            return try await hasPartitions(file, in: tokens.clamped(to: file.entry.tokens).runs)
        } catch {
            guard case .damaged = error else { throw error }
            return true
        }
    }

    /// Whether an SSTable has a partition in any of the token ranges. Costs one index lookup per range.
    private func hasPartitions(
        _ file: LiveSSTable, in runs: [ClosedRange<Token>]
    ) async throws(StorageError) -> Bool {
        for run in runs {
            let command = ReadCommand(partitions: PartitionRange(run), slices: [])
            let cursor: SSTableCursor = file.table.makeCursor(command, cache: cache)
            lookup: while true {
                switch try cursor.nextPartition() {
                case .ready: return true
                case .end: break lookup
                case .blocked: try await cursor.load()
                }
            }
        }
        return false
    }
}

extension TableStore {
    /// Throws if an SSTable cannot be rewritten now because self-healing needs it unchanged.
    fileprivate func checkIsNotHealing(_ generation: UInt64) throws(StorageError) {
        if let corruptSSTable = rangeState.corruptSSTables[generation] { throw corruptSSTable.reason }
        guard compaction.held.contains(generation) else { return }
        throw rangeState.corruptSSTables.min { $0.key < $1.key }?.value.reason ?? .cancelled
    }
}
