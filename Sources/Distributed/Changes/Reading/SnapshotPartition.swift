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
        let mark: ReadMark
        let stage: SnapshotStage
        let content: FeedEvent.Content
    }

    private let partition: FeedEvent.Partition
    private let token: Token
    /// How far earlier pages have read this partition.
    private var passed: (clustering: [UInt8], stage: SnapshotStage)?
    private var ranges: ArraySlice<RangeDeletion>

    /// Starts the cursor's current partition, and appends the events that precede its rows.
    init(_ cursor: ReadCursor, after position: FeedPosition.Snapshot?, to items: inout [Item]) {
        (partition, token) = (FeedEvent.Partition(key: [UInt8](cursor.key)), cursor.token)
        ranges = cursor.rangeDeletions[...]
        if case .after(let mark, let stage) = position, mark.key == partition.key, let clustering = mark.clustering {
            passed = (clustering, stage)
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
            add(.rangeDeletion(partition, range), at: range.start, .rangeDeletion, to: &items)
        }
    }

    private func add(
        _ content: FeedEvent.Content, at clustering: [UInt8], _ stage: SnapshotStage, to items: inout [Item]
    ) {
        if let passed {
            let order: Int = ByteOrder.compare(clustering, passed.clustering)
            guard order == 0 ? stage.follows(passed.stage) : order > 0 else { return }
        }
        let mark: ReadMark = ReadMark(token: token, key: partition.key, clustering: clustering)
        items.append(Item(mark: mark, stage: stage, content: content))
    }
}
