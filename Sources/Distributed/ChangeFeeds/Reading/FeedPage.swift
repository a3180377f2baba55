import Coordination
import Primitives

/// The next events after a position. A pure value: `FeedReader` feeds it the replicas' responses.
package struct FeedPage: Sendable {
    package private(set) var events: [FeedEvent] = []
    package internal(set) var position: FeedPosition
    /// Whether the reader now has every change that was acknowledged before it asked.
    package internal(set) var isCaughtUp: Bool = false
    private let limit: Int

    init(after position: FeedPosition, limit: Int) {
        (self.position, self.limit) = (position, limit)
    }

    var isFull: Bool { events.count >= limit }

    /// Adds the changes of all replicas, which are complete up to a time. Returns false if the page is full first.
    mutating func add(_ records: [ChangeRecord], through: Int64, of feed: ChangeFeed) throws -> Bool {
        var seen: Set<UUID> = []
        for record in FeedPage.merged(records) where record.stamp.time <= through {
            let stamp: ChangeStamp = record.stamp
            guard let first = position.firstUnreadIndex(of: stamp), seen.insert(stamp.id).inserted else { continue }
            guard try addEvents(upTo: record.history, of: feed) else { return false }
            var next: ChangeTransaction? = record.layout.transaction
            for (index, content) in try FeedEvent.contents(of: record.change, record.layout).enumerated() {
                let transaction: ChangeTransaction? = next
                next = try next?.advanced(by: content.isVisible() ? 1 : 0)
                if index < first { continue }
                if isFull { return false }
                position.time = stamp.time
                position.event = FeedPosition.Event(id: stamp.id, index: UInt32(index))
                append(content, id: stamp.id, index: UInt32(index), time: stamp.time)
                events[events.count - 1].transaction = transaction
            }
        }
        if through >= position.time { (position.time, position.event) = (through, nil) }
        return true
    }

    /// Adds the truncation and the schema changes that the reader has not seen. Returns false if the page is full first.
    mutating func addEvents(upTo history: ChangeRecord.History, of feed: ChangeFeed) throws(FeedFailure) -> Bool {
        while true {
            let seen: ChangeRecord.History = position.history
            guard seen.eventCount >= feed.expiredEventCount else { throw .expired }
            let next: ChangeFeed.SchemaEvent? =
                seen.eventCount < min(history.eventCount, feed.eventCount)
                ? feed.events[Int(seen.eventCount - feed.expiredEventCount)] : nil
            let isTruncated: Bool = history.truncation > seen.truncation
            if next == nil, !isTruncated { return true }
            if isFull { return false }
            if let next, !isTruncated || next.time < history.truncation {
                position.history.eventCount += 1
                append(.schema(statement: next.statement), id: position.log, index: seen.eventCount, time: next.time)
            } else {
                position.history.truncation = history.truncation
                let id: UUID = UUID(high: position.log.high, low: UInt64(bitPattern: history.truncation))
                append(.truncation, id: id, index: 0, time: history.truncation)
            }
        }
    }

    /// Adds a row or tombstone of the table itself.
    mutating func add(_ item: SnapshotPartition.Item, id: UUID) {
        position.snapshot = item.position
        append(item.content, id: id, index: 0, time: position.time)
    }

    private mutating func append(_ content: FeedEvent.Content, id: UUID, index: UInt32, time: Int64) {
        events.append(FeedEvent(id: id, index: index, time: time, content: content, position: position))
    }

    /// Sorts records by time and ID, and merges duplicates from different replicas.
    static func merged(_ records: [ChangeRecord]) -> [ChangeRecord] {
        let stamps: [ChangeStamp] = records.map(\.stamp)
        let order: [Int] = stamps.indices.sorted { left, right in
            let (first, second): (ChangeStamp, ChangeStamp) = (stamps[left], stamps[right])
            return (first.time, first.id.high, first.id.low) < (second.time, second.id.high, second.id.low)
        }
        var merged: [ChangeRecord] = []
        for index in order {
            if let last = merged.last, last.stamp == stamps[index] {
                merged[merged.count - 1].history = last.history.merged(with: records[index].history)
            } else {
                merged.append(records[index])
            }
        }
        return merged
    }
}
