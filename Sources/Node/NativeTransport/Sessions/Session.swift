import CQL
import Coordination
package import Environment
import Logging
package import NodeRuntime
import Primitives
import Query
import Storage

/// One client connection: decodes its requests and encodes the responses.
///
///     bytes ─▶ FrameSplitter ─▶ envelope ─▶ hot path ─▶ output ─▶ one send per socket read
///                                   └─────▶ task ─▶ … ─▶ output ─▶ one send per loop iteration
///
/// A session belongs to one loop and its shard. A simple statement for that shard runs inline, from the read buffer
/// into the output buffer. Anything that waits, or is rare, runs as a task. `Sendable` is unchecked because all state
/// is accessed only on the loop, where the session's tasks also run.
package final class Session: ConnectionHandler, @unchecked Sendable {
    let executor: ShardExecutor
    let hotPath: HotPath
    let replica: ReplicaShard
    let sessions: ShardSessions
    let limits: SessionLimits
    let time: any TimeSource
    let statements: StatementService
    let dispatcher: RequestDispatcher
    let reads: ReadScheduler
    private(set) var connection: (any Connection)?
    private(set) var splitter: FrameSplitter
    var frames: FrameWriter
    var output = ByteWriter(capacity: 4096)
    private(set) var version: ProtocolVersion = .v4
    private(set) var isClosed = false
    /// Whether input is being processed. The output is flushed once that finishes.
    private(set) var isReading = false
    var flushState: FlushState = .idle
    var flow = FlowControl()
    var inFlight = InFlightRequests()
    var outgoing = ForwardingQueue()
    var payloads = CustomPayloads()
    var watched = WatchedRequests()
    var queues: RequestQueues = RequestQueues()
    var memory: ConnectionMemory = ConnectionMemory()
    /// The number of pending requests at which the current time slice ends.
    var pendingLimit: Int = 0
    /// The monotonic start time of the current request: when the previous one finished, or when its bytes arrived.
    var clockNanoseconds: UInt64 = 0
    var loginState = LoginState()
    var timers: SessionTimers
    var keyspace: String?
    var events: Set<EventType> = []
    let requests = RequestCount()
    var identifier: UInt64 = 0

    var requestCount: Int64 { requests.value }

    package init(statements: StatementService, sessions: ShardSessions, limits: SessionLimits) {
        let executor: ShardExecutor = statements.executor
        self.statements = statements
        self.executor = executor
        self.hotPath = executor.hotPath
        self.replica = executor.replica
        self.sessions = sessions
        self.dispatcher = sessions.dispatcher(on: executor.loop)
        self.reads = executor.store.reads
        self.limits = limits
        self.time = executor.host.time
        self.timers = SessionTimers(limits)
        self.splitter = FrameSplitter(side: .server, limits: FrameLimits(frameByteCount: limits.frameByteCount))
        self.frames = FrameWriter(version: .v4)
    }

    // MARK: Connection

    package func opened(_ connection: any Connection) {
        self.connection = connection
        guard let load = sessions.admit(self, connection.remoteAddress) else {
            connection.close()
            return
        }
        inFlight.opened(with: load)
        memory.bufferByteCount = load.bufferByteCount
        connection.limitBuffers(to: load.bufferByteCount)
        frames.keptScratchByteCount = load.bufferByteCount
        splitter = FrameSplitter(
            side: .server,
            limits: FrameLimits(frameByteCount: limits.frameByteCount, keptScratchByteCount: load.bufferByteCount))
        watchIdleness()
        timers.handshake = connection.loop.schedule(after: limits.handshakeTimeout) { [self] in
            if !loginState.isReady { close() }
        }
    }

    package func received(_ bytes: UnsafeRawBufferPointer) -> Int {
        executor.loop.mustBeCurrent()
        isReading = true
        clockNanoseconds = time.monotonicNanoseconds
        beginTurn()
        if clockNanoseconds >= queues.nextPriorityCheck { applyPriority() }
        if queues.listedLanes & RequestLane.inline.bit != 0 { pendingLimit = 0 }
        var (used, prefetchedOffset): (Int, Int) = (0, 0)
        while !isClosed, !flow.isPaused, used < bytes.count || !splitter.isAtRest {
            if let envelope = splitter.nextUsual(bytes, &used) {
                if used >= prefetchedOffset, used < bytes.count, pendingLimit > 0 {
                    prefetchedOffset = prefetchRequests(after: used, in: bytes)
                }
                handle(envelope)
            } else if !handleNextInput(bytes, &used) {
                break
            }
            if output.count > 4 &* memory.bufferByteCount {
                flush()
                pauseIfFull()
            }
        }
        if memory.awaitedByteCount > 0, memory.awaitedRequest != requestCount { largeInput.releaseInput() }
        flow.consumed(used, of: bytes.count)
        if outgoing.hasRequests { sendOutgoing() }
        return isClosed ? bytes.count : used
    }

    /// Handles the next item of input, of any kind. Returns false if more bytes are needed.
    @inline(never)
    private func handleNextInput(_ bytes: UnsafeRawBufferPointer, _ used: inout Int) -> Bool {
        let rest = UnsafeRawBufferPointer(rebasing: bytes[used...])
        switch splitter.next(rest) {
        case .needMore(let consumed):
            used += consumed
            if !bytes.isEmpty {
                largeInput.awaitInput(
                    byteCount: splitter.awaitedByteCount(UnsafeRawBufferPointer(rebasing: bytes[used...])))
            }
            return false
        case .envelope(let envelope, let consumed):
            handle(envelope)
            used += consumed
        case .rejected(let fault, let stream, let consumed):
            frames.writeError(fault.error.cqlError, stream: stream, into: &output)
            used += consumed
        case .unsupportedVersion(let client) where loginState.isStarted:
            // The version is negotiated only at startup. A later change is corruption, reported in the agreed version.
            let fault = FrameFault.versionChanged(got: client.number, connection: version)
            frames.writeError(fault.error.cqlError, stream: client.stream, into: &output)
            close()
        case .unsupportedVersion(let client): used += refuse(client, rest) ?? 0
        case .broken(let fault, let stream):
            sessions.log.debug("A client sent a malformed message", metadata: ["reason": "\(fault.error.message)"])
            frames.writeError(fault.error.cqlError, stream: stream, into: &output)
            close()
        }
        return true
    }

    /// Processes the messages that the splitter has already extracted from a compressed segment. The connection
    /// redelivers its own unconsumed bytes.
    func processBufferedMessages() {
        _ = received(UnsafeRawBufferPointer(start: nil, count: 0))
        isReading = false
        flush()
    }

    /// Responds with the supported versions. The connection stays open if the complete message has arrived, because
    /// drivers retry on it with another version.
    private func refuse(_ client: UnsupportedVersion, _ bytes: UnsafeRawBufferPointer) -> Int? {
        VersionNegotiation.write(client, into: &output)
        guard client.number > 2, bytes.count >= FrameHeader.byteCount else {
            close()
            return nil
        }
        let length = Int(UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: 5, as: UInt32.self)))
        guard bytes.count >= FrameHeader.byteCount + length else {
            close()
            return nil
        }
        return FrameHeader.byteCount + length
    }

    package func receiveCompleted() {
        isReading = false
        noteActivity()
        // Requests that count in-flight bytes have already checked the byte limits.
        var isOverLimit: Bool = inFlight.count > SessionLimits.streamLimit
        if !output.isEmpty, let connection {
            flush(to: connection)
            if memory.unsentByteCount > 0, isBackedUp { isOverLimit = true }
        }
        if isOverLimit { pauseIfFull() }
        if queues.hasRefused { restAfterRefusals() }
        if flow.isInterrupted { resumeOrClose() }
    }

    package func drained() {
        countUnsentBytes()
        noteActivity()
        resumeOrClose()
    }

    package func closed(_ error: NetworkError?) {
        isClosed = true
        detach()
        timers.cancel()
        watched.timer.take()?.cancel()
        noteDeparture()
        inFlight.closed()
        outgoing = ForwardingQueue()
        sessions.remove(self)
    }

    /// Tells the running reads that their client has probably gone.
    func noteDeparture() {
        if queues.runningReadCount > 0 { statements.endLongReads(of: self) }
    }

    /// Frees what the session holds for its connection. Queued requests are dropped.
    func detach() {
        connection = nil
        releaseMemory()
        queues.reset()
    }

    package func close() {
        guard !isClosed else { return }
        flush()
        isClosed = true
        connection?.close()
    }

    // MARK: Requests

    @inline(__always)
    private func handle(_ envelope: Envelope) {
        requests.addOne()
        do {
            guard loginState.isReady,
                envelope.header.opcode == .execute || envelope.header.opcode == .query
                    || envelope.header.opcode == .batch
            else {
                return try handleOther(envelope)
            }
            if isTurnOver { return admission.postpone(envelope.header, envelope.body) }
            try run(envelope.header, envelope.body)
        } catch {
            fail(envelope.header.stream, error)
        }
    }

    @inline(never)
    private func handleOther(_ envelope: Envelope) throws {
        let header: FrameHeader = envelope.header
        if !loginState.isStarted {
            version = header.version
            frames.version = version
            guard limits.allowsOlderProtocols || version >= .newest else {
                let refusal = VersionNegotiation.olderVersionRefused(version, oldest: .newest)
                frames.writeError(refusal, stream: header.stream, into: &output)
                return close()
            }
        }
        switch header.opcode {
        case .options:
            reply(.supported, header.stream) { output in
                output.writeSupported(sessions.supportedOptions(replica.store.slices))
            }
        case .startup: try start(header, unsafe RawSpan(_unsafeBytes: try envelope.requestBody()))
        case .query, .prepare, .batch, .register, .authResponse, .execute:
            guard loginState.isStarted else {
                throw CQLError.protocolError(
                    message: "Unexpected message \(header.opcode.name), expecting STARTUP or OPTIONS")
            }
            guard loginState.isReady || header.opcode == .authResponse else {
                throw CQLError.protocolError(
                    message: "Unexpected message \(header.opcode.name), expecting SASL_RESPONSE")
            }
            try handleStarted(envelope)
        default:
            throw CQLError.protocolError(message: "Unexpected message \(header.opcode.name)")
        }
    }

    private func handleStarted(_ envelope: Envelope) throws {
        let header: FrameHeader = envelope.header
        switch header.opcode {
        case .register:
            let body: UnsafeRawBufferPointer = try envelope.requestBody()
            let request = try RegisterRequest(decoding: unsafe RawSpan(_unsafeBytes: body), version: version)
            events.formUnion(request.types)
            reply(.ready, header.stream) { _ in }
        case .authResponse:
            try checkPassword(header, unsafe RawSpan(_unsafeBytes: try envelope.requestBody()))
        // The statement may depend on a queued USE.
        case .prepare where queues.isChangingKeyspace || admission.waits(in: .inline):
            admission.postpone(header, envelope.body)
        default:
            let isSampled: Bool = executor.traceThreshold != 0 && executor.shouldSampleTrace()
            admission.startTask(header, envelope.body, isSampled: isSampled)
        }
    }

    private func start(_ header: FrameHeader, _ body: RawSpan) throws {
        guard !loginState.isStarted else {
            throw CQLError.protocolError(message: "Unexpected message STARTUP, the connection has been started already")
        }
        let request = try StartupRequest(decoding: body)
        let compression: Compression = try request.validated(version: header.version)
        loginState.start(request)
        inFlight.throwsOnOverload = request.throwsOnOverload
        queues.reset(isPatient: !request.throwsOnOverload)
        let startupResponse: StartupResponse = open(request)
        switch startupResponse {
        case .ready:
            becomeReady()
            reply(.ready, header.stream) { _ in }
        case .asksForPassword: askForPassword(header.stream)
        case .refused(let error): answer(error, header.stream)
        }
        sessions.note(self)
        flush()
        if case .refused = startupResponse { return close() }
        splitter.startFraming(version: version, compression: compression)
        frames.startFraming(version: version, compression: compression)
    }

    static let overloaded = CQLError.overloaded(
        message: "Server is in overloaded state. Cannot accept more requests at this point")

    enum Answer {
        case result(Reply)
        case failure(CQLError)
    }

    func finish(_ stream: Int16, _ answer: Answer) {
        executor.loop.mustBeCurrent()
        guard !isClosed else { return }
        switch answer {
        case .failure(let error): self.answer(error, stream)
        case .result(let reply):
            write(reply, stream)
            if case .setKeyspace(let name) = reply.body {
                keyspace = name
                sessions.note(self)
            }
        }
        scheduleFlush()
    }

    /// A large result is sent immediately from its own buffer, without a copy.
    private func write(_ reply: Reply, _ stream: Int16) {
        defer { extendLifetime(reply) }
        let isSentSeparately: Bool = frames.leavesApart(byteCount: reply.rows.count)
        if isSentSeparately { flush() }
        frames.begin(.result, stream: stream, prefix: reply.prefix, into: &output)
        reply.writeHead(to: &output, version: version)
        guard isSentSeparately else {
            output.write(reply.rows)
            return frames.end(in: &output)
        }
        let pieces: [UnsafeRawBufferPointer] = frames.finish(&output, followedBy: reply.rows)
        connection?.send(pieces: pieces)
        output.removeAll(keepingAtMost: memory.bufferByteCount)
        countUnsentBytes()
    }

    private func reply(_ opcode: Opcode, _ stream: Int16, _ write: (inout ByteWriter) -> Void) {
        frames.begin(opcode, stream: stream, into: &output)
        write(&output)
        frames.end(in: &output)
    }

    func fail(_ stream: Int16, _ error: any Error) {
        answer(StorageFailure.cqlError(error), stream)
        scheduleFlush()
    }

    func answer(_ failure: CQLError, _ stream: Int16) {
        executor.loop.mustBeCurrent()
        frames.writeError(statements.annotated(failure), stream: stream, into: &output)
        statements.note(failure)
    }
}
