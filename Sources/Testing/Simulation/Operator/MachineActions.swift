import CQL
import Cluster
import DataModel
import Driver
import Environment
import NodeCore
import Primitives
import SimulatedHost

/// The operator's scenarios with whole machines: disk images, lost joining nodes, and disks of limited size.
struct MachineActions {
    let site: OperatorSite
    private var console: OperatorConsole { site.console }
    private var cluster: SimulatedCluster { site.cluster }

    /// Starts a copy of a running node's disk on another machine, which must refuse to start.
    func clone() async throws {
        let original: Int = site.generator.pick(cluster.present)
        try site.addNode(in: site.nodeDatacenters[original], [("rack", cluster.nodes[original].configuration[.rack])])
        let index: Int = site.nodeDatacenters.count - 1
        cluster.removeMember(index)
        console.note("node\(index + 1) starts from an image of node\(original + 1)")
        cluster.nodes[index].machine.disk.restore(cluster.nodes[original].machine.disk.image())
        var outcome: String = "it has started"
        do { try await cluster.nodes[index].restart() } catch { outcome = "\(error)" }
        cluster.nodes[index].kill()
        if outcome.contains("already running") { return }
        throw OperatorFailure(
            violation: Violation(
                .clusterRecovers, subject: "node\(index + 1)", reason: "the copy was not refused: \(outcome)",
                history: []))
    }

    /// Takes an image of a running node, and returns to it after more writes and, at times, a purge or a ring change.
    func restoreOldImage() async throws {
        guard site.survivesLoss(of: 1) else { return site.skip("there is one replica") }
        let node: Int = site.generator.pick(cluster.present)
        let disk: SimulatedDisk = cluster.nodes[node].machine.disk
        console.note("take an image of node\(node + 1)")
        let image: DiskImage = disk.image()
        try await site.letReplicaFallBehind(holdingHints: false)
        switch site.generator.below(3) {
        case 0: try await RingActions(site: site).join()
        case 1: try await SchemaActions(site: site).truncate()
        default:
            try await site.repair()
            try await site.compact()
        }
        try await console.waitForStableRing()
        try await site.prepareForLoss()
        for _ in 0..<8 { await site.traffic.ledger.insert(.all, at: node, site.client) }
        await console.sleep(milliseconds: 3_000)
        site.traffic.ledger.allowLossOfUnreplicatedRows()
        try await site.whileDown([node]) {
            disk.restore(image)
            // No write that the node has acknowledged may still be waiting for its quorum when the node heals.
            await console.sleep(milliseconds: OperatorConsole.drainMilliseconds)
        }
        try await console.waitForStableRing()
        try await console.underFaults { _ = await site.traffic.ledger.scan(.one, at: node, site.client) }
        try await site.waitForHealing()
    }

    /// Restores all nodes from images with schema changes between them, and starts them slowly, often the oldest first.
    func restoreCluster() async throws {
        site.traffic.expectRecovery()
        try await site.traffic.paused {
            // Every image must have the writes that its node has acknowledged.
            await console.sleep(milliseconds: OperatorConsole.drainMilliseconds)
            try await console.command(.work, "/flush")
            var images: [(node: Int, image: DiskImage)] = []
            var schemaVersion: UUID?
            for node in cluster.present.shuffled(using: &site.generator) {
                try await console.execute("ALTER TABLE ledger WITH comment = '\(site.generator.next())'")
                await console.sleep(milliseconds: site.generator.below(2_000))
                images.append((node, cluster.nodes[node].machine.disk.image()))
                schemaVersion = cluster.nodes[node].running?.services.metadata.current?.schema.version
            }
            for (node, _) in images { site.supervisor.hold(node) { $0.kill() } }
            if site.generator.oneIn(2) { images.shuffle(using: &site.generator) }
            for (node, image) in images {
                console.note("node\(node + 1) starts from its image")
                cluster.nodes[node].machine.disk.restore(image)
                // Like a new address, a new name makes the node change the metadata by itself.
                try cluster.nodes[node].configuration.set("node_name", "restored-\(site.generator.next())")
                site.supervisor.release(node)
                await console.sleep(milliseconds: site.generator.below(20_000))
            }
            try await console.wait(until: "all nodes have the schema of the latest image") {
                let behind: [Int] = cluster.present.filter {
                    cluster.nodes[$0].running?.services.metadata.current?.schema.version != schemaVersion
                }
                return behind.isEmpty ? nil : "not \(OperatorConsole.names(behind))"
            }
            try await site.waitForHealing()
        }
    }

    /// Kills a node while it joins. It stays away, returns after its rollback, or gives way to the replacement of a member.
    func loseJoiner() async throws {
        site.traffic.expectRecovery()
        try await site.prepareForLoss()
        let witness: Int = console.someNode()
        let joiner: Int = try site.startNode(in: site.generator.pick(site.datacenters), bootstraps: true)
        func isJoining() -> Bool { cluster.nodes[witness].running?.isRingChanging == true }
        while !isJoining(), !cluster.nodes[joiner].isUp { await console.sleep(milliseconds: 5) }
        await console.sleep(milliseconds: site.generator.below(8 << site.generator.below(7)))
        console.note("node\(joiner + 1) is lost")
        site.retire(joiner)
        await console.sleep(milliseconds: 2_000)
        // A proposal of its last step may be accepted already, and any later one then decides it.
        try await console.execute("ALTER TABLE ledger WITH comment = '\(joiner)'", isNoted: false)
        guard isJoining() else { return cluster.addMember(joiner) }
        if site.survivesLoss(of: 1), site.generator.oneIn(3) {
            return try await RingActions(site: site).replace(site.pickNodes(1))
        }
        try await site.traffic.paused { try await console.waitForStableRing() }
        await console.sleep(milliseconds: 2_000)
        if site.generator.oneIn(3) { return }
        console.note("node\(joiner + 1) returns")
        try await console.underFaults { cluster.addMember(joiner) }
    }

    /// Replaces a node on a disk that has no room for a second copy of its data.
    func replaceOnEqualDisk() async throws {
        guard site.survivesLoss(of: 1) else { return site.skip("there is one replica") }
        try await site.prepareForLoss()
        try await console.execute("CREATE TABLE IF NOT EXISTS ballast (id int PRIMARY KEY, v blob)")
        try await site.traffic.paused {
            for id in 0..<256 {
                let value: String = site.generator.bytes(8_192).map { String(Int($0) + 256, radix: 16).dropFirst() }
                    .joined()
                _ = try await console.read("INSERT INTO sim.ballast (id, v) VALUES (\(id), 0x\(value))", .all)
            }
            try await console.command(.work, "/flush")
            let dead: Int = site.generator.pick(cluster.present)
            let successor: SimulatedNode = cluster.nodes[site.nodeDatacenters.count]
            successor.diskByteCount = cluster.nodes[dead].machine.disk.usedByteCount * 100 / 85
            console.note("the next disk has \(successor.diskByteCount ?? 0) bytes")
            try await RingActions(site: site).replace([dead], copiesLog: false)
            try await console.waitForStableRing()
            successor.diskByteCount = nil
        }
        try await console.execute("DROP TABLE IF EXISTS ballast")
    }
}
