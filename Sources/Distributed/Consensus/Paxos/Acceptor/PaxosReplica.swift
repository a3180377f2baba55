import Cluster
package import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// The replica side of Paxos for the partitions of one shard. It keeps their state, which each message changes in an
/// `AcceptorStep` and makes durable in the commit log before the response.
///
///     message ─▶ lock the partition ─▶ read state ─▶ PaxosAcceptor ─▶ write state ─▶ durable ─▶ response
///
/// Only one message at a time reads and writes a partition's state. The wait for durability happens outside the lock,
/// because the commit log preserves the order.
///
/// Confined to the shard's loop; `Sendable` is unchecked for that reason.
package final class PaxosReplica: @unchecked Sendable {
    /// The outcome of an attempt to write a state.
    enum StateWrite {
        /// The position in the commit log covers the state.
        case written(LogPosition)
        /// These mutations remain for `writeWhenAdmitted`.
        case waiting([[UInt8]])
    }

    package let shard: ReplicaShard
    let loop: any Loop
    let table: PaxosTable
    let acceptor: PaxosAcceptor
    /// Nil in tests of a single replica.
    let placement: PaxosPlacement?
    let lag: MetadataLag?
    let locks = PartitionLocks()
    var proposerPriority: ProposerPriority = ProposerPriority()
    var openIntents: OpenIntents = OpenIntents()
    var fences: IntentFences = IntentFences()
    /// `transaction_id_retention`; nil for the grace period of each table.
    var outcomeRetentionSeconds: Int?
    // Kept between messages, so that a warm one does not allocate them.
    var pageWriter: PageWriter?
    let proposals: ProposalCache = ProposalCache()
    private var lastStateStore: TableStore?
    private var scratch = ByteWriter(capacity: 256)
    private var mutation = ByteWriter(capacity: 1_024)
    private var lastClustering: (stateID: UUID, key: [UInt8])?

    /// How long a message waits for the partition lock.
    static let lockTimeout: Duration = .seconds(2)
    private static var retainedByteCount: Int { 64 << 10 }

    package init(
        shard: ReplicaShard, table: PaxosTable, acceptor: PaxosAcceptor = PaxosAcceptor(),
        placement: PaxosPlacement? = nil, lag: MetadataLag? = nil
    ) {
        self.placement = placement
        self.lag = lag
        self.shard = shard
        self.loop = shard.store.loop
        self.table = table
        self.acceptor = acceptor
    }

    /// Ends the priority of a ballot that its proposer has released.
    package func release(_ request: PaxosCommitMessage) {
        if request.isSettlement { recordSettlement(request) }
        proposerPriority.finished(request.token, request.decision.ballot)
    }

    /// An owner must not promise while its last decision is withheld: the coordinator could finish a proposal that this
    /// decision has superseded.
    func mayPromise(_ stored: PaxosTable.Stored, _ table: UUID, _ token: Token) -> Bool {
        if stored.withheld == .none { return true }
        guard let plan = placement?.plan(of: table, token) else { return false }
        if stored.withholdsIntent { return !plan.isLocalReader }
        // A sole replica knows of all such proposals.
        return plan.isLocalOnly
            ? stored.state.accepted.map { $0.ballot > stored.withheld } ?? true : !plan.isLocalReader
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

    // MARK: Placement

    /// Distinguishes a table from dropped tables that had the same ID.
    func incarnation(of table: UUID) -> UInt64 { shard.store.table(table)?.definition.incarnation ?? 0 }

    /// Returns the ID under which a table's Paxos state is stored. A recreated table does not inherit the state.
    func stateID(of table: UUID) -> UUID { UUID(high: table.high, low: table.low ^ incarnation(of: table)) }

    /// The clustering key of a table's state.
    func clustering(of table: UUID) throws(ReplicaError) -> [UInt8] {
        let id: UUID = stateID(of: table)
        if let lastClustering, lastClustering.stateID == id { return lastClustering.key }
        let key: [UInt8] = try clustering(ofID: id)
        lastClustering = (id, key)
        return key
    }

    private func clustering(ofID id: UUID) throws(ReplicaError) -> [UInt8] {
        do { return try table.clustering(of: id) } catch { throw PaxosReplica.failure(error) }
    }

    func isCurrent(_ stamp: PlacementStamp, _ table: UUID, _ token: Token) -> Bool {
        placement?.isCurrent(stamp.fingerprint ^ incarnation(of: table), table, token) ?? true
    }

    // MARK: Reading the state

    /// `ShardStore` remembers only the last table that was looked up, and a message alternates between two.
    func stateStore() throws(ReplicaError) -> TableStore {
        if let lastStateStore, !lastStateStore.isDropped { return lastStateStore }
        guard let store = shard.store.table(table.id) else { throw .unknownTable(table.id) }
        lastStateStore = store
        return store
    }

    /// Loads a partition's state under its lock. First applies the rows of a decision that only another node has recorded.
    ///
    /// Streaming and self-healing fetch the state of all tables in a range, whether or not they fetch their rows.
    func load(_ table: UUID, _ key: [UInt8], _ token: Token) async throws(ReplicaError) -> PaxosTable.Stored {
        invariant(locks.isHeld(token), "Paxos state changes under its partition's lock")
        var stored: PaxosTable.Stored = try await read(table, key, token)
        guard !hasRows(of: stored, in: table), let decision = stored.state.committed,
            let target = shard.store.table(table)
        else { return stored }
        // Until the table's own rows have come, this node may not know of its truncations. It then counts as a replica that
        // missed the decision, and the replicas that it streams from report it.
        if placement?.plan(of: table, token)?.isLocalReader == false || target.isIncomplete(token) {
            reached(.paxosWithholdsDecision)
            (stored.state.committed, stored.withheld) = (nil, decision.ballot)
            stored.withholdsIntent = decision.isIntent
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
        if case .waiting(let mutations) = try write(stored.state, over: stored, table, key, token, renewsReceipt: true)
        {
            _ = try await writeWhenAdmitted(mutations)
        }
        return try await read(table, key, token)
    }

    /// Whether this node has applied the rows of the last decision itself, or need not.
    func hasRows(of stored: borrowing PaxosTable.Stored, in table: UUID) -> Bool {
        guard let found = stored.receipt, stored.state.committed?.hasMutation == true,
            let ballot = stored.state.committed?.ballot
        else { return true }
        return found == receipt(for: ballot, in: table)
    }

    /// Returns the receipt that shows that this node applied a decision's rows, and has lost or cleaned up no rows of
    /// the table since. It includes the ballot, because the cell may be merged with a decision that has no receipt.
    private func receipt(for ballot: Ballot, in table: UUID) -> UInt32 {
        let node: UInt64 = (placement?.local.uuid.low ?? 0) ^ (shard.store.table(table)?.lossSalt ?? 0)
        return UInt32(truncatingIfNeeded: node ^ ballot.tie ^ UInt64(ballot.microseconds))
    }

    /// Like `read`. Returns false if that needs a cursor.
    func readFromMemory(_ table: UUID, _ key: [UInt8], _ token: Token, into stored: inout PaxosTable.Stored)
        throws(ReplicaError) -> Bool
    {
        guard let target = shard.store.table(table) else { throw .unknownTable(table) }
        guard try findRow(key, token, try clustering(of: table), into: &stored) else { return false }
        removeObsoleteValues(from: &stored, of: target, key)
        return true
    }

    func read(_ table: UUID, _ key: [UInt8], _ token: Token) async throws(ReplicaError) -> PaxosTable.Stored {
        guard shard.store.table(table) != nil else { throw .unknownTable(table) }
        var stored: PaxosTable.Stored = try await readRow(key, token, try clustering(of: table))
        if let target = shard.store.table(table) { removeObsoleteValues(from: &stored, of: target, key) }
        return stored
    }

    private func removeObsoleteValues(from stored: inout PaxosTable.Stored, of target: TableStore, _ key: [UInt8]) {
        if stored.state.accepted?.isEmpty == false {
            stored.expireAcceptedWrite(
                graceFloor: target.definition.options.graceFloorMicroseconds,
                graceSeconds: graceSeconds(of: target.id, key), now: shard.trustedSeconds)
        }
        if let time = shard.admission.truncations?.paxosCutoff(of: target.definition), !OutcomeKey.matches(key) {
            stored.state = stored.state.truncated(at: time)
        }
    }

    /// Returns false if the row needs a cursor.
    private func findRow(_ key: [UInt8], _ token: Token, _ clustering: [UInt8], into stored: inout PaxosTable.Stored)
        throws(ReplicaError) -> Bool
    {
        let store: TableStore = try stateStore()
        do {
            switch try store.readRow(
                token: token, key: key.span.bytes, clustering: clustering.span.bytes, columns: nil, scratch: &scratch)
            {
            case .needsCursor: return false
            case .none: stored = PaxosTable.Stored()
            case .row(let row):
                stored = try table.read(unsafe RawSpan(_unsafeBytes: row), now: shard.trustedSeconds, proposals)
            }
            return true
        } catch { throw PaxosReplica.failure(error) }
    }

    private func readRow(_ key: [UInt8], _ token: Token, _ clustering: [UInt8]) async throws(ReplicaError)
        -> PaxosTable.Stored
    {
        var stored: PaxosTable.Stored = PaxosTable.Stored()
        if try findRow(key, token, clustering, into: &stored) { return stored }
        let store: TableStore = try stateStore()
        let now: Int64 = shard.trustedSeconds
        let cursor: ReadCursor = store.cursor(
            ReadCommand(partitions: .one(token: token, key: key), slices: [.row(clustering)]))
        do {
            while true {
                switch try cursor.step() {
                case .end: return stored
                case .partition: continue
                case .blocked: try await cursor.load()
                case .row: return try table.read(unsafe RawSpan(_unsafeBytes: cursor.row), now: now)
                }
            }
        } catch { throw PaxosReplica.failure(error) }
    }

    // MARK: Writing the state

    /// Writes a state if it differs from the stored one.
    func write(
        _ state: PaxosState, over stored: borrowing PaxosTable.Stored, _ table: UUID, _ key: [UInt8], _ token: Token,
        renewsReceipt: Bool = false
    ) throws(ReplicaError) -> StateWrite {
        invariant(state.floor >= stored.state.floor || acceptor.isFaulty, "a promise never falls")
        invariant(
            state.committed?.ballot ?? .none >= stored.state.committed?.ballot ?? .none,
            "a decision gives way only to a later one")
        var change: PaxosTable.Change = PaxosTable.Change(from: stored.state, to: state)
        // The response depends on the stored state, which may not be durable yet.
        if change.isEmpty, !renewsReceipt { return .written(shard.store.log.lastPosition) }
        let store: TableStore = try stateStore()
        // The next truncation must come after this state, even if the ballot's clock is ahead.
        shard.admission.view.clock.observe(state.floor.microseconds)
        if change.accepted { trackIntent(state.accepted) }
        if change.committed, !stored.isSettled(state.committed) { trackIntent(state.committed) }
        var waiting: [[UInt8]] = []
        if renewsReceipt || change.committed, let ballot = state.committed?.ballot {
            change.receipt = receipt(for: ballot, in: table)
            if let write = state.committed?.repeatable, case let row = try mutation(remembering: write, key),
                try shard.writeUnlessWaiting(row.span.bytes, to: store, WriteTicket(.paxos)) == nil
            {
                waiting = [row]
            }
        }
        let lifetime = PaxosTable.Lifetime(now: shard.trustedSeconds, graceSeconds: graceSeconds(of: table, key))
        var bytes: ByteWriter = exchange(&mutation, with: .unallocated())
        self.table.write(
            change, of: stored, to: state, lifetime, at: (token, key, try clustering(of: table)), &bytes, &scratch)
        let position: LogPosition? =
            waiting.isEmpty ? try shard.writeUnlessWaiting(bytes.span, to: store, WriteTicket(.paxos)) : nil
        if position == nil { waiting.append(bytes.array()) }
        bytes.removeAll(keepingAtMost: PaxosReplica.retainedByteCount)
        scratch.removeAll(keepingAtMost: PaxosReplica.retainedByteCount)
        mutation = bytes
        return position.map { .written($0) } ?? .waiting(waiting)
    }

    /// Writes mutations of the Paxos table in order. Returns a commit log position that covers them.
    func writeWhenAdmitted(_ mutations: [[UInt8]]) async throws(ReplicaError) -> LogPosition {
        let store: TableStore = try stateStore()
        var position: LogPosition = .start
        for bytes in mutations { position = try await shard.applyWhenAdmitted(bytes, to: store, WriteTicket(.paxos)) }
        return position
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

/// A repeatable write has a row in its partition of the Paxos table. Its ID is the clustering key, and its timestamp is stored as
/// a promise. The row is therefore streamed with the state.
extension PaxosReplica {
    private func mutation(remembering write: RepeatableWrite.Record, _ key: [UInt8]) throws(ReplicaError) -> [UInt8] {
        table.mutation(
            in: try clustering(ofID: write.id), key: key, from: PaxosTable.Stored(),
            to: PaxosState(promised: Ballot(microseconds: write.timestamp, tie: 0)),
            PaxosTable.Lifetime(now: shard.trustedSeconds, seconds: RepeatableWrite.retentionSeconds))
    }

    fileprivate func findCopy(of write: UUID, for step: AcceptorStep, _ found: @escaping @Sendable (Int64?) -> Void)
        throws(ReplicaError)
    {
        let report: @Sendable (Ballot) -> Void = { found($0.isNone ? nil : $0.microseconds) }
        let clustering: [UInt8] = try clustering(ofID: write)
        var row: PaxosTable.Stored = PaxosTable.Stored()
        if try findRow(step.key, step.token, clustering, into: &row) { return report(row.state.promised) }
        step.wait("find an earlier copy of a write") { [self] in
            report(try await readRow(step.key, step.token, clustering).state.promised)
        }
    }
}

extension AcceptorStep {
    /// Reports the timestamp of a repeatable write that has been decided before, or else nil.
    final func findCopy(of write: UUID, _ found: @escaping @Sendable (Int64?) -> Void) throws(ReplicaError) {
        try replica.findCopy(of: write, for: self, found)
    }
}
