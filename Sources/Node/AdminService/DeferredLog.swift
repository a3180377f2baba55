import Environment
import NodeRuntime
import Synchronization

/// The node's log once the node has started, and a silent one until then.
final class DeferredLog: Sendable {
    private let started = Mutex<NodeLog?>(nil)
    private let silent: NodeLog

    init(_ time: any TimeSource) {
        self.silent = .silent(time)
    }

    var current: NodeLog { started.withLock { $0 } ?? silent }

    func attach(_ logs: NodeLog) {
        started.withLock { $0 = logs }
    }
}
