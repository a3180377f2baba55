import CommitLog
import DataModel
import Environment
import Primitives
import Tables

/// Where a scan continues after an entry.
enum EntryStep {
    case nextEntry
    /// No later row key is needed.
    case nextTerm
    /// No later term is needed.
    case nextSource
}

/// Builds a response from the entries of a term index.
protocol EntryCollector {
    mutating func add(_ term: UnsafeRawBufferPointer, _ rowKey: UnsafeRawBufferPointer) -> EntryStep
    /// Returns where to continue after an entry that is not added.
    func step(past term: UnsafeRawBufferPointer, _ rowKey: UnsafeRawBufferPointer) -> EntryStep
    mutating func answer() throws(DecodingError) -> IndexResponse
}

/// Passes the entries of index files and in-memory runs to a collector, one source after the other.
///
/// Hot: once per entry (Benchmarks/filters.py). It reads blocks directly, since index files have no tombstones.
struct IndexEntryScan<Collector: EntryCollector> {
    private enum Move {
        case next, end
        case seek(term: [UInt8], rowKey: [UInt8])
    }

    var collector: Collector
    var budget: SearchBudget
    /// The scan stops once this is negative.
    var remainingCount: Int = .max
    private let slice: ClusteringSlice
    /// The ordinals of the tokens at both ends of `slice`.
    private let ordinals: (first: UInt64, last: UInt64)
    private let stripe: TokenStripe
    private let nowSeconds: Int64
    private let isReversed: Bool
    /// One in this many entries that have expired or are outside `slice` counts. A single partition
    /// is soon cheaper to read without the index.
    private let skipsPerEntry: Int
    private var skipCount: Int = 0

    init(_ collector: Collector, _ command: IndexCommand, _ stripe: TokenStripe, _ budget: SearchBudget) {
        (self.collector, self.budget, self.stripe, slice) = (collector, budget, stripe, command.rowKeySlice)
        ordinals = (RowKeyBound(slice.start)?.ordinal ?? .max, RowKeyBound(slice.end)?.ordinal ?? .max)
        nowSeconds = command.nowSeconds
        isReversed = command.combination.goal == .descending
        skipsPerEntry = if case .one = command.partitions { 1 } else { 64 }
    }

    var isAborted: Bool { budget.isAborted || remainingCount < 0 }

    /// Passes an entry on if it is in the searched range and has not expired.
    @inline(__always)
    mutating func visit(_ term: UnsafeRawBufferPointer, _ rowKey: UnsafeRawBufferPointer, expiry: IndexExpiry)
        -> EntryStep
    {
        guard let token = IndexedRowKey.token(in: rowKey), stripe.contains(token) else { return .nextEntry }
        if token.ordinal <= ordinals.first, slice.start.withUnsafeBytes({ ByteOrder.compare(rowKey, $0) < 0 }) {
            return skip(.nextEntry)
        }
        if token.ordinal >= ordinals.last, slice.end.withUnsafeBytes({ ByteOrder.compare(rowKey, $0) >= 0 }) {
            return skip(isReversed ? .nextEntry : .nextTerm)
        }
        if expiry.hasPassed(at: nowSeconds) {
            return skip(skipCount == 0 ? collector.step(past: term, rowKey) : .nextEntry)
        }
        remainingCount &-= 1
        return remainingCount < 0 ? .nextSource : collector.add(term, rowKey)
    }

    private mutating func skip(_ step: EntryStep) -> EntryStep {
        skipCount &+= 1
        if skipCount == skipsPerEntry { (skipCount, remainingCount) = (0, remainingCount &- 1) }
        return step
    }

    // MARK: Runs

    mutating func scan(_ run: IndexRun, _ terms: IndexTerms) async {
        let first: Int = run.lowerBound(terms.start)
        var unread: Range<Int> = first..<max(first, terms.end.map { run.lowerBound($0) } ?? run.count)
        while !unread.isEmpty, !isAborted { await budget.count(16 * scan(&unread, of: run, terms.pattern)) }
    }

    /// Consumes some entries, and returns the number of steps.
    private mutating func scan(_ unread: inout Range<Int>, of run: IndexRun, _ pattern: IndexPattern?) -> Int {
        var rowKey: ByteWriter = ByteWriter(capacity: 64)
        let start: RowKeyBound? = isReversed || ordinals.first == 0 ? nil : RowKeyBound(slice.start)
        var stepCount: Int = 0
        while stepCount < 1_024, let index = isReversed ? unread.popLast() : unread.popFirst() {
            stepCount &+= 1
            let item: IndexRun.Item = run[index]
            if let start, item.compare(start) < 0 {
                _ = skip(.nextEntry)
                unread = run.index(of: start, from: index)..<unread.upperBound
                continue
            }
            rowKey.removeAll()
            item.writeRowKey(to: &rowKey)
            let key: UnsafeRawBufferPointer = rowKey.withUnsafeBytes { $0 }
            let step: EntryStep = item.withTerm {
                pattern?.matches($0) == false ? .nextTerm : visit($0, key, expiry: item.expiry)
            }
            if step == .nextTerm, !isReversed { unread = run.end(from: index)..<unread.upperBound }
            if step == .nextSource { unread = 0..<0 }
            #if PLANTS
            if InjectedBug.isEnabled(.indexCountsDuplicates), index > 0, item.compare(run[index - 1]) == 0 {
                unread = unread.dropLast()
            }
            #endif
        }
        return stepCount
    }

    // MARK: Files

    mutating func scan(_ file: SSTable, _ terms: IndexTerms, _ cache: BlockCache) async throws(StorageError) {
        var fetcher: BlockFetcher = BlockFetcher(file, cache: cache, isScan: !isReversed)
        var cursor: BlockIndexCursor = BlockIndexCursor(file.rows)
        let end: [UInt8] = terms.end ?? [UInt8](repeating: 0xFF, count: IndexTerm.byteLimit + 1)
        var move: Move = isReversed ? .seek(term: end, rowKey: []) : .seek(term: terms.start, rowKey: slice.start)
        var lastOffset: Int = -1
        while !isAborted {
            switch try perform(move, &cursor, &fetcher) {
            case .end: return
            case .blocked: try await fetcher.load()
            case .moved(let location) where location.offset == lastOffset: move = .next
            case .moved(let location):
                var block: Block? = try fetcher.block(location)
                while block == nil {
                    try await fetcher.load()
                    block = try fetcher.block(location)
                }
                guard let block else { return }
                (move, lastOffset) = (scan(block, from: terms.start, to: end, terms), location.offset)
                await budget.count(block.byteCount / 8)
            }
        }
    }

    private func perform(_ move: Move, _ cursor: inout BlockIndexCursor, _ fetcher: inout BlockFetcher)
        throws(StorageError) -> BlockIndexCursor.Movement
    {
        switch move {
        case .end: return .end
        case .next: return isReversed ? try cursor.previous(&fetcher) : try cursor.next(&fetcher)
        case .seek(let term, let rowKey):
            return try term.span.bytes.withUnsafeBytes { (term) throws(StorageError) in
                try rowKey.span.bytes.withUnsafeBytes { (rowKey) throws(StorageError) in
                    try cursor.seek(ByteOrder.prefix(term), term, rowKey, &fetcher)
                }
            }
        }
    }

    private mutating func scan(_ block: Block, from start: [UInt8], to end: [UInt8], _ terms: IndexTerms) -> Move {
        defer { withExtendedLifetime(block) {} }
        let first: Int = start.withUnsafeBytes { block.lowerBound(ByteOrder.prefix($0), $0) }
        let segments: Range<Int> =
            first..<max(first, end.withUnsafeBytes { block.lowerBound(ByteOrder.prefix($0), $0) })
        let pattern: IndexPattern? = terms.pattern
        var rows: SegmentRows = SegmentRows()
        for offset in 0..<segments.count {
            let segment: BlockSegment = block.segment(isReversed ? segments.upperBound - 1 - offset : first + offset)
            let step: EntryStep? = pattern?.matches(segment.key) == false ? .nextTerm : scan(segment, &rows)
            if step == .nextSource { return .end }
            guard step != .nextEntry, !isReversed, segment.flags.contains(.continuesAfter) else { continue }
            if step == .nextTerm, case .one = terms { return .end }
            return .seek(term: [UInt8](segment.key), rowKey: step == nil ? slice.start : [0xFF])
        }
        return (isReversed ? first > 0 : segments.upperBound < block.segmentCount) ? .end : .next
    }

    /// Returns nil if all rows precede the searched range.
    @inline(__always)
    private mutating func scan(_ segment: BlockSegment, _ rows: inout SegmentRows) -> EntryStep? {
        if segment.rowCount == 1 {
            let row = BlockRow(at: segment.restartPointer(0))
            return visit(segment.key, row.suffix, expiry: IndexExpiry(entry: row.body))
        }
        if isReversed { rows.beginBackwards(segment, before: slice.end) }
        guard isReversed ? rows.previous() : rows.seek(segment, slice.start) else {
            _ = skip(.nextEntry)
            return segment.rowCount == 0 ? .nextEntry : nil
        }
        repeat {
            let step: EntryStep = visit(segment.key, rows.clustering, expiry: IndexExpiry(entry: rows.body))
            if step != .nextEntry { return step }
        } while isReversed ? rows.previous() : rows.next()
        return .nextEntry
    }
}
