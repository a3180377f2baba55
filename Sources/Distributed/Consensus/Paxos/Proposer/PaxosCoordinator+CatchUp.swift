import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// What a proposal may do about the last decision.
enum CatchUp {
    /// It goes ahead, with that decision in the form that lagging participants may commit; nil if there is none.
    case attach(PaxosProposal?)
    case needsNewBallot
}

/// Catch-up: brings the last decision to a quorum before anything else is proposed.
///
///     current rows, from promisers that have the decision ─▶ the other promisers ─▶ the decision without its mutation
///
/// The mutation of an old decision is never resent: its rows may have been deleted since, and the tombstones purged.
/// The current rows are correct regardless of purging, so nothing here depends on the table's options.
extension PaxosCoordinator {
    /// The maximum number of rows per read.
    private static let copiedRowLimit = 1_000

    /// Returns nil if rows must be sent first.
    func catchUpWithoutWaiting(_ round: PrepareRound, _ run: PaxosRun) -> CatchUp? {
        guard let decision = round.latestCommit else { return .attach(nil) }
        if needsCommit(decision, round, run) { return nil }
        let isOld: Bool = decision.origin.microseconds < view.clock.date &- PropagationDelay.commitMicroseconds
        guard isOld, decision.hasMutation else { return .attach(decision) }
        let holders: UInt64 = round.holders(of: decision)
        if run.rule.isMet(by: holders) { return .attach(decision.withoutMutation) }
        let span = TruncationSpan(round.pages(of: holders).map(\.truncation))
        // Replicas reject rows from a replica that has missed a truncation.
        return round.pages().contains { $0.truncation > span.oldest } ? .attach(decision) : nil
    }

    func catchUp(_ round: PrepareRound, _ run: PaxosRun) async throws -> CatchUp {
        if let known = catchUpWithoutWaiting(round, run) { return known }
        guard let decision = round.latestCommit else { return .attach(nil) }
        let hasRows: Bool =
            needsCommit(decision, round, run)
            ? await commit(decision, run) : try await copyRows(of: decision, round, run)
        return hasRows ? .attach(decision.withoutMutation) : .needsNewBallot
    }

    private func commit(_ decision: PaxosProposal, _ run: PaxosRun) async -> Bool {
        // If the stamp is from a promiser that missed a truncation, replicas would acknowledge the commit without
        // applying its rows.
        if let table = replica.shard.store.table(run.request.table),
            replica.shard.admission.isPaxosValueOvertaken(run.truncation, in: table)
        {
            return false
        }
        return await startCommit(decision, run, level: .any).wait() == nil
    }

    private func copyRows(of decision: PaxosProposal, _ round: PrepareRound, _ run: PaxosRun) async throws -> Bool {
        let holders: UInt64 = round.holders(of: decision)
        let span = TruncationSpan(round.pages(of: holders).map(\.truncation))
        run.trace?.add("Copying the rows of ballot \(decision.ballot.uuid) to replicas that missed its commit")
        reached(.paxosCopiesOldDecision)
        let outline = try DecisionOutline(decision.mutation)
        if let deletions = outline.deletions {
            guard await deliver([deletions], span, to: round.promised & ~holders, run) else { return false }
        }
        run.copiedPageCount = 0
        var rows: ArraySlice<ClusteringSlice> = outline.rows[...]
        // At least once, for the static row.
        repeat {
            let slices = Array(rows.prefix(PaxosCoordinator.copiedRowLimit))
            guard try await copy(slices, of: decision, round, run) else { return false }
            rows = rows.dropFirst(slices.count)
            if !rows.isEmpty { run.renewDeadline() }
        } while !rows.isEmpty
        return await isStillPromised(round, run)
    }

    /// Checks the ballot after a copy:
    ///
    /// 1. A lagging replica promises a higher ballot, and reads for it before the rows arrive.
    /// 2. Another replica records the decision without its mutation, and then promises that ballot too.
    /// 3. These two would report the decision, and neither would have read its rows.
    private func isStillPromised(_ round: PrepareRound, _ run: PaxosRun) async -> Bool {
        let responses: PrepareRound = await prepareRound(round.ballot, run.request.emptyRead, round.promised, run)
        run.highest = max(run.highest, responses.highest)
        return responses.isPromised
    }

    /// Whether a transaction's decision must be committed rather than copied. A retry with its ID can acknowledge it
    /// after an interrupted commit, and copied rows would neither reach change feeds nor leave hints.
    private func needsCommit(_ decision: PaxosProposal, _ round: PrepareRound, _ run: PaxosRun) -> Bool {
        guard decision.isIntent, decision.hasMutation, !run.rule.isMet(by: round.holders(of: decision)),
            let table = replica.shard.store.table(run.request.table)
        else { return false }
        return !replica.shard.admission.mayHavePurged(table, since: decision.origin.microseconds)
    }

    /// Copies rows from the promisers that have a decision to the other promisers. Returns false on failure.
    private func copy(
        _ slices: [ClusteringSlice], of decision: PaxosProposal, _ round: PrepareRound, _ run: PaxosRun
    ) async throws -> Bool {
        let request: PaxosRequest = run.request
        var read = PageRequest(
            table: request.table,
            command: ReadCommand(partitions: .one(token: request.token, key: request.key), slices: slices),
            nowSeconds: request.read.nowSeconds, graceStart: request.read.graceStart,
            rowLimit: PaxosCoordinator.copiedRowLimit + 1)
        while true {
            let responses: PrepareRound = await prepareRound(round.ballot, read, round.promised, run)
            run.highest = max(run.highest, responses.highest)
            // If the last decision has changed, or a quorum has it by now, a new ballot has less work to do.
            guard responses.isPromised, responses.latestCommit == decision else { return false }
            let holders: UInt64 = responses.holders(of: decision)
            let pages: [ReadPage] = responses.pages(of: holders)
            let covered: ReadMark? = .earliest(pages.map(\.covered), isReversed: false)
            // Copy in one direction only: a lagging replica may have rows whose tombstones its peers have purged.
            let emptyPage = ReadPage(
                covered: nil, liveRowCount: 0, tombstoneCount: 0, digest: PageDigest(), fragments: [])
            let repairs: [[[UInt8]]] = try PageRepair.repairs(
                of: [emptyPage] + pages, upTo: covered, table: request.table, isReversed: false)
            let span = TruncationSpan(pages.map(\.truncation))
            guard await deliver(repairs[0], span, to: responses.promised & ~holders, run) else { return false }
            guard let covered, covered.clustering != nil else { return true }
            run.renewDeadline()
            read.command = read.command.after(covered)
        }
    }

    /// Sends mutations to participants as a read repair. Returns true once all have stored them durably.
    private func deliver(_ mutations: [[UInt8]], _ span: TruncationSpan, to targets: UInt64, _ run: PaxosRun) async
        -> Bool
    {
        let plan: ReplicaPlan = run.plan
        let epoch: UInt64 = view.placementEpoch
        let limit: Duration = run.request.timeouts.write
        guard replica.placement?.isCurrent(plan.set.fingerprint, run.request.table, run.request.token) ?? true else {
            return false
        }
        for mutation in mutations {
            guard let pieces = try? MutationSplitter.split(mutation, byteLimit: replica.shard.admission.byteLimit)
            else { return false }
            for piece in pieces {
                // The rows may have been deleted and purged while this node was paused.
                let slack: UInt64 = UInt64(ReadRepair.slackSeconds) * 1_000_000_000
                guard host.time.monotonicNanoseconds < run.deadlineNanoseconds &+ slack else { return false }
                let all: ConsistencyRequirement.Group = ConsistencyRequirement.Group(
                    members: targets, needed: targets.nonzeroBitCount)
                let collector: ConfirmationCollector = ConfirmationCollector(
                    of: targets, ConsistencyRequirement([all], needed: all.needed), on: loop)
                for position in Positions(targets) { send(ReadRepair(span, piece), position, epoch, run, collector) }
                await collector.wait(atMost: limit)
                guard collector.isConfirmed else { return false }
            }
        }
        return true
    }

    private func send(
        _ repair: ReadRepair, _ position: Int, _ epoch: UInt64, _ run: PaxosRun,
        _ collector: ConfirmationCollector
    ) {
        let node: NodeID = run.plan.set.node(at: position)
        guard position != run.plan.localPosition else {
            let shard: ReplicaShard = replica.shard
            let ticket = WriteTicket(.readRepair, placementEpoch: epoch, truncation: repair.span.oldest)
            host.background.run("catch up with a decision", on: loop) {
                do {
                    try await shard.apply(repair.mutation, ticket)
                    collector.confirm(position)
                } catch {
                    collector.fail(position)
                }
            }
            return
        }
        let link: PeerLink = view.messages.link(to: node, lane: .data)
        let outcome: SendOutcome = link.begin(
            .readRepair, for: collector, tag: UInt64(position),
            timeoutMilliseconds: run.request.timeouts.write.messageMilliseconds, placement: epoch, trace: run.trace)
        guard outcome == .ready else { return collector.fail(position) }
        repair.write(to: &link.output)
        link.end()
    }
}
