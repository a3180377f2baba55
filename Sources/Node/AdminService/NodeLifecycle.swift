import AdminProtocol
import Cluster
import NodeCore
import Synchronization

/// Holds the services of a node while it runs, and releases them when it stops.
final class NodeLifecycle: Sendable {
    fileprivate enum LifecycleState {
        case starting
        case running(Node.Services)
        case stopping
    }

    private let state = Mutex(LifecycleState.starting)

    fileprivate var currentState: LifecycleState { state.withLock { $0 } }

    func started(_ services: Node.Services) {
        state.withLock { $0 = .running(services) }
    }

    func nodeWillStop() {
        state.withLock { $0 = .stopping }
    }
}

/// Gives a group of routes only those services of the running node that it uses.
struct ServiceSource<Services>: Sendable {
    private let lifecycle: NodeLifecycle
    private let narrow: @Sendable (Node.Services) -> Services

    init(_ lifecycle: NodeLifecycle, _ narrow: @escaping @Sendable (Node.Services) -> Services) {
        self.lifecycle = lifecycle
        self.narrow = narrow
    }

    var isStarting: Bool {
        if case .starting = lifecycle.currentState { return true }
        return false
    }

    func current() throws(AdminFailure) -> (services: Services, metadata: ClusterMetadata) {
        switch lifecycle.currentState {
        case .starting: throw .unavailable("The node is starting.")
        case .stopping: throw .unavailable("The node is stopping.")
        case .running(let services):
            guard let metadata = services.metadata.current else {
                throw .unavailable("The node has not joined a cluster yet.")
            }
            return (narrow(services), metadata)
        }
    }
}
