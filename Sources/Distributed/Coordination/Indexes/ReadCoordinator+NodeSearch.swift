package import Cluster
package import DataModel
import Environment
import Primitives
package import Storage

/// Index searches across several token ranges, each with its own replicas.
///
/// A search costs about the same regardless of the size of the range. Each node is therefore queried once for all of
/// its data, using as few nodes as meet the consistency level in every range.
extension ReadCoordinator {
    /// - Returns: the union of the responses, which has gaps unless it is complete. Nil if too few nodes responded: the
    ///   caller can then search the ranges one by one.
    package func searchEachNode(
        _ whole: IndexSearchRequest, _ plans: [ReplicaPlan], _ level: Consistency, timeoutMilliseconds: UInt32,
        rows: MatchCollector? = nil, trace: RequestTrace? = nil
    ) async -> IndexResponse? {
        guard let first = plans.first, let nodes = fewestNodes(for: plans, level) else { return nil }
        let placement: UInt64 = first.placement
        var shared: IndexSearchRequest = whole
        // The memory of the row sets must not grow with the cluster.
        if shared.command.combination.goal == .numbers { shared.command.placeLimit /= max(1, nodes.count / 3) }
        let request: IndexSearchRequest = shared
        let collector = NodeResponseCollector(plans, level, view)
        collector.rows = rows
        rows?.begin(asking: nodes.filter { $0 == view.local } + nodes.filter { $0 != view.local }, of: plans)
        collector.send = { [unowned self, unowned collector] in
            search($0, rows?.request(request, for: $0) ?? request, collector, placement, timeoutMilliseconds, trace)
        }
        collector.query(nodes)
        let read = LongRead(view, host.time)
        defer { read.end() }
        let speculation = SpareTimer(on: loop) {
            let (spares, isForLaggard): ([NodeID], Bool) = collector.spares()
            if spares.isEmpty { return true }
            guard isForLaggard || read.elapsedNanoseconds >= ReadCoordinator.lateNanoseconds,
                read.admitsSpare(share: Double(spares.count) / Double(nodes.count), isForLaggard: isForLaggard)
            else { return false }
            collector.query(spares)
            return true
        }
        defer { speculation.cancel() }
        let timer: any LoopTimer = loop.schedule(after: .milliseconds(Int64(timeoutMilliseconds))) {
            collector.finish(false)
        }
        defer { timer.cancel() }
        return await collector.wait() ? collector.response : nil
    }

    private func search(
        _ id: NodeID, _ request: IndexSearchRequest, _ collector: NodeResponseCollector, _ placement: UInt64,
        _ timeoutMilliseconds: UInt32, _ trace: RequestTrace?
    ) {
        guard collector.end == nil else { return }
        guard id != view.local else {
            let node: NodeReplica = self.node
            host.background.run("search an index", on: loop) {
                do {
                    collector.add(try await node.answer(request, trace, within: timeoutMilliseconds), from: id)
                } catch { collector.fail(id) }
            }
            return
        }
        trace?.add("searching the index of \(view.messages.traceText(of: id))")
        let link: PeerLink = view.messages.link(to: id, lane: .bulk)
        let outcome: SendOutcome = link.begin(
            .findPlaces, for: collector, tag: 0, timeoutMilliseconds: timeoutMilliseconds, placement: placement,
            trace: trace)
        guard outcome == .ready else { return collector.fail(id) }
        request.write(to: &link.output)
        link.end()
    }

    /// Narrows candidates to those that are not avoided, in the local datacenter, and without lag, as long as one remains.
    private func preferred(_ candidates: UInt64, of plan: ReplicaPlan, _ rule: ConsistencyRequirement) -> UInt64 {
        let ranking: ReplicaRanking = view.ranking(plan.alive(view.liveness), of: plan, for: rule.first)
        return [~ranking.avoided, plan.readRule(.localOne).members, ranking.healthy].reduce(candidates) {
            $0 & $1 == 0 ? $0 : $0 & $1
        }
    }

    /// Returns a small set of live nodes that meets the consistency level in every range, preferring this node. Returns
    /// nil if too few nodes are up.
    func fewestNodes(for plans: [ReplicaPlan], _ level: Consistency) -> [NodeID]? {
        var seen: Set<ObjectIdentifier> = []
        let plans: [ReplicaPlan] = plans.filter { seen.insert(ObjectIdentifier($0)).inserted }
        // For each plan, the positions that are chosen and those that it prefers next. For each node, its plans and how many prefer it.
        var parts = [(chosen: UInt64, preferred: UInt64)](repeating: (0, 0), count: plans.count)
        var (indexes, counts): ([NodeID: [Int]], [NodeID: Int]) = ([:], [:])
        func update(_ index: Int) {
            let (plan, rule): (ReplicaPlan, ConsistencyRequirement) = (plans[index], plans[index].readRule(level))
            let chosen: UInt64 = parts[index].chosen
            let short: UInt64 = ([rule.first] + rule.others).reduce(0) { $1.isMet(by: chosen) ? $0 : $0 | $1.members }
            let left: UInt64 = plan.alive(view.liveness) & short & ~chosen
            for position in Positions(parts[index].preferred) { counts[plan.set.node(at: position), default: 0] -= 1 }
            parts[index].preferred = short == 0 ? 0 : preferred(left, of: plan, rule)
            for position in Positions(parts[index].preferred) { counts[plan.set.node(at: position), default: 0] += 1 }
        }
        for (index, plan) in plans.enumerated() {
            for position in Positions(plan.readRule(level).members) {
                indexes[plan.set.node(at: position), default: []].append(index)
            }
            update(index)
        }
        // Break ties by node ID, so that the choice is deterministic.
        func isBetter(_ left: (key: NodeID, value: Int), _ right: (key: NodeID, value: Int)) -> Bool {
            if left.value != right.value { return left.value > right.value }
            return left.key == view.local || (right.key != view.local && left.key < right.key)
        }
        var nodes: [NodeID] = []
        while let (node, count) = counts.min(by: isBetter), count > 0 {
            nodes.append(node)
            for index in indexes[node] ?? [] {
                parts[index].chosen |= plans[index].set.position(of: node).map { 1 << UInt64($0) } ?? 0
                update(index)
            }
            counts[node] = nil
        }
        return zip(plans, parts).allSatisfy { $0.readRule(level).isMet(by: $1.chosen) } ? nodes : nil
    }
}

/// Collects search responses until every range meets the consistency level, or one of them no longer can.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
private final class NodeResponseCollector: Awaited<Bool>, ReplyReceiver, @unchecked Sendable {
    private let parts: [(plan: ReplicaPlan, rule: ConsistencyRequirement)]
    private let view: ClusterView
    private var queried: Set<NodeID> = []
    private var answered: Set<NodeID> = []
    private var failedNodes: Set<NodeID> = []
    private var responses: [IndexResponse] = []
    var rows: MatchCollector?
    var send: (NodeID) -> Void = { _ in }

    init(_ plans: [ReplicaPlan], _ level: Consistency, _ view: ClusterView) {
        var seen: Set<ObjectIdentifier> = []
        parts = plans.filter { seen.insert(ObjectIdentifier($0)).inserted }.map { ($0, $0.readRule(level)) }
        self.view = view
    }

    /// Returns the other live replicas of the ranges that still lack responses, and whether those wait for a node that
    /// is far behind.
    func spares() -> (nodes: [NodeID], isForLaggard: Bool) {
        var (spares, isForLaggard): ([NodeID], Bool) = ([], false)
        let silent: Set<NodeID> = queried.subtracting(answered)
        for (plan, rule) in parts where end == nil && !isMet(plan, rule, by: answered) {
            let alive: UInt64 = plan.alive(view.liveness) & rule.members
            let ranking: ReplicaRanking = view.ranking(alive, of: plan)
            let awaited: UInt64 = positions(of: silent, in: plan)
            for position in Positions(alive & ~positions(of: queried, in: plan)) {
                if ranking.isFarBehind(awaited, spare: position) { isForLaggard = true }
                if !spares.contains(plan.set.node(at: position)) { spares.append(plan.set.node(at: position)) }
            }
        }
        return (spares, isForLaggard)
    }

    func query(_ nodes: [NodeID]) {
        queried.formUnion(nodes)
        for node in nodes { send(node) }
    }

    func waitingOperation(_ tag: UInt64) -> WaitingOperation? { end == nil ? .read : nil }

    func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {
        do throws(DecodingError) {
            add(try SearchAnswer(decoding: body), from: node)
        } catch { fail(node) }
    }

    func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {
        switch failure {
        case .timedOut, .refused(_, TransportFailure.stalePlacement, _): fail(node, isReplaceable: false)
        default: fail(node)
        }
    }

    func add(_ answer: SearchAnswer, from node: NodeID) {
        guard end == nil else { return }
        let response: IndexResponse = answer.response
        rows?.add(answer, from: node)
        guard response != .tooMany, response != .notReady else {
            return fail(node, isReplaceable: response == .notReady)
        }
        responses.append(response)
        answered.insert(node)
        if isMet(by: answered) { finish(true) }
    }

    /// - Parameter isReplaceable: false if the other replicas would fail in the same way.
    func fail(_ node: NodeID, isReplaceable: Bool = true) {
        guard end == nil else { return }
        failedNodes.insert(node)
        var (expected, added): (Set<NodeID>, [NodeID]) = (queried.subtracting(failedNodes), [])
        for (plan, rule) in parts where isReplaceable && !isMet(plan, rule, by: expected) {
            let unasked: UInt64 =
                plan.alive(view.liveness) & rule.members
                & ~(positions(of: queried, in: plan) | positions(of: expected, in: plan))
            for position in view.ranking(unasked, of: plan).order where !isMet(plan, rule, by: expected) {
                expected.insert(plan.set.node(at: position))
                added.append(plan.set.node(at: position))
            }
        }
        if isMet(by: expected) { query(added) } else { finish(false) }
    }

    private func isMet(by nodes: Set<NodeID>) -> Bool { parts.allSatisfy { isMet($0.plan, $0.rule, by: nodes) } }

    private func isMet(_ plan: ReplicaPlan, _ rule: ConsistencyRequirement, by nodes: Set<NodeID>) -> Bool {
        rule.isMet(by: positions(of: nodes, in: plan))
    }

    private func positions(of nodes: Set<NodeID>, in plan: ReplicaPlan) -> UInt64 {
        Positions(plan.allPositions).reduce(0) { nodes.contains(plan.set.node(at: $1)) ? $0 | 1 << UInt64($1) : $0 }
    }

    var response: IndexResponse { IndexResponse(joining: responses) }
}
