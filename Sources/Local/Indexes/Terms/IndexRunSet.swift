import Environment

/// The in-memory terms and row keys of an index: an unsorted batch that receives writes, and sorted runs.
///
///     write ─▶ batch ──(full, or searched)──▶ run ──(searched)──▶ merged with its neighbor while sizes are similar
///
/// Entries are never inserted in order one by one, so writes are cheap. A lookup costs a few binary searches.
struct IndexRunSet: ~Copyable {
    /// The number of entries at which the batch is sorted.
    private static var batchEntryLimit: Int { internalLimit(16_384, small: 12) }
    /// The maximum number of entries in a merged run.
    private static var mergedEntryLimit: Int { internalLimit(32_768, small: 48) }

    private var batch = IndexEntryBatch()
    private var runs: [IndexRun] = []
    private var runsByteCount = 0

    var byteCount: Int { runsByteCount &+ batch.byteCount }

    /// Hot: once per index for each row written.
    @inline(__always)
    mutating func add(_ term: UnsafeRawBufferPointer, _ rowKey: UnsafeRawBufferPointer, expiry: IndexExpiry) {
        batch.add(term, rowKey, expiry: expiry)
        if batch.count >= IndexRunSet.batchEntryLimit || batch.isLong { sort() }
    }

    mutating func add(_ term: [UInt8], _ rowKey: [UInt8], expiry: IndexExpiry = .never) {
        term.withUnsafeBytes { term in rowKey.withUnsafeBytes { add(term, $0, expiry: expiry) } }
    }

    /// Returns a snapshot of all entries added so far.
    mutating func all() -> [IndexRun] {
        if batch.count > 0 { sort() }
        while runs.count > 1, shouldMerge(runs.count - 1) { merge(runs.count - 1) }
        // Each search also merges one pair of the older runs.
        if let next = runs.indices.dropFirst().first(where: { shouldMerge($0) }) { merge(next) }
        return runs
    }

    /// Whether the run at this index is worth merging with its predecessor.
    private func shouldMerge(_ index: Int) -> Bool {
        guard runs[index - 1].byteCount + runs[index].byteCount < IndexEntryBatch.recordsByteLimit else {
            return false
        }
        let (before, count): (Int, Int) = (runs[index - 1].count, runs[index].count)
        return before < 2 * count && before + count <= IndexRunSet.mergedEntryLimit
    }

    private mutating func merge(_ index: Int) {
        runs[index - 1] = IndexRun.merged(runs[index - 1], runs[index])
        runs.remove(at: index)
        runsByteCount = runs.reduce(0) { $0 + $1.byteCount }
    }

    @inline(never)
    private mutating func sort() {
        var full = IndexEntryBatch()
        swap(&full, &batch)
        let run: IndexRun = full.sorted()
        runs.append(run)
        runsByteCount += run.byteCount
    }
}
