package import Cluster
import Coordination

/// Trace events for a replica's part in a Paxos round.
extension RequestTrace {
    package func add(_ response: PrepareResponse, to message: PaxosPrepare) {
        switch response.promise {
        case .refused where message.ballot.isNone: add("A Paxos round may be in progress")
        case .promised where message.ballot.isNone: add("No Paxos round is in progress")
        case .refused(let ballot, _): add("Rejecting ballot \(message.ballot.uuid): \(ballot.uuid) was promised before")
        case .promised: add("Promising ballot \(message.ballot.uuid)")
        }
        guard let page = response.page else { return }
        addRows(live: page.liveRowCount, tombstones: page.tombstoneCount)
    }

    package func add(refusedBy other: Ballot?, _ message: PaxosPropose) {
        if let other {
            add("Rejecting proposal of ballot \(message.proposal.ballot.uuid): \(other.uuid) was promised before")
        } else {
            add("Accepting proposal of ballot \(message.proposal.ballot.uuid)")
        }
    }

    package func addCommit(_ message: PaxosCommitMessage) {
        add("Committed proposal with ballot \(message.decision.ballot.uuid)")
    }
}
