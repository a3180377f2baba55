import Cluster
import DataModel
import Environment
import Primitives
import Storage

/// Resolves digest mismatches: reads the data of all replicas that responded, merges it, and repairs them.
///
/// These steps need exactly those replicas. If one drops out, the read starts again without it.
extension ReadCoordinator {
    /// Some replicas could not apply a read repair, for example with a full disk, or have fallen far behind the others.
    struct ReplicaDropout: Error {
        let positions: UInt64
        /// Continues a sentence that begins with "A replica".
        let cause: String
        /// Whether enough other replicas remain.
        let hasEnoughReplicas: Bool
        /// The error for the client if too few remain.
        let failure: CoordinationFailure
    }

    /// Calls `abandon` with the awaited replicas that have fallen far behind, as soon as others can replace them.
    func watch(
        _ awaited: @escaping () -> UInt64, _ round: Round, _ alive: UInt64, abandon: @escaping (Int) -> Void
    ) -> SpareTimer {
        SpareTimer(on: loop) { [view] in
            let rule: ConsistencyRequirement = round.plan.readRule(round.level)
            let behind: UInt64 = view.ranking(alive, of: round.plan).replaceable(of: awaited(), under: rule)
            if behind != 0 { abandon(behind.trailingZeroBitCount) }
            return behind != 0
        }
    }

    func resolveDigests(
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
            return MergedPage(pages: [data], covered: data.summary?.end ?? data.covered)
        }
        #if PLANTS
        if InjectedBug.isEnabled(.trustReducedPage), data.summary != nil {
            return MergedPage(pages: [data], covered: data.summary?.end ?? data.covered)
        }
        #endif
        round.trace?.add("Digest mismatch: the replicas returned different data")
        // A filter may pass the merge of two rows that it rejects, and read repair needs every cell.
        var unreduced: Round = round
        unreduced.request.pushdown = nil
        if round.request.isEnlarged { unreduced.request.byteLimit = PageRequest.defaultByteLimit }
        return try await resolveMismatch(
            responses.map { ($0.position, $0.page.isReduced ? $0.page.withoutData : $0.page) }, collector.rule,
            unreduced, policy, alive)
    }

    private func resolveMismatch(
        _ responses: [(position: Int, page: ReadPage)], _ rule: ConsistencyRequirement, _ round: Round,
        _ policy: ReadPolicy, _ alive: UInt64
    ) async throws -> MergedPage? {
        if round.request.omitsDeadRows {
            if let page = try await mergeParts(responses, rule, round, policy, alive) { return page }
            var whole: Round = round
            whole.request.omitsDeadRows = false
            let known = responses.map { ($0.position, $0.page.isWhole ? $0.page : $0.page.withoutData) }
            return try await merge(known, rule, whole, policy, alive)
        }
        return try await merge(responses, rule, round, policy, alive)
    }

    /// Merges the replicas' full data and repairs those that are out of date.
    func merge(
        _ responses: [(position: Int, page: ReadPage)], _ rule: ConsistencyRequirement, _ round: Round,
        _ policy: ReadPolicy, _ alive: UInt64
    ) async throws -> MergedPage? {
        var full: [(position: Int, page: ReadPage)] = try await readFully(responses, rule, round, alive)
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
        _ responses: [(position: Int, page: ReadPage)], _ rule: ConsistencyRequirement, _ round: Round, _ alive: UInt64
    ) async throws -> [(position: Int, page: ReadPage)] {
        let digestPositions: [Int] = responses.filter(\.page.isDigest).map(\.position)
        // A replica queried by speculative retry has already sent data.
        if digestPositions.isEmpty { return responses }
        let allPositions: UInt64 = digestPositions.reduce(0) { $0 | 1 << UInt64($1) }
        let all = ConsistencyRequirement([
            ConsistencyRequirement.Group(members: allPositions, needed: digestPositions.count)
        ])
        let collector = PageResponseCollector(all, round.plan, needsData: false)
        for position in digestPositions { sendRead(position, isDigest: false, round, collector) }
        let watch: SpareTimer = watch({ collector.awaited }, round, alive, abandon: { collector.fail($0, .timedOut) })
        let end: PageOutcome = await self.end(of: collector, round)
        watch.cancel()
        let known: Int = responses.count - digestPositions.count
        switch end {
        case .met: break
        case .timedOut,
            .failed where collector.isStale || collector.failures.areAllUnresponsive:
            let timeout: CoordinationFailure = .readTimedOut(
                round.level, received: min(rule.needed - 1, known + collector.pages.count), required: rule.needed,
                hasData: true)
            if collector.isStale { throw StalePlan(failure: timeout) }
            guard case .failed = end else { throw timeout }
            let lost: UInt64 = collector.asked & ~collector.possible
            throw ReplicaDropout(
                positions: lost, cause: "did not send its data", hasEnoughReplicas: rule.isMet(by: alive & ~lost),
                failure: timeout)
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
        let watch: SpareTimer = watch({ collector.awaited }, round, alive, abandon: collector.refuse)
        defer {
            timer.cancel()
            watch.cancel()
        }
        guard await collector.allEnded() else {
            let failure = CoordinationFailure.readTimedOut(
                round.level, received: max(0, rule.needed - 1), required: rule.needed, hasData: true)
            guard collector.refusing != 0 else { throw failure }
            throw ReplicaDropout(
                positions: collector.refusing, cause: "rejected the read repair, or was too slow",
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
        collector.begin(position)
        guard host.time.wallSeconds <= round.repairDeadlineSeconds else { return collector.end(isDone: false) }
        guard target != view.local else {
            let node: NodeReplica = self.node
            let trace: RequestTrace? = round.trace
            host.background.run("repair as a replica", on: loop) {
                do {
                    try await node.repair(repair, trace)
                    collector.confirm(position)
                } catch { collector.refuse(position) }
            }
            return
        }
        let link: PeerLink = view.messages.link(to: target, lane: .data)
        let outcome: SendOutcome = link.begin(
            .readRepair, for: collector, tag: UInt64(position), timeoutMilliseconds: round.timeoutMilliseconds,
            placement: round.plan.placement, trace: round.trace)
        guard outcome == .ready else { return collector.refuse(position) }
        // With views, the replica waits for third nodes.
        if node.shards[loop.index].store.table(round.request.table)?.writeStages.isEmpty != true { link.leaveUntimed() }
        repair.write(to: &link.output)
        link.end()
    }
}
