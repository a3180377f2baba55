import Administration
import Synchronization

/// How far the node has been told to stop serving without stopping (`nodetool drain`).
final class DrainState: Sendable {
    enum Phase: String, Sendable {
        case draining, drained
    }

    private let state = Mutex<Phase?>(nil)

    /// Nil until a drain begins.
    var phase: Phase? { state.withLock { $0 } }

    /// False when a drain has begun before.
    func begin() -> Bool {
        state.withLock { phase in
            defer { phase = phase ?? .draining }
            return phase == nil
        }
    }

    /// Refuses work that needs clients or other nodes.
    func refuseOnceBegun() throws(AdminFailure) {
        if phase != nil { throw .unavailable("The node is drained: restart it to serve requests again.") }
    }

    func finish() {
        state.withLock { $0 = .drained }
    }
}
