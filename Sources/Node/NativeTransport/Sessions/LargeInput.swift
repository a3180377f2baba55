import Query
import Synchronization

/// Reserves memory for the large request that a session is receiving.
struct LargeInput {
    let session: Session

    /// Half of the memory for incomplete requests is for those that turn out to span several segments.
    var hasInputCapacity: Bool {
        session.sessions.load.incompleteByteCount.load(ordering: .relaxed) <= session.limits.nodeInFlightByteCount / 4
    }

    /// Stops reading unless there is memory for all of the request that has begun to arrive.
    @inline(never)
    func awaitInput(byteCount: Int) {
        let awaited: Int = byteCount > session.memory.bufferByteCount ? byteCount : 0
        if awaited == 0 || session.memory.awaitedRequest != session.requestCount { releaseInput() }
        // Each read extends the time that the client may take.
        session.memory.reservedNanoseconds -= min(session.memory.reservedNanoseconds, 10_000_000)
        guard awaited > session.memory.reservedByteCount else { return }
        (session.memory.awaitedByteCount, session.memory.awaitedRequest) = (awaited, session.requestCount)
        if session.memory.reservedByteCount == 0 {
            if session.dispatcher.isEmpty(.largeInput), hasInputCapacity {
                reserveInput()
            } else {
                session.dispatcher.add(session, to: .largeInput)
            }
        }
        session.pauseIfFull()
    }

    /// Extends a reservation if it can. Returns whether the awaited request may be received.
    func hasInputMemory() -> Bool {
        if session.memory.awaitedByteCount <= session.memory.reservedByteCount { return true }
        let limit: Int = max(
            session.limits.nodeInFlightByteCount / 2,
            session.limits.nodeInFlightByteCount / 4 + session.executor.group.executors.count << 17)
        guard session.memory.reservedByteCount > 0,
            session.sessions.load.incompleteByteCount.load(ordering: .relaxed) <= limit
        else {
            return false
        }
        reserveInput()
        return true
    }

    func reserveInput() {
        session.sessions.load.incompleteByteCount.add(
            session.memory.awaitedByteCount - session.memory.reservedByteCount, ordering: .relaxed)
        session.memory.reservedByteCount = session.memory.awaitedByteCount
        session.dispatcher.watch(session)
    }

    func releaseInput() {
        if session.memory.reservedByteCount > 0 {
            session.sessions.load.incompleteByteCount.subtract(session.memory.reservedByteCount, ordering: .relaxed)
            session.dispatcher.wake()
        }
        (session.memory.awaitedByteCount, session.memory.reservedByteCount, session.memory.reservedNanoseconds) = (
            0, 0, 0
        )
    }
}

extension Session {
    var largeInput: LargeInput { LargeInput(session: self) }
}
