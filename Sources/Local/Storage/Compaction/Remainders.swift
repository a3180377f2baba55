import DataModel
import Environment

/// Reclaims the space of an interrupted compaction. Its finished pieces are live, and so is the remainder of each input, which
/// keeps the whole file on the disk.
struct Remainders {
    let table: TableStore

    /// Returns an SSTable of which so much has been replaced that the rest is worth rewriting alone. It picks the smallest rest,
    /// because the others may need the space that this frees.
    func next(among files: [LiveSSTable]) -> LiveSSTable? {
        #if PLANTS
        if InjectedBug.isEnabled(.keepGarbage) { return nil }
        #endif
        let tokens: ClosedRange<Token> = table.shard.tokens
        let limit: Double = 1 - table.shard.maintenance.scheduler.garbageLimit
        return files.compactMap { (file: LiveSSTable) -> (file: LiveSSTable, byteCount: Int)? in
            let first: Token = file.table.statistics.firstToken
            // Other shards may still need a file that reaches into their tokens.
            guard first < file.entry.tokens.lowerBound, tokens.contains(first),
                tokens.contains(file.table.statistics.lastToken),
                !table.compaction.postponedRemainders.contains(file.generation)
            else { return nil }
            let byteCount: Int = CompactionCandidate(file, shard: tokens).byteCount
            return Double(byteCount) <= limit * Double(file.byteCount) ? (file, byteCount) : nil
        }
        .min { ($0.byteCount, $0.file.generation) < ($1.byteCount, $1.file.generation) }?.file
    }

    /// Postpones a remainder that a snapshot keeps or that does not fit. That is no failure: other compactions may succeed.
    func rewrite(_ generation: UInt64) async throws(StorageError) {
        defer {
            let postponed: Set<UInt64> = table.compaction.postponedRemainders.union([generation])
            // After a success, the others may fit.
            table.compaction.postponedRemainders = table.sstables([generation]).isEmpty ? [] : postponed
        }
        for file in table.sstables([generation]) where await table.shard.backups.keeps(file, of: table) { return }
        do throws(StorageError) { try await table.shard.maintenance.compactor.compact([generation], of: table) } catch {
            guard case .outOfSpace = error else { throw error }
        }
    }
}
