import DataModel
import Environment
import NodeCore
import Primitives
import SimulatedHost

/// Adds, decommissions, moves, removes and replaces nodes while clients work, and aborts some of these changes.
///
/// It makes one change at a time, because no guarantee holds if two nodes are lost at once.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class RingMover: @unchecked Sendable {
    private let cluster: SimulatedCluster
    private let shape: ClusterShape
    private let clock: HistoryClock
    private var generator: SeededGenerator
    private var spares: [Int]
    private var isMoving = false
    private var hasEnded = false
    private(set) var hasAborted: Bool = false

    private static let stepMilliseconds = 100
    /// How many steps to wait for a change, which may be blocked by nodes that are down, before trying another.
    private static let timeoutStepCount = 300
    private static let minimumNodeCount = 3
    private static let tokenCount = 16

    init(
        _ cluster: SimulatedCluster, _ shape: ClusterShape, _ clock: HistoryClock, _ generator: SeededGenerator,
        spareCount: Int
    ) {
        self.cluster = cluster
        self.shape = shape
        self.clock = clock
        self.generator = generator
        self.spares = shape.spares(spareCount)
        for spare in spares { cluster.removeMember(spare) }
    }

    /// Whether the ring has settled: every joined node owns tokens, and no departed node does.
    var isSettled: Bool {
        guard hasEnded, !isMoving, let observer = mostCurrentOwner(), !observer.isRingChanging else { return false }
        retireDepartedNodes(observer)
        return observer.owners.count == cluster.present.count
    }

    /// Retires nodes that have left the ring. A decommission may start late, after the wait for it has ended.
    private func retireDepartedNodes(_ observer: Node) {
        for node in cluster.present {
            guard let id = cluster.nodes[node].running?.hostID, !observer.owners.contains(id) else { continue }
            cluster.removeMember(node)
            cluster.nodes[node].kill()
        }
    }

    func run(until isStopping: () -> Bool) async {
        while !isStopping() {
            await sleep(5 + generator.below(20))
            if isStopping() { break }
            isMoving = true
            await runRandomRingChange()
            isMoving = false
        }
        hasEnded = true
    }

    private func runRandomRingChange() async {
        if let observer = mostCurrentOwner(), !observer.isRingChanging { retireDepartedNodes(observer) }
        let leaveCandidates: [Int] = cluster.present.filter(canLeave)
        let draw: Int = generator.below(10)
        if let spare = spares.first, draw < 3, shape.survivesLoss, let node = nodeToReplace(for: spare) {
            spares.removeFirst()
            await replace(node, by: spare)
        } else if let spare = spares.first, leaveCandidates.isEmpty || draw < 6 {
            spares.removeFirst()
            await join(spare)
        } else if draw == 9 {
            await move(generator.pick(cluster.present))
        } else if !leaveCandidates.isEmpty {
            let node: Int = generator.pick(leaveCandidates)
            if shape.survivesLoss, generator.oneIn(3) { await remove(node) } else { await decommission(node) }
        }
    }

    /// Whether the node's datacenter would still have as many nodes as its replication factor without it.
    private func canLeave(_ node: Int) -> Bool {
        let present: [Int] = cluster.present
        let datacenter: String = shape.locations[node].datacenter
        let rest: Int = present.count { shape.locations[$0].datacenter == datacenter } - 1
        let replicationFactor: Int = shape.factors.first { $0.datacenter == datacenter }?.count ?? 1
        return present.count > RingMover.minimumNodeCount && rest >= replicationFactor
    }

    /// Picks a node in the spare's datacenter for the spare to replace.
    private func nodeToReplace(for spare: Int) -> Int? {
        let found: [Int] = cluster.present.filter {
            shape.locations[$0].datacenter == shape.locations[spare].datacenter
        }
        return found.isEmpty ? nil : generator.pick(found)
    }

    private func join(_ node: Int) async {
        clock.note("node\(node + 1) comes")
        cluster.addMember(node)
        for _ in 0..<RingMover.timeoutStepCount where !cluster.nodes[node].isUp { await sleep(1) }
        clock.note("node\(node + 1) has come: \(cluster.nodes[node].isUp)")
    }

    /// Decommissions a node. It resumes leaving after a kill, so it is kept down only once it has left.
    private func decommission(_ node: Int) async {
        let leaving: SimulatedNode = cluster.nodes[node]
        guard let id: UUID = leaving.running?.hostID else { return }
        clock.note("node\(node + 1) goes")
        let operation: RingCommandHandle = startOperation("decommission", at: leaving) {
            _ = try await $0.decommission()
        }
        if generator.oneIn(4) { await abortDecommission(node) }
        for step in 0..<(RingMover.timeoutStepCount * 4) {
            await sleep(1)
            guard let observer = mostCurrentOwner(besides: node) else { continue }
            if !observer.owners.contains(id) {
                // Other nodes know that it has left, so the decommission is complete.
                cluster.removeMember(node)
                leaving.kill()
                return clock.note("node\(node + 1) has gone")
            }
            // The change may start late, because it waits for nodes that still use the previous ring. After a kill it
            // may never start.
            let isOver: Bool = operation.hasEnded || step > RingMover.timeoutStepCount
            if isOver, !observer.isRingChanging, leaving.isUp { return clock.note("node\(node + 1) stays") }
        }
    }

    private func abortDecommission(_ node: Int) async {
        await sleep(generator.below(20))
        guard let other = cluster.present.first(where: { $0 != node && cluster.nodes[$0].isUp }) else { return }
        clock.note("node\(node + 1) is to stay")
        hasAborted = true
        startOperation("abort", at: cluster.nodes[other]) { _ = try await $0.abortRingChange() }
    }

    private func move(_ node: Int) async {
        let tokens: Set<Token> = Set((0..<RingMover.tokenCount).map { _ in Token(Int64(bitPattern: generator.next())) })
        clock.note("node\(node + 1) takes other tokens")
        let operation: RingCommandHandle = startOperation("move", at: cluster.nodes[node]) {
            _ = try await $0.move(to: Array(tokens))
        }
        for _ in 0..<RingMover.timeoutStepCount {
            await sleep(1)
            if operation.hasEnded, let observer = mostCurrentOwner(), !observer.isRingChanging { return }
        }
    }

    /// A node is lost together with its disk, and is removed from the ring.
    private func remove(_ node: Int) async {
        guard let id: UUID = destroy(node) else { return }
        var step = 0
        while !hasLeftRing(id) {
            // Retry, because the removal is rejected while the node counts as up or another change is in progress.
            if step % 20 == 0, let other = cluster.present.first(where: isLiveOwner) {
                startOperation("remove", at: cluster.nodes[other]) { _ = try await $0.remove(id) }
            }
            // A change that started before the node was lost may wait for it forever unless it is aborted.
            if step % 200 == 199, let other = cluster.present.first(where: isLiveOwner) {
                startOperation("abort", at: cluster.nodes[other]) { node in
                    if !node.isRemoving { _ = try await node.abortRingChange() }
                }
            }
            step += 1
            await sleep(1)
        }
        clock.note("node\(node + 1) is removed")
    }

    /// A node is lost together with its disk, and a new node replaces it.
    private func replace(_ node: Int, by spare: Int) async {
        let address: String = cluster.nodes[node].address.hostText
        guard let id: UUID = destroy(node) else { return spares.insert(spare, at: 0) }
        clock.note("node\(spare + 1) comes for it")
        do {
            try cluster.nodes[spare].configuration.set("replace_address_first_boot", address)
        } catch { return clock.note("the setting is refused: \(error)") }
        cluster.addMember(spare)
        while !hasLeftRing(id) || !cluster.nodes[spare].isUp { await sleep(1) }
        clock.note("node\(node + 1) is replaced")
    }

    private func destroy(_ node: Int) -> UUID? {
        guard let id: UUID = cluster.nodes[node].running?.hostID else { return nil }
        clock.note("node\(node + 1) dies for good")
        cluster.removeMember(node)
        cluster.nodes[node].kill()
        return id
    }

    private func isLiveOwner(_ node: Int) -> Bool {
        let found: SimulatedNode = cluster.nodes[node]
        return found.isUp && found.running.map { $0.owners.contains($0.hostID) } ?? false
    }

    private func hasLeftRing(_ id: UUID) -> Bool {
        mostCurrentOwner().map { !$0.owners.contains(id) && !$0.isRingChanging } ?? false
    }

    /// Returns the node with the newest metadata of those that consider themselves owners. A paused one may be stale.
    private func mostCurrentOwner(besides node: Int? = nil) -> Node? {
        cluster.present.filter { $0 != node }.compactMap { cluster.nodes[$0].running }
            .filter { $0.owners.contains($0.hostID) }.max { $0.metadataEpoch < $1.metadataEpoch }
    }

    /// Starts an operation on a node without waiting for it. The node may be killed or the ring may change meanwhile,
    /// so the caller checks the outcome separately.
    @discardableResult
    private func startOperation(
        _ label: StaticString, at node: SimulatedNode, _ body: @escaping @Sendable (Node) async throws -> Void
    ) -> RingCommandHandle {
        let clock: HistoryClock = self.clock
        let operation = RingCommandHandle()
        cluster.clients.host.background.run(label, on: cluster.clients.host.loops[0]) {
            do {
                try await node.perform(body)
            } catch { clock.note("\(label) at \(node.machine.name): \(error)") }
            operation.hasEnded = true
        }
        return operation
    }

    private func sleep(_ steps: Int) async {
        try? await cluster.clients.sleep(for: .milliseconds(steps * RingMover.stepMilliseconds))
    }
}

/// The handle of an operation started by `startOperation`.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
private final class RingCommandHandle: @unchecked Sendable {
    /// Whether the node has responded or terminated.
    var hasEnded = false
}
