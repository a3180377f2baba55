import CQL
import Coordination
import DataModel
import Environment
import Primitives
import Query
import Storage

/// A hot path statement that cannot run immediately: another shard owns its partition, it is a part of a request, or it must wait
/// for a block or for admission. Requests from one socket read go to a shard as a batch, and those that finish together return as one.
///
/// `Sendable` is unchecked because only one loop uses it at a time: each hop between loops transfers ownership.
final class ForwardedRequest: DurabilityWaiter, ConditionalObserver, @unchecked Sendable {
    enum End {
        case replied
        /// The result of a conditional write.
        case decided(QueryRows)
        /// The request must take the general path.
        case needsGeneralPath
        case failed(CQLError)
    }

    /// The statement of the session's shard. The owning shard normally needs only `identity`. Neither retains the
    /// `PreparedStatement` for each request, because all cores would contend for its reference count.
    private var statement: FastStatement?
    private var identity: ObjectIdentifier?
    var request = FastRequest(
        QueryParameters(consistency: .one), body: .init(start: nil, count: 0), version: .v4)
    var kind: RequestKind = .read
    var body = ByteWriter(capacity: 512)
    var reply = ByteWriter(capacity: 512)
    var end: End = .replied
    /// The request that this is a part of, and its index there. Only the session's loop accesses `whole`.
    var whole: SplitRequest?
    var partIndex: Int = 0
    /// Set for a part of a write, instead of `statement`.
    var write: SplitWrite?
    fileprivate var isPostponed: Bool = false
    private var loadCount: Int = 0
    /// The account that `reply` counts toward, if it is large.
    private var replyMemory: ReadMemory?
    private var batch: ForwardedBatch?

    /// The size of each shard's pool of reusable requests, and the capacity kept in each buffer.
    fileprivate static let poolLimits: (count: Int, byteCount: Int) = (1_024, 4_096)

    private var tag: RequestTag { RequestTag(bits: request.tag) }

    deinit {
        replyMemory?.addBuffered(-reply.count)
    }

    func setStatement(_ statement: FastStatement) {
        (self.statement, identity) = (statement, ObjectIdentifier(statement.prepared))
    }

    private func ownStatement(on executor: ShardExecutor) -> FastStatement? {
        guard let identity else { return nil }
        return executor.recentStatement(identity) ?? statement.flatMap { executor.fastStatement($0.prepared) }
    }

    fileprivate func reset() {
        replyMemory.take()?.addBuffered(-reply.count)
        (statement, identity, write, loadCount, isPostponed) = (nil, nil, nil, 0, false)
        body.removeAll(keepingAtMost: ForwardedRequest.poolLimits.byteCount)
        reply.removeAll(keepingAtMost: ForwardedRequest.poolLimits.byteCount)
    }

    /// Runs on the shard that owns the partition.
    ///
    /// - Parameter deadline: when a write stops waiting for space; nil until it first has to wait.
    fileprivate func run(_ batch: ForwardedBatch, until deadline: UInt64? = nil) {
        self.batch = batch
        let executor: ShardExecutor = batch.executor
        if request.hasDeadline, kind == .write, request.deadline?.forbidsStart(executor.host.time) == true {
            return finish(.failed(write?.timeout ?? tag.timeout))
        }
        do {
            var outcome: FastOutcome = .notFast
            if let fast = ownStatement(on: executor) {
                outcome =
                    fast.isRead
                    ? try executor.hotPath.read(fast, request, observer: self, into: &reply)
                    : fast.isConditional
                        ? try executor.hotPath.writeConditionally(fast, request, observer: self)
                        : try executor.hotPath.write(fast, request, observer: self)
                if case .blocked = outcome { return loadBlock(of: fast, batch) }
            } else if let write {
                outcome = try executor.splitter.write(part: partIndex, of: write, request, observer: self, tag: 0)
            }
            switch outcome {
            case .replied: finish(.replied)
            case .pending: break
            case .written(let position):
                let milliseconds: UInt32 = request.hasDeadline ? executor.hotPath.remainingMilliseconds(of: request) : 0
                if !executor.replica.wait(for: position, self, tag: 0, timeoutMilliseconds: milliseconds) {
                    finish(.replied)
                }
            case .noRoom: waitForSpace(batch, until: deadline)
            case .elsewhere, .notFast, .blocked: finish(.needsGeneralPath)
            }
        } catch {
            let failure: CQLError = StorageFailure.cqlError(error)
            // Nothing has been applied, and the general path words the error.
            if case .invalid = failure, write == nil { finish(.needsGeneralPath) } else { finish(.failed(failure)) }
        }
    }

    fileprivate func loadBlock(of fast: FastStatement, _ batch: ForwardedBatch) {
        self.batch = batch
        let isLoading: Bool = batch.executor.hotPath.loadMissingBlock(of: fast, attempt: loadCount) { [self] isLoaded in
            loadCount += 1
            if isLoaded { run(batch) } else { finish(.needsGeneralPath) }
        }
        if !isLoading { finish(.needsGeneralPath) }
    }

    private func waitForSpace(_ batch: ForwardedBatch, until existingDeadline: UInt64?) {
        let now: UInt64 = batch.executor.host.time.monotonicNanoseconds
        let usesOwnTimeout: Bool = request.hasDeadline && batch.admissionTimeoutNanoseconds > 0
        let deadline: UInt64 =
            existingDeadline
            ?? (usesOwnTimeout ? request.deadlineNanoseconds : now &+ batch.admissionTimeoutNanoseconds)
        guard now < deadline else {
            return finish(.failed(write?.timeout ?? StorageFailure.cqlError(StorageError.overloaded)))
        }
        let gate: WriteGate = batch.executor.coordination.writes.gate(
            for: write?.level ?? request.parameters.consistency)
        if gate.mustWait { return gate.wait(until: deadline) { [self] in run(batch, until: deadline) } }
        batch.executor.store.backpressure.waitForAdmission(byteCount: max(1, body.count), until: deadline) {
            [self] hasTurn in
            batch.executor.store.attempt(hasTurn: hasTurn) { run(batch, until: deadline) }
        }
    }

    func writeEnded(_: UInt64, _ end: DurabilityOutcome) {
        switch end {
        case .durable: finish(.replied)
        case .failed(let failure): finish(.failed(StorageFailure.cqlError(failure)))
        case .timedOut: finish(.failed(write?.timeout ?? tag.timeout))
        }
    }

    func coordinatedWriteEnded(_: UInt64, _ failure: (any Error)?) {
        guard let failure else { return finish(.replied) }
        finish(.failed(batch?.executor.clientError(failure) ?? StorageFailure.cqlError(failure)))
    }

    func conditionalWriteEnded(_: UInt64, _ outcome: ConditionalOutcome) {
        switch outcome {
        case .decided(let rows): finish(.decided(rows))
        case .failed(let failure): coordinatedWriteEnded(0, failure)
        case .needsGeneralPath: finish(.needsGeneralPath)
        }
    }

    func rowReadEnded(_ read: RowRead, _ end: RowReadOutcome) {
        switch end {
        case .agreed:
            reply.write(read.reply.unsafeBytes)
            finish(.replied)
        case .unsettled: finish(.needsGeneralPath)
        case .timedOut(let received, let required, let hasData):
            finish(
                .failed(.readTimeout(tag.consistency, received: received, required: required, isDataPresent: hasData)))
        }
    }

    @inline(__always)
    private func finish(_ end: End) {
        self.end = end
        if reply.count > ReadMemory.smallByteCount {
            replyMemory = batch?.executor.store.reads.coordinators
            replyMemory?.addBuffered(reply.count)
        }
        batch.take()?.add(self)
    }
}

/// The round trip of a batch of one session's requests to a shard.
///
/// `Sendable` is unchecked because, after creation, only that shard accesses it.
private final class ForwardedBatch: @unchecked Sendable {
    let executor: ShardExecutor
    /// How long a write waits for space. 0 if the client asked for overload errors instead.
    let admissionTimeoutNanoseconds: UInt64
    private let session: Session
    private var done: [ForwardedRequest] = []
    private var isReturnPending = false

    init(_ session: Session, to executor: ShardExecutor) {
        self.session = session
        self.executor = executor
        self.admissionTimeoutNanoseconds =
            session.inFlight.throwsOnOverload ? 0 : ReplicaShard.admissionTimeoutNanoseconds
    }

    /// Reads that do not fit into the shard's time slice are returned unexecuted, since only the session knows whether
    /// its client can accept more responses. Writes keep their order.
    func run(_ requests: [ForwardedRequest]) {
        isReturnPending = true
        done.reserveCapacity(requests.count)
        executor.hotPath.beginTurn()
        var deferred: [ForwardedRequest] = []
        for request in requests {
            if executor.hotPath.isTurnOver, request.kind == .read {
                deferred.append(request)
            } else {
                request.run(self)
            }
        }
        returnToSession(with: deferred)
    }

    func add(_ request: ForwardedRequest) {
        done.append(request)
        guard !isReturnPending else { return }
        isReturnPending = true
        executor.loop.execute { self.returnToSession() }
    }

    private func returnToSession(with deferred: [ForwardedRequest] = []) {
        isReturnPending = false
        guard !done.isEmpty || !deferred.isEmpty else { return }
        session.executor.loop.execute { [session, done, shard = executor.index] in
            if !deferred.isEmpty { session.requeue(deferred, for: shard) }
            session.completeForwarded(done)
        }
        done = []
    }
}

extension Session {
    /// Queues a request for a shard. It is sent once the current socket read has been processed.
    @inline(never)
    func forward(_ statement: FastStatement, _ request: FastRequest, to shard: Int) {
        outgoing.append(copy(statement, request), for: shard)
    }

    /// Keeps a read of this shard until the block that it has just missed is loaded.
    @inline(never)
    func waitForBlock(_ statement: FastStatement, _ request: FastRequest) {
        copy(statement, request).loadBlock(of: statement, ForwardedBatch(self, to: executor))
    }

    @inline(__always)
    private func copy(_ statement: FastStatement, _ request: FastRequest) -> ForwardedRequest {
        let forwarded: ForwardedRequest = sessions.spareRequests.popLast() ?? ForwardedRequest()
        forwarded.setStatement(statement)
        forwarded.kind = statement.kind
        forwarded.body.write(request.body)
        forwarded.request = request
        forwarded.request.body = forwarded.body.unsafeBytes
        inFlight.begin(byteCount: request.body.count)
        if inFlight.isFull { pauseIfFull() }
        return forwarded
    }

    func sendOutgoing() {
        for shard in outgoing.beginSending() {
            guard let requests = outgoing.dequeue(for: shard) else { continue }
            let batch = ForwardedBatch(self, to: executor.group.executors[shard])
            if shard == executor.index {
                batch.run(requests)
            } else {
                batch.executor.loop.execute { batch.run(requests) }
            }
        }
    }

    /// Requeues deferred reads. They are sent again once the pending responses have mostly been sent.
    fileprivate func requeue(_ requests: [ForwardedRequest], for shard: Int) {
        if isClosed { return }
        for request in requests where !request.isPostponed {
            request.isPostponed = true
            queues.postponedCount += 1
        }
        outgoing.requeue(requests, for: shard)
    }

    /// Responds to the requests that a shard has returned.
    fileprivate func completeForwarded(_ requests: [ForwardedRequest]) {
        for forwarded in requests {
            if forwarded.isPostponed { queues.postponedCount -= 1 }
            if let whole = forwarded.whole.take() {
                splits.complete(forwarded, of: whole)
                continue
            }
            inFlight.end(byteCount: forwarded.body.count)
            answer(forwarded)
            recycle(forwarded)
        }
        scheduleFlush()
    }

    func recycle(_ forwarded: ForwardedRequest) {
        forwarded.reset()
        if sessions.spareRequests.count < ForwardedRequest.poolLimits.count { sessions.spareRequests.append(forwarded) }
    }

    private func answer(_ forwarded: ForwardedRequest) {
        let tag = RequestTag(bits: forwarded.request.tag)
        switch forwarded.end {
        case .replied:
            guard awaits(tag) else { return }
            beginResult(tag.stream)
            if forwarded.kind == .read { output.write(forwarded.reply.unsafeBytes) } else { output.writeVoidResult() }
            frames.end(in: &output)
            recordResponse(forwarded.kind, tag)
        case .failed(let failure) where forwarded.kind == .read: fail(read: tag, failure, forwarded.body.unsafeBytes)
        case .failed(let failure): fail(pending: tag, failure, forwarded.kind)
        case .decided(let rows):
            answer(tag, withOutcome: rows)
            forwarded.end = .replied
        case .needsGeneralPath: runOnGeneralPath(tag, forwarded.body.unsafeBytes)
        }
    }
}
