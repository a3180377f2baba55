import DataModel
import Environment
import Primitives

/// Selects a table's compactions and determines what they may purge.
extension TableStore {
    func sstables(_ generations: [UInt64]) -> [LiveSSTable] { sstables.filter { generations.contains($0.generation) } }

    // MARK: Compaction requests

    /// Whether the strategy may have any work to do.
    var mayNeedCompaction: Bool {
        sstables.count > 1 || hasHiddenRows || droppedCells != nil && !sstables.isEmpty
            || !rangeState.cleanupCandidates.isEmpty
            || sstables.contains { $0.table.toleratedCorruption != nil || $0.table.statistics.tombstoneCount > 0 }
    }

    /// Whether a compaction may become worthwhile without any writes.
    var changesWithTime: Bool {
        compaction.failure != nil || compaction.garbage?.isPostponed == true || hasHiddenRows
            || !compaction.remainders.postponed.isEmpty || !compaction.keptBySnapshots.isEmpty
            || sstables.contains { $0.table.statistics.tombstoneCount > 0 }
            || sstables.count > 1 && compaction.garbage != nil && !compaction.hasSurveyed(sstables.map(\.generation))
    }

    var compactionContext: CompactionContext {
        var context = CompactionContext()
        context.nowSeconds = shard.maintenance.compactor.expirySeconds
        context.grace = GracePeriod(seconds: Int64(definition.options.gcGraceSeconds))
        context.shardCount = shard.slices.count
        context.isQuiet = shard.maintenance.scheduler.isQuiet
        context.idleCreditByteCount = compaction.idleCreditByteCount
        context.garbageLimit = shard.maintenance.scheduler.garbageLimit
        context.garbage = compaction.garbage
        if let mean = counters.meanFlushByteCount {
            context.flushByteCount = max(CompactionContext.smallestFlushByteCount, mean)
        }
        return context
    }

    /// The operations that are worthwhile now, the most useful first. Cached until the set of SSTables changes.
    var compactionRequests: [CompactionRequest] {
        if let cached = compaction.cachedRequests { return cached }
        var requests: [CompactionRequest] = []
        let claimed: Set<UInt64> = compaction.claimed
        // Shards rewrite the files that they share together (`StripeConversion`).
        let unclaimed: [LiveSSTable] = compactable.filter { !claimed.contains($0.generation) && !$0.isShared }
        func addRequest(_ kind: CompactionRequest.Kind, _ files: [LiveSSTable]) {
            let byteCount: Int = kind.isInspection ? 0 : files.reduce(0) { $0 + $1.byteCount }
            requests.append(
                CompactionRequest(table: self, kind: kind, generations: files.map(\.generation), byteCount: byteCount))
        }
        // Cleanup comes early, and the smallest SSTable first, because the others may need the space that it frees.
        for file in unclaimed.filter({ rangeState.cleanupCandidates.contains($0.generation) || hasStaleRows($0) })
            .sorted(by: { $0.byteCount < $1.byteCount })
        {
            addRequest(.clean, [file])
        }
        if compaction.strategy.common.isEnabled {
            let granted: Set<UInt64> = compaction.granted
            let expired: [LiveSSTable] = expiredFiles(among: compactable.filter { !granted.contains($0.generation) })
            // Dropping them needs neither I/O nor space, however large they are. It therefore goes ahead of waiting claims too.
            if !expired.isEmpty {
                requests.insert(
                    CompactionRequest(table: self, kind: .drop, generations: expired.map(\.generation), byteCount: 0),
                    at: 0)
            }
            for file in unclaimed where file.table.toleratedCorruption != nil { addRequest(.rewrite, [file]) }
            let rest: [LiveSSTable] = unclaimed.filter { file in
                file.table.toleratedCorruption == nil && !expired.contains { $0.generation == file.generation }
            }
            let context: CompactionContext = compactionContext
            let remainder: LiveSSTable? = Remainders(table: self).next(among: rest)
            let urgent: LiveSSTable? = Remainders(table: self).areUrgent ? remainder : nil
            if let urgent {
                addRequest(.rewriteRemainder, [urgent])
                requests.insert(requests.removeLast(), at: 0)
            }
            let candidates: [CompactionCandidate] = rest.filter { $0.generation != urgent?.generation }.map(candidate)
            let policy: GarbagePolicy = GarbagePolicy(strategy: compaction.strategy, context: context)
            for plan in policy.plans(candidates, sparing: compaction.keptBySnapshots) {
                addRequest(
                    CompactionRequest.Kind(plan.reason), rest.filter { plan.generations.contains($0.generation) })
                guard plan.reason == .survey || plan.reason == .garbage else { continue }
                let due: Set<UInt64> = Set(compaction.strategy.plans(candidates, context).flatMap(\.generations))
                requests[requests.count - 1].settledGenerations = plan.generations.filter { !due.contains($0) }
            }
            if requests.isEmpty, let remainder { addRequest(.rewriteRemainder, [remainder]) }
            if requests.isEmpty, let (kind, files) = duplicateTextRequest(among: rest) { addRequest(kind, files) }
        }
        compaction.cachedRequests = requests
        return requests
    }

    /// Returns the work that deduplicates indexed texts, once streams and other compactions have finished. Time-window
    /// tables are skipped: merging their SSTables would keep old windows from being dropped in full.
    private func duplicateTextRequest(among files: [LiveSSTable]) -> (CompactionRequest.Kind, [LiveSSTable])? {
        guard shard.maintenance.scheduler.isQuiet, compaction.claims.isEmpty,
            !(compaction.strategy is TimeWindowStrategy)
        else {
            return nil
        }
        for group in textIndexes.flatMap(\.duplicates.groups) {
            let members: [LiveSSTable] = files.filter {
                group.contains($0.generation) && !compaction.keptBySnapshots.contains($0.generation)
            }
            if members.count == group.count { return (.compact, members) }
        }
        let described: [IndexedSSTable] = files.map(\.indexed)
        return textIndexes.contains { $0.duplicates.needsCheck(at: described, $0) } ? (.findDuplicateTexts, files) : nil
    }

    func candidate(_ file: LiveSSTable) -> CompactionCandidate {
        var candidate = CompactionCandidate(file, shard: shard.tokens)
        guard candidate.statistics.tombstoneCount > 0 else { return candidate }
        // The statistics of a salvaged SSTable describe only what remains of it.
        candidate.graceStart = file.table.toleratedCorruption == nil ? purgeStart(of: file.entry.tokens) : .min
        return candidate
    }

    /// Returns the second before which tombstones are purgeable throughout a token range.
    func purgeStart(of tokens: ClosedRange<Token>) -> Int64 {
        let now: Int64 = shard.maintenance.compactor.expirySeconds
        // The grace period of a table without a schema is unknown.
        if isOrphan { return .min }
        if rangeState.unpurgeable.intersects(tokens) { return .min }
        return shard.maintenance.compactor.purgeRule?(definition)?(tokens, now)
            ?? definition.options.graceStart(at: now)
    }

    /// Returns the fully expired SSTables that shadow no unexpired data. Each can be dropped without the others.
    func expiredFiles(among files: [LiveSSTable]) -> [LiveSSTable] {
        // The contents of an SSTable that cannot be opened are unknown.
        guard rangeState.lostFiles.isEmpty, files.contains(where: \.table.statistics.isAllDeletedOrExpiring) else {
            return []
        }
        let droppable: Set<UInt64> = Set(sstables.map(candidate).droppable(compactionContext).map(\.generation))
        let oldestInMemory: Int64? = memtables.filter { !$0.isEmpty }.map(\.statistics.minimumTimestamp).min()
        return files.filter { (file: LiveSSTable) in
            droppable.contains(file.generation) && oldestInMemory.map { $0 > file.maximumTimestamp } ?? true
        }
    }

    /// The SSTables that have only purgeable data.
    private var fullyExpiredGenerations: Set<UInt64> {
        let expired: [LiveSSTable] = sstables.filter { file in
            file.table.toleratedCorruption == nil
                && file.table.statistics.isFullyExpired(before: purgeStart(of: file.entry.tokens))
        }
        return Set(expired.map(\.generation))
    }

    // MARK: Statistics

    var backlog: CompactionBacklog { PendingCompactions(table: self).backlog }

    /// `PendingCompactions.depth`, or 0 if the table has too few SSTables to throttle writes.
    var pendingCompactionDepth: Int {
        sstables.count >= CompactionBackpressure.throttleDepth ? PendingCompactions(table: self).depth : 0
    }

    /// Returns the time window of an SSTable, or 0 if the strategy has none.
    func window(of file: LiveSSTable) -> Int64 {
        (compaction.strategy as? TimeWindowStrategy)?.window(of: CompactionCandidate(file, shard: shard.tokens)) ?? 0
    }

    /// The maximum number of SSTables that a read of one token has to consult.
    var readDepth: Int { OverlapSet.depth(sstables.map(\.entry.tokens)) }

    // MARK: Purging

    /// Returns what a compaction may purge: tombstones past their grace period that shadow no unexpired data in the
    /// table. The overlap check runs per partition, so it sees writes and flushes that occur during the compaction.
    func purge(compacting inputs: [LiveSSTable]) -> CompactionPurge {
        var purge: CompactionPurge = tombstonePurge(compacting: inputs)
        purge.owned = rangeState.owned
        purge.droppedCells = droppedCells
        return purge
    }

    private func tombstonePurge(compacting inputs: [LiveSSTable]) -> CompactionPurge {
        let now: Int64 = shard.maintenance.compactor.expirySeconds
        // The grace period of a table without a schema is unknown.
        if isOrphan { return .nothing(nowSeconds: now) }
        let ignored: Set<UInt64> = fullyExpiredGenerations.union(inputs.map(\.generation))
        let graceStart: Int64 = definition.options.graceStart(at: now)
        #if PLANTS
        if InjectedBug.isEnabled(.dropTombstone) {
            return CompactionPurge(nowSeconds: now, graceStartSeconds: .max) { _, _ in .max }
        }
        #endif
        let unpurgeable: TokenRanges = rangeState.unpurgeable
        var purge = CompactionPurge(nowSeconds: now, graceStartSeconds: graceStart) { [self] token, key in
            if unpurgeable.contains(token) { return .min }
            var limit: Int64 = .max
            if let memtable, memtable.find(token, key) != nil {
                limit = min(limit, memtable.statistics.minimumTimestamp)
            }
            for older in frozen where older.memtable.find(token, key) != nil {
                limit = min(limit, older.memtable.statistics.minimumTimestamp)
            }
            // The contents of an SSTable that cannot be opened are unknown.
            if rangeState.lostFiles.contains(where: { $0.entry.tokens.contains(token) }) { return .min }
            for sstable in sstables where !ignored.contains(sstable.generation) {
                guard sstable.table.mightContain(token, shard.cache) else { continue }
                limit = min(limit, sstable.table.statistics.minTimestamp)
            }
            return limit
        }
        if let purgeStart = shard.maintenance.compactor.purgeRule?(definition) {
            purge.graceStart = { token in purgeStart(token...token, now) }
        }
        #if PLANTS
        if InjectedBug.isEnabled(.purgeBeforeWatermark) { purge.graceStart = nil }
        #endif
        return purge
    }
}
