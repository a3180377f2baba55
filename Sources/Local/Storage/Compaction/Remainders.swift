import DataModel
import Environment

/// Reclaims the space of an interrupted compaction. Its finished pieces are live, and so is the remainder of each input, which
/// keeps the whole file on the disk.
struct Remainders {
    /// What is known of a table's remainders, by generation.
    struct State {
        /// The replaced share of each file, as measured when its remainder began at that token.
        var shares: [UInt64: (start: Token, share: Double)] = [:]
        /// Those whose rewrite has not fitted. They are retried while the disk is tight.
        var postponed: Set<UInt64> = []
    }

    let table: TableStore

    /// Whether the compaction that would finish a remainder may need the space that the remainder wastes.
    var areUrgent: Bool { garbageLimit < GarbagePolicy.largestLimit / 2 }

    private var garbageLimit: Double { table.shard.maintenance.scheduler.garbageLimit }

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
                && !table.compaction.remainders.postponed.contains(file.generation)
                && replacedShare(of: file) ?? 1 >= garbageLimit
        }
        .min { CompactionCandidate($0, shard: tokens).byteCount < CompactionCandidate($1, shard: tokens).byteCount }
    }

    /// Postpones a remainder that does not fit. That is no failure: other compactions may succeed.
    func rewrite(_ generation: UInt64, under claim: SSTableClaim) async throws(StorageError) {
        var isPostponed: Bool = true
        defer { if isPostponed { table.compaction.remainders.postponed.insert(generation) } }
        var isKept: Bool = false
        for file in table.sstables([generation]) {
            if try await measure(file) < garbageLimit {
                isPostponed = false
                return
            }
            isKept = try await KeptFiles(table: table).contains(file)
        }
        do throws(StorageError) {
            // It stops early only to yield its claim. After a success, the others may fit.
            if try await table.shard.maintenance.compactor.compact(
                [generation], of: table, isAutomatic: isKept, resuming: claim) == .complete
            {
                table.compaction.remainders.postponed = []
            }
            isPostponed = false
        } catch {
            guard case .outOfSpace = error else { throw error }
        }
    }

    private func replacedShare(of file: LiveSSTable) -> Double? {
        table.compaction.remainders.shares[file.generation].flatMap {
            $0.start == file.entry.tokens.lowerBound ? $0.share : nil
        }
    }

    /// Records and returns the replaced share of a file's bytes.
    private func measure(_ file: LiveSSTable) async throws(StorageError) -> Double {
        let byteCount: Int = file.table.scale(try await file.table.byteCount(in: file.entry.tokens, table.shard.cache))
        let share: Double = 1 - Double(byteCount) / Double(file.byteCount)
        var state: State = table.compaction.remainders
        let live: Set<UInt64> = Set(table.sstables.map(\.generation))
        state.shares = state.shares.filter { live.contains($0.key) }
        state.postponed.formIntersection(live)
        state.shares[file.generation] = (file.entry.tokens.lowerBound, share)
        table.compaction.remainders = state
        return share
    }
}
