package import Primitives
import Synchronization

/// An unconditional serial write to one partition, which a driver may send several times. All copies get the timestamp of
/// the first, as on a plain table, so a late copy cannot undo a later write (docs/decisions/transactions.md).
package final class RepeatableWrite: Sendable {
    /// What a decision leaves on its replicas.
    package struct Record: Hashable, Sendable {
        let id: UUID
        let timestamp: Int64
    }

    package let id: UUID
    private let timestamps: Mutex<(first: Int64?, assigned: Int64?)> = Mutex((nil, nil))

    /// About as long as TCP retransmits.
    static let retentionSeconds: UInt32 = 15 * 60

    /// - Parameter id: a digest of the driver's timestamp and of the request.
    package init(id: UUID) { self.id = id }

    /// Returns the timestamp of an earlier copy, or else `fresh`. Call it for each attempt, after the read.
    package func timestamp(unlessRepeated fresh: Int64) -> Int64 {
        timestamps.withLock { timestamps in
            timestamps.assigned = timestamps.first == nil ? fresh : nil
            return timestamps.first ?? fresh
        }
    }

    func noteFirstTimestamp(_ timestamp: Int64?) { timestamps.withLock { $0.first = timestamp ?? $0.first } }

    /// Nil for a copy.
    var record: Record? { timestamps.withLock { $0.assigned.map { Record(id: id, timestamp: $0) } } }
}
