package import Cluster
import Synchronization

/// The nodes that report lost data which they have not healed yet.
package final class IncompleteNodes: Sendable {
    private let nodes: Mutex<Set<NodeID>> = Mutex([])
    private let isEmpty: Atomic<Bool> = Atomic(true)

    package func set(_ node: NodeID, isIncomplete: Bool) {
        nodes.withLock { nodes in
            if isIncomplete { nodes.insert(node) } else { nodes.remove(node) }
            isEmpty.store(nodes.isEmpty, ordering: .relaxed)
        }
    }

    /// Hot: once per view update.
    package func includesAny(of others: [NodeID]) -> Bool {
        !isEmpty.load(ordering: .relaxed) && nodes.withLock { !$0.isDisjoint(with: others) }
    }
}
