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
    let garbageShare: Double
    var isAutomatic: Bool = false

    private var shard: ShardStore { table.shard }

    func checkStart(of files: [LiveSSTable], at balance: DiskBalance) async throws(StorageError) {
        // The strategies of the other shards are about to do the same. Commands have `checkSnapshotCopies`.
        let factor: Int = isAutomatic ? shard.slices.count : 1
        let byteCount: Int = files.reduce(0) { $0 + table.byteCountWithIndexes(of: $1) }
        // Only a command, or a table that is too deep, justifies the space that writes would have had.
        let isNeeded: Bool =
            !isAutomatic || OverlapSet.depth(files.map(\.entry.tokens)) >= PendingCompactions.urgentDepth
        let available: Int = isNeeded ? balance.copyByteLimit : balance.duplicableByteCount
        if byteCount * factor > available { try await check(files, times: factor, available: available) }
    }

    /// A snapshot may have been taken since the start. What the running compactions hold then does not return either.
    func checkPiece(of files: [LiveSSTable], byteCount: Int, at balance: DiskBalance) async throws(StorageError) {
        guard byteCount > balance.growthByteCount - balance.returningByteCount else { return }
        try await check(files, times: shard.slices.count, available: balance.smallCopyByteCount)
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
    func checkSnapshotCopies(of id: UUID, onlyOlderFormats: Bool = false) async throws(StorageError) {
        let all: [SnapshotCopies.Copies] = try await fromEachShardAsync("find kept SSTables") {
            (shard) throws(StorageError) -> SnapshotCopies.Copies? in
            guard let table = shard.table(id), !table.sstables.isEmpty else { return nil }
            let share: Double = Double(table.reclaimableByteCount) / Double(max(1, table.sstableByteCount))
            return await SnapshotCopies(table: table, garbageShare: share).copies(
                of: table.sstables.filter { !onlyOlderFormats || $0.table.isOlder(than: shard.directory.sstableFormat) }
            )
        }.compactMap(\.self)
        guard let first = all.first else { return }
        let needed: Int = all.reduce(0) { $0 + $1.byteCount }
        let available: Int = try await ledger.measure().copyByteLimit
        if needed > available { throw first.shortage(in: ledger.directory, needing: needed, available: available) }
    }
}
