import Cluster
import DataModel
import Environment
import Primitives
import Storage

/// The replica side of Paxos for the partitions of one shard. It promises, accepts and commits, and makes each step
/// durable in the commit log before it responds.
///
///     message ─▶ lock the partition ─▶ read state ─▶ PaxosAcceptor ─▶ write state ─▶ durable ─▶ response
///
/// Only one message at a time reads and writes a partition's state. The wait for durability happens outside the lock,
/// because the commit log preserves the order.
///
/// Confined to the shard's loop; `Sendable` is unchecked for that reason.
package final class PaxosReplica: @unchecked Sendable {
    package let shard: ReplicaShard
    let table: PaxosTable
    let acceptor: PaxosAcceptor
    /// Nil in tests of a single replica.
    let placement: PaxosPlacement?
    private let lag: MetadataLag?
    let locks = PartitionLocks()
    var proposerPriority: ProposerPriority = ProposerPriority()
    var openIntents: OpenIntents = OpenIntents()
    var fences: IntentFences = IntentFences()
    /// `transaction_id_retention`; nil for the grace period of each table.
    var outcomeRetentionSeconds: Int?
    private var scratch = ByteWriter(capacity: 256)
    private var lastClustering: (stateID: UUID, key: [UInt8])?

    /// How long a message waits for the partition lock.
    static let lockTimeout: Duration = .seconds(2)
    /// How long a request may still be waiting for its value to be decided, including the tolerated clock drift.
    private static let requestMicroseconds: Int64 = 120_000_000
    /// Twice the age up to which a coordinator sends a decision with its mutation, since clocks differ.
    private static let catchUpMicroseconds: Int64 = 10_000_000

    package init(
        shard: ReplicaShard, table: PaxosTable, acceptor: PaxosAcceptor = PaxosAcceptor(),
        placement: PaxosPlacement? = nil, lag: MetadataLag? = nil
    ) {
        self.placement = placement
        self.lag = lag
        self.shard = shard
        self.table = table
        self.acceptor = acceptor
    }

    // MARK: Requests

    /// Promises a ballot and performs its read.
    ///
    /// - Parameters:
    ///   - deadline: on the monotonic clock.
    ///   - isNeeded: whether the coordinator still waits for the response.
    package func prepare(_ request: PaxosPrepare, until deadline: UInt64 = .max, while isNeeded: () -> Bool = { true })
        async throws(ReplicaError) -> PrepareResponse
    {
        let token: Token = request.token
        try await synchronizePlacement(on: request.placement, request.table, token)
        let truncation: Int64 = shard.admission.truncations?.finished(request.table) ?? 0
        var (response, position): (PrepareResponse, LogPosition) = try await withPartitionLock(token) {
            () throws(ReplicaError) in
            try checkPlacement(request.placement, request.table, token)
            return try await handlePrepare(request, token)
        }
        guard case .promised = response.promise else { return response }
        let admission: ReplicaAdmission = try await admitRead(until: deadline, while: isNeeded)
        defer { admission.permit.release() }
        // Read the rows after the state, so that the page includes every decision that the state reports.
        if let read = request.read {
            response.page = try await readPage(read, admission)
            response.page?.truncation = truncation
        }
        if response.page?.fragments.count ?? 0 <= ReadMemory.smallByteCount { admission.permit.release() }
        if let write = request.repeatable {
            response.firstTimestamp = try await firstTimestamp(of: write, request.key, token)
        }
        try await waitUntilDurable(position)
        return response
    }

    /// The caller releases the permit when it no longer holds the pages.
    func admitRead(until deadline: UInt64, while isNeeded: () -> Bool) async throws(ReplicaError) -> ReplicaAdmission {
        let reads: ReadScheduler = shard.store.reads
        guard isNeeded(),
            let permit = await reads.admit(to: reads.replicas, on: shard.store.loop, until: deadline, while: isNeeded)
        else { throw .storage(.overloaded) }
        return ReplicaAdmission(permit: permit, deadline: deadline, time: shard.host.time)
    }

    func readPage(_ request: PageRequest, _ admission: ReplicaAdmission) async throws(ReplicaError) -> ReadPage {
        let writer: PageWriter = PageWriter(request)
        writer.admission = admission
        if !request.command.slices.isEmpty, admission.permit.reservedByteCount == 0 {
            do { try await admission.expect(shard.store.table(request.table)?.readReservation ?? 0) } catch {
                throw .storage(error)
            }
        }
        do {
            try await shard.read(request.command, of: request.table, into: writer)
        } catch { throw ReplicaError(reading: error) }
        guard !writer.hasTooManyTombstones else { throw .tooManyTombstones }
        return writer.page()
    }

    /// Returns the response without its page.
    private func handlePrepare(_ request: PaxosPrepare, _ token: Token) async throws(ReplicaError) -> (
        PrepareResponse, LogPosition
    ) {
        let stored: PaxosTable.Stored = try await load(request.table, request.key, token)
        guard mayPromise(stored, request.table, token) else { throw .storage(.overloaded) }
        let now: UInt64 = shard.host.time.monotonicNanoseconds
        if request.ballot.isNone { return readQuietly(request, stored.state, token, now: now) }
        let (next, promise): (PaxosState, PaxosPromise) =
            proposerPriority.mustWait(token, since: request.since, now: now)
            ? (stored.state, .refused(by: stored.state.floor, isByPriority: true))
            : acceptor.prepare(request.ballot, stored.state)
        var response: PrepareResponse = PrepareResponse(promise: promise, page: nil)
        guard case .promised = promise else {
            proposerPriority.refused(token, request.ballot, since: request.since, request.roundTime, now: now)
            return (response, .start)
        }
        proposerPriority.promised(token, request.ballot, since: request.since, request.roundTime, now: now)
        response.wasQuiet = stored.state.isQuiet && shard.admission.view.messages.formats >= .distantRounds
        return (response, try await write(next, over: stored, request.table, request.key))
    }

    /// An owner must not promise while its last decision is withheld: the coordinator could finish a proposal that this
    /// decision has superseded.
    private func mayPromise(_ stored: PaxosTable.Stored, _ table: UUID, _ token: Token) -> Bool {
        if stored.withheld == .none { return true }
        guard let plan = placement?.plan(of: table, token) else { return false }
        if stored.withholdsIntent { return !plan.isLocalReader }
        // A sole replica knows of all such proposals.
        return plan.isLocalOnly
            ? stored.state.accepted.map { $0.ballot > stored.withheld } ?? true : !plan.isLocalReader
    }

    /// Applies the attached decision, if any, and then accepts or rejects the proposal.
    ///
    /// - Returns: Nil if the proposal is accepted, or else the ballot that caused the rejection.
    package func propose(_ request: PaxosPropose) async throws(ReplicaError) -> Ballot? {
        let token: Token = request.token
        try await synchronizePlacement(on: request.placement, request.table, token)
        let (refusedBy, position): (Ballot?, LogPosition) = try await withPartitionLock(token) {
            () throws(ReplicaError) in
            try checkPlacement(request.placement, request.table, token)
            var stored: PaxosTable.Stored = try await load(request.table, request.key, token)
            var isOvertaken: Bool {
                guard let target = shard.store.table(request.table) else { return true }
                return shard.admission.isPaxosValueOvertaken(request.truncation, in: target)
            }
            if let decision = request.decision, !isOvertaken {
                var ticket: WriteTicket = WriteTicket(.paxos, truncation: request.truncation)
                ticket.isCatchUp = true
                _ = try await apply(decision, &stored, request.table, request.key, ticket, isCatchUp: true)
            }
            // The proposal's condition was evaluated on rows that a TRUNCATE is removing.
            if isOvertaken || fences.rejects(request, at: shard.host.time) {
                proposerPriority.finished(token, request.proposal.ballot)
                return (stored.state.floor, .start)
            }
            let (next, refusedBy): (PaxosState, Ballot?) = acceptor.propose(request.proposal, stored.state)
            if request.proposal.isEmpty || refusedBy != nil {
                proposerPriority.finished(token, request.proposal.ballot)
            }
            let position: LogPosition = try await write(next, over: stored, request.table, request.key)
            // A ring change may have streamed the state while this waited for the disk, so the acceptance must not count.
            // `otherPlacement` would tell the coordinator that the value is not stored here.
            guard refusedBy != nil || isCurrent(request.placement, request.table, token) else {
                throw .storage(.overloaded)
            }
            return (refusedBy, position)
        }
        if refusedBy == nil { try await waitUntilDurable(position) }
        return refusedBy
    }

    /// Commits a decision.
    ///
    /// - Parameter epoch: the epoch of the placement that chose this replica, or an earlier one. The commit is rejected
    ///   if a ring change has fenced that placement by the time its rows are applied: streaming may have passed them.
    package func commit(_ request: PaxosCommitMessage, plannedAt epoch: UInt64? = nil) async throws(ReplicaError) {
        let token: Token = request.token
        if request.decision.isEmpty { return release(request) }
        if mayLackFeed(for: request), await lag?.catchUp(on: shard.store.loop) != nil { throw .lateChange }
        let position: LogPosition = try await withPartitionLock(token) { () throws(ReplicaError) in
            var stored: PaxosTable.Stored = try await load(request.table, request.key, token)
            // A transaction keeps its priority until it is settled.
            if request.decision.transaction == nil { proposerPriority.finished(token, request.decision.ballot) }
            let ticket = WriteTicket(.paxos, placementEpoch: epoch, truncation: request.truncation)
            let position: LogPosition = try await apply(
                request.decision, &stored, request.table, request.key, ticket, isCatchUp: false)
            // An intent's record matters even without rows, and a ring change may already have streamed the state.
            if request.decision.transaction != nil, let epoch, !shard.admission.isPlacementValid(epoch, false) {
                throw .otherPlacement
            }
            return position
        }
        try await waitUntilDurable(position)
    }

    /// Whether a decision is stamped for a change feed that this node may not know yet, even if it has an earlier feed.
    private func mayLackFeed(for request: PaxosCommitMessage) -> Bool {
        guard shard.mayBeStale(at: shard.host.time.monotonicNanoseconds) else { return false }
        let mutation: [UInt8] = request.decision.mutation
        return (try? ChangeLayout(mutation.span.bytes))?.stamp != nil
    }

    /// Ends the priority of a ballot that its proposer has released.
    package func release(_ request: PaxosCommitMessage) {
        if request.isSettlement { recordSettlement(request) }
        proposerPriority.finished(request.token, request.decision.ballot)
    }

    /// Applies a decision's rows and then its state. In that commit log order, the state never claims a decision whose
    /// rows are missing.
    ///
    /// - Parameter isCatchUp: whether this is an earlier decision attached to a proposal. `stored` is then updated.
    private func apply(
        _ decision: PaxosProposal, _ stored: inout PaxosTable.Stored, _ table: UUID, _ key: [UInt8],
        _ ticket: WriteTicket, isCatchUp: Bool
    ) async throws(ReplicaError) -> LogPosition {
        let (committed, mustApply): (PaxosState, Bool) = acceptor.commit(decision, stored.state)
        // A late commit must not replace a newer decision that a stream has brought.
        let next: PaxosState = decision.ballot < stored.withheld ? stored.state : committed
        // The decision may have been recorded without its rows before this commit arrived.
        guard mustApply || !isCatchUp else { return shard.store.log.lastPosition }
        guard let target = shard.store.table(table) else { throw .unknownTable(table) }
        if !decision.mutation.isEmpty {
            // A replica that did not accept the value is not in the quorum that may still acknowledge it.
            let isAcceptor: Bool = !isCatchUp || stored.state.accepted?.origin == decision.origin
            if try mayUndoDeletion(decision, target, isCatchUp: isCatchUp, isAcceptor: isAcceptor) {
                let bytes: [UInt8] = decision.mutation
                shard.missed?.note(bytes.span.bytes)
            } else if try await !applyRows(of: decision, to: target, ticket) {
                if !isCatchUp, !mayDiscard(ticket, in: target) { throw .lateChange }
                // The other participants of a transaction need the record, with or without the rows.
                if decision.transaction == nil { return shard.store.log.lastPosition }
            }
        }
        let position: LogPosition = try await write(next, over: stored, table, key)
        if isCatchUp { stored = try await read(table, key, Token(ofKey: key.span.bytes)) }
        return position
    }

    /// Whether a commit that a local truncation has made obsolete may be acknowledged anyway.
    private func mayDiscard(_ ticket: WriteTicket, in target: TableStore) -> Bool {
        // Every acknowledged write must be in its feed, and this one would follow the truncation that removed it.
        if target.writeStages.contains(.feed) { return false }
        // If its promisers had finished the truncation, it only seems older by this node's clock. A hint will bring it.
        guard let known = ticket.truncation else { return true }
        return known < shard.admission.truncations?.announced(target.id) ?? 0
    }

    /// Applies the mutation of a decision. Returns false if the table was truncated after the decision's read.
    func applyRows(of decision: PaxosProposal, to target: TableStore, _ ticket: WriteTicket) async throws(ReplicaError)
        -> Bool
    {
        var ticket: WriteTicket = ticket
        ticket.madeAt = decision.origin.microseconds
        do throws(ReplicaError) {
            _ = try await shard.applyWhenAdmitted(decision.mutation, to: target, ticket)
            return true
        } catch {
            guard error == .obsolete else { throw error }
            return false
        }
    }

    /// Whether a mutation comes so late that the tombstones of later deletions may have been purged. Its decision is then
    /// recorded without its rows.
    ///
    /// - Throws: if the mutation may undo a deletion while its request may still be acknowledged. The proposal then
    ///   stays unfinished.
    private func mayUndoDeletion(_ decision: PaxosProposal, _ target: TableStore, isCatchUp: Bool, isAcceptor: Bool)
        throws(ReplicaError) -> Bool
    {
        // The other participants may have applied their parts.
        if decision.transaction != nil, !isCatchUp { return false }
        let madeAt: Int64 = decision.origin.microseconds
        let margin: Int64 = isAcceptor ? PaxosReplica.requestMicroseconds : PaxosReplica.catchUpMicroseconds
        let age: Int64 = shard.trustedMicroseconds &- madeAt
        // The commit of a value that was proposed only once, or just now, is a new write.
        guard isCatchUp || decision.ballot != decision.origin,
            age > PaxosCoordinator.commitMicroseconds,
            shard.admission.mayHavePurged(target, since: madeAt),
            let token = Token(ofMutation: decision.mutation.span.bytes)
        else { return false }
        // The catch-up's coordinator has not copied the rows; release 1.5 coordinators never do.
        if isCatchUp { return age > margin }
        // A value that is being finished: no promiser has applied it. If another replica has, a repair has spread its rows.
        let watermark: Int64 = shard.repairWatermark(target.id, token)
        guard madeAt / 1_000_000 < watermark, watermark <= shard.trustedSeconds else { return false }
        guard age > margin else { throw .storage(.overloaded) }
        return true
    }

    // MARK: Placement

    /// Distinguishes a table from dropped tables that had the same ID.
    func incarnation(of table: UUID) -> UInt64 { shard.store.table(table)?.definition.incarnation ?? 0 }

    /// Returns the ID under which a table's Paxos state is stored. A recreated table does not inherit the state.
    func stateID(of table: UUID) -> UUID { UUID(high: table.high, low: table.low ^ incarnation(of: table)) }

    /// The clustering key of a table's state.
    func clustering(of table: UUID) throws(InvalidValue) -> [UInt8] {
        let id: UUID = stateID(of: table)
        if let lastClustering, lastClustering.stateID == id { return lastClustering.key }
        let key: [UInt8] = try self.table.clustering(of: id)
        lastClustering = (id, key)
        return key
    }

    /// Catches up with the coordinator's epoch if necessary, and rejects a request whose placement differs.
    private func synchronizePlacement(on stamp: PlacementStamp, _ table: UUID, _ token: Token)
        async throws(ReplicaError)
    {
        guard let placement else { return }
        guard shard.store.table(table) != nil else { throw .unknownTable(table) }
        if isCurrent(stamp, table, token) { return }
        guard await placement.catchUp(with: stamp) else { throw .otherPlacement }
        try checkPlacement(stamp, table, token)
    }

    /// Checks the placement again, after a message has waited for the partition lock.
    private func checkPlacement(_ stamp: PlacementStamp, _ table: UUID, _ token: Token) throws(ReplicaError) {
        guard isCurrent(stamp, table, token) else { throw .otherPlacement }
    }

    private func isCurrent(_ stamp: PlacementStamp, _ table: UUID, _ token: Token) -> Bool {
        placement?.isCurrent(stamp.fingerprint ^ incarnation(of: table), table, token) ?? true
    }

    // MARK: State

    func withPartitionLock<Value>(
        _ token: Token, _ body: () async throws(ReplicaError) -> Value
    ) async throws(ReplicaError) -> Value {
        shard.store.loop.mustBeCurrent()
        if !locks.enterIfFree(token), await !locks.enter(token, within: PaxosReplica.lockTimeout, on: shard.store.loop)
        {
            throw .storage(.overloaded)
        }
        defer { locks.leave(token) }
        return try await body()
    }

    /// Loads a partition's state. First applies the rows of a decision that only another node has recorded.
    ///
    /// Streaming and self-healing fetch the state of all tables in a range, whether or not they fetch their rows.
    func load(_ table: UUID, _ key: [UInt8], _ token: Token) async throws(ReplicaError) -> PaxosTable.Stored {
        var stored: PaxosTable.Stored = try await read(table, key, token)
        guard let decision = stored.state.committed, !decision.mutation.isEmpty, let found = stored.receipt,
            found != receipt(for: decision, in: table), let target = shard.store.table(table)
        else { return stored }
        // Until the table's own rows have come, this node may not know of its truncations. It then counts as a replica that
        // missed the decision, and the replicas that it streams from report it.
        if placement?.plan(of: table, token)?.isLocalReader == false || target.isIncomplete(token) {
            reached(.paxosWithholdsDecision)
            (stored.state.committed, stored.withheld) = (nil, decision.ballot)
            stored.withholdsIntent = decision.transaction != nil
            return stored
        }
        let madeAt: Int64 = decision.origin.microseconds
        // A truncation reaches the nodes at different times, and may have removed the rows on the other one.
        let truncatedAt: Int64 = shard.admission.truncations?.started(table) ?? 0
        var ticket: WriteTicket = WriteTicket(.paxos)
        ticket.isReapplied = true
        guard !shard.admission.mayHavePurged(target, since: madeAt),
            madeAt > truncatedAt &+ WriteAdmission.truncationMicroseconds,
            try await applyRows(of: decision, to: target, ticket)
        else { return stored }
        _ = try await write(stored.state, over: stored, table, key, renewsReceipt: true)
        return try await read(table, key, token)
    }

    /// Returns the receipt that shows that this node applied a decision's rows, and has lost or cleaned up no rows of
    /// the table since. It includes the ballot, because the cell may be merged with a decision that has no receipt.
    private func receipt(for decision: PaxosProposal, in table: UUID) -> UInt32 {
        let node: UInt64 = (placement?.local.uuid.low ?? 0) ^ (shard.store.table(table)?.lossSalt ?? 0)
        return UInt32(truncatingIfNeeded: node ^ decision.ballot.tie ^ UInt64(decision.ballot.microseconds))
    }

    func read(
        _ table: UUID, _ key: [UInt8], _ token: Token
    ) async throws(ReplicaError) -> PaxosTable.Stored {
        guard shard.store.table(table) != nil else { throw .unknownTable(table) }
        var stored: PaxosTable.Stored = try await readRow(key, token) { try clustering(of: table) }
        guard let target = shard.store.table(table) else { return stored }
        stored.expireAcceptedWrite(
            target.definition.options, graceSeconds: graceSeconds(of: table, key), now: shard.trustedSeconds)
        if let time = shard.admission.truncations?.paxosCutoff(of: target.definition), !OutcomeKey.matches(key) {
            stored.state = stored.state.truncated(at: time)
        }
        return stored
    }

    func readRow(_ key: [UInt8], _ token: Token, clustering: () throws -> [UInt8]) async throws(ReplicaError)
        -> PaxosTable.Stored
    {
        guard let store = shard.store.table(self.table.id) else { throw .unknownTable(self.table.id) }
        let now: Int64 = shard.trustedSeconds
        do {
            let clustering: [UInt8] = try clustering()
            let response: SingleRowResult = try store.readRow(
                token: token, key: key.span.bytes, clustering: clustering.span.bytes, columns: nil, scratch: &scratch)
            switch response {
            case .none: return PaxosTable.Stored()
            case .row(let row): return try self.table.read(unsafe RawSpan(_unsafeBytes: row), now: now)
            case .needsCursor: break
            }
            let cursor: ReadCursor = store.cursor(
                ReadCommand(partitions: .one(token: token, key: key), slices: [.row(clustering)]))
            while true {
                switch try cursor.step() {
                case .end: return PaxosTable.Stored()
                case .partition: continue
                case .blocked: try await cursor.load()
                case .row: return try self.table.read(unsafe RawSpan(_unsafeBytes: cursor.row), now: now)
                }
            }
        } catch {
            throw PaxosReplica.failure(error)
        }
    }

    /// Writes a state if it differs from the stored one. Returns a commit log position that covers it.
    func write(
        _ state: PaxosState, over stored: PaxosTable.Stored, _ table: UUID, _ key: [UInt8], renewsReceipt: Bool = false
    ) async throws(ReplicaError) -> LogPosition {
        // The response depends on the stored state, which may not be durable yet.
        invariant(locks.isHeld(Token(ofKey: key.span.bytes)), "Paxos state changes under its partition's lock")
        invariant(state.floor >= stored.state.floor || acceptor.isFaulty, "a promise never falls")
        invariant(
            state.committed?.ballot ?? .none >= stored.state.committed?.ballot ?? .none,
            "a decision gives way only to a later one")
        if state == stored.state, !renewsReceipt { return shard.store.log.lastPosition }
        guard let store = shard.store.table(self.table.id) else { throw .unknownTable(self.table.id) }
        // The next truncation must come after this state, even if the ballot's clock is ahead.
        shard.admission.view.clock.observe(state.floor.microseconds)
        let lifetime = PaxosTable.Lifetime(now: shard.trustedSeconds, graceSeconds: graceSeconds(of: table, key))
        if state.accepted != stored.state.accepted { trackIntent(state.accepted) }
        if state.committed != stored.state.committed, !stored.isSettled(state.committed) {
            trackIntent(state.committed)
        }
        let isNew: Bool = renewsReceipt || state.committed != stored.state.committed
        let newReceipt: UInt32? = isNew ? state.committed.map { receipt(for: $0, in: table) } : nil
        do {
            if isNew, let write = state.committed?.repeatable { try await remember(write, key, in: store) }
            let mutation: [UInt8] = self.table.mutation(
                in: try clustering(of: table), key: key, from: stored, to: state, lifetime, receipt: newReceipt)
            return try await shard.applyWhenAdmitted(mutation, to: store, WriteTicket(.paxos))
        } catch {
            throw PaxosReplica.failure(error)
        }
    }

    private func waitUntilDurable(_ position: LogPosition) async throws(ReplicaError) {
        // Without a limit, the requests of a node whose disk hangs would pile up here while its peers answer them.
        switch await shard.waitForOutcome(of: position, timeoutMilliseconds: 5_000) {
        case .durable: break
        case .failed(let error): throw .storage(error)
        case .timedOut: throw .storage(.overloaded)
        }
    }

    private static func failure(_ error: any Error) -> ReplicaError {
        switch error {
        case let error as ReplicaError: error
        case let error as StorageError: .storage(error)
        case let error as DecodingError: .storage(.decoding(error))
        default: .storage(.decoding(.invalid(offset: 0, what: "an invalid table id")))
        }
    }
}
