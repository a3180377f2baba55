import Environment
import Logging
import NodeCore
import Synchronization
import SystemHost

/// Handles process signals during a node's lifecycle.
final class NodeSignalHandler: Sendable {
    private let log: Logger
    private let host: Host
    private let stopSignal = StopSignal()
    /// Nil while no node is running.
    private let node = Mutex<Node?>(nil)

    init(_ log: Logger, _ host: Host) {
        self.log = log
        self.host = host
    }

    func started(_ node: Node) {
        self.node.withLock { $0 = node }
    }

    func stopped() {
        node.withLock { $0 = nil }
    }

    /// Requests a restart of the node within this process.
    func requestRestart() {
        stopSignal.raise(.restart)
    }

    /// Reports a fatal error: the process must exit with a failure status.
    func fail() {
        stopSignal.raise(.failure)
    }

    func waitForStop() async -> StopSignal.Reason {
        await stopSignal.wait()
    }

    /// Called on the signal thread.
    func react(to signal: ProcessSignals.Termination) {
        let node: Node? = self.node.withLock { $0 }
        switch signal {
        case .hangUp:
            // The log file is opened for each line, so a rotated file is recreated automatically.
            guard let node else { return }
            host.background.run("read files again", on: host.loops[0]) { await node.reloadCertificates() }
        case .interrupt, .terminate:
            guard node == nil else { return stopSignal.raise() }
            // Startup may wait a long time for other nodes. What it has stored so far survives any exit.
            log.info("Stopped before the node had started")
            ProcessResources.exit(0)
        }
    }
}
