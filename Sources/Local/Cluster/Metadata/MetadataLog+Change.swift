import Environment
import Primitives

/// A proposal that is waiting for votes.
struct ProposalInFlight {
    let number: UInt64
    var proposal: EpochProposal
    var continuation: UnsafeContinuation<EpochProposal.Outcome, Never>?
}

extension MetadataLog {
    /// Proposes a metadata change and waits until it is decided.
    ///
    /// - Parameters:
    ///   - timeout: how long to retry. A vote that is in progress at the timeout is still awaited.
    ///   - isRequested: whether a user has asked for the change. Any other waits for latecomers after a restart.
    ///   - confirmsNoChange: whether a no-op succeeds only after a majority confirms that nothing newer is decided.
    ///   - confirmsError: whether that confirmation is also needed before an error from `body` is rethrown.
    ///   - body: derives the new metadata from the current one, or returns nil or an equal value for a no-op. It is
    ///     called again if another change is decided first. Its error is rethrown once no responding voter has newer
    ///     metadata.
    /// - Returns: the metadata that includes the change, after the listener has been notified of it.
    package func change(
        timeout: Duration, isRequested: Bool = false, confirmsNoChange: Bool = false, confirmsError: Bool = false,
        _ body: @Sendable (ClusterMetadata) throws -> ClusterMetadata?
    ) async throws -> ClusterMetadata {
        await lock(.propose)
        defer { unlock(.propose) }
        let deadline: UInt64 = host.time.monotonicNanoseconds &+ MetadataLog.nanoseconds(timeout)
        var proposedEditIDs: Set<UUID> = []
        var (round, backoffCount): (UInt64, Int) = (1, 0)
        // The epochs for which a voter may have accepted an edit of this change.
        var openEpochs: Set<UInt64> = []
        while true {
            guard !isStopped else { throw MetadataFailure.stopped }
            guard let before = metadata else { throw MetadataFailure.notStarted }
            // Another proposer may have completed a failed attempt in the meantime.
            if recentEdits.contains(where: { proposedEditIDs.contains($0.id) }) {
                latecomers = nil
                await waitForDelivery(before.epoch)
                return before
            }
            var edit: MetadataEdit?
            var bodyError: (any Error)?
            do { edit = try await self.edit(before, body) } catch {
                // This very change may have caused the error, because a snapshot does not show its edits.
                guard openEpochs.allSatisfy(knowsDecision) else { throw MetadataFailure.contended(isUncertain: true) }
                guard confirmsError, confirmsNoChange, before.voters != [identity.id] else { throw error }
                bodyError = error
            }
            if edit == nil {
                if metadata?.epoch != before.epoch { continue }
                if !confirmsNoChange || before.voters == [identity.id] {
                    await waitForDelivery(before.epoch)
                    return before
                }
            } else if !isRequested, latecomers != nil {
                try await waitForLatecomers(until: deadline)
                continue
            }
            if let edit { proposedEditIDs.insert(edit.id) }
            let (outcome, mayBeCompleted) = try await decide(edit, from: before, round)
            if mayBeCompleted, edit != nil { openEpochs.insert(before.epoch + 1) }
            // Voters keep the promises of failed attempts, even this node's own, so the next ballot must be higher.
            round &+= 1
            if try await processOutcome(outcome, from: before) {
                if let bodyError { throw bodyError }
                await waitForDelivery(before.epoch)
                return before
            }
            if case .preempted(let ballot) = outcome { round = max(round, ballot.round &+ 1) }
            if metadata?.epoch != before.epoch { round = 1 }
            if recentEdits.contains(where: { proposedEditIDs.contains($0.id) }) { continue }
            guard host.time.monotonicNanoseconds < deadline else {
                throw failure(outcome, !openEpochs.allSatisfy(knowsDecision), before)
            }
            // If another node's change was chosen, retry without backoff.
            if case .chosen = outcome { continue }
            try await backOff(backoffCount)
            backoffCount += 1
        }
    }

    /// Whether this node has seen the edit that was decided for an epoch.
    private func knowsDecision(_ epoch: UInt64) -> Bool { recentEdits.contains { $0.epoch == epoch } }

    /// Acts on the outcome of an attempt. Returns true if it has proved that there is nothing to do.
    private func processOutcome(_ outcome: EpochProposal.Outcome, from before: ClusterMetadata) async throws -> Bool {
        switch outcome {
        case .chosen(let chosen):
            do {
                try await learn(chosen)
            } catch {
                // Notify the peers anyway. This node learns the edit again through their next messages.
                await announce(chosen)
                throw MetadataFailure.notPersisted(reason: "\(error)", isDecided: true)
            }
            await waitForDelivery(chosen.epoch)
            await announce(chosen)
        case .behind(let node): _ = await catchUp(from: node)
        case .undecided: return metadata?.epoch == before.epoch
        case .preempted, .noMajority: break
        }
        return false
    }

    private func failure(
        _ outcome: EpochProposal.Outcome, _ isUncertain: Bool, _ before: ClusterMetadata
    ) -> MetadataFailure {
        guard case .noMajority(let reachable, let needed) = outcome else {
            return .contended(isUncertain: isUncertain)
        }
        // The attempt can fail on unreachable peers before this node has persisted its own vote.
        let ownCount: Int = before.voters.contains(identity.id) ? 1 : 0
        return .noMajority(reachable: max(reachable, ownCount), needed: needed, isUncertain: isUncertain)
    }

    /// Returns the edit that `body` asks for, or nil if there is none.
    private func edit(
        _ before: ClusterMetadata, _ body: @Sendable (ClusterMetadata) throws -> ClusterMetadata?
    ) async throws -> MetadataEdit? {
        let desired: ClusterMetadata?
        do { desired = try body(before) } catch {
            // The change may be valid against newer metadata that has not arrived yet.
            await confirmNewest(before)
            if metadata?.epoch != before.epoch { return nil }
            throw error
        }
        if var desired {
            let id = UUID.version4(high: host.entropy.next(), low: host.entropy.next())
            var edit = MetadataEdit(from: before, to: desired, id: id)
            let proposer: UInt64 = proposerID ?? id.low
            proposerID = proposer
            if !edit.isEmpty, desired.formats >= .rangeStates, desired.lineage.record(proposer, at: edit.epoch) {
                edit = MetadataEdit(from: before, to: desired, id: id)
            }
            try sizeLimit.check(edit, from: before, to: desired)
            if !edit.isEmpty {
                // A decided edit that no node can apply would block all later ones. A sole voter decides by applying it.
                if before.voters != [identity.id] { _ = try before.applying(edit) }
                return edit
            }
        }
        await confirmNewest(before)
        return nil
    }

    private func decide(
        _ edit: MetadataEdit?, from before: ClusterMetadata, _ round: UInt64
    ) async throws -> (EpochProposal.Outcome, mayBeCompleted: Bool) {
        if before.voters == [identity.id], let edit { return (try await decideAlone(edit), false) }
        let ballot = MetadataBallot(round: round, node: identity.id, nonce: host.entropy.next())
        attemptCount += 1
        let number: UInt64 = attemptCount
        let proposal = EpochProposal(edit, epoch: before.epoch + 1, ballot: ballot, voters: before.voters)
        let clusterID: UUID = before.clusterID
        let outcome: EpochProposal.Outcome = await withUnsafeContinuation { continuation in
            attempt = ProposalInFlight(number: number, proposal: proposal, continuation: continuation)
            perform(proposal.start(), number, clusterID)
        }
        let hasAskedToAccept: Bool = attempt?.proposal.hasAskedToAccept ?? true
        attempt = nil
        return (outcome, hasAskedToAccept)
    }

    /// Decides an edit as the only voter, by persisting it. An edit that was already accepted from another node wins.
    private func decideAlone(_ edit: MetadataEdit) async throws -> EpochProposal.Outcome {
        await lock(.write)
        defer { unlock(.write) }
        guard let before = metadata, before.voters == [identity.id], edit.epoch == before.epoch + 1,
            acceptor.epoch == edit.epoch
        else { return .behind(identity.id) }
        let chosen: MetadataEdit = acceptor.accepted?.edit ?? edit
        do {
            try await advance(chosen, from: before)
        } catch let failure as MetadataError {
            // The file may already have been renamed, in which case the edit takes effect at the next start.
            throw MetadataFailure.notPersisted(reason: "\(failure)", isDecided: false)
        }
        return .chosen(chosen)
    }

    private func perform(_ actions: [EpochProposal.Action], _ number: UInt64, _ clusterID: UUID) {
        for action in actions {
            switch action {
            case .prepare(let ballot, let voters):
                guard let epoch = attempt?.proposal.epoch else { continue }
                let message = MetadataMessages.Prepare(clusterID: clusterID, epoch: epoch, ballot: ballot)
                let body: [UInt8] = MetadataMessages.encode(message)
                for voter in voters { requestVote(voter, .metadataPrepare, body, .preparing, number, clusterID) }
            case .accept(let proposal, let voters):
                let message = MetadataMessages.Accept(clusterID: clusterID, proposal: proposal)
                let body: [UInt8] = MetadataMessages.encode(message)
                for voter in voters { requestVote(voter, .metadataAccept, body, .accepting, number, clusterID) }
            case .end(let outcome):
                attempt?.continuation.take()?.resume(returning: outcome)
            }
        }
    }

    /// Sends the request to one voter in the background, so that a slow voter does not delay the others.
    private func requestVote(
        _ voter: NodeID, _ verb: Verb, _ body: [UInt8], _ phase: EpochProposal.Phase, _ number: UInt64,
        _ clusterID: UUID
    ) {
        inBackground("metadata-vote") { log in
            let reply: EpochProposal.Reply = await log.reply(of: voter, verb, body)
            await log.replied(reply, voter, phase, number, clusterID)
        }
    }

    func reply(of voter: NodeID, _ verb: Verb, _ body: [UInt8]) async -> EpochProposal.Reply {
        do {
            let answer: [UInt8]
            if voter == identity.id {
                answer = try await vote(IncomingMessage(verb: verb, sender: voter, body: body))
            } else {
                // An accepted edit blocks all others until it is decided, so the timeout allows for a 2 Mbit/s link.
                let byteCount: Int = max(body.count, acceptor.accepted?.edit.byteCount ?? 0)
                let timeout: Duration = settings.voteTimeout + .milliseconds(250 * (byteCount >> 16))
                answer = try await messenger.request(verb, body, to: voter, timeout: timeout)
            }
            return .answer(try MetadataMessages.decodeVoteResponse(answer))
        } catch {
            // Any failure counts as a missing vote.
            return .noResponse
        }
    }

    private func replied(
        _ reply: EpochProposal.Reply, _ voter: NodeID, _ phase: EpochProposal.Phase, _ number: UInt64,
        _ clusterID: UUID
    ) {
        guard var inFlight = attempt, inFlight.number == number else { return }
        let actions: [EpochProposal.Action] = inFlight.proposal.received(reply, from: voter, asked: phase)
        attempt = inFlight
        perform(actions, number, clusterID)
    }

    /// Sends a decided edit to all members, and waits briefly for their acknowledgments.
    private func announce(_ edit: MetadataEdit) async {
        await announce(edit, to: otherMembers)
    }

    private var otherMembers: [NodeID] {
        (metadata?.members ?? []).filter { $0.state != .left && $0.id != identity.id }.map(\.id)
    }

    /// Waits up to `timeout` until all members have applied an epoch that this node has.
    ///
    /// - Parameter isAlive: whether a member is worth waiting for.
    /// - Returns: the members that have not confirmed the epoch.
    package func unconfirmed(
        _ epoch: UInt64, within timeout: Duration, isAlive: @Sendable (NodeID) -> Bool
    ) async throws -> [NodeID] {
        let deadline: UInt64 = host.time.monotonicNanoseconds &+ MetadataLog.nanoseconds(timeout)
        #if PLANTS
        if InjectedBug.isEnabled(.forgetSilentNodes) { return [] }
        #endif
        while true {
            let missing: [NodeID] = otherMembers.filter { confirmedEpochs[$0] ?? 0 < epoch }
            let awaited: [NodeID] = missing.filter(isAlive)
            guard !awaited.isEmpty, !isStopped, host.time.monotonicNanoseconds < deadline, let last = recentEdits.last
            else {
                return missing
            }
            await announce(last, to: awaited)
            if awaited.contains(where: { confirmedEpochs[$0] ?? 0 < epoch }) {
                try await host.time.sleep(for: settings.seedInterval)
            }
        }
    }

    private func confirmed(_ epoch: UInt64, by node: NodeID) {
        confirmedEpochs[node] = max(confirmedEpochs[node] ?? 0, epoch)
    }

    private func announce(_ edit: MetadataEdit, to others: [NodeID]) async {
        guard let metadata else { return }
        let body: [UInt8] = MetadataMessages.encode(.init(clusterID: metadata.clusterID, edit: edit))
        let messenger: any Messenger = self.messenger
        let timeout: Duration = settings.commitTimeout
        await RequestFanOut.waitForConfirmations(
            "metadata-ask", required: others.count, from: others, of: host, on: self
        ) { node in
            do {
                _ = try await messenger.request(.metadataCommit, body, to: node, timeout: timeout)
                await self.confirmed(edit.epoch, by: node)
                return true
            } catch {
                // The member will see the epoch in the next message and fetch the edit.
                return false
            }
        }
    }

    /// Catches up with a majority of the voters, if reachable, in case metadata newer than `before` has been decided.
    private func confirmNewest(_ before: ClusterMetadata) async {
        if before.voters == [identity.id] { return }
        await RequestFanOut.waitForConfirmations(
            "metadata-ask", required: before.majority, from: before.voters, of: host, on: self
        ) { voter in
            await self.catchUp(from: voter)
        }
    }

    /// Fetches the latest decided metadata from a majority of the voters, if they are reachable.
    package func refresh() async {
        guard let metadata, !isStopped else { return }
        await confirmNewest(metadata)
    }

    /// Sleeps for an exponential backoff with jitter, so that competing proposers stop colliding.
    func backOff(_ attempt: Int) async throws {
        let longest: UInt64 = MetadataLog.nanoseconds(settings.maximumBackoff)
        let first: UInt64 = MetadataLog.nanoseconds(settings.initialBackoff)
        let bound: UInt64 = max(1, min(longest, first << UInt64(min(attempt, 20))))
        let nanoseconds: UInt64 = bound / 4 + host.entropy.next() % bound
        try await host.time.sleep(for: .nanoseconds(Int64(clamping: nanoseconds)))
    }

    static func nanoseconds(_ duration: Duration) -> UInt64 {
        let parts = duration.components
        let seconds = UInt64(clamping: parts.seconds)
        let whole = seconds.multipliedReportingOverflow(by: 1_000_000_000)
        return whole.overflow
            ? .max / 2 : min(.max / 2, whole.partialValue) &+ UInt64(clamping: parts.attoseconds / 1_000_000_000)
    }
}
