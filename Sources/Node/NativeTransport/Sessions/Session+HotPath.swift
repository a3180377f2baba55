import CQL
package import Coordination
import DataModel
import Environment
import NodeCore
import Primitives
import Query
import Storage

/// The hot path: simple statements run directly from the read buffer into the output buffer.
///
/// Hot: most requests take this path.
extension Session: DurabilityWaiter, FastObserver {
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
        if TestSwitches.skipsHotPath { return runOnGeneralPath(header, body, isSampled: isSampled) }
        #endif
        if header.flags.isEmpty, !isSampled, !sessions.auditsRequests,
            try runInline(header, body)
        {
            return
        }
        if !isSampled, !sessions.auditsRequests, try runWithPayload(header, body) { return }
        runOnGeneralPath(header, body, isSampled: isSampled)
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
        guard inFlight.unstartedCount == 0, !waits(in: .task),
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
        // The general path reports missing permissions and overload.
        if let login = loginState.login,
            !login.permits(statement.prepared) || login.needsGeneralPath(isRead: statement.isRead)
        {
            return false
        }
        if inFlight.mustShed || statement.isRead && statement.needsWarning { return false }
        if request.body.count > FastStatement.viewWriteByteLimit, statement.updatesViews { return false }
        if replica.mayBeStale(at: clockNanoseconds),
            !statement.isRead || loginState.login != nil || replica.hasEditedTables
        {
            return false
        }
        if executor.hasGuardrails || statement.computesValues || statement.hasPartitionList {
            return prepareAndPerform(statement, request)
        }
        return perform(statement, request)
    }

    @inline(never)
    private func prepareAndPerform(_ statement: FastStatement, _ sent: FastRequest) -> Bool {
        let tag: RequestTag = RequestTag(bits: sent.tag)
        var request: FastRequest = sent
        guard executor.bind(&request, statement) else { return false }
        do throws(CQLError) {
            if executor.hasGuardrails, try !executor.admit(statement, request, loginState.login) { return false }
        } catch { return refuse(tag, error, statement.isRead ? .read : .write) }
        if !(statement.hasPartitionList ? splits.split(statement, request) : perform(statement, request)) {
            runOnGeneralPath(tag, sent.body)
        }
        return true
    }

    @inline(__always)
    private func perform(_ statement: FastStatement, _ request: FastRequest) -> Bool {
        let tag = RequestTag(bits: request.tag)
        // Count it as in flight first: a replicated write may complete within the call.
        inFlight.begin()
        let outcome: FastOutcome
        do {
            outcome =
                statement.isRead
                ? try read(statement, request) : try executor.writeFast(statement, request, observer: self)
        } catch {
            inFlight.end()
            return refuse(tag, StorageFailure.cqlError(error), statement.isRead ? .read : .write)
        }
        switch outcome {
        case .pending:
            if !statement.isRead, inFlight.isFull { pauseIfFull() }
            return true
        case .replied: recordResponse(.read, tag)
        case .written(let position):
            if replica.wait(for: position, self, tag: tag.bits) { return true }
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
        outcome = try executor.readFast(statement, request, observer: self, into: &output)
        return outcome
    }

    /// Responds with an error. For an invalid request it does nothing and returns false: the general path words that.
    @inline(never)
    func refuse(_ tag: RequestTag, _ failure: CQLError, _ kind: RequestKind) -> Bool {
        if case .invalid = failure { return false }
        answer(failure, tag.stream, kind)
        return true
    }

    /// Moves a request from the hot path to the general path.
    func runOnGeneralPath(_ tag: RequestTag, _ body: UnsafeRawBufferPointer) {
        let opcode: Opcode = tag.isText ? .query : .execute
        let payload: [UInt8]? = payloads.isEmpty ? nil : payloads.remove(for: tag.stream)
        let header: FrameHeader = FrameHeader(
            version: version, flags: payload == nil ? [] : .customPayload, stream: tag.stream, opcode: opcode,
            bodyByteCount: (payload?.count ?? 0) + body.count)
        guard let payload else { return runOnGeneralPath(header, body, isCharged: true) }
        (payload + body).withUnsafeBytes { runOnGeneralPath(header, $0, isCharged: true) }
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
        guard !isClosed else { return }
        let tag = RequestTag(bits: tag)
        switch end {
        case .durable:
            replyVoid(tag.stream)
            recordResponse(
                .write, tag, now: flushState == .scheduledAfterSync ? clockNanoseconds : time.monotonicNanoseconds)
            if flushState == .scheduledAfterSync { return }
            scheduleFlush()
            if flushState == .scheduled { flushState = .scheduledAfterSync }
            return
        case .failed(let failure): answer(StorageFailure.cqlError(failure), tag.stream, .write)
        case .timedOut: answer(tag.timeout, tag.stream, .write)
        }
        scheduleFlush()
    }

    /// Called when a replicated hot path write has reached its consistency level, or has failed.
    package func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?) {
        executor.loop.mustBeCurrent()
        inFlight.end()
        guard !isClosed else { return }
        let tag = RequestTag(bits: tag)
        if let failure {
            answer(executor.clientError(failure), tag.stream, .write)
        } else {
            replyVoid(tag.stream)
            recordResponse(.write, tag)
        }
        scheduleFlush()
    }

    /// Counts replicated writes toward the limits on bytes in flight.
    package func holds(byteCount: Int) { inFlight.load?.add(byteCount) }

    /// Called with the outcome of comparing a hot path row read with the other replicas.
    package func rowReadEnded(_ read: RowRead, _ end: RowReadOutcome) {
        executor.loop.mustBeCurrent()
        inFlight.end()
        guard !isClosed else { return }
        let tag = RequestTag(bits: read.tag)
        switch end {
        case .agreed:
            beginResult(tag.stream)
            read.reply.withUnsafeBytes { output.write($0) }
            frames.end(in: &output)
            recordResponse(.read, tag)
        case .unsettled:
            return runOnGeneralPath(tag, read.request.unsafeBytes)
        case .timedOut(let received, let required, let hasData):
            answer(
                .readTimeout(tag.consistency, received: received, required: required, isDataPresent: hasData),
                tag.stream,
                .read)
        }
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
