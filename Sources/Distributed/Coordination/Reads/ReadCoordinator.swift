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
    private(set) var scores = ReplicaScores()
    /// The number of reads whose replicas differed, and how many of those sent repair mutations.
    package private(set) var repairCounts: (attempted: Int, repaired: Int) = (0, 0)

    /// The number of speculative retries per table.
    package private(set) var speculationCounts: [UUID: Int] = [:]

    /// For each table, a truncation mismatch between replicas that has persisted, so that reads no longer wait for it.
    private var lastingTruncationSpans: [UUID: TruncationSpan] = [:]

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
    private struct StalePlan: Error {
        /// The error for the client if this node does not learn of a newer placement.
        let failure: CoordinationFailure
    }

    /// Waits until this node knows of a newer placement too. Returns false on timeout.
    func hasMoved(since placement: UInt64, within milliseconds: UInt32) async -> Bool {
        let end: UInt64 = host.time.monotonicNanoseconds &+ UInt64(milliseconds) &* 1_000_000
        while view.placementEpoch <= placement {
            guard host.time.monotonicNanoseconds < end else { return false }
            do { try await host.time.sleep(for: .milliseconds(20)) } catch { return false }
        }
        return true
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
                    + Round.repairSlackSeconds)
            do {
                if let page = try await self.page(round, policy, without: refusing | excluded) { return page }
            } catch let refusal as ReadRepairRejection {
                guard refusing == 0, refusal.hasEnoughReplicas else { throw refusal.failure }
                refusing = refusal.positions
                trace?.add("A replica rejected the read repair: retrying with other replicas")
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
    /// - Parameter refusing: the positions of replicas that rejected a read repair. Others are queried instead.
    private func page(_ round: Round, _ policy: ReadPolicy, without refusing: UInt64) async throws -> MergedPage? {
        let (plan, level): (ReplicaPlan, Consistency) = (round.plan, round.level)
        let rule: ConsistencyRequirement = plan.readRule(level)
        let alive: UInt64 = plan.alive(view.liveness) & rule.members & ~refusing
        if let shortage = rule.shortage(alive: alive) {
            let failure: CoordinationFailure = .unavailable(level, required: shortage.required, alive: shortage.alive)
            // A replica of an earlier placement may have left the ring.
            if plan.placement < view.placementEpoch { throw StalePlan(failure: failure) }
            throw failure
        }
        let order: [Int] = scores.order(plan, alive) { view.isLastResort($0) }
        let chosen: [Int] = ReadCoordinator.choose(rule, order)
        let collector = PageResponseCollector(rule, plan, needsData: true, host.time)
        collector.spare = order.filter { !chosen.contains($0) }
        for (index, position) in chosen.enumerated() { sendRead(position, isDigest: index > 0, round, collector) }
        collector.replicaFailed = { [unowned self, unowned collector] in
            self.querySpare(isDigest: collector.hasData, isRetry: false, round, collector)
        }
        let speculation: (any LoopTimer)? = speculate(policy, round.request.table, level) { [unowned self] in
            self.querySpare(isDigest: false, isRetry: true, round, collector)
        }
        let start: UInt64 = host.time.monotonicNanoseconds
        let end: PageOutcome = await self.end(of: collector, round)
        speculation?.cancel()
        let now: UInt64 = host.time.monotonicNanoseconds
        // Failed reads say nothing about response latency.
        if case .met = end { latencies[round.request.table, default: LatencyEstimate()].add(now &- start) }
        for (replica, nanoseconds) in collector.durations { scores.recordLatency(replica, after: nanoseconds) }
        try check(end, collector, level)
        return try await resolveDigests(collector, round, policy, alive)
    }

    /// Some replicas could not apply a read repair, for example with a full disk. They do not count toward the level.
    private struct ReadRepairRejection: Error {
        let positions: UInt64
        /// Whether enough other replicas remain.
        let hasEnoughReplicas: Bool
        /// The error for the client if too few remain.
        let failure: CoordinationFailure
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

        static let repairSlackSeconds: Int64 = 30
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
        _ policy: ReadPolicy, _ table: UUID, _ level: Consistency, _ body: @escaping @Sendable () -> Void
    ) -> (any LoopTimer)? {
        // There is no speculative retry at EACH_QUORUM or ALL.
        guard level != .eachQuorum, level != .all,
            let delay = policy.speculation.delay(&latencies[table, default: LatencyEstimate()])
        else { return nil }
        // Under congestion all replicas are slow, and early retries would add to it.
        let minimum: UInt64 = node.shards[0].store.reads.isCongested ? 200_000_000 : 0
        return loop.schedule(after: .nanoseconds(Int64(clamping: max(delay, minimum))), body)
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
        collector.markQueried(position, at: host.time.monotonicNanoseconds)
        var request: PageRequest = round.request
        request.isDigest = isDigest
        let target: NodeID = round.plan.set.node(at: position)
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

    // MARK: Digest mismatches

    private func resolveDigests(
        _ collector: PageResponseCollector, _ round: Round, _ policy: ReadPolicy, _ alive: UInt64
    ) async throws -> MergedPage? {
        let responses: [(position: Int, page: ReadPage)] = collector.pages.sorted { $0.key < $1.key }.map {
            ($0.key, $0.value)
        }
        guard let data = responses.first(where: { !$0.page.isDigest })?.page else {
            throw CoordinationFailure.readFailed(
                round.level, received: 0, required: collector.rule.needed, hasData: false, failures: collector.failures)
        }
        if responses.allSatisfy({ $0.page.digest == data.digest && $0.page.covered == data.covered }) {
            return MergedPage(pages: [data], covered: data.covered)
        }
        round.trace?.add("Digest mismatch: the replicas returned different data")
        if round.request.partitionRowLimit != nil { throw LimitedPagesDiffer() }
        if round.request.omitsDeadRows {
            if let page = try await mergeParts(responses, collector.rule, round, policy, alive) { return page }
            var whole: Round = round
            whole.request.omitsDeadRows = false
            let known = responses.map { ($0.position, $0.page.isWhole ? $0.page : $0.page.withoutData) }
            return try await merge(known, collector.rule, whole, policy, alive)
        }
        return try await merge(responses, collector.rule, round, policy, alive)
    }

    /// Merges the replicas' full data and repairs those that are out of date.
    func merge(
        _ responses: [(position: Int, page: ReadPage)], _ rule: ConsistencyRequirement, _ round: Round,
        _ policy: ReadPolicy, _ alive: UInt64
    ) async throws -> MergedPage? {
        var full: [(position: Int, page: ReadPage)] = try await readFully(responses, rule, round)
        let span = TruncationSpan(full.map(\.page.truncation))
        if span.isMixed {
            let truncated = full.filter { $0.page.truncation == span.newest }
            if rule.isMet(by: truncated.reduce(0) { $0 | 1 << UInt64($1.position) }) {
                full = truncated
            } else if !round.isLast, lastingTruncationSpans[round.request.table] != span {
                return nil
            } else {
                // A replica has missed the truncation. Its data still counts, and it is notified.
                lastingTruncationSpans[round.request.table] = span
                if policy.repairs { notifyOfTruncation(full, span, round) }
            }
        }
        let isReversed: Bool = round.request.command.isReversed
        let pages: [ReadPage] = full.map(\.page)
        let covered: ReadMark? = .earliest(pages.map(\.covered), isReversed: isReversed)
        if policy.repairs { try await repair(full, upTo: covered, round, rule, alive) }
        return MergedPage(pages: pages, covered: covered)
    }

    /// Requests full data from the replicas that sent digests.
    private func readFully(
        _ responses: [(position: Int, page: ReadPage)], _ rule: ConsistencyRequirement, _ round: Round
    ) async throws -> [(position: Int, page: ReadPage)] {
        let digestPositions: [Int] = responses.filter(\.page.isDigest).map(\.position)
        // A replica queried by speculative retry has already sent data.
        if digestPositions.isEmpty { return responses }
        let allPositions: UInt64 = digestPositions.reduce(0) { $0 | 1 << UInt64($1) }
        let all = ConsistencyRequirement([
            ConsistencyRequirement.Group(members: allPositions, needed: digestPositions.count)
        ])
        let collector = PageResponseCollector(all, round.plan, needsData: false, host.time)
        for position in digestPositions { sendRead(position, isDigest: false, round, collector) }
        let end: PageOutcome = await self.end(of: collector, round)
        let known: Int = responses.count - digestPositions.count
        switch end {
        case .met: break
        case .timedOut,
            .failed where collector.isStale || collector.failures.areAllUnresponsive:
            let timeout: CoordinationFailure = .readTimedOut(
                round.level, received: min(rule.needed - 1, known + collector.pages.count), required: rule.needed,
                hasData: true)
            if collector.isStale { throw StalePlan(failure: timeout) }
            throw timeout
        case .failed:
            throw CoordinationFailure.readFailed(
                round.level, received: min(rule.needed - 1, known + collector.pages.count), required: rule.needed,
                hasData: true, failures: collector.failures)
        }
        let fetched: [(position: Int, page: ReadPage)] = collector.pages.map { ($0.key, $0.value) }
        return (responses.filter { !$0.page.isDigest } + fetched).sorted { $0.position < $1.position }
    }

    /// Blocking read repair: updates every replica that was read, so that the next quorum read sees what this one saw.
    private func repair(
        _ responses: [(position: Int, page: ReadPage)], upTo covered: ReadMark?, _ round: Round,
        _ rule: ConsistencyRequirement, _ alive: UInt64
    ) async throws {
        let repairs: [[[UInt8]]]
        do throws(StorageError) {
            repairs = try PageRepair.repairs(
                of: responses.map(\.page), upTo: covered, table: round.request.table,
                isReversed: round.request.command.isReversed, byteLimit: node.mutationLimit,
                clipsRanges: round.clipsRanges)
        } catch {
            throw CoordinationFailure.readFailed(
                round.level, received: 0, required: rule.needed, hasData: true, failures: [:])
        }
        let count: Int = repairs.reduce(0) { $0 + $1.count }
        repairCounts.attempted += 1
        if count > 0 { repairCounts.repaired += 1 }
        round.trace?.add("Read repair: sending \(count) mutations to out-of-date replicas")
        for part in PageRepair.rounds(of: repairs) { try await deliver(part, to: responses, round, rule, alive) }
    }

    private func deliver(
        _ repairs: [[[UInt8]]], to responses: [(position: Int, page: ReadPage)], _ round: Round,
        _ rule: ConsistencyRequirement, _ alive: UInt64
    ) async throws {
        let collector = ReadRepairCollector()
        let span = TruncationSpan(responses.map(\.page.truncation))
        for (response, mutations) in zip(responses, repairs) {
            let target: NodeID = round.plan.set.node(at: response.position)
            for mutation in mutations {
                send(ReadRepair(span, mutation), to: target, at: response.position, round, collector)
            }
        }
        let timer: any LoopTimer = loop.schedule(after: .milliseconds(Int64(round.timeoutMilliseconds))) {
            // A write to the local disk has no other deadline.
            collector.finish(false)
        }
        defer { timer.cancel() }
        guard await collector.allEnded() else {
            let failure = CoordinationFailure.readTimedOut(
                round.level, received: max(0, rule.needed - 1), required: rule.needed, hasData: true)
            guard collector.refusing != 0 else { throw failure }
            throw ReadRepairRejection(
                positions: collector.refusing,
                hasEnoughReplicas: rule.shortage(alive: alive & ~collector.refusing) == nil,
                failure: failure)
        }
    }

    /// Notifies replicas that have missed a truncation, without waiting for them.
    private func notifyOfTruncation(
        _ responses: [(position: Int, page: ReadPage)], _ span: TruncationSpan, _ round: Round
    ) {
        let collector = ReadRepairCollector()
        for response in responses where response.page.truncation < span.newest {
            let target: NodeID = round.plan.set.node(at: response.position)
            send(ReadRepair(span, round.request.table.bytes), to: target, at: response.position, round, collector)
        }
    }

    private func send(
        _ repair: ReadRepair, to target: NodeID, at position: Int, _ round: Round, _ collector: ReadRepairCollector
    ) {
        collector.begin()
        guard host.time.wallSeconds <= round.repairDeadlineSeconds else { return collector.end(isDone: false) }
        guard target != view.local else {
            let node: NodeReplica = self.node
            let trace: RequestTrace? = round.trace
            host.background.run("repair as a replica", on: loop) {
                do {
                    try await node.repair(repair, trace)
                    collector.end(isDone: true)
                } catch { collector.refuse(position) }
            }
            return
        }
        let link: PeerLink = view.messages.link(to: target, lane: .data)
        let outcome: SendOutcome = link.begin(
            .readRepair, for: collector, tag: UInt64(position), timeoutMilliseconds: round.timeoutMilliseconds,
            placement: round.plan.placement, trace: round.trace)
        guard outcome == .ready else { return collector.refuse(position) }
        repair.write(to: &link.output)
        link.end()
    }
}
