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

    /// The garbage that the last survey has found, less what compactions have removed since.
    var reclaimableByteCount: Int {
        guard let estimate = compaction.garbage, estimate.garbageByteCount > 0 else { return 0 }
        let surveyed: Set<UInt64> = Set(estimate.generations)
        let remainingByteCount: Int = sstables.reduce(0) { $0 + (surveyed.contains($1.generation) ? $1.byteCount : 0) }
        return Int(Double(estimate.garbageByteCount) * min(1, Double(remainingByteCount) / Double(estimate.byteCount)))
    }
}
