import AdminProtocol
import NodeCore
import Primitives

/// The operator's actions that change many nodes in one plan.
struct PlanActions {
    let site: OperatorSite

    private var console: OperatorConsole { site.console }
    private var ring: RingActions { RingActions(site: site) }

    /// Adds several nodes at about the same time, perhaps beside a decommission or an aborted move, and then
    /// decommissions several.
    func resize() async throws {
        site.traffic.expectRecovery()
        let (variant, datacenter): (Int, String) = (site.generator.below(3), site.generator.pick(site.datacenters))
        let leaving: [Int] = variant == 0 ? pickRemovable(1) : []
        let mover: Int = console.someNode()
        try await console.underFaults {
            for _ in 0..<(2 + site.generator.below(3)) {
                try site.startNode(
                    in: site.generator.oneIn(4) ? site.generator.pick(site.datacenters) : datacenter, bootstraps: true)
                await pause()
            }
            if variant == 1 { await moveAndAbort(mover) }
            if !leaving.isEmpty { try await ring.decommission(leaving) }
        }
        // A command with an unknown outcome may still be in flight.
        await console.sleep(milliseconds: OperatorConsole.drainMilliseconds)
        try await console.waitForStableRing()
        let surplus: [Int] = pickRemovable(site.generator.below(4))
        if !surplus.isEmpty { try await console.underFaults { try await ring.decommission(surplus) } }
    }

    /// Makes the ring uneven by a move, and evens it out.
    func rebalance() async throws {
        site.traffic.expectRecovery()
        try await ring.makeNodeRemovable()
        site.hasMovedRanges = true
        console.note("move: \(await ring.begin("/ring/move", randomTokens(), at: console.someNode()))")
        await console.sleep(milliseconds: OperatorConsole.drainMilliseconds)
        try await console.waitForStableRing()
        try await console.underFaults {
            console.note("rebalance: \(await ring.begin("/ring/rebalance", [], at: console.someNode()))")
            await pause()
            guard site.generator.oneIn(3) else { return }
            console.note("abort: \(await ring.begin("/ring/rebalance", [("abort", "true")], at: console.someNode()))")
        }
        await console.sleep(milliseconds: OperatorConsole.drainMilliseconds)
    }

    private func moveAndAbort(_ node: Int) async {
        guard let id = site.cluster.nodes[node].running?.hostID else { return }
        console.note("move node\(node + 1): \(await ring.begin("/ring/move", randomTokens(), at: node))")
        await pause()
        console.note("abort: \(await ring.begin("/ring/abort", [("node", "\(id)")], at: node))")
    }

    private func pickRemovable(_ limit: Int) -> [Int] {
        var chosen: [Int] = []
        while chosen.count < limit, case let others = ring.removableNodes(besides: chosen), !others.isEmpty {
            chosen.append(site.generator.pick(others))
        }
        return chosen
    }

    private func randomTokens() -> [(String, String)] {
        (0..<4).map { _ in ("token", "\(Int64(bitPattern: site.generator.next()))") }
    }

    private func pause() async { await console.sleep(milliseconds: site.generator.below(8 << site.generator.below(8))) }
}
