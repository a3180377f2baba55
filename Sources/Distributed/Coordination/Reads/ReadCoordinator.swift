package import Cluster
package import DataModel
package import Environment
package import Primitives
import Storage

/// The table options that affect reads.
package struct ReadPolicy: Sendable, Hashable {
    package var speculation: SpeculativeRetry
    /// Whether out-of-date replicas are repaired before the client gets its response (`read_repair`).
    package var repairs: Bool

    package init(speculation: SpeculativeRetry, repairs: Bool) {
        self.speculation = speculation
        self.repairs = repairs
    }
}

/// A range read used a placement that the replicas, and by now this node, know to be outdated. The caller must look up
/// the range's replicas again.
package struct PlacementMoved: Error {
    package init() {}
}

/// Reads from replicas at the requested consistency level.
///
///     request ─▶ data from the best replica, digests from others ─▶ all equal ─▶ page
///                                     └─▶ mismatch ─▶ data from all ─▶ merge ─▶ read repair ─▶ page
///
/// If replicas differ because some were read before a truncation and some after it, the read is retried after a delay.
/// Data from before a truncation is never repaired onto a replica that has already truncated (`TruncationSpan`).
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
package final class ReadCoordinator: @unchecked Sendable {
    let view: ClusterView
    package let node: NodeReplica
    let loop: any Loop
    let host: Host
    private var latencies: [UUID: LatencyEstimate] = [:]
    /// The number of reads whose replicas differed, and how many of those sent repair mutations.
    package internal(set) var repairCounts: (attempted: Int, repaired: Int) = (0, 0)

    /// The number of speculative retries per table.
    package private(set) var speculationCounts: [UUID: Int] = [:]

    /// For each table, a truncation mismatch between replicas that has persisted, so that reads no longer wait for it.
    var lastingTruncationSpans: [UUID: TruncationSpan] = [:]

    /// The number of retries while a table is being truncated, and the first delay in milliseconds.
    private static let truncationRetryLimit = 3
    private static let firstTruncationDelayMilliseconds: Int64 = 10

    package init(view: ClusterView, node: NodeReplica, host: Host, loop: any Loop) {
        self.view = view
        self.node = node
        self.host = host
        self.loop = loop
    }

    /// Reads one page.
    ///
    /// - Parameters:
    ///   - excluded: for a range read, the positions of replicas not to query.
    ///   - trace: receives trace events from this node and the replicas.
    /// - Throws: `CoordinationFailure`; `PlacementMoved` for a range or several partitions, whose replicas may differ
    ///   now.
    package func page(
        _ request: PageRequest, _ plan: ReplicaPlan, _ level: Consistency, _ policy: ReadPolicy,
        timeoutMilliseconds: UInt32, excluded: UInt64 = 0, trace: RequestTrace? = nil
    ) async throws -> MergedPage {
        do {
            return try await attempt(
                request, plan, level, policy, timeoutMilliseconds: timeoutMilliseconds, excluded: excluded, trace: trace
            )
        } catch let stale as StalePlan {
            guard await hasMoved(since: plan.placement, within: timeoutMilliseconds / 2) else { throw stale.failure }
            guard case .one(let token, _) = request.command.partitions, request.further.isEmpty else {
                throw PlacementMoved()
            }
            let renewed: ReplicaPlan = view.renewed(plan, token)
            do {
                return try await attempt(
                    request, renewed, level, policy, timeoutMilliseconds: max(1, timeoutMilliseconds / 2), trace: trace)
            } catch let stale as StalePlan { throw stale.failure }
        }
    }

    /// Replicas know of a newer placement than the one in the read's plan.
    struct StalePlan: Error {
        /// The error for the client if this node does not learn of a newer placement.
        let failure: CoordinationFailure
    }

    /// Waits until this node knows of a newer placement too. Returns false on timeout.
    func hasMoved(since placement: UInt64, within milliseconds: UInt32) async -> Bool {
        (try? await host.time.poll(every: .milliseconds(20), within: .milliseconds(milliseconds)) {
            view.placementEpoch > placement
        }) ?? false
    }

    private func attempt(
        _ request: PageRequest, _ plan: ReplicaPlan, _ level: Consistency, _ policy: ReadPolicy,
        timeoutMilliseconds: UInt32, excluded: UInt64 = 0, trace: RequestTrace?
    ) async throws -> MergedPage {
        var request: PageRequest = request
        if request.omitsDeadRows, view.messages.formats < .liveRows { request.omitsDeadRows = false }
        let start: UInt64 = host.time.monotonicNanoseconds
        var count = 0
        var refusing: UInt64 = 0
        while true {
            let elapsedMilliseconds = UInt32(clamping: (host.time.monotonicNanoseconds &- start) / 1_000_000)
            let remainingMilliseconds: UInt32 =
                timeoutMilliseconds > elapsedMilliseconds ? timeoutMilliseconds - elapsedMilliseconds : 1
            let isLast: Bool = count >= ReadCoordinator.truncationRetryLimit
            let round = Round(
                request: request, plan: plan, level: level, timeoutMilliseconds: remainingMilliseconds, trace: trace,
                isLast: isLast, clipsRanges: request.clipsRanges && view.messages.formats >= .indexExpiry,
                repairDeadlineSeconds: host.time.wallSeconds + Int64(remainingMilliseconds / 1_000)
                    + ReadRepair.slackSeconds)
            do {
                if let page = try await self.page(round, policy, without: refusing | excluded) { return page }
            } catch let dropout as ReplicaDropout {
                guard dropout.positions & ~refusing != 0, dropout.hasEnoughReplicas else { throw dropout.failure }
                reached(.readLosesReplica)
                refusing |= dropout.positions
                trace?.add("A replica \(dropout.cause): retrying with other replicas")
                continue
            }
            trace?.add("The table is being truncated: reading again")
            try await host.time.sleep(
                for: .milliseconds(ReadCoordinator.firstTruncationDelayMilliseconds << Int64(count)))
            count += 1
        }
    }

    /// Returns nil if the replicas differ because a truncation is in progress.
    ///
    /// - Parameter refusing: the positions of replicas that have dropped out. Others are queried instead.
    private func page(_ round: Round, _ policy: ReadPolicy, without refusing: UInt64) async throws -> MergedPage? {
        loop.mustBeCurrent()
        let (plan, level): (ReplicaPlan, Consistency) = (round.plan, round.level)
        let rule: ConsistencyRequirement = plan.readRule(level)
        let alive: UInt64 = plan.alive(view.liveness) & rule.members & ~refusing
        if let shortage = rule.shortage(alive: alive) {
            let failure: CoordinationFailure = .unavailable(level, required: shortage.required, alive: shortage.alive)
            // A replica of an earlier placement may have left the ring.
            if plan.placement < view.placementEpoch { throw StalePlan(failure: failure) }
            throw failure
        }
        let order: [Int] = view.ranking(alive, of: plan, for: rule.first).order
        let chosen: [Int] = ReadCoordinator.choose(rule, order)
        let collector = PageResponseCollector(rule, plan, needsData: true)
        collector.spare = order.filter { !chosen.contains($0) }
        for (index, position) in chosen.enumerated() { sendRead(position, isDigest: index > 0, round, collector) }
        collector.replicaFailed = { [unowned self, unowned collector] in
            self.querySpare(isDigest: collector.hasData, isRetry: false, round, collector)
        }
        let long: LongRead? = round.request.isScan || round.request.isLong ? LongRead(view, host.time) : nil
        if long == nil { view.spares.earn() }
        let first: UInt64 = collector.asked
        let speculation: SpareTimer? = speculate(policy, round, alive, collector, long)
        let start: UInt64 = host.time.monotonicNanoseconds
        let end: PageOutcome = await self.end(of: collector, round)
        speculation?.cancel()
        long?.end(hasSpareAnswered: collector.responded & ~first != 0)
        let now: UInt64 = host.time.monotonicNanoseconds
        // Failed reads say nothing about response latency.
        if case .met = end, !collector.hasMetLaggard, !round.request.isLong {
            latencies[round.request.table, default: LatencyEstimate()].add(
                now &- start, isBounded: round.request.isScan)
        }
        try check(end, collector, level)
        invariant(rule.isMet(by: collector.responded), "a read succeeds only with responses that meet its level")
        return try await resolveDigests(collector, round, policy, alive)
    }

    /// Waits for the responses until the request times out. A read from the local disk has no other deadline.
    func end(of collector: PageResponseCollector, _ round: Round) async -> PageOutcome {
        let timer: any LoopTimer = loop.schedule(after: .milliseconds(Int64(round.timeoutMilliseconds))) {
            collector.finish(.timedOut)
        }
        defer { timer.cancel() }
        return await collector.wait()
    }

    /// The parameters shared by all requests for one page. `Sendable` is unchecked because the plan stays on the loop.
    struct Round: @unchecked Sendable {
        var request: PageRequest
        let plan: ReplicaPlan
        let level: Consistency
        let timeoutMilliseconds: UInt32
        let trace: RequestTrace?
        /// Whether this is the final attempt, even if a truncation is still in progress.
        let isLast: Bool
        /// Whether the first digests left out the range tombstones after the page, which read repair then ignores too.
        let clipsRanges: Bool
        /// No rows are sent after this: they may have been deleted and purged while this node was paused.
        let repairDeadlineSeconds: Int64
    }

    /// Returns the replicas to read from, best first: as many eligible ones as the consistency level needs.
    static func choose(_ rule: ConsistencyRequirement, _ order: [Int]) -> [Int] {
        var chosen: [Int] = []
        var mask: UInt64 = 0
        for group in [rule.first] + rule.others {
            var missing: Int = group.needed - (mask & group.members).nonzeroBitCount
            for position in order where missing > 0 {
                let bit: UInt64 = 1 << UInt64(position)
                guard group.members & bit != 0, mask & bit == 0 else { continue }
                mask |= bit
                missing -= 1
                chosen.append(position)
            }
        }
        return chosen
    }

    private func speculate(
        _ policy: ReadPolicy, _ round: Round, _ alive: UInt64, _ collector: PageResponseCollector, _ long: LongRead?
    ) -> SpareTimer? {
        // At EACH_QUORUM, where a distant replica is always late, a spare replaces only one that is far behind.
        guard round.level != .all, !collector.spare.isEmpty || round.request.isScan,
            let delay = policy.speculation.delay(&latencies[round.request.table, default: LatencyEstimate()])
        else { return nil }
        // Under congestion all replicas are slow, and early retries would add to it.
        let minimum: UInt64 = node.shards[0].store.reads.isCongested ? 200_000_000 : 0
        return SpareTimer(after: .nanoseconds(Int64(clamping: max(delay, minimum))), on: loop) { [self] in
            var spares: [Int] = collector.spare
            guard collector.end == nil else { return true }
            guard let spare = collector.rule.takeSpare(from: &spares, expected: collector.responded) else {
                // Joined ranges often have no spare, and their times are no samples. The next scans must still learn of it.
                for position in Positions(round.request.isScan ? collector.awaited : 0) {
                    view.messages.examine(round.plan.set.node(at: position), for: .lateness)
                }
                return true
            }
            let ranking: ReplicaRanking = view.ranking(alive, of: round.plan)
            if round.level == .eachQuorum {
                guard collector.preferSpareForLaggard(ranking) else { return false }
            } else {
                collector.hasMetLaggard = ranking.isFarBehind(collector.awaited, spare: spare)
            }
            let (cost, isForLaggard): (Int, Bool) = (policy.speculation.cost, collector.hasMetLaggard)
            guard
                long?.admitsSpare(share: Double(cost) / Double(SpareBudget.fullCost), isForLaggard: isForLaggard)
                    ?? view.spares.admits(cost: cost, isForLaggard: isForLaggard)
            else { return false }
            querySpare(isDigest: false, isRetry: true, round, collector)
            return true
        }
    }

    private func querySpare(isDigest: Bool, isRetry: Bool, _ round: Round, _ collector: PageResponseCollector) {
        let known: UInt64 = isRetry ? collector.responded : collector.possible
        guard collector.end == nil, let position = collector.rule.takeSpare(from: &collector.spare, expected: known)
        else { return }
        if isRetry { speculationCounts[round.request.table, default: 0] += 1 }
        if isRetry, let trace = round.trace {
            trace.add("speculating read retry on \(view.messages.traceText(of: round.plan.set.node(at: position)))")
        }
        sendRead(position, isDigest: isDigest, round, collector)
        if !collector.rule.isMet(by: collector.possible) {
            querySpare(isDigest: true, isRetry: false, round, collector)
        }
    }

    func sendRead(_ position: Int, isDigest: Bool, _ round: Round, _ collector: PageResponseCollector) {
        collector.markQueried(position)
        var request: PageRequest = round.request
        request.isDigest = isDigest
        let target: NodeID = round.plan.set.node(at: position)
        // This node gains only by evaluating a statement on another shard, or by not keeping all of an enlarged page.
        let isWorthReducing: Bool =
            target != view.local || request.isEnlarged
            || request.spreadingToken != nil && request.pushdown?.statement.isEmpty == false
        if isDigest || !isWorthReducing { request.pushdown = nil }
        let kind: String = isDigest ? "digest" : "data"
        guard target != view.local else {
            round.trace?.add("reading \(kind) locally")
            return readLocally(request, position, round, collector)
        }
        round.trace?.add("reading \(kind) from \(view.messages.traceText(of: target))")
        var lane: Lane = .bulk
        if case .one = request.command.partitions { lane = .data }
        let link: PeerLink = view.messages.link(to: target, lane: lane)
        let outcome: SendOutcome = link.begin(
            .readRange, for: collector, tag: UInt64(position), timeoutMilliseconds: round.timeoutMilliseconds,
            placement: round.plan.placement, trace: round.trace)
        guard outcome == .ready else {
            // Defer the failure, because the collector's own `fail` may have made this call.
            loop.execute { collector.fail(position, .nodeDown) }
            return
        }
        if request.isLong { link.leaveUntimed() }
        request.write(to: &link.output)
        link.end()
    }

    private func readLocally(
        _ request: PageRequest, _ position: Int, _ round: Round, _ collector: PageResponseCollector
    ) {
        host.background.run("read as a replica", on: loop) { [node] in
            do {
                collector.receive(
                    position, try await node.page(request, round.trace, within: round.timeoutMilliseconds))
            } catch {
                collector.fail(position, ReplicaError.reason(error))
            }
        }
    }

    private func check(_ end: PageOutcome, _ collector: PageResponseCollector, _ level: Consistency) throws {
        let received: Int = collector.rule.received(collector.responded)
        switch end {
        case .met: return
        case .failed where collector.isStale:
            throw StalePlan(
                failure: .readTimedOut(
                    level, received: received, required: collector.rule.needed, hasData: collector.hasData))
        case .timedOut,
            .failed where collector.failures.areAllUnresponsive:
            throw CoordinationFailure.readTimedOut(
                level, received: received, required: collector.rule.needed, hasData: collector.hasData)
        case .failed:
            throw CoordinationFailure.readFailed(
                level, received: received, required: collector.rule.needed, hasData: collector.hasData,
                failures: collector.failures)
        }
    }
}
