import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Promises a ballot and performs its read.
final class PrepareStep: AcceptorStep, @unchecked Sendable {
    private let message: PaxosPrepare
    /// On the monotonic clock.
    private let deadline: UInt64
    private(set) var response: PrepareResponse = PrepareResponse(
        promise: .refused(by: .none, isByPriority: false), page: nil)
    /// The round of this node's proposer, whose end makes the read needless.
    var collector: ResponseCollector?
    private var truncation: Int64 = 0
    /// Held until the response, if the page is large.
    private var permit: ReadPermit?

    init(_ message: PaxosPrepare, _ token: Token, until deadline: UInt64, on replica: PaxosReplica) {
        (self.message, self.deadline) = (message, deadline)
        super.init(message.table, message.key, token, on: replica)
    }

    deinit { permit?.release() }

    override func perform(_ phase: Phase) throws -> Phase {
        switch phase {
        case .place:
            try synchronizePlacement(with: message.placement)
            return .lock
        case .lock:
            truncation = replica.shard.admission.truncations?.finished(table) ?? 0
            lock()
            return .load
        case .load:
            try checkPlacement(message.placement)
            try load()
            return .decide
        case .decide:
            try promise()
            return .read
        case .read:
            unlock()
            guard case .promised = response.promise else { return .end }
            // The rows are read after the state, so that the page includes every decision that the state reports.
            if let read = message.read { try readPage(read) }
            return .findCopy
        case .findCopy:
            response.page?.truncation = truncation
            if let write = message.repeatable { try findCopy(of: write) { [self] in response.firstTimestamp = $0 } }
            return .sync
        case .sync:
            try sync()
            return .respond
        default:
            // A response to another node may still wait for its link.
            if sender == nil { permit.take()?.release() }
            return .end
        }
    }

    private func promise() throws(ReplicaError) {
        guard replica.mayPromise(stored, table, token) else { throw .storage(.overloaded) }
        let now: UInt64 = replica.shard.host.time.monotonicNanoseconds
        if message.ballot.isNone {
            (response, position) = replica.readQuietly(message, stored.state, token, now: now)
            return
        }
        let (since, time): (Int64, RoundTime) = (message.since, message.roundTime)
        let (next, promise): (PaxosState, PaxosPromise) =
            replica.proposerPriority.mustWait(token, since: since, now: now)
            ? (stored.state, .refused(by: stored.state.floor, isByPriority: true))
            : replica.acceptor.prepare(message.ballot, stored.state)
        response = PrepareResponse(promise: promise, page: nil)
        guard case .promised = promise else {
            return replica.proposerPriority.refused(token, message.ballot, since: since, time, now: now)
        }
        // A copy of a large decision for each guest would fill the link, and the host's promise would be dropped.
        if message.isGuest {
            response = PrepareResponse(
                promise: .promised(
                    accepted: next.accepted?.withoutMutation, committed: next.committed?.withoutMutation),
                page: nil)
        }
        replica.proposerPriority.promised(token, message.ballot, since: since, time, now: now)
        response.wasQuiet = stored.state.isQuiet && replica.shard.admission.view.messages.formats >= .distantRounds
        try write(next)
    }

    private func readPage(_ request: PageRequest) throws(ReplicaError) {
        guard collector?.isEnded != true else { throw .storage(.overloaded) }
        response.page = try replica.readSmallPage(request, until: deadline, raising: &position)
        if let byteCount = response.page?.fragments.count {
            guard byteCount > ReadMemory.smallByteCount, case let reads = replica.shard.store.reads else { return }
            permit = ReadPermit(reads, reads.replicas, shares: ServiceLevel.fullShares)
            return
        }
        wait("read for a Paxos round") { [self] in
            let admission: ReplicaAdmission = try await replica.admitRead(until: deadline) {
                collector?.isEnded != true
            }
            permit = admission.permit
            let page: ReadPage = try await replica.readPage(request, admission)
            response.page = page
            if page.fragments.count <= ReadMemory.smallByteCount { permit.take()?.release() }
        }
    }

    override func writeResponse(to writer: inout ByteWriter) { response.write(to: &writer) }

    override var responseByteCount: Int {
        guard case .promised(let accepted, let committed) = response.promise else { return 0 }
        return (accepted?.mutation.count ?? 0) + (committed?.mutation.count ?? 0)
            + (response.page?.fragments.count ?? 0)
    }

    override var isAwaitedByProposer: Bool { !message.isGuest && !message.ballot.isNone }

    override func describe(in trace: RequestTrace) { trace.add(response, to: message) }
}
