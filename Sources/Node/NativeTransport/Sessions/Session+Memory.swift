import CQL
import Environment
import Logging
import Query
import Storage

/// Accounts for a connection's unsent responses, and finds clients that have stalled.
extension Session {
    /// Whether the client must receive responses before more of its requests run.
    var isBackedUp: Bool {
        guard memory.unsentByteCount > 0 else { return false }
        return memory.unsentByteCount > limits.unsentByteCount
            || reads.coordinators.bufferedByteCount > reads.coordinators.limit / 4
    }

    /// Counts the bytes that the connection has queued toward the memory for reads.
    func countUnsentBytes() {
        #if PLANTS
        if InjectedBug.isEnabled(.forgetUnsentResponses) { return }
        #endif
        let queued: Int = connection?.unsentByteCount ?? 0
        let counted: Int = queued > min(memory.bufferByteCount, limits.unsentByteCount) ? queued : 0
        if counted == memory.unsentByteCount { return }
        if counted < memory.unsentByteCount { memory.stalledNanoseconds = 0 }
        reads.coordinators.addBuffered(counted - memory.unsentByteCount)
        memory.unsentByteCount = counted
        if counted > 0 { dispatcher.watch(self) } else { dispatcher.wake() }
    }

    // MARK: Inspection

    /// Expires queued requests, and disconnects a client that has stalled while it holds memory that others need.
    ///
    /// - Returns: whether the session needs another inspection.
    func inspect() -> Bool {
        let (now, interval): (UInt64, UInt64) = (time.monotonicNanoseconds, RequestDispatcher.inspectionNanoseconds)
        if memory.unsentByteCount > 0 { memory.stalledNanoseconds += interval }
        if memory.reservedByteCount > 0, !flow.isPaused { memory.reservedNanoseconds += interval }
        countUnsentBytes()
        // Queued requests wait for a slow client, unless their bytes keep connections paused.
        if isBackedUp, inFlight.load?.isStillFull != true {
            queues.excusedNanoseconds = min(now, queues.excusedNanoseconds + interval)
        }
        for lane in RequestLane.withRequests { admission.expire(lane, at: now) }
        if queues.hasReads, !isBackedUp, !reads.coordinators.hasCapacity { reads.coordinators.noteShortage(at: now) }
        let patience: UInt64 = loginState.isReady ? max(admission.shortTimeoutNanoseconds, 5_000_000_000) : interval
        if memory.stalledNanoseconds > patience, reads.coordinators.hasShortage(at: now),
            reads.coordinators.bufferedByteCount >= reads.coordinators.limit / 2
        {
            disconnect(because: "it does not receive its responses")
        } else if memory.reservedNanoseconds > patience, !largeInput.hasInputCapacity {
            disconnect(because: "it does not finish sending a large request")
        } else if flow.isInterrupted || outgoing.hasRequests {
            resumeOrClose()
        }
        return !queues.isEmpty || memory.unsentByteCount > 0 || memory.reservedByteCount > 0
    }

    private func disconnect(because reason: String) {
        guard let connection else { return }
        sessions.log.warning(
            "Closing a connection because other clients need its memory",
            metadata: ["client.address": "\(connection.remoteAddress)", "reason": "\(reason)"])
        connection.abort()
        close()
        detach()
    }

    func releaseMemory() {
        reads.coordinators.addBuffered(-memory.unsentByteCount)
        memory.unsentByteCount = 0
        largeInput.releaseInput()
    }
}
