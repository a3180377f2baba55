package import Cluster
import DataModel
import Primitives

/// A change on its way to its replicas. It holds its time on the `ChangeClock` until `end`.
///
/// Confined to its loop.
package final class PendingChange {
    package let bytes: [UInt8]
    /// Replicas whose hints are deferred until it is known whether quorums have the change.
    package var missingReplicas: [NodeID] = []
    private let layout: ChangeLayout
    private let stamp: ChangeStamp
    private var clock: ChangeClock?

    /// Takes over a hold on the stamp's time.
    init(_ bytes: [UInt8], _ layout: ChangeLayout, _ stamp: ChangeStamp, clock: ChangeClock) {
        (self.bytes, self.layout, self.stamp, self.clock) = (bytes, layout, stamp, clock)
    }

    /// Releases the hold, so that readers can pass the change. Further calls have no effect.
    package func end() { clock.take()?.release(stamp.time) }

    /// Ends a change that was sent to its replicas.
    package func end(_ plan: ReplicaPlan, _ quorum: WriteQuorum) {
        if quorum.confirmed != plan.allPositions, quorum.rule.isMet(by: quorum.confirmed), case let bytes = bytes,
            let table = UUID(bytes.span.bytes)
        {
            clock?.gaps.note(stamp.time, of: table, plan, confirmed: quorum.confirmed)
        }
        end()
    }

    /// Returns the change as a hint. It is marked as published if neither readers at QUORUM nor those in the replica's
    /// datacenter depend on the hint.
    package func hint(for node: NodeID, _ plan: ReplicaPlan, confirmed: UInt64) -> [UInt8] {
        guard let position = plan.set.position(of: node), plan.writeRule(.quorum).isMet(by: confirmed) else {
            return bytes
        }
        let datacenter: String = plan.set.datacenter(at: position)
        let replicas: ReplicaCount = plan.set.count(in: datacenter)
        let confirmedCount: Int = (0..<plan.set.count).count {
            confirmed >> UInt64($0) & 1 != 0 && plan.set.datacenter(at: $0) == datacenter
        }
        var stamp: ChangeStamp = stamp
        // During a replication change, the write rule needs fewer responses than the pending replica count implies.
        stamp.isPublished =
            confirmedCount > replicas.natural / 2 + replicas.pending || plan.writeRule(.eachQuorum).isMet(by: confirmed)
        let bytes: [UInt8] = bytes
        return layout.bytes(of: bytes.span.bytes, stamped: stamp)
    }
}
