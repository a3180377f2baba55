import DataModel
import Environment

/// Reclaims the space of an interrupted compaction. Its finished pieces are live, and so is the remainder of each input, which
/// keeps the whole file on the disk.
struct Remainders {
    let table: TableStore

    /// Returns the smallest remainder, because the others may need the space that its rewrite frees.
    func next(among files: [LiveSSTable]) -> LiveSSTable? {
        #if PLANTS
        if InjectedBug.isEnabled(.keepGarbage) { return nil }
        #endif
        let tokens: ClosedRange<Token> = table.shard.tokens
        return files.filter { (file: LiveSSTable) in
            let first: Token = file.table.statistics.firstToken
            // Other shards may still need a file that reaches into their tokens.
            return first < file.entry.tokens.lowerBound && tokens.contains(first)
                && tokens.contains(file.table.statistics.lastToken)
                && !table.compaction.postponedRemainders.contains(file.generation)
        }
        .min { CompactionCandidate($0, shard: tokens).byteCount < CompactionCandidate($1, shard: tokens).byteCount }
    }

    /// Postpones a remainder that would free too little or does not fit. That is no failure: other compactions may succeed.
    func rewrite(_ generation: UInt64) async throws(StorageError) {
        table.compaction.postponedRemainders.insert(generation)
        guard try await isWorthRewriting(generation) else { return }
        do throws(StorageError) {
            let isDone: Bool = try await table.shard.maintenance.compactor.compact(
                [generation], of: table, whenSplit: { _ in })
            // After a success, the others may fit. Otherwise it has yielded to a task that needs the table's lock.
            let others: Set<UInt64> = table.compaction.postponedRemainders.subtracting([generation])
            table.compaction.postponedRemainders = isDone ? [] : others
        } catch {
            guard case .outOfSpace = error else { throw error }
        }
    }

    private func isWorthRewriting(_ generation: UInt64) async throws(StorageError) -> Bool {
        guard let file = table.sstables([generation]).first else { return false }
        let byteCount: Int = file.table.scale(try await file.table.byteCount(in: file.entry.tokens, table.shard.cache))
        let share: Double = 1 - Double(byteCount) / Double(file.byteCount)
        guard share >= table.shard.maintenance.scheduler.garbageLimit else { return false }
        return await !table.shard.backups.keeps(file, of: table)
    }
}
