import DataModel
import Query
import Storage

/// The priority of a session, and the time slices in which it runs the hot path.
extension Session {
    var shares: Int { loginState.login?.serviceLevel.effectiveShares ?? ServiceLevel.fullShares }

    var hasLowPriority: Bool { shares < ServiceLevel.fullShares }

    /// Reports activity with full priority, or makes the requests of a socket read with low priority wait for their turn.
    @inline(never)
    func applyPriority() {
        if !hasLowPriority {
            reads.noteRequest(at: clockNanoseconds)
            queues.nextPriorityCheck = clockNanoseconds + 10_000_000
        } else if reads.isContended(at: clockNanoseconds) {
            pendingLimit = 0
        }
    }

    /// Starts a time slice of the hot path.
    @inline(__always)
    func beginTurn() {
        hotPath.beginTurn()
        pendingLimit =
            inFlight.count > 0 && hotPath.isCongested
            ? SessionLimits.pendingLimits.congested : SessionLimits.pendingLimits.normal
        if queues.postponedCount > 0 || queues.isChangingKeyspace { pendingLimit = 0 }
    }

    @inline(__always) var isTurnOver: Bool { hotPath.isTurnOver || inFlight.pendingCount >= pendingLimit }
}
