import AdminProtocol
import Synchronization

/// The progress of `nodetool drain`, which stops serving without stopping the process.
final class DrainState: Sendable {
    enum Phase: String, Sendable {
        case draining, drained
    }

    private let state = Mutex<Phase?>(nil)

    /// Nil until a drain starts.
    var phase: Phase? { state.withLock { $0 } }

    /// Returns false if a drain has already started.
    func begin() -> Bool {
        state.withLock { phase in
            defer { phase = phase ?? .draining }
            return phase == nil
        }
    }

    /// Once a drain has started, rejects work that needs clients or peers.
    func requireNotDraining() throws(AdminFailure) {
        if phase != nil { throw .unavailable("The node is drained: restart it to serve requests again.") }
    }

    func finish() {
        state.withLock { $0 = .drained }
    }
}
