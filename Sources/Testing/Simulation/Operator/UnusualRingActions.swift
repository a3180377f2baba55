import AdminProtocol
import DataModel
import NodeCore
import Primitives

/// Ring changes that the operator aborts, and those that skip streaming.
struct UnusualRingActions {
    let site: OperatorSite

    private var console: OperatorConsole { site.console }
    private var ring: RingActions { RingActions(site: site) }

    /// Starts a move, a decommission or a removal and aborts it at a random moment, which may be too late.
    func abort() async throws {
        site.traffic.expectRecovery()
        let variant: Int = site.generator.below(site.survivesLoss(of: 1) ? 3 : 2)
        if variant > 0 { try await ring.makeNodeRemovable() }
        let node: Int = site.generator.pick(variant > 0 ? ring.removableNodes() : site.cluster.present)
        guard let id = site.cluster.nodes[node].running?.hostID else { return site.skip("the node is down") }
        site.hasMovedRanges = true
        switch variant {
        case 0:
            let tokens: [(String, String)] = (0..<4).map { _ in ("token", "\(Int64(bitPattern: site.generator.next()))")
            }
            let isQueued: Bool = !ring.resizableDatacenters.isEmpty && site.generator.oneIn(2)
            try await abort("/ring/move", tokens, at: node, of: (node, id), behindReplication: isQueued)
        case 1: try await abort("/ring/decommission", [], at: node, of: (node, id))
        default:
            try await site.prepareForLoss()
            try await site.whileDown([node]) {
                try await site.idle(milliseconds: 20_000)
                try await abort("/ring/removenode", [("node", "\(id)")], at: console.someNode(), of: (node, id))
            }
        }
        try await site.waitForHealing()
        // Rebuild, as the manual prescribes. Until then the successors retain the ranges that they took over, and
        // reject a cleanup.
        if variant == 2, !ring.hasLeft(id) { try await console.command(.work, "/ring/rebuild") }
    }

    private func abort(
        _ path: String, _ parameters: [(String, String)], at coordinator: Int, of subject: (node: Int, id: UUID),
        behindReplication: Bool = false
    ) async throws {
        try await console.underFaults {
            if behindReplication { try await ring.changeOneFactor() }
            console.note("\(path) for node\(subject.node + 1): \(await ring.begin(path, parameters, at: coordinator))")
            if site.generator.oneIn(2) {
                // A random moment seldom lies between the first handover and the end.
                for _ in 0..<3_000 where site.cluster.nodes[coordinator].running?.hasHandedOver == false {
                    await console.sleep(milliseconds: 1)
                }
            } else {
                await console.sleep(milliseconds: site.generator.below(8 << site.generator.below(8)))
            }
            console.note("abort: \(await ring.begin("/ring/abort", [("node", "\(subject.id)")], at: coordinator))")
        }
        // A command with an unknown outcome may still be in flight.
        await console.sleep(milliseconds: OperatorConsole.drainMilliseconds)
        try await console.wait(until: "the change ends") {
            // Only its coordinator knows of a change that is waiting to start.
            let isCoordinating: Bool = coordinator == subject.node && !ring.hasLeft(subject.id)
            for node in site.cluster.present where node != subject.node || isCoordinating {
                if let change = try await console.ringChanges(at: node).first { return "\(change)" }
            }
            return nil
        }
        guard ring.hasLeft(subject.id) else { return }
        console.note("node\(subject.node + 1) has left")
        site.retire(subject.node)
    }

    /// Assassinates a node, or joins one with `auto_bootstrap: false` and rebuilds it.
    ///
    /// Consistency levels do not hold meanwhile, so clients are paused. Afterward, no row may be missing.
    func skipStreaming() async throws {
        site.traffic.expectRecovery()
        let assassinates: Bool = site.survivesLoss(of: 1) && site.generator.oneIn(2)
        // A sole replica that joins without its changes expires all positions.
        if site.replicaCount == 1, site.traffic.workloads.contains(where: { $0 is ChangeWorkload }) { return }
        if assassinates {
            try await ring.makeNodeRemovable()
            try await site.prepareForLoss()
        }
        try await site.traffic.paused {
            if assassinates { try await assassinate() } else { try await joinAndRebuild() }
            try await site.waitForHealing()
        }
    }

    private func assassinate() async throws {
        for id in ring.destroy([site.generator.pick(ring.removableNodes())]) {
            console.note("assassinate \(id)")
            let skipped = SkippedReplicas(removing: id)
            try await console.underFaults(seconds: RingActions.removalSeconds) {
                try await console.wait(until: "assassinate ends") {
                    if ring.hasLeft(id) { return nil }
                    let coordinator: Int = console.someNode()
                    guard let process = site.cluster.nodes[coordinator].running else { return "no node is up" }
                    skipped.watch(process)
                    return await ring.begin("/ring/assassinate", [("node", "\(id)")], at: coordinator)
                }
            }
            guard skipped.includeQuorum else { continue }
            console.note("the coordinator saw a quorum of some range as down")
            site.traffic.noteQuorumLoss()
        }
    }

    private func joinAndRebuild() async throws {
        let node: Int = try site.startNode(in: site.generator.pick(site.datacenters), bootstraps: false)
        try await console.waitForStableRing()
        try await console.underFaults {
            console.note("/ring/rebuild on node\(node + 1)")
            // The former owners keep the ranges if a replica is down.
            try await console.wait(until: "the rebuild reaches all replicas") {
                let warning: JSONValue = try await console.request(.work, "/ring/rebuild", at: node)["warning"]
                return warning == .null ? nil : warning.plainText
            }
        }
    }
}
