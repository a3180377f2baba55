import DataModel
import Environment

/// Limits the rewrites of SSTables that a snapshot or an incremental backup keeps, because they return no space.
struct SnapshotCopies {
    private let table: TableStore
    private let shard: ShardStore
    private let kind: CompactionKind
    private let isAutomatic: Bool
    /// The share of the inputs that the compaction is expected to remove.
    private let garbageShare: Double

    init(of compaction: IncrementalCompaction, _ kind: CompactionKind, isAutomatic: Bool) {
        (table, shard, self.kind, self.isAutomatic) = (compaction.table, compaction.table.shard, kind, isAutomatic)
        let known: GarbageEstimate? =
            table.compaction.hasSurveyed(compaction.inputs.map(\.generation)) ? table.compaction.garbage : nil
        garbageShare =
            known.map { Double($0.garbageByteCount) / Double(max(1, $0.byteCount)) } ?? 1 - compaction.keptShare
    }

    /// Checks that the whole job fits. The other shards are about to do the same.
    func checkStart(of compaction: IncrementalCompaction, at balance: DiskBalance) async throws(StorageError) {
        var job: [LiveSSTable] = compaction.inputs
        if kind == .scrub || kind == .upgrade, job.allSatisfy(isHealthy) {
            // These commands go on to the table's other SSTables.
            let isOlder: (LiveSSTable) -> Bool = { $0.table.isOlder(than: shard.directory.sstableFormat) }
            job = kind == .upgrade && job.allSatisfy(isOlder) ? table.sstables.filter(isOlder) : table.sstables
        }
        let scaled: (Int) -> Int = { compaction.withIndexes($0) * shard.slices.count }
        guard scaled(job.reduce(0) { $0 + $1.byteCount }) > balance.duplicableByteCount,
            let copies = try await copies(of: job)
        else { return }
        // Only a command, or a table that is too deep, justifies the space that writes would have had.
        let isNeeded: Bool = !isAutomatic || OverlapSet.depth(job.map(\.entry.tokens)) >= PendingCompactions.urgentDepth
        try check(
            copies, needing: scaled(copies.byteCount),
            of: isNeeded ? balance.copyByteLimit : balance.duplicableByteCount)
    }

    /// A snapshot may have been taken since the start, and writes take space too.
    func checkPiece(of compaction: IncrementalCompaction, byteCount: Int, at balance: DiskBalance)
        async throws(StorageError)
    {
        guard byteCount > balance.copyByteLimit, let copies = try await copies(of: compaction.inputs) else { return }
        try check(copies, needing: compaction.withIndexes(copies.byteCount), of: balance.copyByteLimit)
    }

    private struct Copies {
        let generations: [UInt64]
        let folder: String
        /// The lasting growth: the size of the kept SSTables, less the garbage of all.
        let byteCount: Int
    }

    /// The rewrite of a corrupt SSTable restores data, so it is exempt.
    private func isHealthy(_ file: LiveSSTable) -> Bool {
        file.table.toleratedCorruption == nil && table.rangeState.corruptSSTables[file.generation] == nil
    }

    /// Returns nil if a rewrite of the files leaves no less free space.
    private func copies(of files: [LiveSSTable]) async throws(StorageError) -> Copies? {
        let keepers: [UInt64: String] = await shard.backups.keepers(of: table)
        let kept: [UInt64] = files.filter { isHealthy($0) && keepers[$0.generation] != nil }.map(\.generation)
        guard let folder = kept.first.flatMap({ keepers[$0] }) else { return nil }
        var byteCount: Double = 0
        for file in files where isHealthy(file) {
            let live: Int = file.table.scale(try await file.table.byteCount(in: file.entry.tokens, shard.cache))
            byteCount += Double(live) * ((keepers[file.generation] == nil ? 0 : 1) - garbageShare)
        }
        return byteCount >= 1 ? Copies(generations: kept, folder: folder, byteCount: Int(byteCount)) : nil
    }

    private func check(_ copies: Copies, needing byteCount: Int, of available: Int) throws(StorageError) {
        guard byteCount > available else { return }
        if isAutomatic { table.compaction.keptBySnapshots.formUnion(copies.generations) }
        throw .outOfSpace(
            "\(shard.ledger.directory): compaction needs about \(byteCount) bytes for copies of SSTables that \(copies.folder) "
                + "keeps, but only \(max(0, available)) are available; remove that snapshot or backup, or add space")
    }
}
