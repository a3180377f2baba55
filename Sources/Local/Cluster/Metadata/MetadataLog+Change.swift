package import Environment
import Primitives

/// A proposal that is waiting for votes.
struct ProposalInFlight {
    let number: UInt64
    let deadline: Deadline?
    var proposal: EpochProposal
    var continuation: UnsafeContinuation<EpochProposal.Outcome, Never>?
}

/// The parameters of `MetadataLog.change`.
private struct ChangeOptions {
    let timeout: Duration
    /// Nil for an automatic change.
    let requestDeadline: Deadline?
    let confirmsNoChange: Bool
    let confirmsError: Bool
    /// How many attempts this node had begun when the change arrived.
    let earlierAttemptCount: UInt64
    var joinable: JoinableChange?

    var isRequested: Bool { requestDeadline != nil }
}

extension MetadataLog {
    /// Proposes a metadata change and waits until it is decided.
    ///
    /// - Parameters:
    ///   - timeout: how long to retry. A vote that is in progress at the timeout is still awaited.
    ///   - isRequested: whether a user has asked for the change. Its timeout then includes the wait for earlier changes,
    ///     and it is never proposed after that. Any other change waits for its turn, and for latecomers after a restart.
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
        let options = ChangeOptions(
            timeout: timeout, requestDeadline: isRequested ? Deadline(timeout, host.time) : nil,
            confirmsNoChange: confirmsNoChange, confirmsError: confirmsError, earlierAttemptCount: attemptCount)
        return try await change(options, body)
    }

    /// Proposes the change of a statement, which took its deadline on arrival. A no-op is confirmed.
    ///
    /// - Parameter sharing: nil if it needs an epoch of its own.
    package func change(
        by deadline: Deadline, confirmsError: Bool = false, sharing: EpochSharing? = nil,
        _ body: @escaping @Sendable (ClusterMetadata) throws -> ClusterMetadata?
    ) async throws -> ClusterMetadata {
        let options = ChangeOptions(
            timeout: deadline.remaining(host.time), requestDeadline: deadline, confirmsNoChange: true,
            confirmsError: confirmsError, earlierAttemptCount: attemptCount,
            joinable: sharing.map { JoinableChange(by: deadline, $0, body) })
        return try await change(options, body)
    }

    private func change(_ options: ChangeOptions, _ body: @Sendable (ClusterMetadata) throws -> ClusterMetadata?)
        async throws -> ClusterMetadata
    {
        if let joinable = options.joinable { joinableChanges.append(joinable) }
        let isLocked: Bool = await lock(.propose, until: options.requestDeadline)
        joinableChanges.removeAll { $0 === options.joinable }
        var result: Result<ClusterMetadata, any Error>? = options.joinable?.result
        guard isLocked || result != nil else {
            if options.joinable?.editIDs.isEmpty == false { throw MetadataFailure.contended(isUncertain: true) }
            // A lost majority is what holds up the queue, and what the operator has to know.
            guard case .noMajority? = lastOutcome else { throw MetadataFailure.expired }
            throw failure(lastOutcome, isUncertain: false)
        }
        if result == nil {
            var batch = ChangeBatch(options.joinable)
            do { result = .success(try await propose(options, &batch, body)) } catch { result = .failure(error) }
            batch.finish(result, decided: recentEdits)
            await turns.end()
        }
        if isLocked { unlock(.propose) }
        // A no-op or an error also relies on the last edit, so its client may expect that on other nodes.
        _ = await announcement?.results()
        return try (result ?? .failure(MetadataFailure.expired)).get()
    }

    /// The caller must hold the proposal lock. Ballots rise across epochs, which favors the change that has lost most often.
    private func propose(
        _ options: ChangeOptions, _ batch: inout ChangeBatch,
        _ body: @Sendable (ClusterMetadata) throws -> ClusterMetadata?
    ) async throws -> ClusterMetadata {
        let deadline: Deadline = options.requestDeadline ?? Deadline(options.timeout, host.time)
        var proposedEditIDs: Set<UUID> = []
        var round: UInt64 = 1
        var backoff = Backoff(from: settings.initialBackoff, to: settings.maximumBackoff, jitter: host.entropy)
        var standing: Standing = await turns.wasContended ? .expectsCompetitors : .alone
        defer {
            batch.isUncertain = !batch.openEpochs.allSatisfy(knowsDecision)
            if options.isRequested, let epoch = batch.openEpochs.max() { settleInBackground(epoch) }
        }
        while true {
            guard !isStopped else { throw MetadataFailure.stopped }
            guard let before = metadata else { throw MetadataFailure.notStarted }
            // Another proposer may have completed a failed attempt in the meantime.
            if batch.isAmong(recentEdits, proposedEditIDs) {
                latecomers = nil
                return await delivered(before)
            }
            let needsConfirmation: Bool = options.confirmsNoChange && before.voters != [identity.id]
            var edit: MetadataEdit?
            var bodyError: (any Error)?
            do { edit = try await self.edit(before, &batch, body) } catch {
                // This very change may have caused the error, because a snapshot does not show its edits.
                guard batch.openEpochs.allSatisfy(knowsDecision) else {
                    throw MetadataFailure.contended(isUncertain: true)
                }
                guard options.confirmsError, needsConfirmation else { throw error }
                bodyError = error
            }
            if edit == nil {
                if metadata?.epoch != before.epoch { continue }
                if !needsConfirmation { return await delivered(before) }
            } else if !options.isRequested, latecomers != nil {
                try await waitForLatecomers(until: deadline.nanoseconds)
                continue
            }
            if let edit { proposedEditIDs.insert(edit.id) }
            if await giveWay(with: edit, &batch, &standing, until: deadline) { continue }
            let (outcome, mayBeCompleted) = try await decide(edit, from: before, round, options)
            if mayBeCompleted, edit != nil { batch.openEpochs.insert(before.epoch + 1) }
            // Voters keep the promises of failed attempts, even this node's own, so the next ballot must be higher.
            round &+= 1
            await endTurn(after: outcome, own: proposedEditIDs, before.clusterID)
            if try await processOutcome(outcome, own: proposedEditIDs), edit == nil,
                options.isRequested || epoch == before.epoch
            {
                if let bodyError { throw bodyError }
                return await delivered(before)
            }
            if case .preempted(let ballot) = outcome { round = max(round, ballot.round &+ 1) }
            if batch.isAmong(recentEdits, proposedEditIDs) { continue }
            let isUncertain: Bool = batch.draft != nil || !batch.openEpochs.allSatisfy(knowsDecision)
            if deadline.hasPassed(host.time) { throw failure(outcome, isUncertain: isUncertain) }
            if standing.needsBackoff(after: outcome) { try await backoff.sleep(host.time) }
        }
    }

    /// The other nodes need not wait for this node's disk.
    private func endTurn(after outcome: EpochProposal.Outcome, own: Set<UUID>, _ clusterID: UUID) async {
        guard case .chosen(let chosen) = outcome, own.contains(chosen.id) else { return }
        await turns.end(with: MetadataMessages.Commit(clusterID: clusterID, edit: chosen))
    }

    private func delivered(_ metadata: ClusterMetadata) async -> ClusterMetadata {
        await waitForDelivery(metadata.epoch)
        return metadata
    }

    /// Forwards the edit or waits for a turn, if other nodes compete. Returns whether the metadata may have changed meanwhile.
    private func giveWay(
        with edit: MetadataEdit?, _ batch: inout ChangeBatch, _ standing: inout Standing, until deadline: Deadline
    )
        async -> Bool
    {
        guard standing == .expectsCompetitors || standing == .hasCollided, let before = metadata else { return false }
        let voters: [NodeID] = before.voters.filter { liveness?.isAlive($0) != false || !silentMembers.contains($0) }
        let hasCollided: Bool = exchange(&standing, with: .alone) == .hasCollided
        if let edit, batch.takeForwarding(), edit.epoch == before.epoch + 1, edit.onlyCreatesTables(in: before),
            let sent = await turns.forward(
                edit, of: before.clusterID, to: voters.prefix { $0 != identity.id }, suspects: silentMembers,
                afterCollision: hasCollided,
                until: deadline)
        {
            (batch.draft, standing) = (sent.draft, .expectsCompetitors)
            batch.openEpochs.insert(edit.epoch)
            guard let (voter, decided) = sent.decided else { return true }
            silentMembers.remove(voter)
            if decided > epoch { _ = await catchUp(from: voter) }
            return true
        }
        guard let turn = await turns.take(at: voters, afterCollision: hasCollided, until: deadline) else {
            if hasCollided { standing = .hasNoUsher }
            return true
        }
        standing = .hasTurn
        let last: MetadataEdit? = turn.last?.clusterID == metadata?.clusterID ? turn.last?.edit : nil
        if last?.epoch ?? .max > epoch + 1 { _ = await catchUp(from: turn.usher) }
        // If it cannot be stored, the vote finds it again and reports that.
        if let last { try? await learn(last) }
        return true
    }

    /// Whether this node has seen the edit that was decided for an epoch.
    private func knowsDecision(_ epoch: UInt64) -> Bool { recentEdits.contains { $0.epoch == epoch } }

    /// Decides the epoch of a failed request as soon as a majority responds. An edit that a voter has accepted would
    /// otherwise take effect with the next change, which may be days later.
    private func settleInBackground(_ epoch: UInt64) {
        guard self.epoch < epoch, abandonedEpoch < epoch else { return }
        abandonedEpoch = epoch
        inBackground("metadata-settle") { log in await log.settle(epoch) }
    }

    private func settle(_ epoch: UInt64) async {
        var round: UInt64 = 1
        while self.epoch < epoch, !isStopped {
            guard await host.time.tick(settings.maximumBackoff) else { return }
            await lock(.propose)
            defer { unlock(.propose) }
            guard let before = metadata, before.epoch < epoch, !isStopped else { return }
            let outcome: EpochProposal.Outcome = await vote(on: author.fence(after: before), from: before, round)
                .outcome
            if case .preempted(let ballot) = outcome { round = max(round, ballot.round) }
            round &+= 1
            // An edit that cannot be stored is decided all the same, and the next round learns it again.
            _ = try? await processOutcome(outcome)
        }
    }

    /// Learns an epoch from the voters if it has not arrived otherwise. Its proposer may have died before it announced
    /// the edit, and requests wait for an epoch that this node has seen in a message.
    func recover(_ epoch: UInt64) async {
        guard await host.time.tick(settings.voteTimeout), self.epoch < epoch, latecomers == nil else { return }
        // While the disk hangs, each attempt would leave this node's own vote waiting.
        guard await lock(.write, until: Deadline(settings.voteTimeout, host.time)) else { return }
        unlock(.write)
        await lock(.propose)
        defer { unlock(.propose) }
        var round: UInt64 = 1
        for _ in 0..<4 {
            guard let before = metadata, before.epoch < epoch, !isStopped else { return }
            let outcome: EpochProposal.Outcome = await vote(on: nil, from: before, round).outcome
            if case .preempted(let ballot) = outcome { round = max(round, ballot.round) }
            round &+= 1
            // A voter that knows the decision shows that in its messages, which start a fetch.
            if case .behind = outcome { return }
            guard (try? await processOutcome(outcome)) == false else { return }
        }
    }

    /// Acts on the outcome of an attempt. Returns true if it has proved that the metadata was the newest.
    ///
    /// - Parameter own: the IDs of the edits that the caller has proposed.
    private func processOutcome(_ outcome: EpochProposal.Outcome, own: Set<UUID> = []) async throws -> Bool {
        switch outcome {
        case .chosen(let chosen):
            // If this node cannot store the edit, it learns it again through the next messages of its peers.
            defer { announce(chosen) }
            do { try await learn(chosen) } catch {
                throw MetadataFailure.notPersisted(reason: "\(error)", isDecided: own.contains(chosen.id))
            }
            await waitForDelivery(chosen.epoch)
        case .behind(let node): _ = await catchUp(from: node)
        case .undecided: return true
        case .preempted, .noMajority: break
        }
        return false
    }

    private func failure(_ outcome: EpochProposal.Outcome?, isUncertain: Bool) -> MetadataFailure {
        MetadataFailure(outcome, isVoter: metadata?.voters.contains(identity.id) == true, isUncertain: isUncertain)
    }

    /// Returns the edit that `body` asks for, or nil if there is none.
    private func edit(
        _ before: ClusterMetadata, _ batch: inout ChangeBatch,
        _ body: @Sendable (ClusterMetadata) throws -> ClusterMetadata?
    ) async throws -> MetadataEdit? {
        let desired: ClusterMetadata?
        do { desired = try body(before) } catch {
            // The author of a draft confirms the outcome by itself.
            if batch.isOfDrafts { throw error }
            // The change may be valid against newer metadata that has not arrived yet.
            await confirmNewest(before)
            if metadata?.epoch != before.epoch { return nil }
            throw error
        }
        // A batch that is too large, or that one edit cannot express, must not fail its first change.
        if let desired, let joined = batch.extending(desired, with: joinableChanges),
            let edit = try? author.edit(from: before, to: joined, isJoined: true)
        {
            batch.noteProposal(edit)
            return edit
        }
        if let desired, let edit = try author.edit(from: before, to: desired) { return edit }
        await confirmNewest(before)
        return nil
    }

    /// Makes one attempt. Its outcome is `.undecided` if there is no edit, or if the edit was withdrawn at the deadline.
    private func decide(
        _ edit: MetadataEdit?, from before: ClusterMetadata, _ round: UInt64, _ options: ChangeOptions
    ) async throws -> (outcome: EpochProposal.Outcome, mayBeCompleted: Bool) {
        if before.voters == [identity.id], let edit {
            return (try await decideAlone(edit, by: options.requestDeadline), false)
        }
        guard edit == nil, options.isRequested, latecomers == nil else {
            return await vote(on: edit, from: before, round, by: options.requestDeadline)
        }
        // A confirmation waits for the slowest voter or uses an epoch, so it serves all no-ops that arrived before it.
        if round == 1, lastConfirmingAttempt > options.earlierAttemptCount { return (.undecided, false) }
        // A silent voter may hold the edit of a failed GRANT, which must not follow a REVOKE that finds nothing to do.
        let fence: MetadataEdit = author.fence(after: before)
        let mayAllAnswer: Bool = silentMembers.isDisjoint(with: before.voters)
        let outcome: EpochProposal.Outcome =
            await vote(on: mayAllAnswer ? nil : fence, fence: fence, from: before, round).outcome
        guard outcome == .undecided || outcome == .chosen(fence) else { return (outcome, false) }
        _ = try await processOutcome(outcome)
        lastConfirmingAttempt = attemptCount
        return (.undecided, false)
    }

    private func vote(
        on edit: MetadataEdit?, fence: MetadataEdit? = nil, from before: ClusterMetadata, _ round: UInt64,
        by deadline: Deadline? = nil
    ) async -> (outcome: EpochProposal.Outcome, mayBeCompleted: Bool) {
        let ballot = MetadataBallot(round: round, node: identity.id, nonce: host.entropy.next())
        attemptCount += 1
        let number: UInt64 = attemptCount
        let proposal = EpochProposal(edit, fence: fence, epoch: before.epoch + 1, ballot: ballot, voters: before.voters)
        let clusterID: UUID = before.clusterID
        let outcome: EpochProposal.Outcome = await withUnsafeContinuation { continuation in
            attempt = ProposalInFlight(
                number: number, deadline: deadline, proposal: proposal, continuation: continuation)
            perform(proposal.start(), number, clusterID)
        }
        let hasAskedToAccept: Bool = attempt?.proposal.hasAskedToAccept ?? true
        attempt = nil
        lastOutcome = outcome
        return (outcome, hasAskedToAccept)
    }

    /// Decides an edit as the only voter, by persisting it. An edit that was already accepted from another node wins.
    private func decideAlone(_ edit: MetadataEdit, by deadline: Deadline?) async throws -> EpochProposal.Outcome {
        await lock(.write)
        defer { unlock(.write) }
        guard let before = metadata, before.voters == [identity.id], edit.epoch == before.epoch + 1,
            acceptor.epoch == edit.epoch
        else { return .behind(identity.id) }
        if deadline?.forbidsStart(host.time) == true { return .undecided }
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
        if reply == .noResponse { silentMembers.insert(voter) } else { silentMembers.remove(voter) }
        guard var inFlight = attempt, inFlight.number == number else { return }
        if inFlight.deadline?.forbidsStart(host.time) == true { inFlight.proposal.withdraw() }
        let actions: [EpochProposal.Action] = inFlight.proposal.received(reply, from: voter, asked: phase)
        attempt = inFlight
        perform(actions, number, clusterID)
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
}

extension MetadataFailure {
    /// The failure of a change whose last attempt has had an outcome.
    fileprivate init(_ outcome: EpochProposal.Outcome?, isVoter: Bool, isUncertain: Bool) {
        guard case .noMajority(let reachable, let needed)? = outcome else {
            self = outcome == .undecided && !isUncertain ? .expired : .contended(isUncertain: isUncertain)
            return
        }
        // The attempt can fail on unreachable peers before this node has persisted its own vote.
        self = .noMajority(reachable: max(reachable, isVoter ? 1 : 0), needed: needed, isUncertain: isUncertain)
    }
}

/// What a change knows of the other nodes that propose.
private enum Standing {
    case alone, expectsCompetitors, hasCollided, hasTurn
    /// No voter has granted a turn, as in a cluster with an earlier release.
    case hasNoUsher

    /// Takes note of a failed attempt. The next one starts at once if it will have a turn, or another node's change was chosen.
    mutating func needsBackoff(after outcome: EpochProposal.Outcome) -> Bool {
        let wasAlone: Bool = self == .alone
        switch outcome {
        case .undecided, .noMajority: return true
        case .chosen, .preempted, .behind: if self != .hasTurn { self = .hasCollided }
        }
        if case .chosen = outcome { return false }
        return !wasAlone
    }
}
