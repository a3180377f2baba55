import CQL
import DataModel
import Environment
import Logging
import Primitives
import Query

/// Flushing and flow control of a session.
extension Session {
    func flush() { flush(to: connection) }

    @inline(__always)
    func flush(to connection: (any Connection)?) {
        guard !output.isEmpty else { return }
        frames.finish(&output)
        connection?.send(&output)
        output.removeAll(keepingAtMost: memory.bufferByteCount)
        if memory.unsentByteCount > 0 || connection?.unsentByteCount ?? 0 > 0 { countUnsentBytes() }
    }

    /// Flushes after the loop's pending work, so that responses are coalesced. A large buffer is flushed immediately.
    func scheduleFlush() {
        guard !isReading else { return }
        if output.count > min(SessionLimits.coalescedByteCount, memory.bufferByteCount) { flush() }
        guard flushState == .idle, connection != nil else { return }
        flushState = .scheduled
        flushLater(roundCount: inFlight.deferredCount &+ hotPath.writeTaskCount >= 8 ? 4 : 0)
    }

    /// Tasks finish in different rounds of the loop's queue. Waiting a few saves a system call for most of their responses.
    private func flushLater(roundCount: Int) {
        executor.loop.execute { [self] in
            if roundCount > 0, inFlight.count >= 8 { return flushLater(roundCount: roundCount - 1) }
            flushState = .idle
            flush()
            noteActivity()
            pauseIfFull()
            resumeOrClose()
        }
    }

    /// Resumes reading, or closes the connection if the client sends no more and has all its responses.
    func resumeOrClose() {
        if outgoing.hasRequests, connection != nil, !isBackedUp { sendOutgoing() }
        if queues.listedLanes != 0 { dispatcher.wake() }
        switch flow.nextAction(inFlightCount: inFlight.count) {
        case .wait: break
        case .resume: resumeIfPossible()
        case .close: close()
        }
    }

    /// The client has half-closed the connection. It may still expect its responses, as `nc -N` does.
    package func inputEnded() -> Bool {
        flow.inputEnded()
        noteDeparture()
        return flow.isPaused || flow.hasUnconsumedBytes || inFlight.count > 0 || !output.isEmpty
            || connection?.unsentByteCount ?? 0 > 0
    }

    /// Stops reading from a client that sends faster than it is served, or does not read its responses.
    func pauseIfFull() {
        guard !flow.isPaused, !isClosed, let connection else { return }
        guard inFlight.mustWait || exceedsLowPriorityShare || isBackedUp || !largeInput.hasInputMemory() else { return }
        flow.pause()
        connection.pauseReading()
        scheduleRetry()
    }

    private var exceedsLowPriorityShare: Bool { hasLowPriority && inFlight.load?.isFullForLowPriority == true }

    /// Lets requests accumulate in the socket for a moment. Refusing many at once costs far less than one at a time.
    @inline(never)
    func restAfterRefusals() {
        queues.hasRefused = false
        guard !flow.isPaused, let connection else { return }
        flow.beginYield()
        connection.pauseReading()
        _ = executor.loop.schedule(after: .milliseconds(10)) { [self] in
            flow.endYield()
            resumeOrClose()
        }
    }

    /// Permanently stops reading from the client, because the node is stopping.
    func pausePermanently() {
        flow.stopReading()
        guard !flow.isPaused, !isClosed, let connection else { return }
        flow.pause()
        connection.pauseReading()
    }

    /// Permanently stops reading from the client, and closes the connection once all responses are sent.
    func closeWhenDrained() {
        flow.beginDraining()
        pausePermanently()
        scheduleFlush()
    }

    /// Resumes reading if there is capacity again. Must not be called while input is being processed.
    func resumeIfPossible() {
        guard flow.mayResume, !isClosed, let connection else { return }
        guard !inFlight.mustKeepWaiting, !exceedsLowPriorityShare, !isBackedUp, largeInput.hasInputMemory() else {
            return scheduleRetry()
        }
        flow.resume()
        processBufferedMessages()
        // The messages buffered in the splitter may have used up the capacity again.
        if !flow.isPaused { connection.resumeReading() }
    }

    /// The capacity may be used by another connection, which does not notify this one when it is freed.
    private func scheduleRetry() {
        if admission.waits(in: .input) { dispatcher.add(self, to: .input) }
    }

    func noteActivity() {
        if timers.hasIdleTimeout { timers.noteActivity(at: executor.host.time.monotonicNanoseconds) }
    }

    /// Closes the connection after `idleTimeout` without traffic in either direction.
    func watchIdleness() {
        guard timers.hasIdleTimeout else { return }
        noteActivity()
        waitForIdleness(limits.idleTimeout)
    }

    private func waitForIdleness(_ duration: Duration) {
        timers.idle = connection?.loop.schedule(after: duration) { [self] in
            guard !isClosed else { return }
            let idleTime: Duration = timers.idleDuration(at: executor.host.time.monotonicNanoseconds)
            // A client awaiting a response is not idle, however long it waits, unless it has stopped reading responses.
            if inFlight.count > 0, !isBackedUp { return waitForIdleness(limits.idleTimeout) }
            if idleTime < limits.idleTimeout { return waitForIdleness(limits.idleTimeout - idleTime) }
            sessions.log.debug("Closing an idle connection")
            close()
        }
    }
}

/// The state of a pending hot path request, packed into 64 bits.
///
///     table (12 bits) · start (26) · statement (5) · text (1) · level (4) · stream (16)
struct RequestTag {
    let bits: UInt64

    init(bits: UInt64) {
        self.bits = bits
    }

    /// - Parameters:
    ///   - start: when the request started, on the monotonic clock.
    ///   - slot: the slot of its table's request statistics.
    ///   - statement: the index of the statement among those of its table.
    init(
        stream: Int16, consistency: Consistency, start nanoseconds: UInt64 = 0, slot: Int = 0, statement: Int = 0,
        isText: Bool = false
    ) {
        let microseconds: UInt64 = nanoseconds / 1_000 & RequestTag.timeMask
        let low =
            UInt64(consistency.rawValue & 0x0F | (isText ? 0x10 : 0)) << 16 | UInt64(
                truncatingIfNeeded: statement & 0x1F) << 21 | UInt64(UInt16(bitPattern: stream))
        self.bits = UInt64(truncatingIfNeeded: slot & 0xFFF) << 52 | microseconds << 26 | low
    }

    /// About a minute in microseconds, which is longer than clients wait for a simple statement.
    private static let timeMask: UInt64 = (1 << 26) - 1

    var slot: Int { Int(truncatingIfNeeded: bits >> 52) }

    func elapsedNanoseconds(_ now: UInt64) -> UInt64 {
        ((now / 1_000) &- (bits >> 26)) & RequestTag.timeMask &* 1_000
    }

    var stream: Int16 { Int16(bitPattern: UInt16(truncatingIfNeeded: bits)) }

    /// True for a QUERY, false for an EXECUTE.
    var isText: Bool { bits >> 16 & 0x10 != 0 }

    /// A batch has no table, and its statement number is one that no other request without a table has.
    var isBatch: Bool { bits & (0xFFF << 52 | 0x1F << 21) == UInt64(RequestTag.batchNumber) << 21 }

    static var batchNumber: Int { 31 }

    var statement: Int { Int(truncatingIfNeeded: bits >> 21 & 0x1F) }

    var level: Int { Int(truncatingIfNeeded: bits >> 16 & 0x0F) }

    var consistency: Consistency { Consistency(rawValue: UInt16(truncatingIfNeeded: level)) ?? .one }

    var timeout: CQLError {
        .writeTimeout(.simple, consistency, received: 0, required: 1)
    }
}
