import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Applies the decision that is attached to a proposal, if any, and then accepts or rejects the proposal.
final class ProposeStep: AcceptorStep, @unchecked Sendable {
    private let message: PaxosPropose
    /// The ballot that caused the rejection; nil if the proposal is accepted.
    private(set) var refusedBy: Ballot?
    /// Whether it has accepted an intent for a table that a backup is recording here.
    private(set) var isBackedUp: Bool = false

    init(_ message: PaxosPropose, _ token: Token, on replica: PaxosReplica) {
        self.message = message
        super.init(message.table, message.key, token, on: replica)
    }

    override func perform(_ phase: Phase) throws -> Phase {
        switch phase {
        case .place:
            try synchronizePlacement(with: message.placement)
            return .lock
        case .lock:
            lock()
            return .load
        case .load:
            try checkPlacement(message.placement)
            try load()
            return message.decision == nil ? .accept : .applyRows
        case .applyRows:
            guard let decision = message.decision, !isOvertaken else { return .accept }
            return try apply(decision, catchUpTicket) ? .record : .accept
        case .record:
            guard let decision = message.decision else { return .accept }
            return try record(decision, catchUpTicket) ? .reload : .accept
        case .reload:
            try reload()
            return .accept
        case .accept:
            try accept()
            return .sync
        case .sync:
            if refusedBy != nil { return .end }
            // A ring change may have streamed the state while this waited for the disk, so the acceptance must not count.
            // `otherPlacement` would tell the coordinator that the value is not stored here.
            guard replica.isCurrent(message.placement, table, token) else {
                throw ReplicaError.storage(.overloaded)
            }
            unlock()
            try sync()
            return .respond
        default:
            isBackedUp = message.proposal.isIntent && replica.shard.recordsGroups(of: table)
            return .end
        }
    }

    private var catchUpTicket: WriteTicket {
        var ticket: WriteTicket = WriteTicket(.paxos, truncation: message.truncation)
        ticket.isCatchUp = true
        return ticket
    }

    /// Whether the proposal's condition was evaluated on rows that a TRUNCATE is removing.
    private var isOvertaken: Bool {
        guard let target = replica.shard.store.table(table) else { return true }
        return replica.shard.admission.isPaxosValueOvertaken(message.truncation, in: target)
    }

    private func accept() throws(ReplicaError) {
        if isOvertaken || replica.fences.rejects(message, at: replica.shard.host.time) {
            refusedBy = stored.state.floor
            return replica.proposerPriority.finished(token, message.proposal.ballot)
        }
        let next: PaxosState
        (next, refusedBy) = replica.acceptor.propose(message.proposal, stored.state)
        if message.proposal.isEmpty || refusedBy != nil {
            replica.proposerPriority.finished(token, message.proposal.ballot)
        }
        try write(next)
    }

    override func writeResponse(to writer: inout ByteWriter) {
        ProposeResponse.write(refusedBy: refusedBy, to: &writer)
        if isBackedUp { writer.writeFlag(true) }
    }

    override func describe(in trace: RequestTrace) { trace.add(refusedBy: refusedBy, message) }
}
