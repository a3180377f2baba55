import Primitives
import Synchronization

/// How far nodes are behind with the snapshots and the deletion of dropped tables. That work can take long, so it follows
/// the delivery of its epoch, and only the DROP statement waits for it.
package final class PendingRemovals: Sendable {
    private let first = Atomic<UInt64>(.max)
    /// The last epoch that each member has confirmed, and its `firstEpoch` at that time.
    private let members = Mutex<[NodeID: (confirmed: UInt64, first: UInt64)]>([:])

    package init() {}

    /// This node has removed the tables that earlier epochs have dropped. It is `.max` if it has removed all.
    package var firstEpoch: UInt64 {
        get { first.load(ordering: .acquiring) }
        set { first.store(newValue, ordering: .releasing) }
    }

    /// Returns whether a member has confirmed an epoch without having removed the tables that it drops.
    package func isPending(_ epoch: UInt64, on node: NodeID) -> Bool {
        members.withLock { $0[node].map { $0.confirmed >= epoch && $0.first <= epoch } ?? false }
    }

    /// Returns the body of this node's confirmation of an epoch.
    func confirmation(of epoch: UInt64) -> [UInt8] {
        var writer = ByteWriter(capacity: 8)
        if case let pending = firstEpoch, pending <= epoch { writer.write(pending) }
        return writer.array()
    }

    func record(confirmation: [UInt8], of epoch: UInt64, from node: NodeID) {
        var reader = ByteReader(confirmation.span.bytes)
        let pending: UInt64 = (try? reader.readUInt64()) ?? .max
        members.withLock { if epoch >= $0[node]?.confirmed ?? 0 { $0[node] = (epoch, pending) } }
    }
}
