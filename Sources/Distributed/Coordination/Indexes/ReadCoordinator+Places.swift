package import Cluster
package import DataModel
import Environment
import Primitives
package import Storage

/// Index searches.
///
/// The coordinator queries as many replicas as the consistency level requires and takes the union of their matches: at
/// least one of them has each update that met its level. The matching rows are then read normally at that level, so a
/// stale entry on one replica only costs an extra read.
extension ReadCoordinator {
    /// The delay before the spare replicas are queried too. Searches are far slower than reads, so the read latency
    /// estimate does not apply.
    static let searchPatience: Duration = .milliseconds(300)

    /// - Parameter plan: nil to search only the local data.
    /// - Throws: `CoordinationFailure`; `PlacementMoved` if the replicas and this node both know of a newer placement.
    package func places(
        _ request: PlaceRequest, _ plan: ReplicaPlan?, _ level: Consistency, timeoutMilliseconds: UInt32,
        trace: RequestTrace? = nil
    ) async throws -> IndexAnswer {
        guard let plan else { return try await node.places(request) }
        let rule: AnswerRule = plan.readRule(level)
        let alive: UInt64 = plan.alive(view.liveness) & rule.members
        if let shortage = rule.shortage(alive: alive) {
            if plan.placement < view.placementEpoch { throw PlacementMoved() }
            throw CoordinationFailure.unavailable(level, required: shortage.required, alive: shortage.alive)
        }
        let order: [Int] = scores.order(plan, alive) { view.isBetterAskedLast($0) }
        let chosen: [Int] = ReadCoordinator.choose(rule, order)
        let gather = PlaceGather(
            rule, plan, spare: order.filter { !chosen.contains($0) }, isInOrder: request.command.isInOrder)
        gather.askAnother = { [unowned self, unowned gather] position in
            self.ask(position, request, plan, gather, timeoutMilliseconds, trace)
        }
        for position in chosen { gather.ask(position) }
        let speculation: any LoopTimer = loop.schedule(after: ReadCoordinator.searchPatience) { gather.speculate() }
        defer { speculation.cancel() }
        let timer: any LoopTimer = loop.schedule(after: .milliseconds(Int64(timeoutMilliseconds))) {
            gather.finish(.timedOut)
        }
        defer { timer.cancel() }
        let end: PageEnd = await gather.wait()
        for position in gather.unready {
            trace?.add("The index is not ready on \(view.messages.traceText(of: plan.set.node(at: position)))")
        }
        switch end {
        case .met: return gather.answer
        case .failed where gather.isStale:
            guard await hasMoved(since: plan.placement, within: timeoutMilliseconds / 2) else { fallthrough }
            throw PlacementMoved()
        case .timedOut,
            .failed where gather.failures.isSilence:
            throw CoordinationFailure.readTimedOut(
                level, received: gather.answered.nonzeroBitCount, required: rule.needed, hasData: false)
        case .failed:
            throw CoordinationFailure.readFailed(
                level, received: gather.answered.nonzeroBitCount, required: rule.needed, hasData: false,
                failures: gather.failures)
        }
    }

    private func ask(
        _ position: Int, _ request: PlaceRequest, _ plan: ReplicaPlan, _ gather: PlaceGather,
        _ timeoutMilliseconds: UInt32, _ trace: RequestTrace?
    ) {
        let target: NodeID = plan.set.node(at: position)
        guard target != view.local else {
            let node: NodeReplica = self.node
            host.background.run("search an index", on: loop) {
                do {
                    gather.answer(position, try await node.places(request))
                } catch {
                    gather.fail(position, ReplicaError.reason(error))
                }
            }
            return
        }
        trace?.add("searching the index of \(view.messages.traceText(of: target))")
        let link: PeerLink = view.messages.link(to: target, lane: .bulk)
        let outcome: SendOutcome = link.begin(
            .findPlaces, for: gather, tag: UInt64(position), timeoutMilliseconds: timeoutMilliseconds,
            placement: plan.placement, trace: trace)
        guard outcome == .ready else {
            loop.execute { gather.fail(position, .nodeDown) }
            return
        }
        request.write(to: &link.output)
        link.end()
    }
}
