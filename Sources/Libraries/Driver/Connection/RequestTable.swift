import CQL
import Environment
import Primitives

/// A response that was copied out of the read buffer.
struct Reply: Sendable {
    let header: FrameHeader
    let body: [UInt8]
}

/// A request that a task is waiting for.
///
/// `Sendable` is unchecked because it is accessed only on the connection's loop.
final class PendingRequest: @unchecked Sendable {
    private var continuation: UnsafeContinuation<Result<Reply, any Error>, Never>?
    private var timer: (any LoopTimer)?
    private var result: Result<Reply, any Error>?

    func start(_ continuation: UnsafeContinuation<Result<Reply, any Error>, Never>) -> Bool {
        if let result {
            continuation.resume(returning: result)
            return false
        }
        self.continuation = continuation
        return true
    }

    func setTimeout(_ timer: any LoopTimer) {
        self.timer = timer
    }

    /// Delivers the result. Later calls are ignored.
    func finish(_ outcome: Result<Reply, any Error>) {
        guard result == nil else { return }
        result = outcome
        timer?.cancel()
        timer = nil
        continuation?.resume(returning: outcome)
        continuation = nil
    }
}

/// Maps the stream IDs of a connection to their pending requests.
///
/// An abandoned request keeps its stream until its response arrives. Otherwise that response could be mistaken for the
/// response to a later request.
///
/// `Sendable` is unchecked because it is accessed only on the connection's loop.
final class RequestTable: ResponseHandler, @unchecked Sendable {
    private let pipeline: PipelinedConnection
    private let onEvent: (@Sendable (Event) -> Void)?
    private let onClose: @Sendable () -> Void
    private var pending: [PendingRequest?] = []
    private var isFlushScheduled = false

    init(
        pipeline: PipelinedConnection, onEvent: (@Sendable (Event) -> Void)?, onClose: @escaping @Sendable () -> Void
    ) {
        self.pipeline = pipeline
        self.onEvent = onEvent
        self.onClose = onClose
    }

    /// Sends a request, batched with those that other tasks send in the same iteration of the loop.
    func send(
        _ request: PendingRequest, _ opcode: Opcode, flags: FrameFlags, timeout: Duration?,
        writeBody: (inout ByteWriter, ProtocolVersion) -> Void
    ) {
        guard let stream = pipeline.send(opcode, flags: flags, writeBody: writeBody) else {
            let reason: ClientError =
                pipeline.isOpen ? .tooManyRequests(limit: pipeline.inFlightLimit) : .connectionClosed(nil)
            return request.finish(.failure(reason))
        }
        while pending.count <= Int(stream) { pending.append(nil) }
        pending[Int(stream)] = request
        if let timeout {
            let timer: any LoopTimer = pipeline.loop.schedule(after: timeout) {
                request.finish(.failure(ClientError.timedOut(timeout)))
            }
            request.setTimeout(timer)
        }
        scheduleFlush()
    }

    private func scheduleFlush() {
        if isFlushScheduled { return }
        isFlushScheduled = true
        pipeline.loop.execute { [self] in
            isFlushScheduled = false
            pipeline.flush()
        }
    }

    func completed(_ stream: Int16, _ envelope: Envelope) {
        guard Int(stream) < pending.count, let request = pending[Int(stream)] else { return }
        pending[Int(stream)] = nil
        request.finish(.success(Reply(header: envelope.header, body: [UInt8](envelope.body))))
    }

    func pushed(_ envelope: Envelope) {
        // An event that cannot be decoded belongs to a newer protocol, so no caller registered for it.
        guard let onEvent, let decoded = try? Response.decode(envelope.header, envelope.body.bytes),
            case .event(let event) = decoded.response
        else { return }
        onEvent(event)
    }

    func closed(_ error: ClientError) {
        let unanswered: [PendingRequest?] = pending
        pending = []
        for request in unanswered { request?.finish(.failure(error)) }
        onClose()
    }
}
