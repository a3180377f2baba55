package import DataModel
import Environment
package import Primitives

/// Fetches the data of some tokens from other replicas and stores it durably in a table.
package typealias HealingFetch =
    @Sendable (TokenRanges, HealingProof.Request) async throws(StorageError) -> HealingProof

/// Rewrites a table's corrupt SSTables on one shard, restoring the lost data from other replicas or dropping it.
struct TableHealer {
    private static var attemptLimit: Int { 4 }

    /// The contents of a rewritten SSTable.
    struct RewriteCounts {
        var partitionCount = 0
        var rowCount = 0
    }

    private let table: TableStore
    private let shard: ShardStore

    init(_ table: TableStore, in shard: ShardStore) {
        self.table = table
        self.shard = shard
    }

    /// Fills the table's incomplete ranges from other replicas.
    ///
    /// Rows of healthy SSTables are kept, except those that `HealingProof` covers.
    func heal(fetch: HealingFetch) async throws(StorageError) {
        for _ in 0..<TableHealer.attemptLimit where try await healOnce(fetch: fetch) { return }
        throw .cancelled
    }

    /// - Returns: false if the losses changed during the fetch.
    private func healOnce(fetch: HealingFetch) async throws(StorageError) -> Bool {
        guard shard.isOpen else { throw .overloaded }
        try await shard.removeHiddenRows(of: table)
        var losses: [UInt64: TokenRanges] = [:]
        for generation in table.rangeState.corruptSSTables.keys.sorted() {
            try await shard.maintenance.corruption.forgetLoss(ifReturned: generation, of: table)
            losses[generation] = try await shard.maintenance.corruption.examine(generation, of: table)
        }
        let (lost, lossCount): (TokenRanges, Int) = (table.incompleteRanges, table.rangeState.lossCount)
        // Other SSTables are counted when they are replaced.
        let healedCount: Int = table.rangeState.lostFiles.count + (table.incompleteRangeReport == nil ? 0 : 1)
        let proof: HealingProof = lost.isEmpty ? HealingProof() : try await fetch(lost, .differences)
        let (unhealed, deletions): (TokenRanges, DeletionSummary) = (proof.unhealed, lostDeletions(losses))
        let held: Set<UInt64> = deletions == .none || proof.runs.isEmpty ? [] : try await hold(lost)
        defer {
            table.compaction.release(held)
            shard.maintenance.scheduler.requestCompaction(table)
        }
        var surplus: HealingProof = HealingProof()
        if let timestamp = rewrites(of: held, losses, proof, deletions).flatMap(\.cutoffs).map(\.timestamp).max() {
            surplus = try await fetch(lost, .surplus(upTo: timestamp))
        }
        // An SSTable that has reappeared must be kept, and held like the others.
        for (generation, tokens) in losses.sorted(by: { $0.key < $1.key }) where !tokens.isEmpty {
            try await shard.maintenance.corruption.forgetLoss(ifReturned: generation, of: table)
            guard table.rangeState.corruptSSTables[generation]?.lost == tokens else { return false }
        }
        guard table.rangeState.lossCount == lossCount else { return false }
        #if PLANTS
        if InjectedBug.isEnabled(.healDropsHealthyRows), !lost.isEmpty {
            for other in table.sstables.prefix(1).map(\.generation) where losses[other] == nil {
                try await rewrite(other, without: lost)
            }
        }
        #endif
        let destroyed: TokenRanges = table.rangeState.states.tokens { $0.reason == .lost }
        // The cutoff also removes valid rows, so the ranges count as lost until those are back.
        let cut: TokenRanges = surplus.runs.isEmpty ? .none : TokenRanges(proof.runs.map(\.tokens))
        try await ShardRanges(shard).apply(
            .missedData(.lost, atSeconds: shard.host.time.wallSeconds),
            to: cut.isEmpty ? destroyed.intersection(unhealed) : destroyed.union(cut), of: [table])
        // One at a time, to need little space.
        for generation in held.sorted() where !cut.isEmpty {
            // A scrub may have rewritten a held SSTable, whose rows would then escape the cutoff.
            guard !table.sstables([generation]).isEmpty else { throw .cancelled }
            for rewrite in rewrites(of: [generation], losses, surplus, deletions) { try await replace(rewrite) }
        }
        if !cut.isEmpty { _ = try await fetch(TokenRanges(surplus.runs.map(\.tokens)), .refill) }
        for (generation, lost) in losses.sorted(by: { $0.key < $1.key }) {
            try await rewriteCorrupt(generation, without: lost)
        }
        guard try await fill(lost.subtracting(unhealed), unlessLossesExceed: lossCount) else { return false }
        for _ in 0..<healedCount { shard.health.recordHealed() }
        return true
    }

    /// Returns what the tombstones that this node lacks may shadow.
    private func lostDeletions(_ losses: [UInt64: TokenRanges]) -> DeletionSummary {
        if table.incompleteRangeReport?.kind ?? .unstreamed > .unstreamed { return .unknown }
        return losses.filter { !$0.value.isEmpty }.keys.reduce(.none) { sum, generation in
            sum.merged(with: table.rangeState.corruptSSTables[generation]?.entry.deletions ?? .none)
        }
    }

    /// Declares tokens complete. Returns false if more was lost in the meantime.
    @discardableResult
    private func fill(_ tokens: TokenRanges, unlessLossesExceed lossCount: Int = .max) async throws(StorageError)
        -> Bool
    {
        if table.incompleteRangeReport == nil { return true }
        try await shard.directory.renewLossSalts(of: [table])
        try await shard.directory.editManifest { manifest in
            if table.rangeState.lossCount <= lossCount {
                ShardRanges(shard).apply(.filled, to: tokens, of: table, in: &manifest)
            }
        }
        ShardRanges(shard).load(table)
        return table.rangeState.lossCount <= lossCount
    }

    /// Flushes, then excludes the SSTables that overlap `lost` from compaction, to keep them apart from fetched data.
    private func hold(_ lost: TokenRanges) async throws(StorageError) -> Set<UInt64> {
        try await shard.maintenance.flusher.flush(table)
        func overlapping(_ files: [LiveSSTable]) -> [UInt64] {
            files.filter { $0.table.tokens.map { lost.intersects($0) } ?? false }.map(\.generation)
        }
        let claim: SSTableClaim = await SSTableClaim(
            overlapping(table.sstables), of: table, .urgent, followsRewrites: true)
        defer { claim.release() }
        let generations: [UInt64] = overlapping(claim.sstables)
        table.compaction.hold(generations)
        return Set(generations)
    }

    private func rewrites(
        of held: Set<UInt64>, _ losses: [UInt64: TokenRanges], _ proof: HealingProof, _ deletions: DeletionSummary
    ) -> [CutoffRewrite] {
        table.sstables.compactMap { file in
            guard held.contains(file.generation), let tokens = file.table.tokens else { return nil }
            let cutoffs: [HealingProof.Cutoff] = proof.cutoffs(
                in: tokens, minTimestamp: file.table.statistics.minTimestamp,
                firstWriteSeconds: file.entry.firstWriteSeconds, lost: deletions)
            if cutoffs.isEmpty { return nil }
            let unreadable: TokenRanges? = losses[file.generation].flatMap { $0.isEmpty ? nil : $0 }
            return CutoffRewrite(file: file, cutoffs: cutoffs, cells: proof.cells, unreadable: unreadable)
        }
    }

    /// Replaces an SSTable with its rewrite, if it has any partition that is cut off.
    private func replace(_ rewrite: CutoffRewrite) async throws(StorageError) {
        guard try await shard.mayHavePartitions(rewrite.file, in: TokenRanges(rewrite.cutoffs.map(\.tokens))) else {
            return
        }
        let old: [LiveSSTable] = [rewrite.file]
        let isCorrupt: Bool = table.rangeState.corruptSSTables[rewrite.file.generation] != nil
        // The claim comes first, because a cleanup waits for space while it holds one.
        let claim: SSTableClaim = await SSTableClaim([rewrite.file.generation], of: table, .urgent)
        defer { claim.release() }
        let reservation: DiskReservation = try await shard.reserve(rewrite.file.byteCount, for: .healing, of: table)
        defer { reservation.release() }
        try await shard.backups.keepRecoverable(old, of: table, for: isCorrupt ? .corrupt : .selfHealing)
        try await shard.directory.renewLossSalts(of: [table])
        let rewritten: [LiveSSTable]
        do throws(StorageError) {
            rewritten = try await rewrite.run(for: table, in: shard, reservation).map { [$0] } ?? []
        } catch {
            if case .damaged = error { shard.maintenance.corruption.examineAgain(table) }
            throw error
        }
        // A truncation holds this gate while it reads the list of SSTables.
        await shard.maintenance.flusher.flushGate.enter()
        defer { shard.maintenance.flusher.flushGate.leave() }
        let removed: [UInt64] = old.map(\.generation)
        guard !shard.isClosed, Set(table.sstables.map(\.generation)).isSuperset(of: removed) else {
            await shard.directory.discard(rewritten, of: table)
            throw .cancelled
        }
        try await table.change(old.map(\.entry.tokens)) { () throws(StorageError) in
            // Keep the copies if the edit fails, because it may have reached the disk anyway.
            try await shard.directory.editManifest { $0.replace(removed, with: rewritten.map(\.entry), in: table.id) }
            table.replaceSSTables(removing: removed, adding: rewritten)
        }
        shard.addCleanupCandidates(rewritten, of: table)
        shard.directory.retire(old)
    }

    /// Permanently accepts the data loss of a corrupt SSTable or, with nil, of the other incomplete ranges.
    func acceptLoss(_ generation: UInt64?) async throws(StorageError) {
        guard let generation else {
            try await fill(.all)
            return
        }
        try await rewriteCorrupt(
            generation, without: try await shard.maintenance.corruption.examine(generation, of: table))
    }

    /// Rewrites a corrupt SSTable without its lost tokens.
    ///
    /// - Returns: nil if the SSTable is already gone.
    @discardableResult
    func rewriteCorrupt(
        _ generation: UInt64, without lost: TokenRanges
    ) async throws(StorageError) -> RewriteCounts? {
        guard shard.isOpen else { throw .overloaded }
        guard let corruptSSTable = table.rangeState.corruptSSTables[generation] else { return nil }
        if !corruptSSTable.isReadable { try await shard.backups.keepRecoverable(unopened: corruptSSTable, of: table) }
        if !lost.isEmpty || table.rangeState.owned != nil {
            try await shard.backups.keepRecoverable(
                table.sstables.filter { $0.generation == generation }, of: table, for: .corrupt)
            try await shard.directory.renewLossSalts(of: [table])
        }
        do throws(StorageError) {
            return try await rewrite(generation, without: lost)
        } catch {
            // More data has become unreadable since the SSTable was examined, so it must be examined again.
            if case .damaged = error { table.rangeState.corruptSSTables[generation]?.lost = nil }
            throw error
        }
    }

    /// Rewrites one SSTable without some tokens. An SSTable that cannot be opened is removed.
    ///
    /// - Returns: nil if the SSTable is already gone.
    @discardableResult
    private func rewrite(
        _ generation: UInt64, without lost: TokenRanges
    ) async throws(StorageError) -> RewriteCounts? {
        let claim: SSTableClaim = await SSTableClaim([generation], of: table, .urgent)
        defer { claim.release() }
        guard !table.compaction.isBlocked, !shard.isClosed else { throw .cancelled }
        return try await table.change(lost.runs) { () throws(StorageError) in
            var written = RewriteCounts()
            if !table.sstables([generation]).isEmpty {
                let avoided: TokenRanges? = lost.isEmpty ? nil : lost
                let outcome: Compactor.Outcome = try await shard.maintenance.compactor.compact(
                    [generation], of: table, .scrub, avoiding: avoided
                ) { result in
                    written = RewriteCounts(partitionCount: result.partitionCount, rowCount: result.rowCount)
                }
                guard outcome == .complete else { throw .cancelled }
                return written
            }
            guard table.rangeState.corruptSSTables[generation] != nil else { return nil }
            try await shard.directory.editManifest { $0.replace([generation], with: [], in: table.id) }
            table.replaceSSTables(removing: [generation], adding: [])
            await shard.directory.removeUnlisted(generation)
            return written
        }
    }

    // MARK: Scrubs

    /// Rewrites every SSTable of a table, salvaging the readable parts of corrupt ones.
    ///
    /// - Parameter recover: tries to restore an SSTable's lost data before the SSTable is rewritten without it.
    func scrub(
        recover: @Sendable (QuarantinedSSTable) async throws(StorageError) -> LossOutcome
    ) async throws(StorageError) -> ScrubOutcome {
        try await shard.maintenance.flusher.flush(table)
        var outcome = ScrubOutcome()
        for generation in table.sstables.map(\.generation) + table.rangeState.lostFiles.map(\.entry.generation) {
            outcome.fileCount += 1
            var attempt = 1
            while true {
                do throws(StorageError) {
                    if let finding = try await scrub(generation, recover: recover) { outcome.corrupt.append(finding) }
                    break
                } catch {
                    // Retry, to handle corruption that appeared during the rewrite.
                    guard case .damaged = error, attempt < TableHealer.attemptLimit else { throw error }
                    attempt += 1
                }
            }
        }
        guard let report = table.incompleteRangeReport else { return outcome }
        var finding: ScrubOutcome.Finding = ScrubOutcome.Finding(file: report, outcome: try await recover(report))
        if finding.outcome == .lost {
            if !table.sstables.isEmpty { finding.outcome = .lostWithDeletions }
            try await fill(report.incompleteRanges)
        }
        outcome.fileCount += 1
        outcome.corrupt.append(finding)
        return outcome
    }

    /// - Returns: nil if the SSTable was intact.
    private func scrub(
        _ generation: UInt64,
        recover: @Sendable (QuarantinedSSTable) async throws(StorageError) -> LossOutcome
    ) async throws(StorageError) -> ScrubOutcome.Finding? {
        try await checkForCorruption(in: generation)
        try await shard.maintenance.corruption.forgetLoss(ifReturned: generation, of: table)
        let lost: TokenRanges = try await shard.maintenance.corruption.examine(generation, of: table)
        guard let corruptSSTable = shard.maintenance.corruption.quarantinedSSTable(generation, of: table) else {
            // Self-healing rewrites the SSTables that it holds, if necessary.
            if !table.compaction.held.contains(generation) { try await rewrite(generation, without: lost) }
            return nil
        }
        var finding = ScrubOutcome.Finding(
            file: corruptSSTable, outcome: lost.isEmpty ? .nothingLost : try await recover(corruptSSTable))
        switch finding.outcome {
        case .healed, .pending, .accepted: return finding
        case .nothingLost, .lost, .lostWithDeletions: break
        }
        // The SSTable may have reappeared during the attempt to heal it.
        try await shard.maintenance.corruption.forgetLoss(ifReturned: generation, of: table)
        if let current = table.rangeState.corruptSSTables[generation], current.lost != lost {
            return try await scrub(generation, recover: recover)
        }
        if finding.outcome == .lost, mayResurrect(lost, hiddenBy: generation) { finding.outcome = .lostWithDeletions }
        let written: RewriteCounts? = try await rewriteCorrupt(generation, without: lost)
        finding.savedPartitionCount = written?.partitionCount ?? 0
        finding.savedRowCount = written?.rowCount ?? 0
        return finding
    }

    /// Reads a live SSTable in full and records any corruption.
    private func checkForCorruption(in generation: UInt64) async throws(StorageError) {
        guard table.rangeState.corruptSSTables[generation] == nil,
            let file = table.sstables.first(where: { $0.generation == generation })
        else { return }
        let lost: TokenRanges = try await file.table.findUnreadableTokens()
        guard !lost.isEmpty else { return }
        shard.maintenance.corruption.corruptionFound(
            in: generation, of: table,
            .damaged(file: file.table.path, offset: 0, reason: "some of its blocks cannot be read"))
    }

    /// Whether other SSTables have rows in the lost tokens that this SSTable's tombstones may have shadowed.
    private func mayResurrect(_ lost: TokenRanges, hiddenBy generation: UInt64) -> Bool {
        if table.rangeState.corruptSSTables[generation]?.entry.deletions == DeletionSummary.none { return false }
        return table.sstables.contains { other in
            other.generation != generation && other.table.tokens.map { lost.intersects($0) } ?? false
        }
    }
}

extension StorageEngine {
    /// Restores from other replicas the data lost from a corrupt SSTable, and from all others of its table and shard.
    package func heal(_ file: QuarantinedSSTable, fetch: @escaping HealingFetch)
        async throws(StorageError)
    {
        try await withTable(on: file) { (shard, table) throws(StorageError) in
            try await TableHealer(table, in: shard).heal(fetch: fetch)
        }
    }

    /// Records that rows fetched for the corrupt SSTables of a table and shard come from an incomplete replica. Call it
    /// before they become live, so that healing removes the deleted ones even if the node restarts in between.
    package func noteIncompleteSource(for file: QuarantinedSSTable) async throws(StorageError) {
        try await withTable(on: file) { (shard, table) throws(StorageError) in
            for reason in [ReplicaState.Reason.lost, .outdated] {
                let tokens: TokenRanges = table.rangeState.states.tokens {
                    $0.reason.map { max($0, .outdated) } == reason
                }
                try await ShardRanges(shard).apply(
                    .missedData(reason, atSeconds: shard.host.time.wallSeconds), to: tokens, of: [table])
            }
        }
    }

    /// Rewrites a corrupt SSTable, permanently accepting its data loss.
    package func acceptLoss(_ file: QuarantinedSSTable) async throws(StorageError) {
        try await withTable(on: file) { (shard, table) throws(StorageError) in
            try await TableHealer(table, in: shard).acceptLoss(file.generation)
        }
    }

    private func withTable(
        on file: QuarantinedSSTable,
        _ body: @escaping @Sendable (ShardStore, TableStore) async throws(StorageError) -> Void
    ) async throws(StorageError) {
        let shard: ShardStore = shards[file.shard]
        try await LoopCall<Void>("fix a file", on: shard.loop, of: host) { () throws(StorageError) in
            if let table = shard.table(file.table) { try await body(shard, table) }
        }.value()
    }

    /// Rewrites the SSTables of a table and reports the data lost from corrupt ones.
    ///
    /// - Parameter recover: tries to restore an SSTable's lost data. The default, for a standalone node, restores nothing.
    package func scrub(
        table id: UUID,
        recover: @escaping @Sendable (QuarantinedSSTable) async throws(StorageError) -> LossOutcome = { _ in .lost }
    ) async throws(StorageError) -> ScrubOutcome {
        try await checkRewriteFits(tables: [id], merges: false)
        let perShard: [ScrubOutcome] = try await fromEachShardAsync("scrub files") { (shard) throws(StorageError) in
            guard let table = shard.table(id) else { return ScrubOutcome() }
            return try await TableHealer(table, in: shard).scrub(recover: recover)
        }
        return perShard.reduce(into: ScrubOutcome()) { sum, part in
            sum.fileCount += part.fileCount
            sum.corrupt += part.corrupt
        }
    }
}
