import ChangeFeeds
import Cluster
import Coordination
package import DataModel

/// How far a named consumer has read a change feed, as its stored position shows.
package struct ConsumerStatus: Sendable {
    package enum State: String, Sendable {
        case snapshot, following
        /// Changes after the position are lost, or this node has deleted them.
        case expired
        /// The position is malformed or belongs to another feed.
        case invalid
    }

    package let keyspace: String
    package let table: String
    package let name: String
    package private(set) var state: State = .invalid
    /// The age of the position; nil if it is invalid.
    package private(set) var lagMilliseconds: Int?

    /// Called on the executor's loop.
    package init(name: String, position digits: [UInt8], of base: TableDefinition, on executor: ShardExecutor) {
        (self.keyspace, self.table, self.name) = (base.keyspace, base.name, name)
        guard let bytes = Hexadecimal.bytes(of: digits), let position = try? FeedPosition(bytes),
            let changes = executor.replica.changes, changes.log(of: base.id) == position.log
        else { return }
        state = position.snapshot == nil ? .following : .snapshot
        let feed: ChangeFeed? = executor.catalog.schema.table(base.keyspace, base.changeLogName)?.changeFeed
        let missesEvents: Bool = position.history.eventCount < feed?.expiredEventCount ?? 0
        if missesEvents || changes.horizon(of: position.log) > position.completeTime { state = .expired }
        if position.hasLostChanges(in: changes.gaps(of: base.id)) { state = .expired }
        // A position from before the first change has the time 0.
        let start: Int64 = feed?.createdAt ?? 0
        lagMilliseconds = Int(max(0, executor.dataClock.current - max(start, position.completeTime)) / 1_000)
    }
}
