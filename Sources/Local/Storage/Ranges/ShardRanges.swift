import DataModel
import Environment
import Primitives

/// Changes the range states of one shard: first in its manifest, then in its tables.
struct ShardRanges {
    private let shard: ShardStore

    init(_ shard: ShardStore) {
        self.shard = shard
    }

    private var nowSeconds: Int64 { shard.host.time.wallSeconds }

    // MARK: Events

    /// Marks tokens of tables as incomplete until they are fetched from other replicas.
    func markIncomplete(
        _ tokens: TokenRanges, of tables: [TableStore], _ reason: ReplicaState.Reason, cause: StorageError? = nil
    ) async throws(StorageError) {
        guard shard.hasTokens(in: tokens) else { return }
        try await shard.directory.editManifest { manifest in
            for table in tables {
                table.rangeState.cause = cause ?? table.rangeState.cause
                apply(.missedData(reason, atSeconds: nowSeconds), to: tokens, of: table, in: &manifest)
            }
        }
        for table in tables { table.rangeState.lossCount += 1 }
        await follow(tables)
    }

    func apply(_ event: ReplicaState.Event, to tokens: TokenRanges, of tables: [TableStore]) async throws(StorageError)
    {
        try await shard.directory.editManifestLazily { manifest in
            for table in tables { apply(event, to: tokens, of: table, in: &manifest) }
            return event != .released
        }
        await follow(tables)
    }

    /// Applies an event within a manifest edit. The caller calls `load` afterward.
    func apply(
        _ event: ReplicaState.Event, to tokens: TokenRanges, of table: TableStore, in manifest: inout ShardManifest
    ) {
        var states: RangeMap<ReplicaState> = states(of: table, in: manifest)
        states.apply(event, to: tokens.clamped(to: shard.tokens))
        if event == .filled {
            let filled: RangeMap<Bool> = self.states(of: table, in: manifest).combined(with: states, !=)
            for run in table.rangeState.roles.runs {
                states.apply(
                    .assigned(run.value, atSeconds: nowSeconds), to: filled.tokens { $0 }.clamped(to: run.tokens))
            }
        }
        store(states, of: table, in: &manifest)
    }

    private func states(of table: TableStore, in manifest: ShardManifest) -> RangeMap<ReplicaState> {
        manifest.table(table.id)?.states ?? RangeMap(.complete)
    }

    private func store(_ states: RangeMap<ReplicaState>, of table: TableStore, in manifest: inout ShardManifest) {
        if !table.isDropped, states != self.states(of: table, in: manifest) {
            manifest.change(table.id) { $0.states = states }
        }
    }

    // MARK: Assignments

    private struct Change {
        let table: TableStore
        let assigned: RangeMap<RangeAssignment>
        /// The tokens whose rows are from an earlier ownership.
        let stale: TokenRanges
        /// The SSTables that have such rows, or nil if there are none and the table's compactions are running.
        var affected: Set<UInt64>?
        var claim: SSTableClaim?
    }

    /// Applies the assignments of an epoch. The node must not get writes for a new ownership before this returns.
    func assign(_ assignments: [UUID: RangeMap<RangeAssignment>], epoch: UInt64) async throws(StorageError) {
        let applied: UInt64 = shard.directory.manifest.appliedEpoch
        let foreign: TokenRanges = TokenRanges.all.subtracting(TokenRanges([shard.tokens]))
        var changes: [Change] = []
        defer {
            for change in changes where change.affected != nil {
                change.table.compaction.removeBarrier()
                change.claim?.release()
            }
        }
        // All shards save the epoch of a new ownership, because resharding takes the smallest.
        var isUrgent: Bool = applied == 0 && shard.directory.manifest.tables.allSatisfy(\.files.isEmpty)
        for id in shard.tableIDs {
            guard var assigned = assignments[id], let table = shard.table(id) else { continue }
            let stale: TokenRanges = assigned.combined(with: table.rangeState.stored) {
                $0.discards($1, appliedEpoch: applied)
            }.tokens { $0 }
            isUrgent = isUrgent || !stale.isEmpty
            assigned.update(foreign) { $0 = RangeAssignment(.owner(mayStartEmpty: true)) }
            changes.append(Change(table: table, assigned: assigned, stale: stale.clamped(to: shard.tokens)))
            try await findStaleRows(&changes[changes.count - 1])
            await Task.yield()
        }
        try await shard.directory.editManifestLazily { manifest in
            for change in changes where record(change, in: &manifest) { isUrgent = true }
            manifest.appliedEpoch = epoch
            return isUrgent
        }
        for change in changes where !change.stale.isEmpty || change.assigned.runs.contains(where: \.value.lacksWrites) {
            change.table.rangeState.lossCount += 1
            guard let affected = change.affected else { continue }
            change.table.updateEntries(
                shard.directory.manifest.table(change.table.id)?.files.filter { affected.contains($0.generation) } ?? []
            )
            change.table.markChanged()
        }
        await follow(changes.map(\.table))
    }

    /// Returns whether the edit must be durable now. Any other follows from the metadata again after a crash.
    private func record(_ change: Change, in manifest: inout ShardManifest) -> Bool {
        let before: RangeMap<ReplicaState> = states(of: change.table, in: manifest)
        let after: RangeMap<ReplicaState> = change.assigned.combined(with: before) {
            $0.applied(to: $1, appliedEpoch: manifest.appliedEpoch, nowSeconds: nowSeconds)
        }
        change.table.rangeState.roles = change.assigned.map(\.role)
        store(after, of: change.table, in: &manifest)
        if let affected = change.affected {
            change.table.markChanged()
            manifest.change(change.table.id) { entry in
                entry.counterSalt = shard.host.entropy.next()
                for (index, file) in entry.files.enumerated() where affected.contains(file.generation) {
                    entry.files[index].discarded = file.discarded.union(change.stale.clamped(to: file.tokens))
                }
            }
        }
        return before.combined(with: after) { $0.reason != $1.reason }.runs.contains(
            where: \.value)
    }

    /// Flushes the stale rows of a table and, if there are any, stops its compactions: a running one would carry them into
    /// an SSTable in which they are not hidden.
    private func findStaleRows(_ change: inout Change) async throws(StorageError) {
        #if PLANTS
        if InjectedBug.isEnabled(.keepStaleRows) { return }
        #endif
        let (table, stale): (TableStore, TokenRanges) = (change.table, change.stale)
        if stale.runs.contains(where: { table.hasUnflushed($0) }) { try await shard.maintenance.flusher.flush(table) }
        guard !stale.isEmpty, try await !generations(withRowsIn: stale, of: table).isEmpty else { return }
        await shard.maintenance.scheduler.stopCompaction(of: table)
        // The barrier turns away new work, and this waits for all that has begun.
        change.claim = await SSTableClaim(
            table.sstables.map(\.generation) + table.compaction.claims.flatMap(\.generations), of: table, .urgent,
            followsRewrites: true)
        change.affected = []
        change.affected = try await generations(withRowsIn: stale, of: table)
        try await shard.keepRecoverable(stale.intersection(table.unconfirmedTokens), of: table)
    }

    private func generations(withRowsIn tokens: TokenRanges, of table: TableStore) async throws(StorageError) -> Set<
        UInt64
    > {
        var found: Set<UInt64> = Set(
            table.rangeState.corruptSSTables.filter { tokens.intersects($0.value.entry.tokens) }.keys)
        for file in table.sstables where try await shard.mayHavePartitions(file, in: tokens) {
            found.insert(file.generation)
        }
        return found
    }

    // MARK: Tables

    /// Gives tables the states of the manifest. On return, no compaction deletes rows by the previous ones.
    private func follow(_ tables: [TableStore]) async {
        let owned: [TokenRanges?] = tables.map(\.rangeState.owned)
        for table in tables { load(table) }
        for (table, before) in zip(tables, owned) where table.rangeState.owned != before {
            await shard.restartCleanup(of: table, formerlyOwning: before)
        }
    }

    /// Gives a table the states of the manifest, and reports its incomplete ranges.
    func load(_ table: TableStore) {
        let before: QuarantinedSSTable? = table.incompleteRangeReport
        let states: RangeMap<ReplicaState> = states(of: table, in: shard.directory.manifest)
        if states == table.rangeState.stored { return }
        table.rangeState.stored = states
        guard let report = table.incompleteRangeReport else {
            table.rangeState.cause = nil
            if let before { shard.health.forget([before.path]) }
            return
        }
        if report == before { return }
        // Cached hashes would claim rows that are gone.
        for run in report.incompleteRanges.runs { table.markChanged(run) }
        shard.health.quarantine(report)
        shard.health.report(.tokensLost(report))
    }
}

extension TableStore {
    /// The incomplete ranges that no corrupt SSTable accounts for. Operators see them as one more such SSTable.
    var incompleteRangeReport: QuarantinedSSTable? {
        guard let reason = rangeState.stored.runs.compactMap(\.value.reason).max() else { return nil }
        let path: String = "\(shard.directory.folder)/\(id)"
        let explanation: String =
            switch reason {
            case .unstreamed: "token ranges were assigned to this node without streaming"
            case .outdated: "this node has an older state of some token ranges than the other replicas"
            case .lost: "this node has lost data, or has missed a restore"
            }
        return QuarantinedSSTable(
            path: path, table: id, name: displayName, shard: shard.index, generation: nil,
            reason: rangeState.cause
                ?? .damaged(file: "", offset: 0, reason: "\(displayName) is incomplete: \(explanation)"),
            isReadable: false,
            lost: rangeState.stored.incomplete, tokens: shard.tokens, kind: reason)
    }
}
