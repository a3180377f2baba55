import Environment
import NodeCore
package import Primitives
import SimulatedHost

/// Executes a fault plan on a cluster.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class FaultDriver: @unchecked Sendable {
    private let cluster: SimulatedCluster
    private let supervisor: SimulatedNodeSupervisor
    private let clock: HistoryClock
    /// The tables that `compact` faults compact.
    package var tables: [UUID] = []
    /// The recorded wall clock of each node.
    package private(set) var clocks: [WallClockRecord] = []

    package init(_ cluster: SimulatedCluster, _ supervisor: SimulatedNodeSupervisor, _ clock: HistoryClock) {
        self.cluster = cluster
        self.supervisor = supervisor
        self.clock = clock
        self.clocks = cluster.nodes.map { _ in WallClockRecord() }
        for node in cluster.nodes.indices { noteClock(of: node) }
    }

    /// Runs all events of the plan, and returns when all have ended.
    package func run(_ plan: FaultPlan) async {
        await withTaskGroup(of: Void.self) { group in
            for event in plan.events {
                group.addTask { [self] in
                    try? await cluster.clients.sleep(for: .milliseconds(event.startMilliseconds))
                    clock.note("begins: \(event.fault)")
                    if event.fault.affectsCommunication { cluster.beginFault() }
                    begin(event.fault)
                    if case .flapping(let node, let period) = event.fault {
                        await flap(node, period, event.durationMilliseconds)
                    } else if case .stutter(let node, let period) = event.fault {
                        await stutter(node, period, event.durationMilliseconds)
                    } else {
                        try? await cluster.clients.sleep(for: .milliseconds(event.durationMilliseconds))
                    }
                    clock.note("ends: \(event.fault)")
                    end(event.fault)
                    if event.fault.affectsCommunication { cluster.endFault() }
                }
            }
        }
    }

    /// Clears any effects that overlapping faults have left behind.
    package func heal() {
        clock.note("everything heals")
        cluster.world.network.healAll()
        for (node, a) in machines.enumerated() {
            a.resume()
            a.disk.faults = DiskFaults()
            changeClock(node) { $0.drift(partsPerMillion: 0) }
            for b in machines { cluster.world.network.setLink(from: a, to: b, LinkBehavior()) }
        }
        cluster.unreliability.probability = 0
    }

    private var machines: [SimulatedMachine] { cluster.nodes.map(\.machine) }

    private func begin(_ fault: Fault) {
        switch fault {
        case .powerLoss(let nodes): for node in nodes { supervisor.hold(node) { $0.crash() } }
        case .kill(let node): supervisor.hold(node) { $0.kill() }
        case .stop(let node): supervisor.hold(node) { stop($0) }
        case .release(let node, let formats):
            supervisor.hold(node) { stop($0) }
            cluster.nodes[node].configuration.formats = formats
        case .pause(let node), .stutter(let node, _): machines[node].suspend()
        case .distance, .packetLoss, .narrowLine, .hungDisk: set(fault, isActive: true)
        case .split(let nodes): split(nodes)
        case .oneWay(let source, let target): cluster.world.network.cut(from: machines[source], to: machines[target])
        case .flapping(let node, _): split([node])
        case .breakingConnections(let nodes, let probability):
            for node in nodes { setLinks(of: node) { $0.resetProbability = probability } }
        case .slowLink(let a, let b, let milliseconds):
            setLink(a, b) { $0.latency.maximum = .milliseconds(milliseconds) }
        case .unreliableMessages(let probability): cluster.unreliability.probability = probability
        case .clockJump(let node, let milliseconds):
            changeClock(node) { $0.jump(byMicroseconds: Int64(milliseconds) * 1_000) }
        case .clockDrift(let node, let partsPerMillion):
            changeClock(node) { $0.drift(partsPerMillion: Int64(partsPerMillion)) }
        case .slowDisk(let node, let milliseconds):
            machines[node].disk.faults.latency = SimulatedLatency(
                minimum: .microseconds(20), maximum: .milliseconds(2), slowProbability: 0.2,
                slowDuration: .milliseconds(milliseconds))
        case .failingDisk(let node, let probability): machines[node].disk.faults.failureProbability = probability
        case .fullDisk(let node): machines[node].disk.faults.capacityByteCount = 0
        case .corruption(let node, let seed):
            supervisor.hold(node) { $0.kill() }
            for message in machines[node].disk.corruptFiles(seed) { clock.note("\(machines[node].name): \(message)") }
        case .objectStore(let fault): fault.set(isActive: true, in: &cluster.world.objects.faults)
        case .flush(let node): cluster.nodes[node].flushAndCompact(tables: [])
        case .compact(let node): cluster.nodes[node].flushAndCompact(tables: tables)
        }
    }

    private func end(_ fault: Fault) {
        switch fault {
        case .powerLoss(let nodes): for node in nodes { supervisor.release(node) }
        case .kill(let node), .stop(let node), .release(let node, _), .corruption(let node, _): supervisor.release(node)
        case .pause(let node), .stutter(let node, _): machines[node].resume()
        case .distance, .packetLoss, .narrowLine, .hungDisk: set(fault, isActive: false)
        case .split(let nodes): heal(nodes)
        case .oneWay(let source, let target): cluster.world.network.heal(from: machines[source], to: machines[target])
        case .flapping(let node, _): heal([node])
        case .breakingConnections(let nodes, _): for node in nodes { setLinks(of: node) { $0.resetProbability = 0 } }
        case .slowLink(let a, let b, _): setLink(a, b) { $0.latency = LinkBehavior().latency }
        case .unreliableMessages: cluster.unreliability.probability = 0
        case .clockJump(let node, let milliseconds):
            changeClock(node) { $0.jump(byMicroseconds: Int64(-milliseconds) * 1_000) }
        case .clockDrift(let node, _): changeClock(node) { $0.drift(partsPerMillion: 0) }
        case .slowDisk(let node, _): machines[node].disk.faults.latency = DiskFaults().latency
        case .failingDisk(let node, _):
            machines[node].disk.faults.failureProbability = 0
            restart(node)
        case .fullDisk(let node):
            machines[node].disk.faults.capacityByteCount = cluster.nodes[node].diskByteCount
            restart(node)
        case .objectStore(let fault): fault.set(isActive: false, in: &cluster.world.objects.faults)
        case .flush, .compact: break
        }
    }

    /// Starts or ends a fault that only slows things down.
    private func set(_ fault: Fault, isActive: Bool) {
        switch fault {
        case .distance(let nodes, let milliseconds):
            let (normal, added): (SimulatedLatency, Duration) = (
                LinkBehavior().latency, .milliseconds(isActive ? milliseconds : 0)
            )
            changeLinks(of: nodes) { link, _ in
                (link.latency.minimum, link.latency.maximum) = (normal.minimum + added, normal.maximum + added)
            }
        case .packetLoss(let node):
            setLinks(of: node) {
                ($0.latency.slowProbability, $0.latency.slowDuration) = (isActive ? 0.05 : 0, .milliseconds(200))
            }
        case .narrowLine(let nodes, let rate):
            let lines: [SimulatedLine] = [SimulatedLine(bytesPerSecond: rate), SimulatedLine(bytesPerSecond: rate)]
            changeLinks(of: nodes) { link, isOutward in link.line = isActive ? lines[isOutward ? 0 : 1] : nil }
        case .hungDisk(let node): machines[node].disk.faults.isHung = isActive
        default: break
        }
    }

    private func stutter(_ node: Int, _ period: Int, _ duration: Int) async {
        for _ in 0..<max(1, duration / period) {
            machines[node].suspend()
            await cluster.clients.pause(for: .milliseconds(period * 3 / 4))
            machines[node].resume()
            await cluster.clients.pause(for: .milliseconds(period - period * 3 / 4))
        }
    }

    /// Changes both directions of the links between some nodes and the rest.
    private func changeLinks(of nodes: [Int], _ change: (inout LinkBehavior, _ isOutward: Bool) -> Void) {
        for node in nodes {
            for other in machines.indices where !nodes.contains(other) {
                cluster.world.network.changeLink(from: machines[node], to: machines[other]) { change(&$0, true) }
                cluster.world.network.changeLink(from: machines[other], to: machines[node]) { change(&$0, false) }
            }
        }
    }

    /// A node whose disk has failed rejects writes until an operator restarts it.
    private func restart(_ node: Int) {
        supervisor.hold(node) { $0.kill() }
        supervisor.release(node)
    }

    /// Stops the node in the background, because a stop that is interrupted by a crash never returns.
    private func stop(_ node: SimulatedNode) {
        guard node.isUp else { return node.kill() }
        cluster.clients.host.background.run("stop a node", on: cluster.clients.host.loops[0]) { await node.stop() }
    }

    private func flap(_ node: Int, _ period: Int, _ duration: Int) async {
        var remainingMilliseconds: Int = duration
        var isSplit = true
        while remainingMilliseconds > 0 {
            try? await cluster.clients.sleep(for: .milliseconds(min(remainingMilliseconds, period)))
            remainingMilliseconds -= period
            isSplit.toggle()
            if isSplit { split([node]) } else { heal([node]) }
        }
    }

    private func changeClock(_ node: Int, _ change: (SimulatedTime) -> Void) {
        noteClock(of: node)
        change(machines[node].time)
        noteClock(of: node)
    }

    private func noteClock(of node: Int) {
        clocks[node].note(machines[node].time.wallMicroseconds, at: cluster.world.nowNanoseconds)
    }

    private func split(_ nodes: [Int]) {
        let others: [SimulatedMachine] = machines.indices.filter { !nodes.contains($0) }.map { machines[$0] }
        cluster.world.network.split(nodes.map { machines[$0] }, from: others)
    }

    private func heal(_ nodes: [Int]) {
        for node in nodes {
            for other in machines.indices where !nodes.contains(other) {
                cluster.world.network.heal(from: machines[node], to: machines[other])
                cluster.world.network.heal(from: machines[other], to: machines[node])
            }
        }
    }

    private func setLinks(of node: Int, _ change: (inout LinkBehavior) -> Void) {
        for other in machines.indices where other != node { setLink(node, other, change) }
    }

    private func setLink(_ a: Int, _ b: Int, _ change: (inout LinkBehavior) -> Void) {
        cluster.world.network.changeLink(from: machines[a], to: machines[b], change)
        cluster.world.network.changeLink(from: machines[b], to: machines[a], change)
    }
}
