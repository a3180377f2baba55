import CQL
import Cluster
import Coordination
import DataModel
import Environment
import NodeRuntime
import Primitives
import Query

/// A batch, or a statement with a list of partitions, whose parts run on the hot path of their shards. Confined to the
/// session's loop; the parts only read `body`.
final class SplitRequest {
    /// Nil for a write.
    fileprivate let statement: FastStatement?
    fileprivate var request: FastRequest
    fileprivate var body: ByteWriter = ByteWriter.unallocated()
    fileprivate let byteCount: Int
    fileprivate var pendingCount: Int
    /// The finished parts of a read, by index.
    fileprivate var parts: [ForwardedRequest?] = []
    fileprivate var failure: CQLError?
    /// Set once a part may have been written.
    fileprivate var startedWrite: SplitWrite?

    fileprivate init(_ statement: FastStatement?, _ request: FastRequest, partCount: Int, byteCount: Int) {
        (self.statement, self.request, self.pendingCount, self.byteCount) = (statement, request, partCount, byteCount)
    }
}

/// Starts a session's split requests, and joins the outcomes of their parts.
struct SplitRequests {
    let session: Session

    /// Returns false if the batch must take the general path.
    @inline(never)
    func batch(_ stream: Int16, _ body: UnsafeRawBufferPointer) -> Bool {
        guard !session.inFlight.mustShed, !session.replica.mayBeStale(at: session.clockNanoseconds),
            let request = try? BatchRequest(decoding: body.bytes, version: session.version)
        else { return false }
        let tag: RequestTag = RequestTag(
            stream: stream, consistency: request.parameters.consistency, start: session.clockNanoseconds,
            statement: RequestTag.batchNumber)
        let isAudited: Bool = session.sessions.auditsRequests
        guard !isAudited || session.watch.canAudit(tag.bits),
            let write = session.executor.splitter.splitBatch(
                request, body, session.version, session.loginState.login,
                textByteLimit: isAudited ? 4 * AuditTemplate.textByteLimit : nil)
        else { return false }
        var whole: FastRequest = FastRequest(request.parameters, body: body, version: session.version, tag: tag.bits)
        if write.timeoutNanoseconds != .max {
            whole.deadlineNanoseconds = session.clockNanoseconds + write.timeoutNanoseconds
        }
        if isAudited || whole.hasDeadline { session.watch.begin(write, whole) }
        start(write, whole)
        return true
    }

    /// Starts a statement with a list of partitions. Returns false if it must take the general path.
    func split(_ statement: FastStatement, _ request: FastRequest) -> Bool {
        guard statement.isRead else {
            guard let write = session.executor.splitter.splitWrite(statement, request) else { return false }
            start(write, request)
            return true
        }
        guard let keys = session.executor.splitter.partitionKeys(of: statement, request) else { return false }
        let whole: SplitRequest = SplitRequest(
            statement, request, partCount: keys.count, byteCount: request.body.count + 512 * (keys.count - 1))
        whole.body.write(request.body)
        whole.request.body = whole.body.unsafeBytes
        whole.parts = Array(repeating: nil, count: keys.count)
        for (index, key) in keys.enumerated() {
            let part: ForwardedRequest = addPart(index, of: whole, on: session.executor.splitter.shard(ofKey: key))
            part.setStatement(statement)
            part.body.write(key)
            (part.request.partitionKey, part.request.partCount) = (part.body.unsafeBytes, keys.count)
            part.request.parameters.flags.insert(.skipMetadata)
            part.request.hasOwnMetadata = false
        }
        begin(whole)
        return true
    }

    private func start(_ write: SplitWrite, _ request: FastRequest) {
        let whole: SplitRequest = SplitRequest(
            nil, request, partCount: write.partCount, byteCount: write.byteCount + 512 * (write.partCount - 1))
        whole.request.body = UnsafeRawBufferPointer(start: nil, count: 0)
        for index in 0..<write.partCount {
            addPart(index, of: whole, on: session.executor.splitter.shard(ofPart: index, of: write)).write = write
        }
        begin(whole)
    }

    private func begin(_ whole: SplitRequest) {
        session.inFlight.begin(byteCount: whole.byteCount)
        if session.inFlight.isFull { session.pauseIfFull() }
    }

    private func addPart(_ index: Int, of whole: SplitRequest, on shard: Int) -> ForwardedRequest {
        let part: ForwardedRequest = session.sessions.spareRequests.popLast() ?? ForwardedRequest()
        (part.whole, part.partIndex, part.request) = (whole, index, whole.request)
        part.kind = whole.statement == nil ? .write : .read
        session.outgoing.append(part, for: shard)
        return part
    }

    /// Records the outcome of a part, and responds after the last.
    func complete(_ part: ForwardedRequest, of whole: SplitRequest) {
        if case .failed(let failure) = part.end {
            whole.failure = whole.failure ?? failure
            if !failure.promisesNoEffect { whole.startedWrite = part.write }
        } else {
            whole.startedWrite = part.write
        }
        if case .replied = part.end, whole.statement != nil {
            whole.parts[part.partIndex] = part
        } else {
            session.recycle(part)
        }
        whole.pendingCount -= 1
        guard whole.pendingCount == 0 else { return }
        session.inFlight.end(byteCount: whole.byteCount)
        if let statement = whole.statement {
            session.executor.splitter.endRead(of: statement, hasAllParts: whole.parts.allSatisfy { $0 != nil })
        }
        respond(to: whole)
        for case let finished? in whole.parts { session.recycle(finished) }
        whole.parts = []
    }

    private func respond(to whole: SplitRequest) {
        let tag: RequestTag = RequestTag(bits: whole.request.tag)
        guard let statement = whole.statement else {
            if let failure = whole.failure {
                let partial: CQLError? = failure.promisesNoEffect ? whole.startedWrite?.timeout : nil
                return session.fail(pending: tag, partial ?? failure, .write)
            }
            guard session.awaits(tag) else { return }
            session.replyVoid(tag.stream)
            session.recordResponse(.write, tag)
            let duration: UInt64 = tag.elapsedNanoseconds(session.clockNanoseconds)
            if tag.isBatch, duration >= session.sessions.slowNanoseconds { noteSlow(whole, duration) }
            return
        }
        // With a LIMIT, the partition that has timed out may not be needed.
        if let failure = whole.failure, case .readTimeout = failure, !statement.hasLimit {
            return session.fail(read: tag, failure, whole.body.unsafeBytes)
        }
        if session.isClosed || session.watch.isAbandoned(tag) {
            _ = session.awaits(tag, whole.failure)
            return
        }
        let replies: [UnsafeRawBufferPointer] = whole.parts.compactMap { $0?.reply.unsafeBytes }
        session.beginResult(tag.stream)
        guard
            session.executor.splitter.join(
                replies.count == whole.parts.count ? replies : nil, of: statement, whole.request, into: &session.output)
        else {
            session.frames.abandon(in: &session.output)
            return session.runOnGeneralPath(tag, whole.body.unsafeBytes)
        }
        session.frames.end(in: &session.output)
        _ = session.awaits(tag)
        session.recordResponse(.read, tag)
    }

    @inline(never)
    private func noteSlow(_ batch: SplitRequest, _ duration: UInt64) {
        session.statements.slowRequests?.note(
            SlowRequests.batchShape(batch.startedWrite?.tables ?? []), client: session.connection?.remoteAddress,
            shard: session.executor.loop.index, duration: duration, operations: [.write])
    }
}

extension Session {
    var splits: SplitRequests { SplitRequests(session: self) }
}
