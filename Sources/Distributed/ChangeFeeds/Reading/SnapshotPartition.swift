import Coordination
import DataModel
import Primitives
import Storage

/// The events of a snapshot that can share a clustering key, in their order. The raw value is stored in positions.
package enum SnapshotStage: UInt8, Sendable {
    case partitionDeletion = 5
    case rangeDeletion = 4
    case rowDeletion = 3
    case row = 2

    func follows(_ other: SnapshotStage) -> Bool { rawValue < other.rawValue }
}

/// Turns one partition into events of a snapshot.
///
/// Tombstones matter to a consumer because an older write can still follow in the feed. Each precedes the rows that it covers.
struct SnapshotPartition {
    struct Item {
        let position: FeedPosition.Snapshot
        let content: FeedEvent.Content

        var isRow: Bool { if case .snapshot = content { true } else { false } }
    }

    private let partition: FeedEvent.Partition
    private let token: Token
    /// How far earlier pages have read this partition.
    private var resumePoint: (clustering: [UInt8], stage: SnapshotStage)?
    private var ranges: ArraySlice<RangeDeletion>
    /// The furthest end of the range deletions returned so far.
    private var rangeEnd: [UInt8]

    /// Starts the cursor's current partition, and appends the events that precede its rows.
    init(_ cursor: ReadCursor, after position: FeedPosition.Snapshot?, to items: inout [Item]) {
        (partition, token) = (FeedEvent.Partition(key: [UInt8](cursor.key)), cursor.token)
        ranges = cursor.rangeDeletions[...]
        rangeEnd = position?.rangeEnd(in: [UInt8](cursor.key)) ?? []
        if case .after(let mark, let stage, _) = position, mark.key == partition.key, let clustering = mark.clustering {
            resumePoint = (clustering, stage)
        }
        if !cursor.partitionDeletion.isNone {
            add(.partitionDeletion(partition, cursor.partitionDeletion), at: [], .partitionDeletion, to: &items)
        }
        if cursor.staticRow.isEmpty { return }
        addRanges(through: [], to: &items)
        add(.snapshot(partition, clustering: nil, row: [UInt8](cursor.staticRow)), at: [], .row, to: &items)
    }

    mutating func addRow(_ row: [UInt8], at clustering: [UInt8], to items: inout [Item]) throws(DecodingError) {
        addRanges(through: clustering, to: &items)
        var reader: RowReader = try RowReader(row.span.bytes)
        if !reader.deletion.isNone {
            let content: FeedEvent.Content = .rowDeletion(partition, clustering: clustering, reader.deletion)
            add(content, at: clustering, .rowDeletion, to: &items)
        }
        guard try reader.next() != nil || reader.marker != nil else { return }
        add(.snapshot(partition, clustering: clustering, row: row), at: clustering, .row, to: &items)
    }

    /// Appends the range deletions after the last row, as far as the replicas' pages reach.
    mutating func finish(at covered: ReadMark?, to items: inout [Item]) {
        let end: [UInt8]? = covered?.key == partition.key ? covered?.clustering : nil
        addRanges(through: end ?? ClusteringBound.afterEverything, to: &items)
    }

    private mutating func addRanges(through clustering: [UInt8], to items: inout [Item]) {
        while let range = ranges.first, !ByteOrder.precedes(clustering, range.start) {
            ranges.removeFirst()
            let reachesFurther: Bool = ByteOrder.precedes(rangeEnd, range.end)
            if reachesFurther { rangeEnd = range.end }
            let content: FeedEvent.Content = .rangeDeletion(partition, range)
            if isUnread(range.start, .rangeDeletion) {
                items.append(item(content, at: range.start, .rangeDeletion))
            } else if reachesFurther, let resumePoint {
                // Other replicas may have split it, so that earlier pages had only its beginning.
                items.append(item(content, at: resumePoint.clustering, resumePoint.stage))
            }
        }
    }

    private func add(
        _ content: FeedEvent.Content, at clustering: [UInt8], _ stage: SnapshotStage, to items: inout [Item]
    ) {
        if isUnread(clustering, stage) { items.append(item(content, at: clustering, stage)) }
    }

    private func isUnread(_ clustering: [UInt8], _ stage: SnapshotStage) -> Bool {
        guard let resumePoint else { return true }
        let order: Int = ByteOrder.compare(clustering, resumePoint.clustering)
        return order == 0 ? stage.follows(resumePoint.stage) : order > 0
    }

    private func item(_ content: FeedEvent.Content, at clustering: [UInt8], _ stage: SnapshotStage) -> Item {
        let mark: ReadMark = ReadMark(token: token, key: partition.key, clustering: clustering)
        return Item(position: .after(mark, stage, rangeEnd: rangeEnd), content: content)
    }
}
