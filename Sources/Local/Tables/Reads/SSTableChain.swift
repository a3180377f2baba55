package import CommitLog
package import DataModel
import Environment

/// Reads one partition from SSTables whose rows follow each other, as those of time windows do. It opens each SSTable only when
/// the one before it is exhausted.
///
///     clustering ──▶   ├─ 1 ─┤ ├─ 3 ─┤ ├─ 5 ─┤     one chain
///                          ├─ 2 ─┤ ├─ 4 ─┤         another
///
/// An SSTable with a static row, or a partition or range tombstone, is in no chain, because those are needed before the first row.
/// When the chain waits for the disk, it also loads the SSTables that the read is likely to reach.
package final class SSTableChain: SourceCursor {
    /// With fewer SSTables, opening all is cheaper than sorting them.
    package static var leastSSTableCount: Int { internalLimit(4, small: 2) }

    private let command: ReadCommand
    private let selection: CellSelection?
    private let cache: BlockCache
    /// In the direction of the read.
    private var unopened: ArraySlice<SSTable>
    private var current: SSTableCursor
    /// Whether `current` is on the partition.
    private var isEntered: Bool = false
    private var hasReturnedPartition: Bool = false
    /// The rows up to here are dead, also in the SSTables that are not open yet.
    private var deadBound: [UInt8]?
    /// A copy, because the SSTable that had it first is released.
    private var keyBytes = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    package private(set) var token: Token = .minimum
    /// The cursors of the first SSTables in `unopened`, each with the result of its last `nextPartition`.
    private var ahead: [(cursor: SSTableCursor, step: SourceStep)] = []
    /// What `nextPartition` has returned for `current` while that was ahead.
    private var pendingStep: SourceStep?
    private var reachedCount: Int = 1
    /// The rows that the read wants beyond those that the reached SSTables have for an average partition.
    private var wantedRowCount: Int
    /// Cleared after an error, which must fail the read only if it reaches that SSTable.
    private var loadsAhead: Bool = true

    package var openedCount: Int { reachedCount + ahead.count }

    /// Returns as few sources as together read one partition from some SSTables.
    package static func sources(
        of tables: [SSTable], _ command: ReadCommand, selecting selection: CellSelection?, _ cache: BlockCache
    ) -> [any SourceCursor] {
        var sources: [any SourceCursor] = []
        var plain: [SSTable] = []
        for table in tables {
            if table.hasOnlyRows {
                plain.append(table)
            } else {
                sources.append(table.makeCursor(command, selecting: selection, cache: cache))
            }
        }
        let isReversed: Bool = command.isReversed
        plain.sort { precedes($0.firstClustering(isReversed), $1.firstClustering(isReversed), isReversed) }
        var chains: [[SSTable]] = []
        for table in plain {
            if let index = chains.firstIndex(where: { table.follows($0[$0.count - 1], isReversed) }) {
                chains[index].append(table)
            } else {
                chains.append([table])
            }
        }
        for chain in chains {
            sources.append(
                chain.count == 1
                    ? chain[0].makeCursor(command, selecting: selection, cache: cache)
                    : SSTableChain(chain, command, selection, cache))
        }
        return sources
    }

    fileprivate static func precedes(_ left: [UInt8], _ right: [UInt8], _ isReversed: Bool) -> Bool {
        isReversed ? ByteOrder.precedes(right, left) : ByteOrder.precedes(left, right)
    }

    private init(_ tables: [SSTable], _ command: ReadCommand, _ selection: CellSelection?, _ cache: BlockCache) {
        self.command = command
        self.selection = selection
        self.cache = cache
        self.current = tables[0].makeCursor(command, selecting: selection, cache: cache)
        self.unopened = tables.dropFirst()
        self.wantedRowCount = command.expectedRowCount - tables[0].rowsPerPartition
    }

    deinit { keyBytes.deallocate() }

    package var key: UnsafeRawBufferPointer { UnsafeRawBufferPointer(keyBytes) }
    package var partitionDeletion: Deletion { .none }
    package var staticRow: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: nil, count: 0) }
    package var rangeDeletions: [RangeDeletion] { [] }
    package var clustering: UnsafeRawBufferPointer { current.clustering }
    package var row: UnsafeRawBufferPointer { current.row }
    /// Like the hints that depend on it, this covers only the current SSTable.
    package var maximumTimestamp: Int64 { current.maximumTimestamp }

    package func nextPartition() throws(StorageError) -> SourceStep {
        if hasReturnedPartition { return .end }
        let step: SourceStep = try enter()
        guard step == .ready else { return step }
        hasReturnedPartition = true
        token = current.token
        keyBytes = .allocate(byteCount: current.key.count, alignment: 1)
        keyBytes.copyMemory(from: current.key)
        return .ready
    }

    package func nextRow() throws(StorageError) -> SourceStep {
        while true {
            if !isEntered, case let step = try enter(), step != .ready { return step }
            let step: SourceStep = try current.nextRow()
            if step == .ready, let bound = deadBound, !isLive(current.clustering, bound) {
                current.skipDeadRows(upTo: bound, isReversed: command.isReversed)
            }
            guard step == .end, try openNext() else { return step }
        }
    }

    package func addRows(to batch: RowBatch, before bound: RowBound) -> Bool {
        current.addRows(to: batch, before: bound)
    }
    package func gap(inStaticRow isStatic: Bool) -> RowGap? { current.gap(inStaticRow: isStatic) }
    package func narrowGap(inStaticRow isStatic: Bool) { current.narrowGap(inStaticRow: isStatic) }
    package func skipRows(before bound: [UInt8]) { current.skipRows(before: bound) }
    package func skipRows(from bound: [UInt8]) { current.skipRows(from: bound) }

    package func skipDeadRows(upTo bound: [UInt8], isReversed: Bool) {
        deadBound = bound
        current.skipDeadRows(upTo: bound, isReversed: isReversed)
        let count: Int = unopened.count
        unopened = unopened.drop { (table: SSTable) in
            table.firstClustering(!isReversed).withUnsafeBytes { !isLive($0, bound) }
        }
        ahead.removeFirst(min(ahead.count, count - unopened.count))
    }

    package var loadsSeveralBlocks: Bool { likelyCount > 0 || current.loadsSeveralBlocks }

    /// How many further SSTables the read is likely to reach. One that has outrun the estimate doubles its SSTables.
    private var likelyCount: Int {
        guard loadsAhead else { return 0 }
        // A partition that fills several blocks, or is much larger than the average, needs fewer SSTables than estimated.
        var (count, rowCount): (Int, Int) = (0, isEntered ? 0 : wantedRowCount)
        for table in unopened.prefix(reachedCount == 1 ? 7 : ReadCursor.loadLimit - 1) where rowCount > 0 {
            (count, rowCount) = (count + 1, rowCount - table.rowsPerPartition)
        }
        return max(count, reachedCount > 3 ? min(reachedCount, unopened.count, ReadCursor.loadLimit - 1) : 0)
    }

    package func load() async throws(StorageError) {
        for table in unopened.prefix(likelyCount).dropFirst(ahead.count) {
            ahead.append((table.makeCursor(command, selecting: selection, cache: cache), .blocked))
        }
        guard !ahead.isEmpty else { return try await current.load() }
        do throws(StorageError) {
            for index in ahead.indices where ahead[index].step == .blocked {
                ahead[index].step = try ahead[index].cursor.nextPartition()
            }
            try await ReadCursor.load(together: [current] + ahead.filter { $0.step == .blocked }.map(\.cursor))
        } catch {
            (ahead, loadsAhead) = ([], false)
            try await current.load()
        }
    }

    /// Advances to the next SSTable that has the partition, beginning with the current one.
    private func enter() throws(StorageError) -> SourceStep {
        while true {
            let step: SourceStep = if let known = pendingStep.take() { known } else { try current.nextPartition() }
            isEntered = step == .ready
            guard step == .end, try openNext() else { return step }
        }
    }

    private func openNext() throws(StorageError) -> Bool {
        guard let table = unopened.popFirst() else { return false }
        // The node has given up the partition since the read began, and the rest of it would be missing.
        if table.hiddenTokens?.contains(command.partitions.start.token) == true { throw .cancelled }
        if ahead.isEmpty {
            current = table.makeCursor(command, selecting: selection, cache: cache)
        } else {
            let next: (cursor: SSTableCursor, step: SourceStep) = ahead.removeFirst()
            (current, pendingStep) = (next.cursor, next.step == .blocked ? nil : next.step)
        }
        isEntered = false
        reachedCount += 1
        wantedRowCount -= table.rowsPerPartition
        return true
    }

    private func isLive(_ clustering: UnsafeRawBufferPointer, _ bound: [UInt8]) -> Bool {
        let order: Int = bound.withUnsafeBytes { ByteOrder.compare(clustering, $0) }
        return command.isReversed ? order < 0 : order >= 0
    }
}

extension SSTable {
    /// The bounds of a salvaged SSTable may be incomplete.
    fileprivate var hasOnlyRows: Bool {
        deletions == nil && statistics.staticRowCount == 0 && toleratedCorruption == nil && hiddenTokens == nil
    }

    fileprivate var rowsPerPartition: Int { max(1, statistics.rowCount / max(1, statistics.partitionCount)) }

    fileprivate func firstClustering(_ isReversed: Bool) -> [UInt8] {
        isReversed ? statistics.maxClustering : statistics.minClustering
    }

    fileprivate func follows(_ other: SSTable, _ isReversed: Bool) -> Bool {
        #if PLANTS
        if InjectedBug.isEnabled(.chainOverlappingSSTables) { return true }
        #endif
        return SSTableChain.precedes(other.firstClustering(!isReversed), firstClustering(isReversed), isReversed)
    }
}
