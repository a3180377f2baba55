import DataModel
import Environment
import Primitives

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
        if table.compaction.hasSurveyed(files.map(\.generation)), let known = table.compaction.garbage {
            garbageShare = Double(known.garbageByteCount) / Double(max(1, known.byteCount))
        }
        kept = try await KeptFiles(table: table).generations(among: healthy)
    }

    fileprivate var keptByteCount: Int { inputs.reduce(0) { kept.contains($1.generation) ? $0 + $1.byteCount : $0 } }

    /// The expected loss of free space: the size of the kept SSTables, less the garbage of all.
    var lastingByteCount: Int {
        max(0, keptByteCount - Int(Double(inputs.reduce(0) { $0 + $1.byteCount }) * (garbageShare ?? 0)))
    }

    /// Refuses a rewrite whose copies do not fit.
    ///
    /// - Parameter reservation: the turn to reserve them for, or nil to only check.
    mutating func admit(_ files: [LiveSSTable], for reservation: DiskReservation?) async throws(StorageError) {
        // Only a command, or a table that is too deep, justifies the space that writes would have had.
        let isNeeded: Bool =
            !isAutomatic || OverlapSet.depth(files.map(\.entry.tokens)) >= PendingCompactions.urgentDepth
        try await reserve(for: reservation, files) { [self] in isNeeded ? limit(at: $0) : $0.duplicableByteCount }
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
            atLeast: compaction.heldByteCount - compaction.freeableByteCount, for: reservation, unfinished
        ) { [self] in limit(at: $0) }
    }

    /// No automatic compaction takes the last space of writes at once.
    private func limit(at balance: DiskBalance) -> Int {
        isAutomatic ? max(balance.duplicableByteCount, balance.growthByteCount / 2) : balance.growthByteCount
    }

    private mutating func reserve(
        atLeast certain: Int = 0, for reservation: DiskReservation?, _ files: [LiveSSTable],
        within limit: (DiskBalance) -> Int
    ) async throws(StorageError) {
        while case let added = max(certain, lastingByteCount) - reservedByteCount, added > 0 {
            let balance: DiskBalance = try await shard.ledger.measure()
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
        let keeper: String? =
            if let file = files.first(where: { kept.contains($0.generation) }) {
                try await KeptFiles(table: table).keeper(of: file)
            } else { nil }
        let error: StorageError = .outOfSpace(
            "\(shard.ledger.directory): compaction needs about \(needed) bytes for copies of SSTables that "
                + "\(keeper ?? "a snapshot") keeps, but only \(max(0, available)) are available; remove that snapshot "
                + "or backup, or add space")
        if isAutomatic {
            table.compaction.keptBySnapshots.formUnion(kept)
            table.compaction.refusedCopies = (table.compaction.refusedCopies.count + 1, needed)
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
            let isOver: Bool =
                try await table.compaction.refusedCopies.byteCount <= shard.ledger.measure().duplicableByteCount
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
    /// Refuses a command before it starts if the copies of all shards would not fit together.
    ///
    /// - Parameters:
    ///   - merges: whether the command removes the garbage that only other SSTables reveal.
    ///   - choose: returns the SSTables of a shard that the command rewrites.
    func checkSnapshotCopies(
        of id: UUID, merges: Bool,
        choosing choose: @escaping @Sendable (TableStore) async throws(StorageError) -> [LiveSSTable] = {
            (table) throws(StorageError) in table.compactable
        }
    ) async throws(StorageError) {
        var (needed, available): (Int, Int) = (0, 0)
        for surveys in merges ? [false, true] : [false] {
            needed = try await fromEachShardAsync("find kept SSTables") { (shard) throws(StorageError) -> Int in
                guard let table = shard.table(id) else { return 0 }
                if surveys { try await shard.maintenance.flusher.flush(table) }
                let files: [LiveSSTable] = try await choose(table)
                var copies: SnapshotCopies = try await SnapshotCopies(of: files, in: table, isAutomatic: false)
                if surveys, !copies.kept.isEmpty { try await copies.survey(files) }
                return surveys ? copies.lastingByteCount : copies.keptByteCount
            }.reduce(0, +)
            if needed == 0 { return }
            available = try await ledger.measure().growthByteCount
            if needed <= available { return }
        }
        try await onEachShard("find a snapshot") { [needed, available] (shard) throws(StorageError) in
            guard let table = shard.table(id) else { return }
            let files: [LiveSSTable] = try await choose(table)
            let copies: SnapshotCopies = try await SnapshotCopies(of: files, in: table, isAutomatic: false)
            if !copies.kept.isEmpty { throw try await copies.refusal(of: files, needing: needed, available: available) }
        }
    }
}
