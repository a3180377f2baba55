import Cluster
import Environment
import SimulatedHost

/// Restarts nodes that are down, like a service manager, unless a fault holds them down.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class SimulatedNodeSupervisor: @unchecked Sendable {
    private let cluster: SimulatedCluster
    private let clock: HistoryClock
    /// The number of faults that hold each node down.
    private var holdCounts: [Int]
    private var isStopping = false
    /// The error messages of failed starts. A failing disk causes some.
    package private(set) var failedStarts: [String] = []

    package init(_ cluster: SimulatedCluster, _ clock: HistoryClock) {
        self.cluster = cluster
        self.clock = clock
        self.holdCounts = cluster.nodes.map { _ in 0 }
    }

    /// Terminates a process and keeps it down until `release`.
    func hold(_ node: Int, _ end: (SimulatedNode) -> Void) {
        holdCounts[node] += 1
        end(cluster.nodes[node])
    }

    func release(_ node: Int) {
        holdCounts[node] -= 1
    }

    package func stop() {
        isStopping = true
    }

    /// Whether all nodes accept clients.
    package var areAllUp: Bool { cluster.present.allSatisfy { cluster.nodes[$0].isUp } }

    /// Supervises the nodes until `stop` is called.
    package func run() async {
        while !isStopping {
            if !areAllUp { cluster.recordMomentaryFault() }
            for index in cluster.present where holdCounts[index] == 0 {
                let node: SimulatedNode = cluster.nodes[index]
                if !node.isUp, !node.isChanging { start(index) }
            }
            try? await cluster.clients.sleep(for: .milliseconds(50))
        }
    }

    /// Starts the node in the background, because a start that is interrupted by a crash never returns.
    private func start(_ index: Int) {
        let node: SimulatedNode = cluster.nodes[index]
        clock.note("\(node.machine.name) starts")
        cluster.clients.host.background.run("keep a node running", on: cluster.clients.host.loops[0]) { [self] in
            do {
                try await node.restart()
                clock.note("\(node.machine.name) is up")
            } catch MetadataFailure.left {
                // The node had started to leave, or had been removed, when it was stopped.
                clock.note("\(node.machine.name) is out of the ring")
                cluster.removeMember(index)
                node.kill()
            } catch {
                failedStarts.append("\(node.machine.name): \(error)")
                clock.note("\(node.machine.name) did not start: \(error)")
                hold(index) { $0.kill() }
                try? await cluster.clients.sleep(for: .milliseconds(300))
                release(index)
            }
        }
    }
}
