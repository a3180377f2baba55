import CQL
package import Coordination
import DataModel
import Environment
import NodeCore
import Primitives
package import Query
import Storage

/// The hot path: simple statements run directly from the read buffer into the output buffer.
///
/// Hot: most requests take this path.
extension Session: DurabilityWaiter, ConditionalObserver {
    /// Prefetches memory for the next requests. Returns the offset in `bytes` up to which it has looked ahead.
    @inline(never)
    func prefetchRequests(after used: Int, in bytes: UnsafeRawBufferPointer) -> Int {
        var ahead = RequestLookahead(splitter.envelopes(behind: used, in: bytes), version: version)
        if loginState.isReady { executor.expect(&ahead) }
        return used &+ ahead.offset
    }

    /// Runs an EXECUTE, a QUERY or a BATCH: inline if it is simple, otherwise as a task.
    @inline(__always)
    func run(_ header: FrameHeader, _ body: UnsafeRawBufferPointer) throws {
        let isSampled: Bool = executor.traceThreshold != 0 && executor.shouldSampleTrace()
        #if PLANTS
        if TestSwitches.skipsHotPath { return admission.startTask(header, body, isSampled: isSampled) }
        #endif
        if header.flags.isEmpty, !isSampled, try runInline(header, body) { return }
        if !isSampled, try runWithPayload(header, body) { return }
        admission.startTask(header, body, isSampled: isSampled)
    }

    @inline(__always)
    private func runInline(_ header: FrameHeader, _ body: UnsafeRawBufferPointer) throws -> Bool {
        if header.opcode == .execute { return try execute(header.stream, body) }
        return header.opcode == .query ? query(header.stream, body) : splits.batch(header.stream, body)
    }

    /// Returns false if the request must take the general path.
    @inline(never)
    private func runWithPayload(_ header: FrameHeader, _ fullBody: UnsafeRawBufferPointer) throws -> Bool {
        guard let body = keepPayload(header, fullBody) else { return false }
        var isHandled = false
        defer { if !isHandled { payloads.remove(for: header.stream) } }
        isHandled = try runInline(header, body)
        return isHandled
    }

    /// Returns false if the request must take the general path.
    @inline(never)
    private func execute(_ stream: Int16, _ body: UnsafeRawBufferPointer) throws -> Bool {
        let span = unsafe RawSpan(_unsafeBytes: body)
        let decoded = try ExecuteRequest(decoding: span, version: version)
        guard let id = StatementID(span.bytes(of: decoded.statementID)), let statement = executor.fastStatement(id)
        else {
            return false
        }
        let hasStaleMetadataID: Bool =
            statement.isRead && version.hasResultMetadataID
            && !statement.prepared.matchesResultMetadataID(span.bytes(of: decoded.resultMetadataID))
        let tag = RequestTag(
            stream: stream, consistency: decoded.parameters.consistency, start: clockNanoseconds, slot: statement.slot,
            statement: statement.number)
        return run(
            statement,
            FastRequest(
                decoded.parameters, body: body, version: version, hasOwnMetadata: hasStaleMetadataID, tag: tag.bits))
    }

    /// Returns false if the request must take the general path, which also reports any error in it.
    @inline(never)
    private func query(_ stream: Int16, _ body: UnsafeRawBufferPointer) -> Bool {
        let span = unsafe RawSpan(_unsafeBytes: body)
        // Do not overtake queued requests: the statements of a script must start in order.
        guard inFlight.unstartedCount == 0, !admission.waits(in: .task),
            let decoded = try? QueryRequest(decoding: span, version: version)
        else {
            return false
        }
        var keyspace: String? = self.keyspace
        if decoded.parameters.keyspace.hasBytes {
            guard let named = try? span.text(of: decoded.parameters.keyspace) else { return false }
            keyspace = named
        }
        var request = FastRequest(decoded.parameters, body: body, version: version)
        let text: UnsafeRawBufferPointer = span.bytes(of: decoded.query).unsafeBytes
        guard let statement = executor.fastStatement(text: text, keyspace: keyspace, &request) else { return false }
        let level: Consistency = decoded.parameters.consistency
        request.tag =
            RequestTag(
                stream: stream, consistency: level, start: clockNanoseconds, slot: statement.slot,
                statement: statement.number, isText: true
            ).bits
        return run(statement, request)
    }

    private func run(_ statement: FastStatement, _ request: FastRequest) -> Bool {
        var isPlain: Bool = statement.isPlain && !executor.hasGuardrails && !sessions.auditsRequests
        // The general path reports missing permissions and overload.
        if let login = loginState.login {
            if !login.permits(statement.prepared) || login.hasLowPriority && statement.kind != .write { return false }
            if statement.hasMasks || login.serviceLevel.timeoutMilliseconds != nil { isPlain = false }
        }
        if inFlight.mustShed || statement.isRead && statement.needsWarning { return false }
        if request.body.count > FastStatement.viewWriteByteLimit, statement.updatesViews { return false }
        if replica.mayBeStale(at: clockNanoseconds),
            !statement.isRead || loginState.login != nil || replica.hasEditedTables
        {
            return false
        }
        return isPlain ? perform(statement, request, isWatched: false) : prepareAndPerform(statement, request)
    }

    /// Applies the client's masks and timeout, and computes the statement's values.
    @inline(never)
    private func prepareAndPerform(_ requested: FastStatement, _ sent: FastRequest) -> Bool {
        if requested.isConditional, executor.hasGuardrails || sessions.auditsRequests { return false }
        var (statement, request, limit): (FastStatement, FastRequest, UInt64) = (requested, sent, .max)
        if let login = loginState.login {
            if requested.hasMasks {
                guard let visible = executor.fastStatement(requested, visibleTo: login) else { return false }
                statement = visible
            }
            if let milliseconds = login.serviceLevel.timeoutMilliseconds { limit = UInt64(milliseconds) * 1_000_000 }
        }
        guard let timeout = hotPath.timeoutNanoseconds(of: statement, sent, or: limit),
            !statement.computesValues || hotPath.bind(&request, statement)
        else { return false }
        if timeout != .max, statement.isConditional { return false }
        if timeout != .max { request.deadlineNanoseconds = clockNanoseconds + timeout }
        guard request.hasDeadline || sessions.auditsRequests else {
            return admitAndPerform(statement, request, sent.body, isWatched: false)
        }
        guard watch.begin(statement, request) else { return false }
        let isHandled: Bool = admitAndPerform(statement, request, sent.body, isWatched: true)
        if isHandled { watch.endStart() } else { _ = watched.remove(request.tag) }
        return isHandled
    }

    /// - Parameter sent: the body of the request without its computed values.
    @inline(__always)
    private func admitAndPerform(
        _ statement: FastStatement, _ request: FastRequest, _ sent: UnsafeRawBufferPointer, isWatched: Bool
    ) -> Bool {
        let tag = RequestTag(bits: request.tag)
        do throws(CQLError) {
            if executor.hasGuardrails, try !executor.admit(statement, request, loginState.login) { return false }
        } catch { return refuse(tag, error, statement.isRead ? .read : .write) }
        let isHandled: Bool =
            if request.hasDeadline, time.monotonicNanoseconds >= request.deadlineNanoseconds {
                false
            } else if statement.hasPartitionList, executor.splitter.mustSplit(statement, request) {
                splits.split(statement, request)
            } else {
                perform(statement, request, isWatched: isWatched)
            }
        if !isHandled { runOnGeneralPath(tag, sent) }
        return true
    }

    @inline(__always)
    private func perform(_ statement: FastStatement, _ request: FastRequest, isWatched: Bool) -> Bool {
        let tag = RequestTag(bits: request.tag)
        // Count it as in flight first: a replicated write may complete within the call.
        inFlight.begin()
        let outcome: FastOutcome
        do {
            outcome =
                statement.isRead
                ? try read(statement, request)
                : statement.isConditional
                    ? try hotPath.writeConditionally(statement, request, observer: self)
                    : try hotPath.write(statement, request, observer: self)
        } catch {
            inFlight.end()
            return refuse(tag, StorageFailure.cqlError(error), statement.kind)
        }
        switch outcome {
        case .pending:
            if !statement.isRead, inFlight.isFull { pauseIfFull() }
            return true
        case .replied:
            if isWatched { watch.end(tag, nil) }
            recordResponse(.read, tag)
        case .written(let position):
            let milliseconds: UInt32 = isWatched ? hotPath.remainingMilliseconds(of: request) : 0
            if replica.wait(for: position, self, tag: tag.bits, timeoutMilliseconds: milliseconds) { return true }
            if isWatched { watch.end(tag, nil) }
            replyVoid(tag.stream)
            recordResponse(.write, tag)
        case .elsewhere(let shard):
            executor.requests.forwardedCount &+= 1
            forward(statement, request, to: shard)
        case .noRoom: forward(statement, request, to: executor.index)
        case .blocked: waitForBlock(statement, request)
        case .notFast:
            inFlight.end()
            return false
        }
        inFlight.end()
        return true
    }

    @inline(__always)
    private func read(_ statement: FastStatement, _ request: FastRequest) throws -> FastOutcome {
        var outcome: FastOutcome = .notFast
        beginResult(RequestTag(bits: request.tag).stream)
        defer {
            if case .replied = outcome { frames.end(in: &output) } else { frames.abandon(in: &output) }
        }
        outcome = try hotPath.read(statement, request, observer: self, into: &output)
        return outcome
    }

    /// Responds with an error. For an invalid request it does nothing and returns false: the general path words that.
    @inline(never)
    func refuse(_ tag: RequestTag, _ failure: CQLError, _ kind: RequestKind) -> Bool {
        if case .invalid = failure { return false }
        if awaits(tag, failure) { answer(failure, tag.stream, kind) }
        return true
    }

    /// Moves a request from the hot path to the general path.
    func runOnGeneralPath(_ tag: RequestTag, _ body: UnsafeRawBufferPointer) {
        guard let spent = watched.isEmpty ? 0 : watch.handOver(tag), !isClosed else { return }
        let opcode: Opcode = tag.isText ? .query : .execute
        let payload: [UInt8]? = payloads.isEmpty ? nil : payloads.remove(for: tag.stream)
        let header: FrameHeader = FrameHeader(
            version: version, flags: payload == nil ? [] : .customPayload, stream: tag.stream, opcode: opcode,
            bodyByteCount: (payload?.count ?? 0) + body.count)
        guard let payload else { return admission.startTask(header, body, isCharged: true, spentNanoseconds: spent) }
        (payload + body).withUnsafeBytes { admission.startTask(header, $0, isCharged: true, spentNanoseconds: spent) }
    }

    func replyVoid(_ stream: Int16) {
        beginResult(stream)
        output.writeVoidResult()
        frames.end(in: &output)
    }

    /// Called when a hot path write has become durable, or has failed.
    package func writeEnded(_ tag: UInt64, _ end: DurabilityOutcome) {
        executor.loop.mustBeCurrent()
        inFlight.end()
        let tag = RequestTag(bits: tag)
        switch end {
        case .durable:
            guard awaits(tag) else { return }
            replyVoid(tag.stream)
            recordResponse(
                .write, tag, now: flushState == .scheduledAfterSync ? clockNanoseconds : time.monotonicNanoseconds)
            if flushState == .scheduledAfterSync { return }
            scheduleFlush()
            if flushState == .scheduled { flushState = .scheduledAfterSync }
        case .failed(let failure): fail(pending: tag, StorageFailure.cqlError(failure), .write)
        case .timedOut: fail(pending: tag, tag.timeout, .write)
        }
    }

    /// Called when a replicated hot path write has reached its consistency level, or has failed.
    package func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?) {
        executor.loop.mustBeCurrent()
        inFlight.end()
        let tag = RequestTag(bits: tag)
        if let failure { return fail(pending: tag, executor.clientError(failure), .write) }
        guard awaits(tag) else { return }
        replyVoid(tag.stream)
        recordResponse(.write, tag)
        scheduleFlush()
    }

    package func conditionalWriteEnded(_ tag: UInt64, _ outcome: ConditionalOutcome) {
        executor.loop.mustBeCurrent()
        inFlight.end()
        let tag: RequestTag = RequestTag(bits: tag)
        switch outcome {
        case .decided(let rows): answer(tag, withOutcome: rows)
        case .failed(let error): fail(pending: tag, executor.clientError(error), .conditionalWrite)
        case .needsGeneralPath(let body): runOnGeneralPath(tag, body)
        }
    }

    /// Responds to a conditional write. Its result columns vary, so they are always sent.
    func answer(_ tag: RequestTag, withOutcome rows: QueryRows) {
        guard awaits(tag) else { return }
        beginResult(tag.stream)
        Reply(body: .rows(rows, isSkipped: false, isChanged: false)).writeHead(to: &output, version: version)
        output.write(rows.unsafeBytes)
        extendLifetime(rows)
        frames.end(in: &output)
        recordResponse(.conditionalWrite, tag)
        scheduleFlush()
    }

    /// Counts replicated writes toward the limits on bytes in flight.
    package func holds(byteCount: Int) { inFlight.load?.add(byteCount) }

    /// Called with the outcome of comparing a hot path row read with the other replicas.
    package func rowReadEnded(_ read: RowRead, _ end: RowReadOutcome) {
        executor.loop.mustBeCurrent()
        inFlight.end()
        let tag = RequestTag(bits: read.tag)
        switch end {
        case .agreed:
            guard awaits(tag) else { return }
            beginResult(tag.stream)
            read.reply.withUnsafeBytes { output.write($0) }
            frames.end(in: &output)
            recordResponse(.read, tag)
            scheduleFlush()
        case .unsettled: runOnGeneralPath(tag, read.request.unsafeBytes)
        case .timedOut(let received, let required, let hasData):
            let failure: CQLError = .readTimeout(
                tag.consistency, received: received, required: required, isDataPresent: hasData)
            fail(read: tag, failure, read.request.unsafeBytes)
        }
    }

    /// Responds to a pending read that has failed. If it has timed out early, it continues on the general path instead.
    @inline(never)
    func fail(read tag: RequestTag, _ failure: CQLError, _ body: UnsafeRawBufferPointer) {
        if case .readTimeout = failure, watch.hasTimeLeft(tag) { return runOnGeneralPath(tag, body) }
        fail(pending: tag, failure, .read)
    }

    @inline(never)
    func fail(pending tag: RequestTag, _ failure: CQLError, _ kind: RequestKind) {
        guard awaits(tag, failure) else { return }
        answer(failure, tag.stream, kind)
        scheduleFlush()
    }

    /// Responds to a failed hot path request, and counts the failure.
    func answer(_ failure: CQLError, _ stream: Int16, _ kind: RequestKind) {
        if !payloads.isEmpty { payloads.remove(for: stream) }
        recordFailure(failure, kind)
        answer(failure, stream)
    }

    private func recordFailure(_ failure: CQLError, _ kind: RequestKind) {
        if let failureKind = RequestStatistics.FailureKind(failure) { executor.requests.record(failureKind, kind) }
    }

    /// Counts a completed hot path request and records its latency.
    ///
    /// Hot: one clock read per request.
    @inline(__always)
    func recordResponse(_ kind: RequestKind, _ tag: RequestTag) {
        recordResponse(kind, tag, now: time.monotonicNanoseconds)
    }

    private func recordResponse(_ kind: RequestKind, _ tag: RequestTag, now: UInt64) {
        let duration: UInt64 = tag.elapsedNanoseconds(now)
        if !tag.isBatch { executor.requests.recordStatement(isPrepared: !tag.isText) }
        executor.requests.record(
            kind, level: tag.level, slot: tag.slot, nanoseconds: duration)
        clockNanoseconds = now
        if !payloads.isEmpty { payloads.remove(for: tag.stream) }
        if duration >= sessions.slowNanoseconds { noteSlow(kind, tag, duration) }
    }
}
