import DataModel
import Environment
import Primitives

/// Limits the rewrites of SSTables that a snapshot or an incremental backup keeps, because they return no space.
struct SnapshotCopies {
    struct Copies: Sendable {
        let generations: [UInt64]
        /// A snapshot or backup that keeps one of them.
        let folder: String
        /// The lasting growth: the size of the kept SSTables, less the garbage of all.
        let byteCount: Int

        func shortage(in directory: String, needing needed: Int, available: Int) -> StorageError {
            .outOfSpace(
                "\(directory): compaction needs about \(needed) bytes for copies of SSTables that \(folder) keeps, but only "
                    + "\(max(0, available)) are available; remove that snapshot or backup, or add space")
        }
    }

    let table: TableStore
    /// The share of the SSTables that their rewrite is expected to remove.
    var garbageShare: Double = 0
    var isAutomatic: Bool = false

    private var shard: ShardStore { table.shard }

    mutating func checkStart(of files: [LiveSSTable], at balance: DiskBalance) async throws(StorageError) {
        // The strategies of the other shards are about to do the same. Commands have `checkSnapshotCopies`.
        let factor: Int = isAutomatic ? shard.slices.count : 1
        let byteCount: Int = files.reduce(0) { $0 + table.byteCountWithIndexes(of: $1) }
        // Only a command, or a table that is too deep, justifies the space that writes would have had.
        let isNeeded: Bool =
            !isAutomatic || OverlapSet.depth(files.map(\.entry.tokens)) >= PendingCompactions.urgentDepth
        let available: Int = isNeeded ? balance.growthByteCount : balance.duplicableByteCount
        guard byteCount * factor > available else { return }
        if !isAutomatic, await copies(of: files)?.byteCount ?? .min > available { try await survey(files) }
        try await check(files, times: factor, available: available)
    }

    /// A snapshot may have been taken since the start. What the running rewrites hold and are about to write may then not return.
    func checkPiece(of files: [LiveSSTable], byteCount: Int, at balance: DiskBalance) async throws(StorageError) {
        guard max(byteCount, balance.rewriteByteCount) > balance.growthByteCount - balance.returningByteCount else {
            return
        }
        // A few kept flushes do not stop a large compaction that borrows the floor.
        try await check(files, times: shard.slices.count, available: balance.floorByteCount / 16)
    }

    /// Measures `garbageShare`, so that no rewrite is refused that would free space.
    mutating func survey(_ files: [LiveSSTable]) async throws(StorageError) {
        do { garbageShare = try await GarbageSurvey(files, of: table).garbageShare() } catch .damaged {
            // The corruption is reported when the rows are read.
        }
    }

    /// Lets the strategy choose the SSTables again that no snapshot keeps, or all if they may now fit or the table is too deep.
    func reconsider() async {
        let keepers: [UInt64: String] = await shard.backups.keepers(of: table)
        let available: Int
        do throws(StorageError) { available = try await shard.ledger.measure().duplicableByteCount } catch {
            // The next periodic check tries again.
            if !shard.isClosed { shard.health.report(.spaceIsUnknown(path: shard.ledger.directory, error)) }
            return
        }
        let isOver: Bool =
            table.sstableByteCount * shard.slices.count < available || table.readDepth >= PendingCompactions.urgentDepth
        table.compaction.keptBySnapshots = isOver ? [] : table.compaction.keptBySnapshots.filter { keepers[$0] != nil }
        shard.maintenance.scheduler.requestCompaction(table)
    }

    /// Returns nil if a rewrite of the files leaves no less free space. The rewrite of a corrupt one restores data, and is exempt.
    func copies(of files: [LiveSSTable]) async -> Copies? {
        let keepers: [UInt64: String] = await shard.backups.keepers(of: table)
        let healthy: [LiveSSTable] = files.filter {
            $0.table.toleratedCorruption == nil && table.rangeState.corruptSSTables[$0.generation] == nil
        }
        let kept: [UInt64] = healthy.map(\.generation).filter { keepers[$0] != nil }
        guard let folder = kept.first.flatMap({ keepers[$0] }) else { return nil }
        var byteCount: Double = 0
        for file in healthy {
            let size: Int = CompactionCandidate(file, shard: shard.tokens).byteCount
            let indexFactor: Double = Double(table.byteCountWithIndexes(of: file)) / Double(max(1, file.byteCount))
            byteCount += Double(size) * indexFactor * ((keepers[file.generation] == nil ? 0 : 1) - garbageShare)
        }
        return byteCount >= 1 ? Copies(generations: kept, folder: folder, byteCount: Int(byteCount)) : nil
    }

    private func check(_ files: [LiveSSTable], times factor: Int, available: Int) async throws(StorageError) {
        guard let copies = await copies(of: files), copies.byteCount * factor > available else { return }
        if isAutomatic { table.compaction.keptBySnapshots.formUnion(copies.generations) }
        throw copies.shortage(in: shard.ledger.directory, needing: copies.byteCount * factor, available: available)
    }
}

extension StorageEngine {
    /// Refuses to rewrite a whole table if the copies would not fit, before they take the space of writes.
    ///
    /// - Parameter merges: whether the command removes the garbage that only other SSTables reveal.
    func checkSnapshotCopies(of id: UUID, merges: Bool, onlyOlderFormats: Bool = false) async throws(StorageError) {
        var shortage: StorageError?
        for surveys in merges ? [false, true] : [false] {
            let all: [SnapshotCopies.Copies] = try await fromEachShardAsync("find kept SSTables") {
                (shard) throws(StorageError) -> SnapshotCopies.Copies? in
                guard let table = shard.table(id), !table.sstables.isEmpty else { return nil }
                var rule: SnapshotCopies = SnapshotCopies(table: table)
                if surveys {
                    try await shard.maintenance.flusher.flush(table)
                    try await rule.survey(table.compactable)
                }
                return await rule.copies(
                    of: table.sstables.filter {
                        !onlyOlderFormats || $0.table.isOlder(than: shard.directory.sstableFormat)
                    })
            }.compactMap(\.self)
            guard let first = all.first else { return }
            let needed: Int = all.reduce(0) { $0 + $1.byteCount }
            let available: Int = try await ledger.measure().growthByteCount
            if needed <= available { return }
            shortage = first.shortage(in: ledger.directory, needing: needed, available: available)
        }
        if let shortage { throw shortage }
    }
}
