import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// A replica applies a decision's rows and then records it. In that commit log order, the state never claims a decision
/// whose rows are missing. A ticket with `isCatchUp` is for an earlier decision that is attached to a proposal.
extension AcceptorStep {
    /// How long a request may still be waiting for its value to be decided, including the tolerated clock drift.
    private static var requestMicroseconds: Int64 { 120_000_000 }
    /// Twice the age up to which a coordinator sends a decision with its mutation, since clocks differ.
    private static var catchUpMicroseconds: Int64 { 10_000_000 }

    /// Returns false if the decision is known already. Otherwise the next phase must `record` it.
    final func apply(_ decision: PaxosProposal, _ ticket: WriteTicket) throws(ReplicaError) -> Bool {
        // The decision may have been recorded without its rows before its own commit arrived.
        if ticket.isCatchUp, !replica.acceptor.commit(decision, stored.state).mustApply { return false }
        guard let target = replica.shard.store.table(table) else { throw .unknownTable(table) }
        if !decision.hasMutation { return true }
        if try mayUndoDeletion(decision, target, isCatchUp: ticket.isCatchUp) {
            let bytes: [UInt8] = decision.mutation
            replica.shard.missed?.note(bytes.span.bytes)
        } else {
            try applyRows(of: decision, ticket)
        }
        return true
    }

    /// Returns false if a truncation has made the decision obsolete, so that nothing is written.
    final func record(_ decision: PaxosProposal, _ ticket: WriteTicket) throws(ReplicaError) -> Bool {
        if areRowsObsolete {
            if !ticket.isCatchUp, try !mayDiscard(ticket) { throw .lateChange }
            // The other participants of a transaction need the record, with or without the rows.
            if !decision.isIntent { return false }
        }
        // A late commit must not replace a newer decision that a stream has brought.
        try write(decision.ballot < stored.withheld ? stored.state : replica.acceptor.commit(decision, stored.state).0)
        return true
    }

    /// Whether a commit that a local truncation has made obsolete may be acknowledged anyway.
    private func mayDiscard(_ ticket: WriteTicket) throws(ReplicaError) -> Bool {
        guard let target = replica.shard.store.table(table) else { throw .unknownTable(table) }
        // Every acknowledged write must be in its feed, and this one would follow the truncation that removed it.
        if target.writeStages.contains(.feed) { return false }
        // If its promisers had finished the truncation, it only seems older by this node's clock. A hint will bring it.
        guard let known = ticket.truncation else { return true }
        return known < replica.shard.admission.truncations?.announced(table) ?? 0
    }

    /// Whether a mutation comes so late that the tombstones of later deletions may have been purged. Its decision is then
    /// recorded without its rows.
    ///
    /// - Throws: if the mutation may undo a deletion while its request may still be acknowledged. The proposal then
    ///   stays unfinished.
    private func mayUndoDeletion(_ decision: PaxosProposal, _ target: TableStore, isCatchUp: Bool) throws(ReplicaError)
        -> Bool
    {
        // The other participants may have applied their parts.
        if decision.isIntent, !isCatchUp { return false }
        // The commit of a value that was proposed only once, or just now, is a new write.
        guard isCatchUp || decision.ballot != decision.origin else { return false }
        let (shard, madeAt): (ReplicaShard, Int64) = (replica.shard, decision.origin.microseconds)
        let age: Int64 = shard.trustedMicroseconds &- madeAt
        guard age > PropagationDelay.commitMicroseconds, shard.admission.mayHavePurged(target, since: madeAt) else {
            return false
        }
        // A replica that did not accept the value is not in the quorum that may still acknowledge it.
        let isAcceptor: Bool = !isCatchUp || stored.state.accepted?.origin == decision.origin
        let margin: Int64 = isAcceptor ? AcceptorStep.requestMicroseconds : AcceptorStep.catchUpMicroseconds
        // The catch-up's coordinator has not copied the rows; release 1.5 coordinators never do.
        if isCatchUp { return age > margin }
        // A value that is being finished: no promiser has applied it. If another replica has, a repair has spread its rows.
        let watermark: Int64 = shard.repairWatermark(table, token)
        guard madeAt / 1_000_000 < watermark, watermark <= shard.trustedSeconds else { return false }
        guard age > margin else { throw .storage(.overloaded) }
        return true
    }
}
