package import Cluster
package import Primitives

/// The progress of a stream with one peer: a line of `nodetool netstats`.
package struct StreamProgress: Sendable, Hashable {
    /// The ID of the pull.
    package var id: UUID
    package var title: String
    package var peer: NodeID
    package var isIncoming: Bool
    /// The table that is being streamed, as `keyspace.name`. Nil between tables.
    package var table: String?
    package var fileCount = 0
    package var fileTotal = 0
    package var byteCount = 0
    /// The estimated size of the tables that have been started.
    package var byteTotal = 0
    package var rowCount = 0
    /// The number of completed tables, and the total.
    package var tableCount = 0
    package var tableTotal = 0
    /// The start and end times in microseconds since 1970, or 0 if not recorded.
    package var startedMicroseconds: Int64 = 0
    package var endedMicroseconds: Int64 = 0
    package var isDone = false
    package var failure: String?

    package init(id: UUID, title: String, peer: NodeID, isIncoming: Bool) {
        self.id = id
        self.title = title
        self.peer = peer
        self.isIncoming = isIncoming
    }
}

/// The progress of a pull, in the bytes that its data takes on the sources' disks.
package struct StreamVolume: Sendable, Hashable {
    package private(set) var done: Int
    package private(set) var total: Int

    package init(done: Int = 0, total: Int = 0) {
        self.total = min(total, 1 << 60)
        self.done = min(done, self.total)
    }

    /// Nil while nothing is measured.
    package var share: Double? { total > 0 ? Double(done) / Double(total) : nil }

    package mutating func add(_ other: StreamVolume) {
        self = StreamVolume(done: done + other.done, total: total + other.total)
    }
}
