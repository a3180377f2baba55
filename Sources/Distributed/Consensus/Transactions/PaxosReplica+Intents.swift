import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// A shard's unsettled intents, keyed by original ballot.
struct OpenIntents {
    struct Entry: Sendable {
        let origin: Ballot
        let record: TransactionRecord
        /// The monotonic time at which the intent was seen.
        let seenNanoseconds: UInt64
        /// Why the last attempt to resolve it failed.
        var obstacle: String?

        var participant: TransactionRecord.Participant? { record.participants.first { $0.origin == origin } }
    }

    private var entries: [Ballot: Entry] = [:]
    /// The placement epoch at the start of the last complete scan. A ring change streams intents.
    var scannedEpoch: UInt64?

    /// The maximum number of tracked intents. The next scan of the Paxos table finds the rest.
    private static let limit: Int = 65_536

    mutating func add(_ intent: PaxosProposal, at nanoseconds: UInt64) {
        guard let record = intent.transaction, entries[intent.origin] == nil, entries.count < OpenIntents.limit else {
            return
        }
        entries[intent.origin] = Entry(origin: intent.origin, record: record, seenNanoseconds: nanoseconds)
    }

    mutating func remove(_ origin: Ballot) { entries[origin] = nil }

    func contains(_ origin: Ballot) -> Bool { entries[origin] != nil }

    mutating func setObstacle(_ text: String, of origin: Ballot) { entries[origin]?.obstacle = text }

    /// Returns the intents first seen before a time, oldest first.
    func seen(before nanoseconds: UInt64) -> [Entry] {
        entries.values.filter { $0.seenNanoseconds < nanoseconds }.sorted { $0.origin < $1.origin }
    }
}

/// A replica's bookkeeping for `IntentSweeper`.
extension PaxosReplica {
    func trackIntent(_ value: PaxosProposal?) {
        guard let value, value.isIntent else { return }
        openIntents.add(value, at: shard.host.time.monotonicNanoseconds)
    }

    /// How long a partition's state is kept, unless that is below the minimum.
    func graceSeconds(of table: UUID, _ key: [UInt8]) -> Int {
        if let outcomeRetentionSeconds, OutcomeKey.matches(key) { return outcomeRetentionSeconds }
        return Int(shard.store.table(table)?.definition.options.gcGraceSeconds ?? 0)
    }

    func name(of table: UUID) -> String {
        shard.store.table(table).map { "\($0.definition.keyspace).\($0.definition.name)" } ?? "a dropped table"
    }

    func recordSettlement(_ message: PaxosCommitMessage) {
        let origin: Ballot = message.decision.origin
        openIntents.remove(origin)
        guard let store = try? stateStore(), shard.store.table(message.table) != nil else { return }
        let lifetime: PaxosTable.Lifetime = PaxosTable.Lifetime(
            now: shard.trustedSeconds, graceSeconds: graceSeconds(of: message.table, message.key))
        guard let clustering = try? clustering(of: message.table) else { return }
        let mutation: [UInt8] = table.mutation(in: clustering, key: message.key, settling: origin, lifetime)
        if (try? shard.write(mutation.span.bytes, to: store, WriteTicket(.paxos))) != nil { return }
        shard.host.background.run("note a settlement", on: shard.store.loop) { [self] in
            // If the write fails, the transaction is simply settled again.
            _ = try? await shard.applyWhenAdmitted(mutation, to: store, WriteTicket(.paxos))
        }
    }

    /// Whether this node is still a replica of an intent, and stores it without a settlement.
    func hasUnsettledIntent(_ entry: OpenIntents.Entry) async throws(ReplicaError) -> Bool {
        guard let participant = entry.participant else {
            return false
        }
        try await shard.waitForSchema(entry.record.schemaEpoch)
        guard shard.store.table(participant.table) != nil,
            placement?.plan(of: participant.table, participant.token)?.localPosition != -1
        else {
            return false
        }
        let token: Token = participant.token
        guard await locks.enter(token, within: PaxosReplica.lockTimeout, on: loop) else { throw .storage(.overloaded) }
        defer { locks.leave(token) }
        let state: PaxosState = try await read(participant.table, participant.key, token).state
        return [state.accepted, state.committed].contains { $0?.origin == entry.origin && $0?.transaction != nil }
    }

    /// Finds the intents that were stored before the last restart or received by streaming.
    func scanForIntents() async throws {
        guard let store = shard.store.table(table.id) else { return }
        let cursor: ReadCursor = store.cursor(ReadCommand(partitions: .all))
        let epoch: UInt64 = shard.admission.view.placementEpoch
        for stepCount in 1... {
            if stepCount.isMultiple(of: 256) {
                try Task.checkCancellation()
                await Task.yield()
            }
            switch try cursor.step() {
            case .end:
                openIntents.scannedEpoch = epoch
                return
            case .partition: continue
            case .blocked: try await cursor.load()
            case .row:
                let row: RawSpan = unsafe RawSpan(_unsafeBytes: cursor.row)
                let state: PaxosState = try table.read(row, now: shard.trustedSeconds).state
                trackIntent(state.accepted)
                trackIntent(state.committed)
            }
        }
    }
}
