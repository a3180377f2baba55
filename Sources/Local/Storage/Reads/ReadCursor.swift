public import DataModel
import Environment
import Primitives

/// A local read: all sources of one table on one shard, merged in order, with what was deleted left out.
///
///     step() ─▶ .partition ─▶ .row ─▶ .row ─▶ … ─▶ .partition ─▶ … ─▶ .end
///        └────▶ .blocked: await load(), then step() again
///
/// Rows still hold tombstones and cells whose time is up, because replicas and compaction need them; whoever answers a
/// client judges by its own clock. Every partition that has anything at all is stepped, rows of which nothing is left
/// are not. A cursor belongs to the loop of its shard and may be kept while other things happen there.
///
/// Hot: `step` runs once per row that is read.
public final class ReadCursor {
    public enum Step: Sendable {
        case partition
        case row
        case end
        /// A block is not in memory, or the cursor has to yield: `await load()`, then step again.
        case blocked
    }

    /// Where a source stands. It has no reference, so that a look at it retains nothing.
    struct Source {
        var partition: Place = .wanted
        var row: Place = .wanted
        var token: Token = .minimum
        /// Whether it had any partition.
        var isPresent = false
        /// Of the row that it has reached.
        var clustering = UnsafeRawBufferPointer(start: nil, count: 0)
        var body = UnsafeRawBufferPointer(start: nil, count: 0)

        @inline(__always)
        mutating func reach(_ clustering: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer) {
            (self.row, self.clustering, self.body) = (.reached, clustering, body)
        }
    }

    /// Where a source stands among its partitions, or among the rows of its partition.
    enum Place {
        /// It has to be moved before it can be compared.
        case wanted
        case reached
        case ended
    }

    let isReversed: Bool
    private(set) var cursors: [any SourceCursor]
    var sources: [Source]
    /// Sources of a single-row read that are opened only when the newer ones leave something undecided.
    private(set) var later: StagedSources?
    /// Nil where nobody wants to know how long it takes.
    private let meter: ReadMeter?
    /// Files that had nothing of what is wanted.
    private var absentFileCount = 0
    /// The source whose block is missing.
    private var blocked: (any SourceCursor)?
    /// Indices of the sources that have the current partition; empty between partitions.
    private(set) var active = SourceIndices()
    private(set) var isInPartition = false
    private var isRowCurrent = false
    private var deadRowCount = 0
    /// What is known of the rows that are dead; nil where the sources are not all that a table has.
    private let dead: DeadRows?
    /// The same of the current partition, as far as somebody wanted to know.
    private var deadPartition: DeadPartition?
    /// Rows that somebody has called dead in this partition.
    private var calledDeadCount = 0
    /// Whether the search for dead rows is to go ahead before the next step.
    private(set) var letsSearchAhead = false
    /// The last place in the log of what makes rows dead that were passed over.
    private var passedPosition: LogPosition = .start

    public private(set) var token: Token = .minimum
    /// The current partition's key; valid until the step to the next partition.
    public private(set) var key = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The deletion of the whole current partition; `.none` without one.
    public private(set) var partitionDeletion: Deletion = .none
    private(set) var ranges = RangeDeletions()
    /// Merged, with what the partition's deletion covers left out; empty when there is none. Valid like `key`.
    public private(set) var staticRow = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The current row's clustering key; valid until the next step.
    public private(set) var clustering = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The current row, merged, with what was deleted left out; valid until the next step.
    public private(set) var row = UnsafeRawBufferPointer(start: nil, count: 0)

    private var staticMerge = RowFold()
    private var rowMerge = RowFold()
    /// Kept between batches.
    var lanes: [PartitionLane] = []

    /// Merges sources of one table, in any order. `later` holds those that a single-row read may not need.
    package convenience init(sources: [any SourceCursor], isReversed: Bool) {
        self.init(sources: sources, isReversed: isReversed, meter: nil)
    }

    init(
        sources: [any SourceCursor], isReversed: Bool, later: StagedSources? = nil, meter: ReadMeter?,
        dead: DeadRows? = nil
    ) {
        self.meter = meter
        self.dead = dead
        self.cursors = sources
        self.sources = Array(repeating: Source(), count: sources.count)
        self.isReversed = isReversed
        self.later = later
    }

    /// Moves to whatever comes next.
    public func step() throws(StorageError) -> Step {
        if later != nil, try !openStaged() { return .blocked }
        if letsSearchAhead { return .blocked }
        var shadowedCount: Int = 0
        while true {
            if isInPartition {
                guard try moveRows() else { return .blocked }
                if try mergeNextRow() { return .row }
                if isInPartition {
                    shadowedCount &+= 1
                    // Only reads of a table yield: callers that merge pages in memory cannot wait.
                    if shadowedCount == ReadCursor.stepsInAMillisecond, meter != nil || dead != nil { return .blocked }
                    continue
                }
            }
            guard try movePartitions() else { return .blocked }
            guard enterNextPartition() else { return .end }
            try mergePartition()
            return .partition
        }
    }

    /// Passes over the rows of the current partition that were not stepped yet.
    public func skipPartition() {
        if isInPartition { leavePartition() }
    }

    /// After `.blocked`: brings what is missing into memory.
    public func load() async throws(StorageError) {
        if letsSearchAhead {
            letsSearchAhead = false
            await dead?.wait()
            return
        }
        guard let source = blocked else { return await Task.yield() }
        try await source.load()
        blocked = nil
    }

    /// The deletions of ranges of the current partition that intersect the wanted slices: ascending, not overlapping.
    public var rangeDeletions: [RangeDeletion] { ranges.ranges }

    /// The last place in the log of what was read so far, and perhaps of a little more: what was read may be shown to
    /// clients and other nodes once the log is durable up to there.
    public var lastPosition: LogPosition {
        var last: LogPosition = passedPosition
        for cursor in cursors { last = max(last, cursor.lastPosition) }
        return last
    }

    /// Says that the read is over, or is not to go on, and what it has come to: for the statistics of the table.
    package func noteEnd(rows: Int, tombstones: Int) {
        meter?.end(sources: sources.count, absent: absentFileCount, rows: rows, tombstones: tombstones)
    }

    /// Says that the read is given up and made again by another cursor, which counts it.
    package func abandon() { meter?.abandon() }

    /// How many sources the cursor has opened.
    package var sourceCount: Int { sources.count }

    // MARK: Partitions

    /// Moves every source that stands on no partition; false when one is blocked.
    func movePartitions() throws(StorageError) -> Bool {
        for index in sources.indices where sources[index].partition == .wanted {
            guard try movePartition(index) else { return false }
        }
        return true
    }

    private func movePartition(_ index: Int) throws(StorageError) -> Bool {
        let cursor: any SourceCursor = cursors[index]
        switch try cursor.nextPartition() {
        case .ready:
            sources[index].partition = .reached
            sources[index].isPresent = true
            sources[index].row = .wanted
            sources[index].token = cursor.token
        case .end:
            sources[index].partition = .ended
            if !sources[index].isPresent, cursor is SSTableCursor { absentFileCount &+= 1 }
        case .blocked:
            blocked = cursor
            return false
        }
        return true
    }

    /// Finds the first partition and the sources that have it; false when there is none.
    private func enterNextPartition() -> Bool {
        active.removeAll()
        for index in sources.indices where sources[index].partition == .reached {
            guard let first = active.first else {
                active.append(index)
                continue
            }
            let order: Int = comparePartitions(index, first)
            if order < 0 { active.removeAll() }
            if order <= 0 { active.append(index) }
        }
        guard let first = active.first else { return false }
        token = sources[first].token
        key = cursors[first].key
        isInPartition = true
        isRowCurrent = false
        if calledDeadCount > 0 { deadPartition = nil }
        calledDeadCount = 0
        return true
    }

    private func comparePartitions(_ left: Int, _ right: Int) -> Int {
        let a: Token = sources[left].token
        let b: Token = sources[right].token
        if a != b { return a < b ? -1 : 1 }
        return ByteOrder.compare(cursors[left].key, cursors[right].key)
    }

    /// Merges the head of a partition: its deletions and its static row.
    private func mergePartition() throws(StorageError) {
        partitionDeletion = .none
        if !ranges.isEmpty { ranges = RangeDeletions() }
        staticRow = UnsafeRawBufferPointer(start: nil, count: 0)
        if active.all.allSatisfy({ cursors[$0].hasOnlyRows }) { return }
        for index in active.all {
            let cursor: any SourceCursor = cursors[index]
            partitionDeletion = partitionDeletion.merged(with: cursor.partitionDeletion)
            let more: [RangeDeletion] = cursor.rangeDeletions
            if !more.isEmpty { ranges.merge(RangeDeletions(sorted: more)) }
        }
        staticMerge.begin(shadow: partitionDeletion)
        for index in active.all { try staticMerge.add(cursors[index].staticRow) }
        staticRow = try staticMerge.finish()
    }

    func leavePartition() {
        for index in active.all { sources[index].partition = .wanted }
        active.removeAll()
        isInPartition = false
        isRowCurrent = false
    }

    // MARK: Rows

    /// Moves every source of the partition that stands on no row; false when one is blocked.
    func moveRows() throws(StorageError) -> Bool {
        if isRowCurrent {
            passRow()
            isRowCurrent = false
        }
        for index in active.all where sources[index].row == .wanted {
            guard try moveRow(index) else { return false }
        }
        if passedBound != nil { passedBound = nil }
        return true
    }

    private func moveRow(_ index: Int) throws(StorageError) -> Bool {
        let cursor: any SourceCursor = cursors[index]
        while true {
            switch try cursor.nextRow() {
            case .ready:
                if passedBound != nil, isPassed(cursor) { continue }
                sources[index].reach(cursor.clustering, cursor.row)
            case .end: sources[index].row = .ended
            case .blocked:
                blocked = cursor
                return false
            }
            return true
        }
    }

    /// Sources that stand on the current row have to move. They are those that `mergeNextRow` found.
    private func passRow() {
        for index in onRow.all { sources[index].row = .wanted }
    }

    /// Indices of the sources that have the current row.
    private(set) var onRow = SourceIndices()

    /// Merges the first row of all sources; false when nothing is left of it, or when the partition is over.
    private func mergeNextRow() throws(StorageError) -> Bool {
        findFirstRow()
        guard let first = onRow.first else {
            leavePartition()
            return false
        }
        clustering = sources[first].clustering
        isRowCurrent = true
        var shadow: Deletion = partitionDeletion
        if !ranges.isEmpty { shadow = shadow.merged(with: ranges.covering(clustering)) }
        if onRow.count == 1, shadow.isNone {
            row = sources[first].body
            return true
        }
        rowMerge.begin(shadow: shadow)
        for index in onRow.all { try rowMerge.add(sources[index].body) }
        row = try rowMerge.finish()
        if !row.isEmpty {
            deadRowCount = 0
            return true
        }
        deadRowCount &+= 1
        if deadRowCount == ReadCursor.deadRowLimit { passDeadRows() }
        return false
    }

    /// Rows in a row of which nothing is left, after which it is worth jumping.
    private static var deadRowLimit: Int { internalLimit(16, small: 2) }

    /// Has the sources of the current row pass over the rows that one deletion covers: those of sources that have nothing
    /// newer than it.
    private func passDeadRows() {
        deadRowCount = 0
        let range: RangeDeletion? = ranges.range(covering: clustering)
        for index in onRow.all {
            let cursor: any SourceCursor = cursors[index]
            let newest: Int64 = cursor.maximumTimestamp
            if !partitionDeletion.isNone, partitionDeletion.timestamp >= newest {
                if isReversed {
                    cursor.passRows(from: [])
                } else {
                    cursor.passRows(before: ClusteringBound.afterEverything)
                }
            } else if let range, range.deletion.timestamp >= newest {
                if isReversed { cursor.passRows(from: range.start) } else { cursor.passRows(before: range.end) }
            }
        }
    }

    /// Says that nothing of the current row is alive, so that the rows behind it that are known to be dead as well are not
    /// stepped any more.
    ///
    /// Hot: once per dead row.
    ///
    /// - Parameters:
    ///   - now: seconds since 1970.
    ///   - comparison: given when others have to see what is passed over.
    /// - Returns: what is passed over, the current row included; nil when nothing is known of it.
    package func passDead(at now: Int64, comparison: DeadComparison? = nil) -> DeadPassage? {
        guard let dead, isRowCurrent else { return nil }
        if calledDeadCount % ReadCursor.calledDeadLimit == 0 { deadPartition = dead.partition(token, key) }
        calledDeadCount &+= 1
        if calledDeadCount % ReadCursor.calledDeadLimit == 0 { meter?.suspectDead(token, key, clustering) }
        guard
            let passage = deadPartition?.passage(
                from: clustering, isReversed: isReversed, now: now, comparison: comparison)
        else {
            letsSearchAhead = calledDeadCount % ReadCursor.patience == 0 && meter != nil
            return nil
        }
        passedPosition = max(passedPosition, passage.position)
        passedBound = passage.bound
        for index in active.all where sources[index].row == .reached && isPassed(cursors[index]) {
            let cursor: any SourceCursor = cursors[index]
            if isReversed { cursor.passRows(from: passage.bound) } else { cursor.passRows(before: passage.bound) }
            sources[index].row = .wanted
        }
        return passage
    }

    /// Rows that were called dead after which it is looked again what is known, and others are told to search here.
    private static var calledDeadLimit: Int { internalLimit(64, small: 2) }
    /// The same, after which the read waits for them: so it does not count as tombstones what the search has looked at.
    private static let patience = 1_024

    /// Rows up to here are not wanted, though sources may still come with them.
    private var passedBound: [UInt8]?

    /// Whether the row of a source was passed over.
    private func isPassed(_ cursor: any SourceCursor) -> Bool {
        guard let passedBound else { return false }
        let order: Int = passedBound.withUnsafeBytes { ByteOrder.compare(cursor.clustering, $0) }
        return isReversed ? order >= 0 : order < 0
    }

    func findFirstRow() {
        onRow.removeAll()
        for index in active.all where sources[index].row == .reached {
            guard let first = onRow.first else {
                onRow.append(index)
                continue
            }
            let order: Int = ByteOrder.compare(sources[index].clustering, sources[first].clustering)
            if order == 0 {
                onRow.append(index)
            } else if (order < 0) != isReversed {
                onRow.removeAll()
                onRow.append(index)
            }
        }
    }

    // MARK: Early stop

    /// Opens further sources of a single-row read, newest first, until the row is decided; false when one is blocked.
    private func openStaged() throws(StorageError) -> Bool {
        guard var staged = later else { return true }
        defer { later = staged.isDone ? nil : staged }
        while true {
            while staged.observedCount < sources.count {
                let index: Int = staged.observedCount
                if sources[index].partition == .wanted {
                    guard try movePartition(index) else { return false }
                }
                if sources[index].partition == .reached, sources[index].row == .wanted {
                    guard try moveRow(index) else { return false }
                }
                let source: Source = sources[index]
                if source.partition == .reached {
                    try staged.observe(cursors[index], hasRow: source.row == .reached)
                }
                staged.observedCount += 1
            }
            guard let next = staged.next() else {
                staged.isDone = true
                return true
            }
            cursors.append(next)
            sources.append(Source())
        }
    }
}
