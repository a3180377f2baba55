import CQL
import Coordination
import DataModel
import Environment
import NodeRuntime
import Primitives
import Query
import Storage

/// Admission: requests that cannot start wait in the session's queues, or are refused (docs/decisions/admission.md).
extension Session {
    private static var runningLimits:
        (tasks: Int, largeReads: Int, lowPriority: Int, unstarted: (small: Int, large: Int))
    {
        (1_024, 128, 4, (64, 8))
    }

    private static let expired: CQLError = .overloaded(
        message: "The request timed out in the queue and was not executed")

    var shares: Int { loginState.login?.serviceLevel.effectiveShares ?? ServiceLevel.fullShares }

    var hasLowPriority: Bool { shares < ServiceLevel.fullShares }

    /// How long a request may wait. It is less if the client prefers errors, or its stalled requests keep others paused.
    var queueTimeoutNanoseconds: UInt64 {
        inFlight.throwsOnOverload || isBackedUp && inFlight.load?.isStillFull == true
            ? shortTimeoutNanoseconds : limits.queueTimeout.clampedNanoseconds
    }

    /// The read timeout, except for requests of low priority, which are expected to wait.
    var shortTimeoutNanoseconds: UInt64 {
        let limit: UInt64 = limits.queueTimeout.clampedNanoseconds
        return hasLowPriority ? limit : min(limit, UInt64(max(executor.readTimeoutMilliseconds, 1_000)) * 1_000_000)
    }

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
        executor.beginTurn()
        pendingLimit =
            inFlight.count > 0 && executor.isCongested
            ? SessionLimits.pendingLimits.congested : SessionLimits.pendingLimits.normal
        if queues.postponedCount > 0 || queues.isChangingKeyspace { pendingLimit = 0 }
    }

    @inline(__always) var isTurnOver: Bool { executor.isTurnOver || inFlight.pendingCount >= pendingLimit }

    /// Queues a statement for a later time slice. Those that follow it in the socket read are queued too.
    @inline(never)
    func postpone(_ header: FrameHeader, _ body: UnsafeRawBufferPointer) {
        pendingLimit = 0
        guard accepts(header.stream, in: .inline, at: clockNanoseconds) else { return }
        enqueue(QueuedRequest(header: header, body: [UInt8](body), arrivedNanoseconds: clockNanoseconds), in: .inline)
    }

    /// Runs a request as a task once it is admitted. Its bytes count as in flight until the response.
    @inline(never)
    func runOnGeneralPath(
        _ header: FrameHeader, _ body: UnsafeRawBufferPointer, isSampled: Bool = false, isCharged: Bool = false
    ) {
        let (start, forecast): (StatementStart, ReadForecast?) = RequestClassifier(session: self).classify(header, body)
        let lane: RequestLane = forecast.map { $0.isLarge ? .largeRead : .read } ?? .task
        let now: UInt64 = time.monotonicNanoseconds
        guard accepts(header.stream, in: lane, at: now) else { return }
        var request: QueuedRequest = QueuedRequest(
            header: header, body: [UInt8](body), arrivedNanoseconds: now, isSampled: isSampled, isCharged: isCharged,
            forecast: forecast, changesKeyspace: start == .use, isBatch: start == .batch || header.opcode == .batch)
        request.level = RequestClassifier(session: self).level(of: request)
        if start == .use { (queues.isChangingKeyspace, pendingLimit) = (true, 0) }
        guard dispatcher.isEmpty(lane), nodeHasCapacity(for: lane), mayStart(request, in: lane) else {
            return enqueue(request, in: lane)
        }
        begin(request)
        startTask(request, in: lane)
        pauseIfFull()
    }

    private func accepts(_ stream: Int16, in lane: RequestLane, at now: UInt64) -> Bool {
        if !inFlight.mustShed {
            if queues.lanes[lane.rawValue].isEmpty { return true }
            let (clock, timeout): (UInt64, UInt64) = (now - queues.excusedNanoseconds, queueTimeoutNanoseconds)
            if queues.lanes[lane.rawValue].accepts(at: clock, timeout: timeout) { return true }
            queues.hasRefused = true
        }
        shed(stream, Session.overloaded)
        return false
    }

    private func shed(_ stream: Int16, _ error: CQLError) {
        executor.requests.shedCount &+= 1
        frames.writeError(error, stream: stream, into: &output)
        scheduleFlush()
    }

    private func enqueue(_ request: QueuedRequest, in lane: RequestLane) {
        begin(request)
        let clock: UInt64 = request.arrivedNanoseconds - min(request.arrivedNanoseconds, queues.excusedNanoseconds)
        queues.lanes[lane.rawValue].append(request, at: clock)
        dispatcher.add(self, to: lane)
        dispatcher.watch(self)
        pauseIfFull()
    }

    private func begin(_ request: QueuedRequest) {
        inFlight.begin(byteCount: request.body.count)
        inFlight.deferredCount += 1
    }

    private func end(_ request: QueuedRequest) {
        inFlight.end(byteCount: request.body.count)
        inFlight.deferredCount -= 1
        if request.changesKeyspace { queues.isChangingKeyspace = false }
    }

    /// Refuses the requests that have waited too long.
    func expire(_ lane: RequestLane, at now: UInt64) {
        let (clock, timeout): (UInt64, UInt64) = (now - queues.excusedNanoseconds, queueTimeoutNanoseconds)
        while let request = queues.lanes[lane.rawValue].popExpired(at: clock, timeout: timeout) {
            end(request)
            shed(request.header.stream, Session.expired)
        }
    }

    private func dequeue(from lane: RequestLane, at now: UInt64) -> QueuedRequest? {
        let (clock, timeout): (UInt64, UInt64) = (now - queues.excusedNanoseconds, queueTimeoutNanoseconds)
        return queues.lanes[lane.rawValue].start(at: clock, timeout: timeout)
    }

    // MARK: Dispatch

    func waits(in lane: RequestLane) -> Bool {
        if isClosed { return false }
        return switch lane {
        case .inline, .read, .largeRead, .task: !queues.lanes[lane.rawValue].isEmpty
        case .largeInput: memory.awaitedByteCount > 0 && memory.reservedByteCount == 0
        case .input: flow.mayResume && !isBackedUp && !waits(in: .largeInput)
        }
    }

    /// Whether any session of the shard could proceed.
    func nodeHasCapacity(for lane: RequestLane) -> Bool {
        switch lane {
        case .inline, .input: true
        case .read:
            dispatcher.unstartedReads.small < Session.runningLimits.unstarted.small && reads.coordinators.hasSmallSlot()
        case .largeRead:
            dispatcher.unstartedReads.large < Session.runningLimits.unstarted.large && reads.coordinators.hasCapacity
        case .task:
            dispatcher.runningTaskCount < Session.runningLimits.tasks
                && dispatcher.unstartedTaskCount < Session.runningLimits.unstarted.small && executor.hasWriteMemory
        case .largeInput: largeInput.hasInputCapacity
        }
    }

    private func mayStart(_ request: QueuedRequest, in lane: RequestLane) -> Bool {
        if isBackedUp || request.changesKeyspace && (queues.hasReads || inFlight.pendingCount > 0) { return false }
        guard let forecast = request.forecast else {
            let isBusy: Bool = dispatcher.unstartedTaskCount >= 4
            if request.isLargeWrite, isBusy || !executor.admitsLargeWrite(at: request.level) { return false }
            return queues.runningTaskCount < Session.runningLimits.tasks / 2
        }
        if lane == .read {
            guard reads.coordinators.hasSmallSlot(forBusyClient: queues.runningReadCount >= 4) else { return false }
        } else {
            // More reads would only make each slower. The limit is per statement, so that scans cannot block other reads.
            if forecast.runningCount >= 16, forecast.isLong || reads.isCongested { return false }
            if forecast.runningCount >= 8, forecast.isLong, reads.isSaturated { return false }
            // One client, which may be slow, gets a quarter of the memory.
            queues.largeReads.removeAll(where: \.isReleased)
            guard queues.largeReads.count < Session.runningLimits.largeReads,
                queues.largeReads.reduce(memory.unsentByteCount, { $0 + $1.reservedByteCount }) < reads.coordinators
                    .limit / 4
            else { return false }
        }
        guard hasLowPriority else { return true }
        dispatcher.lowPriorityReads.removeAll(where: \.isReleased)
        return dispatcher.lowPriorityReads.count < Session.runningLimits.lowPriority
            * (reads.isContended(at: time.monotonicNanoseconds) ? 1 : 4)
    }

    /// Takes the session's turn. Returns whether it has made progress.
    func proceed(in lane: RequestLane) -> Bool {
        switch lane {
        case .inline: return runPostponed()
        case .read, .largeRead, .task:
            let now: UInt64 = time.monotonicNanoseconds
            expire(lane, at: now)
            guard let request = queues.lanes[lane.rawValue].first, mayStart(request, in: lane) else { return false }
            _ = dequeue(from: lane, at: now)
            if lane == .read, request.forecast?.isLarge == true {
                end(request)
                enqueue(request, in: .largeRead)
            } else {
                startTask(request, in: lane)
            }
            return true
        case .largeInput:
            largeInput.reserveInput()
            resumeIfPossible()
            return true
        case .input:
            guard waits(in: lane) else { return false }
            resumeIfPossible()
            return !flow.isPaused
        }
    }

    private func runPostponed() -> Bool {
        let now: UInt64 = time.monotonicNanoseconds
        let isPaced: Bool = hasLowPriority && reads.isContended(at: now)
        expire(.inline, at: now)
        beginTurn()
        if isTurnOver || isBackedUp || isPaced && !reads.hasTurn(shares: shares, on: executor.index, at: now) {
            return false
        }
        for _ in 0..<(isPaced ? 32 : 512) {
            guard !isTurnOver, output.count <= 4 * memory.bufferByteCount, let request = dequeue(from: .inline, at: now)
            else { break }
            end(request)
            clockNanoseconds = request.arrivedNanoseconds
            request.body.withUnsafeBytes { body in
                // The general path rejects the requests of a role that may no longer log in.
                if loginState.isRevoked || request.header.opcode == .prepare {
                    return runOnGeneralPath(request.header, body)
                }
                do { try run(request.header, body) } catch { fail(request.header.stream, error) }
            }
        }
        if outgoing.hasRequests { sendOutgoing() }
        scheduleFlush()
        if isPaced, case let end = time.monotonicNanoseconds {
            _ = reads.charge(end - now, shares: shares, on: executor.index, at: end)
        }
        return true
    }

    // MARK: Tasks

    private func startTask(_ queued: QueuedRequest, in lane: RequestLane) {
        let header: FrameHeader = queued.header
        let kind: RunningRequest.Kind =
            header.opcode == .prepare ? .prepare : header.opcode == .batch ? .batch : .statement
        let request: RunningRequest = statements.arrived(
            kind, from: connection?.remoteAddress, at: queued.arrivedNanoseconds)
        let deadline: Deadline = Deadline(limits.queueTimeout, time)
        request.recipient = (self, header.stream)
        request.isCharged = queued.isCharged
        if let forecast = queued.forecast {
            let permit: ReadPermit = ReadPermit(reads, reads.coordinators, forecast: forecast, shares: shares)
            request.permit = permit
            queues.runningReadCount += 1
            if lane == .largeRead { queues.largeReads.append(permit) }
            if permit.hasLowPriority { dispatcher.lowPriorityReads.append(permit) }
            if lane == .read { dispatcher.unstartedReads.small += 1 } else { dispatcher.unstartedReads.large += 1 }
        } else {
            queues.runningTaskCount += 1
            dispatcher.runningTaskCount += 1
            dispatcher.unstartedTaskCount += 1
        }
        inFlight.taskQueued()
        executor.host.background.run("request", on: executor.loop) { [self] in
            inFlight.taskStarted()
            switch lane {
            case .read: dispatcher.unstartedReads.small -= 1
            case .largeRead: dispatcher.unstartedReads.large -= 1
            default: dispatcher.unstartedTaskCount -= 1
            }
            dispatcher.wake()
            let answer: Answer = await RequestRun(self, header, queued.body, isSampled: queued.isSampled).answer(
                request, beginningBy: deadline)
            end(queued)
            // A cancelled request already has its response. Flush anyway, to resume a session that was waiting for the
            // request to finish.
            if request.recipient.take() == nil { scheduleFlush() } else { finish(header.stream, answer) }
            taskEnded(request.permit)
        }
    }

    private func taskEnded(_ permit: ReadPermit?) {
        if let permit {
            queues.runningReadCount -= 1
            permit.release()
        } else {
            queues.runningTaskCount -= 1
            dispatcher.runningTaskCount -= 1
        }
        dispatcher.wake()
    }
}
