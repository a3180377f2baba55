import DataModel
import Environment

/// Measures the garbage of a table.
extension TableStore {
    /// Samples SSTables, and records the estimate from which `GarbagePolicy` decides.
    func surveyGarbage(in files: [LiveSSTable]) async throws(StorageError) {
        let droppedColumnCount: Int? = droppedCells?.columnCount
        let share: Double = try await GarbageSurvey(files, of: self).garbageShare()
        if share > 0 { shard.maintenance.scheduler.noteBalance(try await shard.ledger.measure()) }
        // A column that was dropped meanwhile needs another survey.
        guard droppedCells?.columnCount == droppedColumnCount else { return }
        compaction.garbage = GarbageEstimate(files.map(candidate), share: share, compactionContext)
    }

    /// Whether snapshots keep so much of some SSTables that removing their garbage would take scarce space instead of freeing it.
    func wouldFillDisk(compacting files: [LiveSSTable]) async throws(StorageError) -> Bool {
        var addedByteCount: Int = -(compaction.garbage?.garbageByteCount ?? 0)
        for file in files where await shard.backups.keeps(file, of: self) { addedByteCount += file.byteCount }
        guard addedByteCount > 0 else { return false }
        // The other shards are about to do the same.
        return try await addedByteCount * shard.slices.count > shard.ledger.measure().duplicableByteCount
    }

    /// The garbage that the last survey has found, less what compactions have removed since.
    var reclaimableByteCount: Int {
        guard let estimate = compaction.garbage, estimate.garbageByteCount > 0 else { return 0 }
        let surveyed: Set<UInt64> = Set(estimate.generations)
        let remainingByteCount: Int = sstables.reduce(0) { $0 + (surveyed.contains($1.generation) ? $1.byteCount : 0) }
        return Int(Double(estimate.garbageByteCount) * min(1, Double(remainingByteCount) / Double(estimate.byteCount)))
    }
}
