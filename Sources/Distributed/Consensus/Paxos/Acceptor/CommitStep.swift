import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Commits a decision, or releases a ballot.
final class CommitStep: AcceptorStep, @unchecked Sendable {
    private let message: PaxosCommitMessage
    private let epoch: UInt64?

    /// - Parameter epoch: the epoch of the placement that chose this replica, or an earlier one. The commit is rejected
    ///   if a ring change has fenced that placement by the time its rows are applied: streaming may have passed them.
    init(_ message: PaxosCommitMessage, _ token: Token, plannedAt epoch: UInt64?, on replica: PaxosReplica) {
        (self.message, self.epoch) = (message, epoch)
        super.init(message.table, message.key, token, on: replica)
    }

    override func perform(_ phase: Phase) throws -> Phase {
        switch phase {
        case .place:
            if message.decision.isEmpty {
                replica.release(message)
                return .end
            }
            if mayLackFeed, let lag = replica.lag {
                wait("catch up with a change feed") { [self] in
                    if await lag.catchUp(on: replica.loop) != nil { throw ReplicaError.lateChange }
                }
            }
            return .lock
        case .lock:
            lock()
            return .load
        case .load:
            try load()
            return .applyRows
        case .applyRows:
            // A transaction keeps its priority until it is settled.
            if !message.decision.isIntent { replica.proposerPriority.finished(token, message.decision.ballot) }
            _ = try apply(message.decision, ticket)
            return .record
        case .record:
            noteViewUpdates()
            if try !record(message.decision, ticket) { position = replica.shard.store.log.lastPosition }
            return .sync
        case .respond:
            awaitViews()
            return .end
        default:
            // An intent's record matters even without rows, and a ring change may already have streamed the state.
            if message.decision.isIntent, let epoch, !replica.shard.admission.isPlacementValid(epoch, false) {
                throw ReplicaError.otherPlacement
            }
            unlock()
            try sync()
            return .respond
        }
    }

    private var ticket: WriteTicket { WriteTicket(.paxos, placementEpoch: epoch, truncation: message.truncation) }

    /// Whether the decision is stamped for a change feed that this node may not know yet, even if it has an earlier feed.
    private var mayLackFeed: Bool {
        guard replica.shard.mayBeStale(at: replica.shard.host.time.monotonicNanoseconds) else { return false }
        let mutation: [UInt8] = message.decision.mutation
        return (try? ChangeLayout(mutation.span.bytes))?.stamp != nil
    }

    override func describe(in trace: RequestTrace) { trace.addCommit(message) }
}
