package import Cluster
import Environment
import Synchronization

/// Decides whether this node may conclude from a peer's silence that the peer is down.
///
/// A node that has just started, or is cut off, considers live nodes dead. Forced ring changes, the removal of a dead
/// datacenter and self-healing would then proceed without rows that they could have fetched.
package final class LivenessConfidence: Sendable {
    /// Long enough for gossip to reach all live nodes once it has reached most voters.
    private static let settleNanoseconds: UInt64 = 10_000_000_000

    private let time: any TimeSource
    private let isAlive: @Sendable (NodeID) -> Bool
    /// Nil while most voters are silent.
    private let confidentFromNanoseconds: Mutex<UInt64?> = Mutex(nil)

    init(time: any TimeSource, isAlive: @escaping @Sendable (NodeID) -> Bool) {
        (self.time, self.isAlive) = (time, isAlive)
    }

    /// Re-evaluates which nodes are up. Must also be called whenever that changes.
    ///
    /// - Returns: whether nodes that are silent now count as down.
    @discardableResult
    package func update(_ metadata: ClusterMetadata?) -> Bool {
        guard let metadata else { return false }
        let areAllAlive: Bool = silent(in: metadata).isEmpty
        let isMajorityAlive: Bool = metadata.voters.count(where: isAlive) >= metadata.majority
        let now: UInt64 = time.monotonicNanoseconds
        return confidentFromNanoseconds.withLock { start in
            if areAllAlive {
                start = 0
            } else {
                start = isMajorityAlive ? start ?? now + LivenessConfidence.settleNanoseconds : nil
            }
            return now >= start ?? .max
        }
    }

    /// Returns a message for operators about what a ring change waits for on this node, or nil if it may proceed.
    func wait(in metadata: ClusterMetadata) -> String? {
        if update(metadata) { return nil }
        let names: String = silent(in: metadata).map(\.description).joined(separator: ", ")
        return metadata.voters.count(where: isAlive) >= metadata.majority
            ? "Waiting for \(names) for up to ten seconds, to confirm which nodes are down"
            : "Waiting for \(names). Start the nodes that are down; if they are permanently lost, run 'nodetool recovervoters'"
    }

    private func silent(in metadata: ClusterMetadata) -> [NodeID] {
        let givenUp: Set<NodeID> = metadata.abandonedNodes
        return metadata.members.filter { $0.state != .left && !givenUp.contains($0.id) && !isAlive($0.id) }.map(\.id)
    }
}
