import CQL
import Environment
import Logging
import Query
import Storage
import Synchronization

/// Accounts for a connection's unsent responses, and for the large request that it is receiving.
extension Session {
    /// Whether the client must receive responses before more of its requests run.
    var isBackedUp: Bool {
        guard memory.unsentByteCount > 0 else { return false }
        return memory.unsentByteCount > limits.unsentByteCount
            || reads.coordinators.bufferedByteCount > reads.coordinators.limit / 4
    }

    /// Counts the bytes that the connection has queued toward the memory for reads.
    func countUnsentBytes() {
        let queued: Int = connection?.unsentByteCount ?? 0
        let counted: Int = queued > min(memory.bufferByteCount, limits.unsentByteCount) ? queued : 0
        if counted == memory.unsentByteCount { return }
        if counted < memory.unsentByteCount { memory.stalledNanoseconds = 0 }
        reads.coordinators.addBuffered(counted - memory.unsentByteCount)
        memory.unsentByteCount = counted
        if counted > 0 { dispatcher.watch(self) } else { dispatcher.wake() }
    }

    // MARK: Large requests

    /// Half of the memory for incomplete requests is for those that turn out to span several segments.
    var hasInputCapacity: Bool {
        sessions.load.incompleteByteCount.load(ordering: .relaxed) <= limits.nodeInFlightByteCount / 4
    }

    /// Stops reading unless there is memory for all of the request that has begun to arrive.
    @inline(never)
    func awaitInput(byteCount: Int) {
        let awaited: Int = byteCount > memory.bufferByteCount ? byteCount : 0
        if awaited == 0 || memory.awaitedRequest != requestCount { releaseInput() }
        // Each read extends the time that the client may take.
        memory.reservedNanoseconds -= min(memory.reservedNanoseconds, 10_000_000)
        guard awaited > memory.reservedByteCount else { return }
        (memory.awaitedByteCount, memory.awaitedRequest) = (awaited, requestCount)
        if memory.reservedByteCount == 0 {
            if dispatcher.isEmpty(.largeInput), hasInputCapacity {
                reserveInput()
            } else {
                dispatcher.add(self, to: .largeInput)
            }
        }
        pauseIfFull()
    }

    /// Extends a reservation if it can. Returns whether the awaited request may be received.
    func hasInputMemory() -> Bool {
        if memory.awaitedByteCount <= memory.reservedByteCount { return true }
        let limit: Int = max(
            limits.nodeInFlightByteCount / 2, limits.nodeInFlightByteCount / 4 + executor.group.executors.count << 17)
        guard memory.reservedByteCount > 0, sessions.load.incompleteByteCount.load(ordering: .relaxed) <= limit else {
            return false
        }
        reserveInput()
        return true
    }

    func reserveInput() {
        sessions.load.incompleteByteCount.add(memory.awaitedByteCount - memory.reservedByteCount, ordering: .relaxed)
        memory.reservedByteCount = memory.awaitedByteCount
        dispatcher.watch(self)
    }

    func releaseInput() {
        if memory.reservedByteCount > 0 {
            sessions.load.incompleteByteCount.subtract(memory.reservedByteCount, ordering: .relaxed)
            dispatcher.wake()
        }
        (memory.awaitedByteCount, memory.reservedByteCount, memory.reservedNanoseconds) = (0, 0, 0)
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
        if isBackedUp { queues.excusedNanoseconds = min(now, queues.excusedNanoseconds + interval) }
        for lane in RequestLane.withRequests { expire(lane, at: now) }
        if queues.hasReads, !isBackedUp, !reads.coordinators.hasCapacity { reads.coordinators.noteShortage(at: now) }
        let patience: UInt64 = loginState.isReady ? max(queueTimeoutNanoseconds, 5_000_000_000) : interval
        if memory.stalledNanoseconds > patience, reads.coordinators.hasShortage(at: now),
            reads.coordinators.bufferedByteCount >= reads.coordinators.limit / 2
        {
            disconnect(because: "it does not receive its responses")
        } else if memory.reservedNanoseconds > patience, !hasInputCapacity {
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
        releaseInput()
    }
}
