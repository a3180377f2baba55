import DataModel
import Environment
package import Primitives

/// Brings what other replicas have of some tokens into a table, durably.
package typealias HealingFetch =
    @Sendable (TokenRanges, HealingProof.Sources) async throws(StorageError) -> HealingProof

/// Rewrites the corrupt SSTables of one table on one shard, with the data of other replicas or without what was lost.
struct TableHealer {
    private static var attemptLimit: Int { 4 }

    /// What is in a new file.
    struct Written {
        var partitionCount = 0
        var rowCount = 0
    }

    private let table: TableStore
    private let shard: ShardStore

    init(_ table: TableStore, in shard: ShardStore) {
        self.table = table
        self.shard = shard
    }

    /// Replaces what the corrupt and missing SSTables of a table have lost with what the other replicas have.
    ///
    /// Rows of healthy SSTables stay, except those that `HealingProof` covers.
    func mend(fetch: HealingFetch) async throws(StorageError) {
        for _ in 0..<TableHealer.attemptLimit where try await mendOnce(fetch: fetch) { return }
        throw .cancelled
    }

    /// - Returns: false if the losses changed during the fetch. Nothing has been removed then.
    private func mendOnce(fetch: HealingFetch) async throws(StorageError) -> Bool {
        guard shard.isOpen else { throw .overloaded }
        var losses: [UInt64: TokenRanges] = [:]
        for generation in table.damaged.keys.sorted() {
            try await shard.maintenance.corruption.forgetLoss(ifReturned: generation, of: table)
            losses[generation] = try await shard.maintenance.corruption.examine(generation, of: table)
        }
        let lost = TokenRanges(losses.values.flatMap(\.runs))
        var deletions: DeletionSummary = losses.filter { !$0.value.isEmpty }.keys.reduce(.none) { sum, generation in
            sum.merged(with: table.damaged[generation]?.entry.deletions ?? .none)
        }
        let unopenedCount: Int = table.lostFiles.count
        var held: Set<UInt64> = []
        defer {
            table.held.subtract(held)
            table.forgetPlans()
            shard.maintenance.scheduler.requestCompaction(table)
        }
        if !lost.isEmpty {
            if deletions != .none { held = try await hold(lost) }
            var proof: HealingProof = try await fetch(lost, .allReplicas)
            if proof.hadIncompleteSource, !proof.runs.isEmpty {
                // What that source has sent may lack its tombstones too, so it is treated like this node's own rows.
                deletions = .unknown
                held.formUnion(try await hold(lost))
                if !rewrites(of: held, losses, proof, deletions).isEmpty {
                    proof = try await fetch(lost, .completeReplicas)
                }
            }
            // An SSTable that has returned must be kept, and held like the others.
            for (generation, tokens) in losses.sorted(by: { $0.key < $1.key }) where !tokens.isEmpty {
                try await shard.maintenance.corruption.forgetLoss(ifReturned: generation, of: table)
                guard table.damaged[generation]?.lost == tokens else { return false }
            }
            // A scrub may have rewritten a held SSTable, whose rows would then escape the cutoff.
            guard proof.runs.isEmpty || held.isSubset(of: table.sstables.map(\.generation)) else { throw .cancelled }
            #if PLANTS
            if Plant.isOn(.healDropsHealthyRows) {
                for other in table.sstables.map(\.generation) where held.contains(other) && losses[other] == nil {
                    try await rewrite(other, without: lost)
                }
            }
            #endif
            try await replace(rewrites(of: held, losses, proof, deletions), losses)
        }
        for (generation, lost) in losses.sorted(by: { $0.key < $1.key }) {
            try await renew(generation, without: lost)
        }
        // Those that could be opened were counted when the new ones took their place.
        for _ in 0..<unopenedCount { shard.health.noteMended() }
        return true
    }

    /// Flushes, and keeps compactions away from the SSTables that have some tokens now: they must not mix with what is
    /// fetched.
    private func hold(_ lost: TokenRanges) async throws(StorageError) -> Set<UInt64> {
        try await shard.maintenance.flusher.flush(table)
        await table.mergeGate.enter()
        defer { table.mergeGate.leave() }
        let files: [LiveSSTable] = table.sstables.filter { $0.table.tokens.map { lost.intersects($0) } ?? false }
        table.held.formUnion(files.map(\.generation))
        table.forgetPlans()
        return Set(files.map(\.generation))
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
            return CutoffRewrite(file: file, cutoffs: cutoffs, unreadable: unreadable)
        }
    }

    /// Replaces SSTables with their rewrites in one edit of the manifest: a corrupt one must not go before the rows that
    /// its tombstones shadowed.
    private func replace(
        _ rewrites: [CutoffRewrite], _ losses: [UInt64: TokenRanges]
    ) async throws(StorageError) {
        if rewrites.isEmpty { return }
        let old: [LiveSSTable] = rewrites.map(\.file)
        await shard.backups.makeRoom(for: old.reduce(0) { $0 + $1.byteCount })
        try await shard.backups.keepRecoverable(
            old.filter { losses[$0.generation] == nil }, of: table, for: .selfHealing)
        try await shard.backups.keepRecoverable(old.filter { losses[$0.generation] != nil }, of: table, for: .corrupt)
        try await shard.directory.renewLossSalts(of: [table])
        await table.mergeGate.enter()
        defer { table.mergeGate.leave() }
        var copies: [LiveSSTable] = []
        do throws(StorageError) {
            for rewrite in rewrites {
                if let copy = try await rewrite.run(for: table, in: shard) { copies.append(copy) }
            }
        } catch {
            await shard.directory.discard(copies, of: table)
            if case .damaged = error { shard.maintenance.corruption.examineAgain(table) }
            throw error
        }
        // A truncation has this gate while it takes the list of SSTables.
        await shard.maintenance.flusher.flushGate.enter()
        defer { shard.maintenance.flusher.flushGate.leave() }
        let removed: [UInt64] = old.map(\.generation)
        guard !shard.isClosed, Set(table.sstables.map(\.generation)).isSuperset(of: removed) else {
            await shard.directory.discard(copies, of: table)
            throw .cancelled
        }
        try await table.change(old.map(\.entry.tokens)) { () throws(StorageError) in
            // The copies stay if the edit fails: the disk may have taken it all the same.
            try await shard.directory.editManifest { $0.replace(removed, with: copies.map(\.entry), in: table.id) }
            table.replaceSSTables(removing: removed, adding: copies)
        }
        shard.suspect(copies, of: table)
        shard.directory.retire(old)
    }

    /// Writes a damaged file anew without what it has lost, for good.
    func giveUp(_ generation: UInt64) async throws(StorageError) {
        try await renew(generation, without: try await shard.maintenance.corruption.examine(generation, of: table))
    }

    /// Writes a damaged file anew, without what it has lost.
    ///
    /// - Returns: nil when it is gone already.
    @discardableResult
    func renew(
        _ generation: UInt64, without lost: TokenRanges
    ) async throws(StorageError) -> Written? {
        guard shard.isOpen else { throw .overloaded }
        guard let damaged = table.damaged[generation] else { return nil }
        if !damaged.isReadable { try await shard.backups.keepRecoverable(unopened: damaged, of: table) }
        if !lost.isEmpty || table.owned != nil {
            try await shard.backups.keepRecoverable(
                table.sstables.filter { $0.generation == generation }, of: table, for: .corrupt)
            try await shard.directory.renewLossSalts(of: [table])
        }
        do throws(StorageError) {
            return try await rewrite(generation, without: lost)
        } catch {
            // Something that could be read when it was looked at cannot be read now: it has to be looked at again.
            if case .damaged = error { table.damaged[generation]?.lost = nil }
            throw error
        }
    }

    /// Writes one file anew without some tokens; one that cannot be opened goes.
    ///
    /// - Returns: nil when it is gone already.
    @discardableResult
    private func rewrite(
        _ generation: UInt64, without lost: TokenRanges
    ) async throws(StorageError) -> Written? {
        await table.mergeGate.enter()
        defer { table.mergeGate.leave() }
        guard table.compactionBarrierCount == 0, !shard.isClosed else { throw .cancelled }
        return try await table.change(lost.runs) { () throws(StorageError) in
            var written = Written()
            if !table.sstables([generation]).isEmpty {
                let avoided: TokenRanges? = lost.isEmpty ? nil : lost
                let isDone: Bool = try await shard.maintenance.compactor.compact(
                    [generation], of: table, .scrub, avoiding: avoided
                ) { result in
                    written = Written(partitionCount: result.partitionCount, rowCount: result.rowCount)
                }
                guard isDone else { throw .cancelled }
                return written
            }
            guard table.damaged[generation] != nil else { return nil }
            try await shard.directory.editManifest { $0.replace([generation], with: [], in: table.id) }
            table.replaceSSTables(removing: [generation], adding: [])
            await shard.directory.removeUnlisted(generation)
            return written
        }
    }

    // MARK: Scrubs

    /// Writes every file of a table anew; of damaged ones what can be read of them.
    ///
    /// - Parameter mend: tries to bring back what a file has lost, before it is written without that.
    func scrub(
        mend: @Sendable (SetAsideFile) async throws(StorageError) -> LossFate
    ) async throws(StorageError) -> ScrubOutcome {
        try await shard.maintenance.flusher.flush(table)
        var outcome = ScrubOutcome()
        for generation in table.sstables.map(\.generation) + table.lostFiles.map(\.entry.generation) {
            outcome.fileCount += 1
            var attempt = 1
            while true {
                do throws(StorageError) {
                    if let found = try await scrub(generation, mend: mend) { outcome.damaged.append(found) }
                    break
                } catch {
                    // Damage that came while the file was written anew is looked at as well.
                    guard case .damaged = error, attempt < TableHealer.attemptLimit else { throw error }
                    attempt += 1
                }
            }
        }
        return outcome
    }

    /// - Returns: nil for a file that was whole.
    private func scrub(
        _ generation: UInt64,
        mend: @Sendable (SetAsideFile) async throws(StorageError) -> LossFate
    ) async throws(StorageError) -> ScrubOutcome.Finding? {
        try await lookForDamage(in: generation)
        try await shard.maintenance.corruption.forgetLoss(ifReturned: generation, of: table)
        let lost: TokenRanges = try await shard.maintenance.corruption.examine(generation, of: table)
        guard let damaged = shard.maintenance.corruption.described(generation, of: table) else {
            // Self-healing rewrites the SSTables that it holds, if that is needed.
            if !table.held.contains(generation) { try await rewrite(generation, without: lost) }
            return nil
        }
        var found = ScrubOutcome.Finding(file: damaged, fate: lost.isEmpty ? .nothingLost : try await mend(damaged))
        switch found.fate {
        case .mended, .waits, .accepted: return found
        case .nothingLost, .lost, .lostWithDeletions: break
        }
        // The SSTable may have returned during the attempt to heal it.
        try await shard.maintenance.corruption.forgetLoss(ifReturned: generation, of: table)
        if let now = table.damaged[generation], now.lost != lost { return try await scrub(generation, mend: mend) }
        if found.fate == .lost, mayUncover(lost, hiddenBy: generation) { found.fate = .lostWithDeletions }
        let written: Written? = try await renew(generation, without: lost)
        found.savedPartitionCount = written?.partitionCount ?? 0
        found.savedRowCount = written?.rowCount ?? 0
        return found
    }

    /// Reads a live file as a whole.
    private func lookForDamage(in generation: UInt64) async throws(StorageError) {
        guard table.damaged[generation] == nil,
            let file = table.sstables.first(where: { $0.generation == generation })
        else { return }
        let lost: TokenRanges = try await file.table.survey()
        guard !lost.isEmpty else { return }
        shard.maintenance.corruption.damageFound(
            in: generation, of: table,
            .damaged(file: file.table.path, offset: 0, reason: "some of its blocks cannot be read"))
    }

    /// Whether other files have rows in lost tokens of a file that may have deleted them.
    private func mayUncover(_ lost: TokenRanges, hiddenBy generation: UInt64) -> Bool {
        if table.damaged[generation]?.entry.deletions == DeletionSummary.none { return false }
        return table.sstables.contains { other in
            other.generation != generation && other.table.tokens.map { lost.intersects($0) } ?? false
        }
    }
}

extension StorageEngine {
    /// Puts what other nodes have in the place of what a damaged file has lost, and the other damaged files of its table
    /// and shard.
    package func mend(_ file: SetAsideFile, fetch: @escaping HealingFetch) async throws(StorageError) {
        try await work(on: file) { (shard, table) throws(StorageError) in
            if table.damaged[file.generation] != nil { try await TableHealer(table, in: shard).mend(fetch: fetch) }
        }
    }

    /// Records, before they become live, that rows for the damaged files of a table and shard come from an incomplete replica.
    /// Healing then removes the deleted ones among them even if the node restarts in between.
    package func noteIncompleteSource(for file: SetAsideFile) async throws(StorageError) {
        try await work(on: file) { (shard, table) throws(StorageError) in
            for generation in table.damaged.keys.sorted() { table.damaged[generation]?.isTainted = true }
            try await shard.directory.editManifest { manifest in
                manifest.change(table.id) { entry in
                    for index in entry.files.indices where table.damaged[entry.files[index].generation] != nil {
                        entry.files[index].deletions = .tainted
                    }
                }
            }
        }
    }

    /// Has tables count as incomplete in some tokens until these are fetched from other replicas.
    ///
    /// - Parameter isGained: whether the node has only just become a replica of them (`SetAsideFile.gainedSeconds`).
    package func markIncomplete(
        _ ranges: TokenRanges, tables: [UUID], isGained: Bool, reason: String
    ) async throws(StorageError) {
        try await onEachShard("mark ranges as incomplete") { (shard) throws(StorageError) in
            try await shard.maintenance.corruption.markIncomplete(
                ranges, of: tables.compactMap { shard.table($0) }, isGained: isGained, reason: reason)
        }
    }

    /// Writes a damaged file anew without what it has lost, for good.
    package func giveUp(_ file: SetAsideFile) async throws(StorageError) {
        try await work(on: file) { (shard, table) throws(StorageError) in
            try await TableHealer(table, in: shard).giveUp(file.generation)
        }
    }

    private func work(
        on file: SetAsideFile, _ body: @escaping @Sendable (ShardStore, TableStore) async throws(StorageError) -> Void
    ) async throws(StorageError) {
        let shard: ShardStore = shards[file.shard]
        try await LoopCall<Void>("fix a file", on: shard.loop, of: host) { () throws(StorageError) in
            if let table = shard.table(file.table) { try await body(shard, table) }
        }.value()
    }

    /// Writes the files of a table anew and says what is lost of those that are damaged.
    ///
    /// - Parameter mend: tries to bring back what a file has lost; by itself a node has nothing to bring.
    package func scrub(
        table id: UUID,
        mend: @escaping @Sendable (SetAsideFile) async throws(StorageError) -> LossFate = { _ in .lost }
    ) async throws(StorageError) -> ScrubOutcome {
        let parts: [ScrubOutcome] = try await fromEachShardAsync("scrub files") { (shard) throws(StorageError) in
            guard let table = shard.table(id) else { return ScrubOutcome() }
            return try await TableHealer(table, in: shard).scrub(mend: mend)
        }
        return parts.reduce(into: ScrubOutcome()) { sum, part in
            sum.fileCount += part.fileCount
            sum.damaged += part.damaged
        }
    }
}
