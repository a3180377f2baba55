import DataModel
import Environment

/// Cleanup: removes data that the node no longer owns, one SSTable at a time.
///
/// The manifest hides the rows, and the next compaction frees their space. An SSTable is trimmed at once if that is
/// cheap for what it frees, the disk is short, or an operator asks for it.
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
        let claim: SSTableClaim = await SSTableClaim(
            table.sstables.map(\.generation), of: table, .urgent, followsRewrites: true)
        defer { claim.release() }
        // Keep only the generations, because holding the SSTables would keep each on disk until all are done.
        let generations: [UInt64] = try await withUnownedRows(claim.sstables, owned).map(\.generation)
        claim.release(claim.generations.subtracting(generations))
        for generation in generations {
            try table.checkIsNotHealing(generation)
            table.rangeState.pinned.remove(generation)
            try await clean(table.sstables([generation]), of: table, isRequested: true)
            if !table.sstables([generation]).isEmpty, !table.rangeState.pinned.contains(generation) { throw .cancelled }
            claim.release([generation])
        }
        guard table.rangeState.owned ?? .all == owned else { throw .cancelled }
        return table.counters.cleanedCount - before
    }

    /// Rewrites the healthy SSTables with hidden rows in ranges that the node needs again. That frees their space before
    /// the range is filled, and keeps them out of the backups of earlier formats.
    func removeHiddenRows(of table: TableStore) async throws(StorageError) {
        while let generation = table.compactable.first(where: table.hasStaleRows)?.generation {
            let claim: SSTableClaim = await SSTableClaim([generation], of: table, .urgent)
            defer { claim.release() }
            guard table.compactable.contains(where: { $0.generation == generation && table.hasStaleRows($0) }) else {
                continue
            }
            try await clean(table.sstables([generation]), of: table)
            if table.sstables([generation]).contains(where: table.hasStaleRows) { throw .cancelled }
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
    func clean(_ files: [LiveSSTable], of table: TableStore, isRequested: Bool = false) async throws(StorageError) {
        let owned: TokenRanges = table.rangeState.owned ?? .all
        for file in files {
            if let tokens = file.table.tokens, try await !withUnownedRows([file], owned).isEmpty {
                try await willDropForeignRows(of: [file], in: table)
                let kept: TokenRanges = owned.clamped(to: tokens).subtracting(file.entry.discarded)
                let method: CleanupMethod = try await method(
                    for: file, keeping: kept, of: table, isRequested: isRequested)
                guard !table.compaction.isBlocked, table.rangeState.owned ?? .all == owned else { return }
                if method == .trim {
                    try await maintenance.compactor.trim(file, to: kept, of: table)
                    guard !table.sstables.contains(where: { $0.table === file.table }) else { return }
                    table.counters.cleanedCount += 1
                } else {
                    try await hideUnownedRows(of: file, outside: owned, in: table)
                    guard table.rangeState.owned ?? .all == owned else { return }
                    if method == .hidePinned { table.rangeState.pinned.insert(file.generation) }
                }
            }
            table.rangeState.cleanupCandidates.remove(file.generation)
        }
    }

    /// Copying this much costs about as much as an edit of the manifest.
    private static var smallByteCount: Int { internalLimit(1 << 20, small: 0) }

    private enum CleanupMethod {
        case trim, hide
        /// A snapshot has the SSTable, so a copy would only take more space.
        case hidePinned
    }

    private func method(for file: LiveSSTable, keeping kept: TokenRanges, of table: TableStore, isRequested: Bool)
        async throws(StorageError) -> CleanupMethod
    {
        guard directory.copiesBlocks, !kept.isEmpty, file.byteCount > ShardStore.smallByteCount else { return .trim }
        let isShort: Bool = await isDiskShort()
        if isShort || !isRequested, try await KeptFiles(table: table).contains(file) { return .hidePinned }
        if isShort || isRequested || table.hasStaleRows(file) { return .trim }
        return try await file.table.byteCount(in: kept, cache) <= file.byteCount / 4 * 3 ? .trim : .hide
    }

    /// Has SSTables with hidden rows cleaned again, because snapshots may have gone or the disk may have filled up.
    func reconsiderHiddenRows(of table: TableStore) {
        table.rangeState.cleanupCandidates.formUnion(
            table.sstables.map(\.generation).filter(table.rangeState.pinned.contains))
        table.rangeState.pinned = []
        host.background.run("check the disk space", on: loop) { [self] in
            guard await isDiskShort() else { return }
            table.rangeState.cleanupCandidates.formUnion(table.sstables.filter(\.hasHiddenRows).map(\.generation))
            maintenance.scheduler.requestCompaction(table)
        }
    }

    /// Reopens the SSTable, because open streams must still see the rows.
    private func hideUnownedRows(of file: LiveSSTable, outside owned: TokenRanges, in table: TableStore)
        async throws(StorageError)
    {
        var runs: [ClosedRange<Token>] = []
        for run in owned.missing(in: file.entry.tokens) where try await hasPartitions(file, in: [run]) {
            runs.append(run)
        }
        if runs.isEmpty { return }
        var entry: ShardManifest.File = file.entry
        entry.discarded = entry.discarded.union(TokenRanges(runs))
        let narrowed: LiveSSTable = try await LiveSSTable.open(
            entry, folder: directory.folder, disk: host.disk, of: table.id)
        var (isRecorded, unused): (Bool, LiveSSTable) = (false, narrowed)
        defer { directory.release([unused]) }
        try await directory.editManifest { manifest in
            guard let stored = manifest.table(table.id),
                stored.files.contains(where: { $0.generation == file.generation }),
                stored.states.tokens(denying: .deleteRows).intersection(TokenRanges(runs)).isEmpty
            else { return }
            manifest.replace([file.generation], with: [entry], in: table.id)
            isRecorded = true
        }
        guard isRecorded, table.sstables.contains(where: { $0.table === file.table }) else { return }
        table.replaceSSTables(removing: [file.generation], adding: [narrowed])
        unused = file
    }

    /// Keeps a safety snapshot of the rows that are about to be deleted without a confirmed handover.
    func keepRecoverable(_ tokens: TokenRanges, of table: TableStore) async throws(StorageError) {
        if tokens.runs.contains(where: { table.hasUnflushed($0) }) { try await maintenance.flusher.flush(table) }
        var files: [LiveSSTable] = []
        for file in table.sstables where table.rangeState.corruptSSTables[file.generation] == nil {
            if try await mayHavePartitions(file, in: tokens) { files.append(file) }
        }
        try await backups.keepRecoverable(files, of: table, for: .cleanup)
    }

    /// Gives up the counter ID and the Paxos receipts if a rewrite of `files` is about to remove unowned rows.
    func willDropForeignRows(of files: [LiveSSTable], in table: TableStore) async throws(StorageError) {
        var covered: TokenRanges?
        while case let owned = table.rangeState.owned ?? .all, owned != covered {
            // Skip corrupt SSTables, which the caller has already preserved.
            let withUnownedRows: [LiveSSTable] = try await withUnownedRows(
                files.filter { table.rangeState.corruptSSTables[$0.generation] == nil }, owned)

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
    /// Whether an SSTable should be rewritten for its hidden rows in ranges that the node needs again.
    func hasStaleRows(_ file: LiveSSTable) -> Bool {
        file.hasHiddenRows && !rangeState.pinned.contains(file.generation)
            && !file.entry.discarded.intersection(rangeState.needed).isEmpty
    }

    /// The tokens whose rows no other node is known to have streamed from this one. Earlier formats do not tell.
    var unconfirmedTokens: TokenRanges {
        rangeState.stored.tokens { (state: ReplicaState) -> Bool in
            switch state {
            case .notOwned, .receiving, .received: false
            case .retained(.handover): shard.directory.manifestFormat < .rangeStates
            case .retained, .complete, .incomplete: true
            }
        }
    }

    /// Throws if an SSTable cannot be rewritten now because self-healing needs it unchanged.
    func checkIsNotHealing(_ generation: UInt64) throws(StorageError) {
        if let corruptSSTable = rangeState.corruptSSTables[generation] { throw corruptSSTable.reason }
        guard compaction.held.contains(generation) else { return }
        throw rangeState.corruptSSTables.min { $0.key < $1.key }?.value.reason ?? .cancelled
    }
}
