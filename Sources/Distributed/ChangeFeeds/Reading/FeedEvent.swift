package import Coordination
package import DataModel
package import Primitives

/// Why a feed cannot be read from a position.
package enum FeedFailure: Error, Equatable, Sendable {
    /// Changes after the position have been deleted.
    case expired
    /// The position belongs to another table, or to an earlier feed of this one.
    case otherFeed
    /// Changes have expired before they reached the reader's replicas.
    case gap
    /// The request has tokens that the position does not cover.
    case widerRange
    case future
}

/// One row of a feed's result.
package struct FeedEvent: Sendable {
    /// The partition of a change, with what the change wrote and what was there before.
    package final class Partition: Sendable {
        package let key: [UInt8]
        package let written: StoredPartition
        package let before: StoredPartition?
        /// The rows when the change entered the feed, if that was late.
        package let later: StoredPartition?

        init(
            key: [UInt8], written: StoredPartition = StoredPartition(), before: StoredPartition? = nil,
            later: StoredPartition? = nil
        ) {
            self.later = later
            (self.key, self.written, self.before) = (key, written, before)
        }
    }

    /// A nil clustering key stands for the static row.
    package enum Content: Sendable {
        case write(Partition, clustering: [UInt8]?, row: [UInt8])
        case rowDeletion(Partition, clustering: [UInt8], Deletion)
        case rangeDeletion(Partition, RangeDeletion)
        case partitionDeletion(Partition, Deletion)
        case snapshot(Partition, clustering: [UInt8]?, row: [UInt8])
        case truncation
        case schema(statement: String)

        /// False for a row that its own change deletes.
        package func isVisible() throws(DecodingError) -> Bool {
            guard case .write(let partition, let clustering, _) = self, !partition.written.shadow(of: clustering).isNone
            else { return true }
            return try !partition.written.mergedRow(clustering, with: StoredPartition()).isEmpty
        }
    }

    /// Together, these are the same in every copy of the event.
    package let id: UUID
    package let index: UInt32
    package let time: Int64
    package let content: Content
    /// The position from which to resume reading after this event.
    package let position: FeedPosition
    package var transaction: ChangeTransaction?

    package var isFromSnapshot: Bool { position.snapshot != nil }

    /// The events of a change: its deletions from the widest down, then its rows in clustering order.
    package static func contents(of change: [UInt8], _ layout: ChangeLayout) throws(DecodingError) -> [Content] {
        let written: StoredPartition = try StoredPartition(change.span.bytes)
        var before: StoredPartition?
        if !layout.image.isEmpty { before = try StoredPartition(change.span.bytes.extracting(layout.image)) }
        var later: StoredPartition?
        let laterImage: Range<Int> = try layout.laterImage(in: change)
        if !laterImage.isEmpty { later = try StoredPartition(change.span.bytes.extracting(laterImage)) }
        let partition: Partition = Partition(
            key: [UInt8](change[layout.key]), written: written, before: before, later: later)
        var contents: [Content] = written.deletion.isNone ? [] : [.partitionDeletion(partition, written.deletion)]
        for range in written.ranges { contents.append(.rangeDeletion(partition, range)) }
        if !written.staticRow.isEmpty { contents.append(.write(partition, clustering: nil, row: written.staticRow)) }
        for (clustering, row) in written.sortedRows {
            var reader: RowReader = try RowReader(row.span.bytes)
            if !reader.deletion.isNone {
                contents.append(.rowDeletion(partition, clustering: clustering, reader.deletion))
            }
            let hasCells: Bool = try reader.next() != nil
            if hasCells || reader.marker != nil { contents.append(.write(partition, clustering: clustering, row: row)) }
        }
        return contents
    }
}
