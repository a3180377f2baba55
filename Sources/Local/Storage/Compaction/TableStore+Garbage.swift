import Environment

/// Measures the garbage of a table.
extension TableStore {
    /// Samples SSTables, and records the estimate from which `GarbagePolicy` decides.
    func surveyGarbage(in files: [LiveSSTable]) async throws(StorageError) {
        let share: Double = try await GarbageSurvey(files, of: self).garbageShare()
        var estimate = GarbageEstimate(files.map(candidate), share: share, compactionContext)
        if estimate.garbageByteCount > 0 {
            let freeByteCount: Int
            do { freeByteCount = try await shard.host.disk.freeByteCount(shard.directory.folder) } catch {
                throw StorageError(error)
            }
            shard.maintenance.scheduler.noteFreeSpace(freeByteCount)
            estimate.isPostponed = await wouldFillDisk(files, freeing: estimate.garbageByteCount, of: freeByteCount)
        }
        compaction.garbage = estimate
    }

    /// Whether snapshots keep so much of the SSTables that their compaction would take scarce space instead of freeing it.
    private func wouldFillDisk(_ files: [LiveSSTable], freeing garbageByteCount: Int, of freeByteCount: Int) async -> Bool {
        guard freeByteCount < 2 * shard.nodeByteCount else { return false }
        var pinnedByteCount: Int = 0
        for file in files where await shard.backups.keeps(file, of: self) { pinnedByteCount += file.byteCount }
        return pinnedByteCount > garbageByteCount
    }

    /// The garbage that the last survey has found, less what compactions have removed since.
    var reclaimableByteCount: Int {
        guard let estimate = compaction.garbage, estimate.garbageByteCount > 0 else { return 0 }
        let surveyed: Set<UInt64> = Set(estimate.generations)
        let remainingByteCount: Int = sstables.reduce(0) { $0 + (surveyed.contains($1.generation) ? $1.byteCount : 0) }
        return Int(Double(estimate.garbageByteCount) * min(1, Double(remainingByteCount) / Double(estimate.byteCount)))
    }
}
