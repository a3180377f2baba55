package import DataModel
internal import Primitives

/// The rules for what a compaction may purge.
package struct CompactionPurge {
    /// Seconds since 1970.
    package var nowSeconds: Int64
    /// Tombstones created before this second are purgeable: the current time minus `gc_grace_seconds`.
    package var graceStartSeconds: Int64
    /// Returns `graceStartSeconds` for a token. Nil if the value is the same for all tokens.
    package var graceStart: ((Token) -> Int64)?
    /// Returns a partition's minimum timestamp in SSTables and memtables outside the compaction, or `.max` if it cannot
    /// be in any. Only tombstones older than that can be purged.
    package var purgeableBefore: (Token, UnsafeRawBufferPointer) -> Int64
    /// The tokens whose partitions are kept; nil for all.
    package var owned: TokenRanges?
    var droppedCells: DroppedCells?

    package init(
        nowSeconds: Int64, graceStartSeconds: Int64,
        purgeableBefore: @escaping (Token, UnsafeRawBufferPointer) -> Int64
    ) {
        self.nowSeconds = nowSeconds
        self.graceStartSeconds = graceStartSeconds
        self.purgeableBefore = purgeableBefore
    }

    /// Keeps every tombstone.
    package static func nothing(nowSeconds: Int64) -> CompactionPurge {
        CompactionPurge(nowSeconds: nowSeconds, graceStartSeconds: .min) { _, _ in .min }
    }

}

/// One input of a merge, and the state of its partition and row cursors.
private final class MergeSource {
    enum State {
        /// The cursor must be advanced.
        case needsAdvance
        case ready
        case ended
    }

    let cursor: any SourceCursor
    /// Whether it only supplies tombstones, and is itself no input.
    let isShadowing: Bool
    var partition: State = .needsAdvance
    var row: State = .ended
    /// The token of the current partition.
    var token: Token = .minimum

    init(_ cursor: any SourceCursor, isShadowing: Bool) {
        self.cursor = cursor
        self.isShadowing = isShadowing
    }
}

/// Merges sorted sources into one sequence of partitions, omitting shadowed data and purgeable tombstones.
///
/// The caller advances it with `nextPartition` and `nextRow`. The output is exactly what a read of all sources would
/// return, plus the tombstones that must be kept. Pointers are valid until the next advance.
final class CompactionMerge {
    /// Exhausted sources are removed, because a cursor keeps its SSTable from being deleted. Here and in the lists below, the
    /// inputs precede the shadowing sources.
    private var sources: [MergeSource]
    /// The inputs whose first token the merge has not reached, the nearest last. They hold no buffers yet.
    private var unreached: [(firstToken: Token, cursor: any SourceCursor)]
    private let purge: CompactionPurge
    /// The sources that have the current partition.
    private var members: [MergeSource] = []
    private var fold = RowFold()
    private var purged = ByteWriter(capacity: 4_096)
    /// The purge limits of the current partition, computed lazily.
    private var cachedLimits: PurgeLimits?
    private var allRanges = RangeDeletions()
    /// The sources that contributed to the row returned last.
    private var rowSources: [MergeSource] = []
    /// The source that a blocked call waits for.
    private var blocked: MergeSource?
    private(set) var droppedRowCount = 0
    /// The number of partitions skipped because the node does not own their tokens.
    private(set) var foreignPartitionCount = 0
    /// A histogram: element `n` counts the partitions that were in `n + 1` sources.
    private(set) var partitionsBySourceCount: [Int] = []

    private(set) var token: Token = .minimum
    private(set) var key = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The deletions that are kept.
    private(set) var partitionDeletion: Deletion = .none
    private(set) var ranges: [RangeDeletion] = []
    private(set) var staticRow: [UInt8] = []
    private(set) var row = UnsafeRawBufferPointer(start: nil, count: 0)
    private var fullDeletion: Deletion = .none

    /// The size of the keys and rows that the merge has consumed.
    private(set) var inputByteCount: Int = 0
    private let inputByteLimit: Int
    /// If set, `savedByteCount` is the size of the consumed rows less their weight. It can be negative.
    var weigher: RowWeigher?
    private(set) var savedByteCount: Int = 0
    /// Returns cursors over the tombstones in memory for one partition. They act like the shadowing sources.
    var findTombstones: ((Token, UnsafeRawBufferPointer) -> [MemtableCursor])?

    /// - Parameters:
    ///   - firstTokens: for each cursor, a token that none of its partitions precedes.
    ///   - shadowing: other SSTables. Their partition, range and row tombstones remove data, but are not part of the output.
    ///   - inputByteLimit: once this much is consumed, a row that is dropped ends its partition.
    init(
        _ cursors: [any SourceCursor], firstTokens: [Token], shadowing: [any SourceCursor] = [], purge: CompactionPurge,
        inputByteLimit: Int = .max
    ) {
        self.inputByteLimit = inputByteLimit
        self.unreached = zip(firstTokens, cursors).sorted { $0.0 > $1.0 }
        self.sources = shadowing.map { MergeSource($0, isShadowing: true) }
        self.purge = purge
    }

    var hasReachedLimit: Bool { inputByteCount >= inputByteLimit }

    func resetInputByteCount() { (inputByteCount, savedByteCount) = (0, 0) }

    /// Whether the partition has something to keep even without rows.
    var hasHead: Bool { !partitionDeletion.isNone || !ranges.isEmpty || !staticRow.isEmpty }

    private func countPartition() {
        let count: Int = members.count { !$0.isShadowing }
        while partitionsBySourceCount.count < count { partitionsBySourceCount.append(0) }
        partitionsBySourceCount[count - 1] += 1
    }

    var clustering: UnsafeRawBufferPointer {
        rowSources.first?.cursor.clustering ?? UnsafeRawBufferPointer(start: nil, count: 0)
    }

    func load() async throws(StorageError) {
        guard let blocked else { return }
        self.blocked = nil
        try await blocked.cursor.load()
    }

    /// Advances to the next owned partition of any source.
    func nextPartition() throws(StorageError) -> SourceStep {
        while true {
            let step: SourceStep = try findPartition()
            guard step == .ready else { return step }
            if members[0].isShadowing { continue }
            countPartition()
            if let owned = purge.owned, !owned.contains(token) {
                foreignPartitionCount += 1
                continue
            }
            key = members[0].cursor.key
            inputByteCount &+= key.count &* members.count
            if let findTombstones {
                for cursor in findTombstones(token, key) where try cursor.nextPartition() == .ready {
                    members.append(MergeSource(cursor, isShadowing: true))
                }
            }
            for member in members { member.row = .needsAdvance }
            try mergeHead()
            return .ready
        }
    }

    private func findPartition() throws(StorageError) -> SourceStep {
        for member in members { member.partition = .needsAdvance }
        members.removeAll(keepingCapacity: true)
        rowSources.removeAll(keepingCapacity: true)
        while true {
            for source in sources where source.partition == .needsAdvance {
                guard try move(source, \.partition, try source.cursor.nextPartition()) else { return .blocked }
                source.token = source.cursor.token
                if source.partition == .ended { sources.removeAll { $0 === source } }
            }
            for source in sources where source.partition == .ready { join(source) }
            guard let next = unreached.last?.firstToken, next <= members.first?.token ?? .maximum else { break }
            sources.insert(MergeSource(unreached.removeLast().cursor, isShadowing: false), at: 0)
            members.removeAll(keepingCapacity: true)
        }
        guard let first = members.first, !sources[0].isShadowing || !unreached.isEmpty else { return .end }
        token = first.cursor.token
        return .ready
    }

    /// Updates a source's state after a cursor step. Returns false if the cursor is blocked.
    private func move(
        _ source: MergeSource, _ state: ReferenceWritableKeyPath<MergeSource, MergeSource.State>, _ step: SourceStep
    ) throws(StorageError) -> Bool {
        switch step {
        case .blocked:
            blocked = source
            return false
        case .end: source[keyPath: state] = .ended
        case .ready: source[keyPath: state] = .ready
        }
        return true
    }

    /// Adds the source to `members` unless a source with an earlier partition has been seen.
    private func join(_ source: MergeSource) {
        if let first = members.first {
            let order: Int =
                source.token == first.token
                ? ByteOrder.compare(source.cursor.key, first.cursor.key)
                : (source.token < first.token ? -1 : 1)
            if order > 0 { return }
            if order < 0 { members.removeAll(keepingCapacity: true) }
        }
        members.append(source)
    }

    private func mergeHead() throws(StorageError) {
        fullDeletion = .none
        cachedLimits = nil
        if !allRanges.isEmpty { (allRanges, ranges) = (RangeDeletions(), []) }
        if !staticRow.isEmpty { staticRow = [] }
        partitionDeletion = .none
        if members.count == 1, members[0].cursor.hasOnlyRows { return }
        for member in members where !member.isShadowing { addTombstones(of: member.cursor) }
        if !fullDeletion.isNone, !isPurgeable(fullDeletion) { partitionDeletion = fullDeletion }
        ranges = allRanges.ranges.filter {
            $0.deletion.timestamp > fullDeletion.timestamp && !isPurgeable($0.deletion)
        }
        for member in members where member.isShadowing { addTombstones(of: member.cursor) }
        fold.begin(shadow: fullDeletion)
        for member in members where !member.isShadowing { try consume(member.cursor.staticRow) }
        staticRow = [UInt8](try purgedRow(try fold.finish(without: purge.droppedCells)))
    }

    private func addTombstones(of cursor: any SourceCursor) {
        fullDeletion = fullDeletion.merged(with: cursor.partitionDeletion)
        let sourceRanges: [RangeDeletion] = cursor.rangeDeletions
        if !sourceRanges.isEmpty { allRanges.merge(RangeDeletions(sorted: sourceRanges)) }
    }

    /// A tombstone is purgeable if it is older than `timestamp` and was created before the second `graceStart`.
    private typealias PurgeLimits = (timestamp: Int64, graceStart: Int64)

    /// Computed only for partitions with tombstones or expiring data, because it checks every memtable and filter.
    private var limits: PurgeLimits {
        let limits: PurgeLimits =
            cachedLimits ?? (purge.purgeableBefore(token, key), purge.graceStart?(token) ?? purge.graceStartSeconds)
        cachedLimits = limits
        return limits
    }

    private func isPurgeable(_ deletion: Deletion) -> Bool {
        deletion.timestamp < limits.timestamp && deletion.localSeconds < limits.graceStart
    }

    /// Advances to the partition's next row that is not empty after purging.
    func nextRow() throws(StorageError) -> SourceStep {
        while true {
            for member in rowSources { member.row = .needsAdvance }
            rowSources.removeAll(keepingCapacity: true)
            for member in members where member.row == .needsAdvance {
                guard try move(member, \.row, try member.cursor.nextRow()) else { return .blocked }
            }
            for member in members where member.row == .ready { joinRow(member) }
            guard let first = rowSources.first else { return .end }
            if first.isShadowing {
                if members.allSatisfy({ $0.isShadowing || $0.row == .ended }) { return .end }
                continue
            }
            var shadow: Deletion = fullDeletion
            let clustering: UnsafeRawBufferPointer = first.cursor.clustering
            inputByteCount &+= clustering.count &* rowSources.count
            if !allRanges.isEmpty { shadow = shadow.merged(with: allRanges.covering(clustering)) }
            for member in rowSources where member.isShadowing {
                shadow = shadow.merged(with: try member.cursor.rowDeletion())
            }
            fold.begin(shadow: shadow)
            for member in rowSources where !member.isShadowing { try consume(member.cursor.row) }
            row = try purgedRow(try fold.finish(without: purge.droppedCells))
            if !row.isEmpty { return .ready }
            droppedRowCount += 1
            if hasReachedLimit { return .end }
        }
    }

    private func consume(_ version: UnsafeRawBufferPointer) throws(StorageError) {
        inputByteCount &+= version.count
        if let weigher { savedByteCount &+= try version.count - weigher.byteCount(of: version) }
        try fold.add(version)
    }

    private func joinRow(_ member: MergeSource) {
        if let first = rowSources.first {
            let order: Int = ByteOrder.compare(member.cursor.clustering, first.cursor.clustering)
            if order > 0 { return }
            if order < 0 { rowSources.removeAll(keepingCapacity: true) }
        }
        rowSources.append(member)
    }

    /// Returns a merged row after purging. The result is empty if nothing remains.
    private func purgedRow(_ row: UnsafeRawBufferPointer) throws(StorageError) -> UnsafeRawBufferPointer {
        // The first byte of a row holds its flags. Without these two, the row has nothing to purge.
        guard let first = row.first else { return row }
        if RowFlags(rawValue: first).isDisjoint(with: [.deletion, .mortal]) { return row }
        purged.removeAll()
        do throws(DecodingError) {
            try RowPurge.purge(
                unsafe RawSpan(_unsafeBytes: row), now: purge.nowSeconds, graceStart: limits.graceStart,
                purgeableBefore: limits.timestamp, to: &purged)
        } catch {
            throw .decoding(error)
        }
        return purged.withUnsafeBytes { $0 }
    }
}
