import DataModel
import Environment
package import Primitives

/// Limits one rewrite of SSTables that are kept (`KeptFiles`), because their copies take space for good.
///
/// Each rewrite reserves that space in the ledger, so that as many shards proceed as fit (docs/decisions/disk-space.md).
struct SnapshotCopies {
    private struct Input {
        let generation: UInt64
        /// Of its live part, with the indexes.
        let byteCount: Int
    }

    let table: TableStore
    private var isAutomatic: Bool = false
    /// The generations that are kept, or were when they were replaced.
    private(set) var kept: Set<UInt64> = []
    /// Without the corrupt ones, whose rewrite restores data.
    private var inputs: [Input] = []
    /// The share of the inputs that their rewrite is expected to remove. Nil until it is measured.
    private var garbageShare: Double?
    private var reservedByteCount: Int = 0

    private var shard: ShardStore { table.shard }

    init(table: TableStore) {
        self.table = table
    }

    init(of files: [LiveSSTable], in table: TableStore, isAutomatic: Bool) async throws(StorageError) {
        self.init(table: table)
        self.isAutomatic = isAutomatic
        let healthy: [LiveSSTable] = files.filter {
            $0.table.toleratedCorruption == nil && table.rangeState.corruptSSTables[$0.generation] == nil
        }
        inputs = healthy.map { (file: LiveSSTable) in
            let size: Int = CompactionCandidate(file, shard: table.shard.tokens).byteCount
            let indexFactor: Double = Double(table.byteCountWithIndexes(of: file)) / Double(max(1, file.byteCount))
            return Input(generation: file.generation, byteCount: Int(Double(size) * indexFactor))
        }
        // A command measures again before it is refused, because rows may have expired since.
        if isAutomatic, table.compaction.hasSurveyed(files.map(\.generation)), let known = table.compaction.garbage {
            garbageShare = Double(known.garbageByteCount) / Double(max(1, known.byteCount))
        }
        kept = try await KeptFiles(table: table).generations(among: healthy)
    }

    private var keptByteCount: Int { inputs.reduce(0) { kept.contains($1.generation) ? $0 + $1.byteCount : $0 } }

    /// The expected loss of free space: the size of the kept SSTables, less the garbage of all.
    var lastingByteCount: Int {
        max(0, keptByteCount - Int(Double(inputs.reduce(0) { $0 + $1.byteCount }) * (garbageShare ?? 0)))
    }

    /// Refuses a rewrite whose copies do not fit.
    ///
    /// - Parameter reservation: the turn to reserve them for, or nil to only check.
    mutating func admit(_ files: [LiveSSTable], for reservation: DiskReservation?) async throws(StorageError) {
        let isDeep: Bool = OverlapSet.depth(files.map(\.entry.tokens)) >= PendingCompactions.urgentDepth
        try await reserve(for: reservation, files, isUrgent: isDeep)
    }

    /// Reserves more before a piece if a snapshot has been taken since the start, or the inputs had less garbage than expected.
    mutating func update(_ compaction: inout IncrementalCompaction, for reservation: DiskReservation?)
        async throws(StorageError)
    {
        let unfinished: [LiveSSTable] = compaction.inputs.filter { file in
            inputs.contains { $0.generation == file.generation }
        }
        let current: Set<UInt64> = try await KeptFiles(table: table).generations(among: unfinished)
        kept = kept.subtracting(unfinished.map(\.generation)).union(current)
        compaction.kept = current
        if current.isEmpty { return }
        // A compaction that needs little space at a time has no reservation. The disk shows what it has taken.
        if reservation == nil { reservedByteCount = max(0, compaction.heldByteCount) }
        try await reserve(
            atLeast: compaction.heldByteCount - compaction.freeableByteCount, for: reservation, unfinished,
            isUrgent: true)
    }

    /// Only a command may take all space of writes. The removal of much garbage comes close, because its space returns with
    /// the next snapshot, and the disk would otherwise fill for good.
    private func limit(at balance: DiskBalance, isUrgent: Bool) -> Int {
        guard isAutomatic else { return balance.growthByteCount }
        let removesGarbage: Bool = garbageShare ?? 0 >= 1.0 / 8
        return max(
            balance.duplicableByteCount, isUrgent ? balance.growthByteCount / 2 : .min,
            removesGarbage ? balance.growthByteCount - balance.diskByteCount / 16 : .min)
    }

    private mutating func reserve(
        atLeast certain: Int = 0, for reservation: DiskReservation?, _ files: [LiveSSTable], isUrgent: Bool
    ) async throws(StorageError) {
        while case let added = max(certain, lastingByteCount) - reservedByteCount, added > 0 {
            // Only a command is worth the loss of safety snapshots.
            let evicts: Bool = !isAutomatic && garbageShare != nil
            let balance: DiskBalance =
                evicts
                ? try await shard.balance(needing: added, of: \.growthByteCount) : try await shard.ledger.measure()
            let limit: (DiskBalance) -> Int = { [self] in self.limit(at: $0, isUrgent: isUrgent) }
            let available: Int? =
                if let reservation {
                    shard.ledger.addLasting(added, to: reservation, within: limit, at: balance)
                } else { added > limit(balance) ? limit(balance) : nil }
            guard let available else {
                if reservation != nil { reservedByteCount += added }
                return
            }
            if garbageShare != nil { throw try await refusal(of: files, needing: added, available: available) }
            try await survey(files)
        }
    }

    /// Measures `garbageShare`, so that no rewrite is refused that would free space.
    fileprivate mutating func survey(_ files: [LiveSSTable]) async throws(StorageError) {
        do { garbageShare = try await GarbageSurvey(files, of: table).garbageShare() } catch .damaged {
            // The corruption is reported when the rows are read.
            garbageShare = 0
        }
    }

    /// Returns the error for a rewrite that is short of space. The strategy leaves the kept SSTables alone from now on.
    func refusal(of files: [LiveSSTable], needing needed: Int, available: Int) async throws(StorageError)
        -> StorageError
    {
        // Nobody reads the error of an automatic compaction, and the search is expensive.
        let keeper: String? =
            if !isAutomatic, let file = files.first(where: { kept.contains($0.generation) }) {
                try await KeptFiles(table: table).keeper(of: file)
            } else { nil }
        let error: StorageError = .outOfSpace(
            "\(shard.ledger.directory): compaction needs about \(needed) bytes for copies of SSTables that "
                + "\(keeper ?? "a snapshot") keeps, but only \(max(0, available)) are available; remove that snapshot "
                + "or backup, or add space")
        if isAutomatic {
            table.compaction.keptBySnapshots.formUnion(kept)
            table.compaction.refusedCopies = (table.compaction.refusedCopies.count + 1, needed, garbageShare ?? 0)
        }
        return error
    }

    /// Throws if any of some SSTables is kept.
    func refuseAny(of files: [LiveSSTable], available: Int) async throws(StorageError) {
        let copies: SnapshotCopies = try await SnapshotCopies(of: files, in: table, isAutomatic: false)
        if copies.kept.isEmpty { return }
        throw try await copies.refusal(of: files, needing: copies.lastingByteCount, available: available)
    }

    /// Lets the strategy choose the SSTables again that are no longer kept, or all if they may now fit or the table is too deep.
    func reconsider() async {
        do throws(StorageError) {
            let spared: [UInt64] = table.compaction.keptBySnapshots.sorted()
            let current: Set<UInt64> = try await KeptFiles(table: table).generations(among: table.sstables(spared))
            var refused: SnapshotCopies = self
            (refused.isAutomatic, refused.garbageShare) = (true, table.compaction.refusedCopies.garbageShare)
            let available: Int = refused.limit(at: try await shard.ledger.measure(), isUrgent: false)
            let isOver: Bool =
                table.compaction.refusedCopies.byteCount <= available
                || table.readDepth >= PendingCompactions.urgentDepth
            let released: [UInt64] = spared.filter { isOver || !current.contains($0) }
            table.compaction.keptBySnapshots.subtract(released)
            if !released.isEmpty { table.compaction.garbage?.isPostponed = false }
            shard.maintenance.scheduler.requestCompaction(table)
        } catch {
            // The next periodic check tries again.
            if !shard.isClosed { shard.health.report(.spaceIsUnknown(path: shard.ledger.directory, error)) }
        }
    }
}

extension StorageEngine {
    /// Throws if snapshots keep so much of some tables that a command on all of them would fill the disk.
    ///
    /// - Parameter merges: whether it merges SSTables, instead of rewriting each.
    package func checkRewriteFits(tables ids: [UUID], merges: Bool, onlyOlderFormats: Bool = false)
        async throws(StorageError)
    {
        try await checkSnapshotCopies(of: ids, merges: merges) { (table) throws(StorageError) in
            table.compactable.filter {
                !onlyOlderFormats || $0.table.isOlder(than: table.shard.directory.sstableFormat)
            }
        }
    }

    /// Refuses a command before it starts if the copies of all shards would not fit together.
    ///
    /// - Parameters:
    ///   - merges: whether the command removes the garbage that only other SSTables reveal.
    ///   - choose: returns the SSTables of a shard that the command rewrites.
    func checkSnapshotCopies(
        of ids: [UUID], merges: Bool,
        choosing choose: @escaping @Sendable (TableStore) async throws(StorageError) -> [LiveSSTable]
    ) async throws(StorageError) {
        var needed: Int = 0
        for surveys in merges ? [false, true] : [false] {
            needed = try await fromEachShardAsync("find kept SSTables") { (shard) throws(StorageError) -> Int in
                var sum: Int = 0
                for table in ids.compactMap(shard.table) {
                    if surveys { try await shard.maintenance.flusher.flush(table) }
                    let files: [LiveSSTable] = try await choose(table)
                    var copies: SnapshotCopies = try await SnapshotCopies(of: files, in: table, isAutomatic: false)
                    if surveys, !copies.kept.isEmpty { try await copies.survey(files) }
                    sum += copies.lastingByteCount
                }
                return sum
            }.reduce(0, +)
            if needed == 0 { return }
            if try await needed <= ledger.measure().growthByteCount { return }
        }
        try await SnapshotCopies.refuse(ids, in: self, needing: needed, choosing: choose)
    }
}

extension SnapshotCopies {
    /// Names a snapshot in the error of a command, unless the removal of safety snapshots makes enough room.
    fileprivate static func refuse(
        _ ids: [UUID], in engine: StorageEngine, needing needed: Int,
        choosing choose: @escaping @Sendable (TableStore) async throws(StorageError) -> [LiveSSTable]
    ) async throws(StorageError) {
        let first: ShardStore = engine.shards[0]
        let available: Int = try await LoopCall<Int>("make room", on: first.loop, of: engine.host) {
            () throws(StorageError) in
            try await first.balance(needing: needed, of: \.growthByteCount).growthByteCount
        }.value()
        if needed <= available { return }
        // One shard after another, so that only one searches the snapshots.
        for shard in engine.shards {
            try await LoopCall<Void>("find a snapshot", on: shard.loop, of: engine.host) { () throws(StorageError) in
                for table in ids.compactMap(shard.table) {
                    let files: [LiveSSTable] = try await choose(table)
                    let copies: SnapshotCopies = try await SnapshotCopies(of: files, in: table, isAutomatic: false)
                    if copies.kept.isEmpty { continue }
                    throw try await copies.refusal(of: files, needing: needed, available: available)
                }
            }.value()
        }
    }
}
