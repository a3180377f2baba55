import CQL
import Coordination
import DataModel
import Environment
import NodeRuntime
import Primitives
import Query
import Storage

/// Admits the requests of a session. Those that cannot start wait in its queues, or are refused (docs/decisions/admission.md).
struct RequestAdmission {
    let session: Session

    private static var runningLimits:
        (tasks: Int, largeReads: Int, lowPriority: Int, unstarted: (small: Int, large: Int))
    {
        (1_024, 128, 4, (64, 8))
    }

    private static let expired: CQLError = .overloaded(
        message: "The request timed out in the queue and was not executed")

    /// How long a request may wait. It is less if the client prefers errors, or its stalled requests keep others paused.
    var queueTimeoutNanoseconds: UInt64 {
        session.inFlight.throwsOnOverload || session.isBackedUp && session.inFlight.load?.isStillFull == true
            ? shortTimeoutNanoseconds : session.limits.queueTimeout.clampedNanoseconds
    }

    /// The read timeout, except for requests of low priority, which are expected to wait.
    var shortTimeoutNanoseconds: UInt64 {
        let limit: UInt64 = session.limits.queueTimeout.clampedNanoseconds
        return session.hasLowPriority
            ? limit : min(limit, UInt64(max(session.hotPath.readTimeoutMilliseconds, 1_000)) * 1_000_000)
    }

    /// Queues a statement for a later time slice. Those that follow it in the socket read are queued too.
    @inline(never)
    func postpone(_ header: FrameHeader, _ body: UnsafeRawBufferPointer) {
        session.pendingLimit = 0
        guard accepts(header.stream, in: .inline, at: session.clockNanoseconds) else { return }
        enqueue(
            QueuedRequest(header: header, body: [UInt8](body), arrivedNanoseconds: session.clockNanoseconds),
            in: .inline)
    }

    /// Runs a request as a task once it is admitted. Its bytes count as in flight until the response.
    @inline(never)
    func startTask(
        _ header: FrameHeader, _ body: UnsafeRawBufferPointer, isSampled: Bool = false, isCharged: Bool = false,
        spentNanoseconds: UInt64 = 0
    ) {
        let (start, forecast): (StatementStart, ReadForecast?) = RequestClassifier(session: session).classify(
            header, body)
        let lane: RequestLane = forecast.map { $0.isLarge ? .largeRead : .read } ?? .task
        let now: UInt64 = session.time.monotonicNanoseconds
        guard accepts(header.stream, in: lane, at: now) else { return }
        var request: QueuedRequest = QueuedRequest(
            header: header, body: [UInt8](body), arrivedNanoseconds: now, isSampled: isSampled, isCharged: isCharged,
            forecast: forecast, changesKeyspace: start == .use, isBatch: start == .batch || header.opcode == .batch)
        request.spentNanoseconds = spentNanoseconds
        request.level = RequestClassifier(session: session).level(of: request)
        if start == .use { (session.queues.isChangingKeyspace, session.pendingLimit) = (true, 0) }
        guard session.dispatcher.isEmpty(lane), nodeHasCapacity(for: lane), mayStart(request, in: lane) else {
            return enqueue(request, in: lane)
        }
        begin(request)
        RequestTask(session: session).start(request, in: lane)
        session.pauseIfFull()
    }

    private func accepts(_ stream: Int16, in lane: RequestLane, at now: UInt64) -> Bool {
        if !session.inFlight.mustShed {
            if session.queues.lanes[lane.rawValue].isEmpty { return true }
            let (clock, timeout): (UInt64, UInt64) = (now - session.queues.excusedNanoseconds, queueTimeoutNanoseconds)
            if session.queues.lanes[lane.rawValue].accepts(at: clock, timeout: timeout) { return true }
            session.queues.hasRefused = true
        }
        shed(stream, Session.overloaded)
        return false
    }

    private func shed(_ stream: Int16, _ error: CQLError) {
        session.executor.requests.shedCount &+= 1
        session.frames.writeError(error, stream: stream, into: &session.output)
        session.scheduleFlush()
    }

    private func enqueue(_ request: QueuedRequest, in lane: RequestLane) {
        begin(request)
        let clock: UInt64 =
            request.arrivedNanoseconds - min(request.arrivedNanoseconds, session.queues.excusedNanoseconds)
        session.queues.lanes[lane.rawValue].append(request, at: clock)
        session.dispatcher.add(session, to: lane)
        session.dispatcher.watch(session)
        session.pauseIfFull()
    }

    private func begin(_ request: QueuedRequest) {
        session.inFlight.begin(byteCount: request.body.count)
        session.inFlight.deferredCount += 1
    }

    func end(_ request: QueuedRequest) {
        session.inFlight.end(byteCount: request.body.count)
        session.inFlight.deferredCount -= 1
        if request.changesKeyspace { session.queues.isChangingKeyspace = false }
    }

    /// Refuses the requests that have waited too long.
    func expire(_ lane: RequestLane, at now: UInt64) {
        let (clock, timeout): (UInt64, UInt64) = (now - session.queues.excusedNanoseconds, queueTimeoutNanoseconds)
        while let request = session.queues.lanes[lane.rawValue].popExpired(at: clock, timeout: timeout) {
            end(request)
            shed(request.header.stream, RequestAdmission.expired)
        }
    }

    private func dequeue(from lane: RequestLane, at now: UInt64) -> QueuedRequest? {
        let (clock, timeout): (UInt64, UInt64) = (now - session.queues.excusedNanoseconds, queueTimeoutNanoseconds)
        return session.queues.lanes[lane.rawValue].start(at: clock, timeout: timeout)
    }

    // MARK: Dispatch

    func waits(in lane: RequestLane) -> Bool {
        if session.isClosed { return false }
        return switch lane {
        case .inline, .read, .largeRead, .task: !session.queues.lanes[lane.rawValue].isEmpty
        case .largeInput: session.memory.awaitedByteCount > 0 && session.memory.reservedByteCount == 0
        case .input: session.flow.mayResume && !session.isBackedUp && !waits(in: .largeInput)
        }
    }

    /// Whether any session of the shard could proceed.
    func nodeHasCapacity(for lane: RequestLane) -> Bool {
        switch lane {
        case .inline, .input: true
        case .read:
            session.dispatcher.unstartedReads.small < RequestAdmission.runningLimits.unstarted.small
                && session.reads.coordinators.hasSmallSlot()
        case .largeRead:
            session.dispatcher.unstartedReads.large < RequestAdmission.runningLimits.unstarted.large
                && session.reads.coordinators.hasCapacity
        case .task:
            session.dispatcher.runningTaskCount < RequestAdmission.runningLimits.tasks
                && session.dispatcher.unstartedTaskCount < RequestAdmission.runningLimits.unstarted.small
                && session.executor.hasWriteMemory
        case .largeInput: session.largeInput.hasInputCapacity
        }
    }

    private func mayStart(_ request: QueuedRequest, in lane: RequestLane) -> Bool {
        if session.isBackedUp
            || request.changesKeyspace && (session.queues.hasReads || session.inFlight.pendingCount > 0)
        {
            return false
        }
        guard let forecast = request.forecast else {
            let isBusy: Bool = session.dispatcher.unstartedTaskCount >= 4
            if request.isLargeWrite, isBusy || !session.executor.admitsLargeWrite(at: request.level) { return false }
            return session.queues.runningTaskCount < RequestAdmission.runningLimits.tasks / 2
        }
        if lane == .read {
            guard session.reads.coordinators.hasSmallSlot(forBusyClient: session.queues.runningReadCount >= 4) else {
                return false
            }
        } else {
            // More reads would only make each slower. The limit is per statement, so that scans cannot block other reads.
            if forecast.runningCount >= 16, forecast.isLong || session.reads.isCongested { return false }
            if forecast.runningCount >= 8, forecast.isLong, session.reads.isSaturated { return false }
            // One client, which may be slow, gets a quarter of the memory.
            session.queues.largeReads.removeAll(where: \.isReleased)
            guard session.queues.largeReads.count < RequestAdmission.runningLimits.largeReads,
                session.queues.largeReads.reduce(session.memory.unsentByteCount, { $0 + $1.reservedByteCount })
                    < session.reads.coordinators
                    .limit / 4
            else { return false }
        }
        guard session.hasLowPriority else { return true }
        session.dispatcher.lowPriorityReads.removeAll(where: \.isReleased)
        return session.dispatcher.lowPriorityReads.count < RequestAdmission.runningLimits.lowPriority
            * (session.reads.isContended(at: session.time.monotonicNanoseconds) ? 1 : 4)
    }

    /// Takes the session's turn. Returns whether it has made progress.
    func proceed(in lane: RequestLane) -> Bool {
        switch lane {
        case .inline: return runPostponed()
        case .read, .largeRead, .task:
            let now: UInt64 = session.time.monotonicNanoseconds
            expire(lane, at: now)
            guard let request = session.queues.lanes[lane.rawValue].first, mayStart(request, in: lane) else {
                return false
            }
            _ = dequeue(from: lane, at: now)
            if lane == .read, request.forecast?.isLarge == true {
                end(request)
                enqueue(request, in: .largeRead)
            } else {
                RequestTask(session: session).start(request, in: lane)
            }
            return true
        case .largeInput:
            session.largeInput.reserveInput()
            session.resumeIfPossible()
            return true
        case .input:
            guard waits(in: lane) else { return false }
            session.resumeIfPossible()
            return !session.flow.isPaused
        }
    }

    private func runPostponed() -> Bool {
        let now: UInt64 = session.time.monotonicNanoseconds
        let isPaced: Bool = session.hasLowPriority && session.reads.isContended(at: now)
        expire(.inline, at: now)
        session.beginTurn()
        if session.isTurnOver || session.isBackedUp
            || isPaced && !session.reads.hasTurn(shares: session.shares, on: session.executor.index, at: now)
        {
            return false
        }
        for _ in 0..<(isPaced ? 32 : 512) {
            guard !session.isTurnOver, session.output.count <= 4 * session.memory.bufferByteCount,
                let request = dequeue(from: .inline, at: now)
            else { break }
            end(request)
            session.clockNanoseconds = request.arrivedNanoseconds
            request.body.withUnsafeBytes { body in
                // The general path rejects the requests of a role that may no longer log in.
                if session.loginState.isRevoked || request.header.opcode == .prepare {
                    return startTask(request.header, body)
                }
                do { try session.run(request.header, body) } catch { session.fail(request.header.stream, error) }
            }
        }
        if session.outgoing.hasRequests { session.sendOutgoing() }
        session.scheduleFlush()
        if isPaced, case let end = session.time.monotonicNanoseconds {
            _ = session.reads.charge(end - now, shares: session.shares, on: session.executor.index, at: end)
        }
        return true
    }

}

extension Session {
    var admission: RequestAdmission { RequestAdmission(session: self) }
}
