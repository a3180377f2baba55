import AdminProtocol
import Cluster
import NodeCore
import Synchronization

/// Holds the parts of a node while it runs, and releases them when it stops.
final class NodeLifecycle: Sendable {
    fileprivate enum LifecycleState {
        case starting
        case running(Node.Parts)
        case stopping
    }

    private let state = Mutex(LifecycleState.starting)

    fileprivate var now: LifecycleState { state.withLock { $0 } }

    func started(_ parts: Node.Parts) {
        state.withLock { $0 = .running(parts) }
    }

    func nodeWillStop() {
        state.withLock { $0 = .stopping }
    }
}

/// Gives a group of routes the parts of the running node that it uses, and no others.
struct PartsSource<Parts>: Sendable {
    private let lifecycle: NodeLifecycle
    private let narrow: @Sendable (Node.Parts) -> Parts

    init(_ lifecycle: NodeLifecycle, _ narrow: @escaping @Sendable (Node.Parts) -> Parts) {
        self.lifecycle = lifecycle
        self.narrow = narrow
    }

    /// Whether the node's components are not available yet.
    var isStarting: Bool {
        if case .starting = lifecycle.now { return true }
        return false
    }

    /// Returns the node's components and its latest cluster metadata.
    func current() throws(AdminFailure) -> (parts: Parts, metadata: ClusterMetadata) {
        switch lifecycle.now {
        case .starting: throw .unavailable("The node is starting.")
        case .stopping: throw .unavailable("The node is stopping.")
        case .running(let parts):
            guard let metadata = parts.metadata.current else {
                throw .unavailable("The node has not joined a cluster yet.")
            }
            return (narrow(parts), metadata)
        }
    }
}
