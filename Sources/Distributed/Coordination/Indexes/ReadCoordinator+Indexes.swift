package import Cluster
package import DataModel
import Environment
package import Storage

/// Index searches.
///
/// The coordinator queries as many replicas as the consistency level requires and takes the union of their matches: at
/// least one of them has each update that met its level. The matching rows are read at that level too, so a stale entry
/// on one replica only costs an extra read.
extension ReadCoordinator {
    /// When a search or a read of joined ranges is late. They are far slower than what the latency estimate measures.
    static var lateNanoseconds: Int64 { 300_000_000 }

    /// - Parameter plan: nil to search only the local data.
    /// - Parameter rows: receives the rows that the replicas read of their matches.
    /// - Throws: `CoordinationFailure`; `PlacementMoved` if the replicas and this node both know of a newer placement.
    package func searchIndex(
        _ request: IndexSearchRequest, _ plan: ReplicaPlan?, _ level: Consistency, timeoutMilliseconds: UInt32,
        rows: MatchCollector? = nil, trace: RequestTrace? = nil
    ) async throws -> IndexResponse {
        guard let plan else { return try await node.searchIndex(request) }
        let rule: ConsistencyRequirement = plan.readRule(level)
        let alive: UInt64 = plan.alive(view.liveness) & rule.members
        if let shortage = rule.shortage(alive: alive) {
            if plan.placement < view.placementEpoch { throw PlacementMoved() }
            throw CoordinationFailure.unavailable(level, required: shortage.required, alive: shortage.alive)
        }
        let order: [Int] = view.ranking(alive, of: plan, for: rule.first).order
        let chosen: [Int] = ReadCoordinator.choose(rule, order)
        let collector = IndexResponseCollector(
            rule, plan, spare: order.filter { !chosen.contains($0) }, isInOrder: request.command.isInOrder)
        collector.rows = rows
        rows?.begin(asking: chosen.map(plan.set.node(at:)), of: [plan])
        collector.sendRequest = { [unowned self, unowned collector] position in
            let request: IndexSearchRequest = rows?.request(request, for: plan.set.node(at: position)) ?? request
            self.sendSearch(position, request, plan, collector, timeoutMilliseconds, trace)
        }
        for position in chosen { collector.query(position) }
        let read = LongRead(view, host.time)
        defer { read.end() }
        let speculation = SpareTimer(on: loop) { [view] in
            guard let next = collector.nextSpare else { return true }
            let forLaggard: Int? = collector.spareForLaggard(view.ranking(alive, of: plan))
            // At EACH_QUORUM, the one spare must not go to a datacenter that is merely distant.
            let isLate: Bool = level != .eachQuorum && read.elapsedNanoseconds >= ReadCoordinator.lateNanoseconds
            guard forLaggard != nil || isLate, read.admitsSpare(isForLaggard: forLaggard != nil) else { return false }
            collector.querySpare(forLaggard ?? next)
            return true
        }
        defer { speculation.cancel() }
        let timer: any LoopTimer = loop.schedule(after: .milliseconds(Int64(timeoutMilliseconds))) {
            collector.finish(.timedOut)
        }
        defer { timer.cancel() }
        let end: PageOutcome = await collector.wait()
        for position in collector.unready {
            trace?.add("The index is not ready on \(view.messages.traceText(of: plan.set.node(at: position)))")
        }
        switch end {
        case .met: return collector.response
        case .failed where collector.isStale:
            guard await hasMoved(since: plan.placement, within: timeoutMilliseconds / 2) else { fallthrough }
            throw PlacementMoved()
        case .timedOut,
            .failed where collector.failures.areAllUnresponsive:
            throw CoordinationFailure.readTimedOut(
                level, received: collector.responded.nonzeroBitCount, required: rule.needed, hasData: false)
        case .failed:
            throw CoordinationFailure.readFailed(
                level, received: collector.responded.nonzeroBitCount, required: rule.needed, hasData: false,
                failures: collector.failures)
        }
    }

    private func sendSearch(
        _ position: Int, _ request: IndexSearchRequest, _ plan: ReplicaPlan, _ collector: IndexResponseCollector,
        _ timeoutMilliseconds: UInt32, _ trace: RequestTrace?
    ) {
        let target: NodeID = plan.set.node(at: position)
        guard target != view.local else {
            let node: NodeReplica = self.node
            host.background.run("search an index", on: loop) {
                do {
                    collector.receive(position, try await node.answer(request, trace, within: timeoutMilliseconds))
                } catch {
                    collector.fail(position, ReplicaError.reason(error))
                }
            }
            return
        }
        trace?.add("searching the index of \(view.messages.traceText(of: target))")
        let link: PeerLink = view.messages.link(to: target, lane: .bulk)
        let outcome: SendOutcome = link.begin(
            .findPlaces, for: collector, tag: UInt64(position), timeoutMilliseconds: timeoutMilliseconds,
            placement: plan.placement, trace: trace)
        guard outcome == .ready else {
            loop.execute { collector.fail(position, .nodeDown) }
            return
        }
        request.write(to: &link.output)
        link.end()
    }
}
