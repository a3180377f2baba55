import NodeCore
import Primitives
import SimulatedHost

/// The operator's changes of replication and membership.
struct RingActions {
    let site: OperatorSite

    private var console: OperatorConsole { site.console }
    private var cluster: SimulatedCluster { site.cluster }

    private static let largestFactor = 4
    private static let datacenterNames: [String] = ["east", "west", "north", "south"]
    /// Long enough for faults to hit a change that starts only once a dead node counts as down.
    static let removalSeconds = 12

    // MARK: Replication

    /// Changes one replication factor, sometimes twice in a row, and sometimes repairs without waiting for the change.
    func changeReplication() async throws {
        guard !resizableDatacenters.isEmpty else { return site.skip("no datacenter has two nodes") }
        try await console.underFaults {
            for earlierCount in 0..<(site.generator.oneIn(3) ? 2 : 1) {
                if earlierCount > 0 { console.mayRetainRanges = true }
                try await changeOneFactor()
            }
            if site.generator.oneIn(3) {
                // A repair that overlaps the change need not cover its result.
                let wasNeeded: Bool = site.needsRepairBeforeLoss
                try await site.repair()
                site.needsRepairBeforeLoss = wasNeeded
            }
        }
    }

    var resizableDatacenters: [String] { site.datacenters.filter { site.nodes(in: $0).count > 1 } }

    func changeOneFactor() async throws {
        let datacenter: String = site.generator.pick(resizableDatacenters)
        let largest: Int = min(RingActions.largestFactor, site.nodes(in: datacenter).count)
        let factor: Int = site.generator.pick((1...largest).filter { $0 != site.factors[datacenter] })
        try await setFactor(factor, in: datacenter)
    }

    func addDatacenter() async throws {
        guard let name = RingActions.datacenterNames.first(where: { site.factors[$0] == nil }) else {
            return site.skip("there are four datacenters")
        }
        let source: String = site.generator.pick(site.datacenters)
        let bootstraps: Bool = site.generator.oneIn(2)
        let count: Int = 1 + site.generator.below(2)
        for _ in 0..<count { try site.startNode(in: name, bootstraps: bootstraps) }
        try await console.waitForStableRing()
        if site.generator.oneIn(3) { try await site.idle(milliseconds: OperatorSite.cleanupMilliseconds) }
        try await console.underFaults {
            try await setFactor(1 + site.generator.below(count), in: name)
            guard site.generator.oneIn(2) else { return }
            let parameters: [(String, String)] = site.generator.oneIn(2) ? [("datacenter", source)] : []
            try await console.command(.work, "/ring/rebuild", parameters, on: site.nodes(in: name))
        }
    }

    /// Removes a datacenter from the replication and then from the ring. A single-node datacenter may be dead by then.
    func removeDatacenter() async throws {
        let candidates: [String] = site.datacenters.filter {
            cluster.present.count - site.nodes(in: $0).count >= OperatorSite.minimumNodeCount
        }
        guard !candidates.isEmpty else { return site.skip("too few nodes would be left") }
        let name: String = site.generator.pick(candidates)
        let nodes: [Int] = site.nodes(in: name)
        guard nodes.count == 1, site.survivesLoss(of: 1), site.generator.oneIn(2) else {
            return try await console.underFaults {
                try await setFactor(nil, in: name)
                try await decommission(nodes)
            }
        }
        try await site.prepareForLoss()
        let ids: [UUID] = destroy(nodes)
        try await console.underFaults(seconds: RingActions.removalSeconds) {
            try await setFactor(nil, in: name)
            for id in ids { try await removeNode(id) }
        }
    }

    private func setFactor(_ factor: Int?, in datacenter: String) async throws {
        if factor ?? 0 < site.factors[datacenter] ?? 0 { site.needsRepairBeforeLoss = true }
        site.factors[datacenter] = factor
        site.hasMovedRanges = true
        try await console.execute("ALTER KEYSPACE sim WITH replication = \(site.replication)")
    }

    // MARK: Joining and leaving nodes

    func join() async throws {
        try await console.underFaults {
            for _ in 0..<(site.generator.oneIn(3) ? 2 : 1) {
                try site.startNode(in: site.generator.pick(site.datacenters), bootstraps: true)
            }
        }
    }

    /// Joins a node without streaming, and decommissions it after its peers have had time to clean up.
    ///
    /// Reads have no guarantees while the node owns tokens, so clients are paused. Afterward, no row may be missing.
    func joinWithoutData() async throws {
        site.traffic.expectRecovery()
        try await site.traffic.paused {
            let node: Int = try site.startNode(in: site.generator.pick(site.datacenters), bootstraps: false)
            try await console.waitForStableRing()
            await console.sleep(milliseconds: OperatorSite.cleanupMilliseconds)
            try await site.compact()
            try await console.underFaults { try await decommission([node]) }
            try await console.waitForStableRing()
            if site.replicaCount == 1 { site.traffic.noteQuorumLoss() }
        }
    }

    /// Decommissions one node, or two concurrently. If no node can be spared, one joins first.
    func decommission() async throws {
        try await makeNodeRemovable()
        var leaving: [Int] = [site.generator.pick(removableNodes())]
        let others: [Int] = removableNodes(besides: leaving)
        if !others.isEmpty, site.generator.oneIn(2) { leaving.append(site.generator.pick(others)) }
        let firstID: UUID? = cluster.nodes[leaving[0]].running?.hostID
        if site.generator.oneIn(4) { try await checkThatWaitIsExplained(leaving[0]) }
        try await console.underFaults { try await decommission(leaving, firstID: firstID) }
    }

    /// Removes a dead node. With one replica, the command must be rejected, and the node returns.
    func remove() async throws {
        try await makeNodeRemovable()
        let node: Int = site.generator.pick(removableNodes())
        guard site.survivesLoss(of: 1) else { return try await checkThatRemovalIsRefused(node) }
        try await site.prepareForLoss()
        let ids: [UUID] = destroy([node])
        if let id = ids.first, site.generator.oneIn(4) { return try await forceRemoval(of: id) }
        try await console.underFaults(seconds: RingActions.removalSeconds) {
            for id in ids { try await removeNode(id) }
        }
    }

    /// A forced removal skips replicas that are down, so the only fault is a crash of its coordinator.
    private func forceRemoval(of id: UUID) async throws {
        try await site.idle(milliseconds: 20_000)
        let coordinator: Int = console.someNode()
        console.note(
            "removenode --force: \(await begin("/ring/removenode", [("node", "\(id)"), ("force", "true")], at: coordinator))"
        )
        await console.sleep(milliseconds: site.generator.below(8 << site.generator.below(8)))
        try await site.whileDown([coordinator]) { await console.sleep(milliseconds: 200) }
        try await removeNode(id)
    }

    /// Replaces one dead node, or two concurrently if every quorum survives that.
    func replace() async throws {
        guard site.survivesLoss(of: 1) else { return site.skip("there is one replica") }
        try await site.prepareForLoss()
        try await replace(site.pickNodes(site.survivesLoss(of: 2) && site.generator.oneIn(2) ? 2 : 1))
    }

    func replace(_ nodes: [Int], copiesLog: Bool = true) async throws {
        _ = destroy(nodes)
        try await console.underFaults(seconds: RingActions.removalSeconds) {
            for node in nodes {
                let bootstraps: Bool = !site.generator.oneIn(3)
                let successor: Int = try site.startNode(
                    in: site.nodeDatacenters[node], bootstraps: bootstraps, replacing: node)
                if copiesLog, node.isMultiple(of: 2) { copyCommitLog(from: node, to: successor) }
            }
        }
    }

    /// Simulates the loss of only the data disk: the successor finds the old commit log on the other disk.
    private func copyCommitLog(from dead: Int, to successor: Int) {
        console.note("node\(successor + 1) has the commit log of node\(dead + 1)")
        let disk: SimulatedDisk = cluster.nodes[dead].machine.disk
        for path in disk.files(under: "/data/commitlog") where path.hasSuffix(".log") {
            cluster.nodes[successor].machine.disk.putFile(disk.contents(of: path) ?? [], at: path)
        }
    }

    /// Loses two of three nodes right after a repair, makes the survivor the only voter, and replaces the others.
    func loseVoters() async throws {
        guard cluster.present.count == 3, site.replicaCount == 3 else {
            return site.skip("it needs three nodes that each hold all data")
        }
        try await site.traffic.paused {
            try await site.repair()
            let nodes: [Int] = site.pickNodes(2)
            let ids: [UUID] = destroy(nodes)
            try await console.command(.post, "/ring/recovervoters", ids.map { ("node", "\($0)") })
            try await console.underFaults(seconds: RingActions.removalSeconds) {
                for node in nodes {
                    try site.startNode(in: site.nodeDatacenters[node], bootstraps: true, replacing: node)
                }
            }
            try await console.waitForStableRing()
            site.traffic.noteQuorumLoss()
        }
    }

    func removableNodes(besides leaving: [Int] = []) -> [Int] {
        let staying: [Int] = cluster.present.filter { !leaving.contains($0) }
        guard staying.count > OperatorSite.minimumNodeCount else { return [] }
        return staying.filter { node in
            let datacenter: String = site.nodeDatacenters[node]
            return staying.count { site.nodeDatacenters[$0] == datacenter } > site.factors[datacenter] ?? 0
        }
    }

    func makeNodeRemovable() async throws {
        guard removableNodes().isEmpty else { return }
        try site.startNode(in: site.generator.pick(site.datacenters), bootstraps: true)
        try await console.waitForStableRing()
    }

    /// Destroys nodes with their disks, and returns their host IDs.
    func destroy(_ nodes: [Int]) -> [UUID] {
        console.note("\(OperatorConsole.names(nodes)) lost with the disk")
        let ids: [UUID] = nodes.compactMap { cluster.nodes[$0].running?.hostID }
        for node in nodes { site.retire(node) }
        return ids
    }

    /// Retries the command until it succeeds, because it is rejected while a conflicting change is running.
    ///
    /// - Parameter firstID: the host ID of the first node, if it may have left already and therefore does not restart.
    func decommission(_ nodes: [Int], firstID: UUID? = nil) async throws {
        console.note("decommission \(OperatorConsole.names(nodes))")
        site.hasMovedRanges = true
        var leaving: [(node: Int, id: UUID)] = []
        try await console.wait(until: "the leaving nodes are up") {
            leaving = nodes.compactMap { node in
                if node == nodes.first, let firstID, hasLeft(firstID) { return (node, firstID) }
                return cluster.nodes[node].running.map { (node, $0.hostID) }
            }
            return leaving.count == nodes.count ? nil : "a node is down"
        }
        try await console.wait(until: "decommission ends") {
            for (node, id) in leaving where hasLeft(id) { site.retire(node) }
            leaving.removeAll { hasLeft($0.id) }
            var waitReasons: [String] = []
            for (node, _) in leaving { waitReasons.append(await begin("/ring/decommission", [], at: node)) }
            return waitReasons.isEmpty ? nil : waitReasons.joined(separator: "; ")
        }
    }

    private func removeNode(_ id: UUID) async throws {
        console.note("removenode \(id)")
        try await console.wait(until: "removenode ends") {
            hasLeft(id) ? nil : await begin("/ring/removenode", [("node", "\(id)")], at: console.someNode())
        }
    }

    /// Starts a ring change without waiting for it, and describes the state of the node's changes.
    func begin(_ path: String, _ parameters: [(String, String)], at node: Int) async -> String {
        do {
            _ = try await console.request(.post, path, parameters + [("wait", "false")], at: node)
            return "node\(node + 1) reports \(try await console.ringChanges(at: node))"
        } catch { return "\(error)" }
    }

    /// Whether a node has left the ring, according to the peer with the newest metadata.
    func hasLeft(_ id: UUID) -> Bool {
        let others: [Node] = cluster.present.compactMap { cluster.nodes[$0].running }.filter { $0.hostID != id }
        return others.max { $0.metadataEpoch < $1.metadataEpoch }.map { !$0.owners.contains(id) } ?? false
    }

    // MARK: Checks

    /// Starts a decommission while another node is down. If it has not finished after a while, it must report why.
    private func checkThatWaitIsExplained(_ node: Int) async throws {
        try await site.traffic.paused {
            try await site.whileDown([console.someNode(avoiding: [node])]) {
                console.note("decommission node\(node + 1)")
                _ = await begin("/ring/decommission", [], at: node)
                var unexplainedCount = 0
                for _ in 0..<4 {
                    await console.sleep(milliseconds: 5_000)
                    let changes = try await console.ringChanges(at: node)
                    if changes.contains(where: { $0.waitsFor.isEmpty }) { unexplainedCount += 1 }
                }
                guard unexplainedCount == 4 else { return }
                site.violations.append(
                    Violation(
                        .operationsEnd, subject: "decommission of node\(node + 1)",
                        reason: "it waits for 20 seconds without saying for what", history: ["waits_for is empty"]))
            }
        }
    }

    private func checkThatRemovalIsRefused(_ node: Int) async throws {
        guard let id = cluster.nodes[node].running?.hostID else { return }
        try await site.whileDown([node]) {
            try await site.idle(milliseconds: 20_000)
            console.note("removenode \(id), which has the only replica")
            _ = try? await console.request(.work, "/ring/removenode", [("node", "\(id)")], at: console.someNode())
            if hasLeft(id) { site.retire(node) }
        }
    }
}
