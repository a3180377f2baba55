/// Receives responses. One object can serve any number of requests, which it distinguishes by tag.
///
/// Every request that a link accepts ends with exactly one of the two calls. The call happens on the sending loop,
/// after the sending call has returned.
public protocol ReplyReceiver: AnyObject {
    /// Delivers the response. The body is valid only during the call.
    func replied(_ tag: UInt64, from node: NodeID, body: RawSpan)

    /// Reports that the request failed and no response will follow.
    func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure)

    /// Returns the kind of operation that is still waiting for this response, or nil if no statement needs it.
    func waitingOperation(_ tag: UInt64) -> WaitingOperation?
}

extension ReplyReceiver {
    public func waitingOperation(_ tag: UInt64) -> WaitingOperation? { nil }
}

/// The kind of operation that waits for a replica. Paxos rounds count as writes.
public enum WaitingOperation: Sendable {
    case read, write
}

/// Handles the requests of a verb synchronously, on the loop where they arrive.
public protocol RequestHandler: AnyObject {
    /// Handles a request. The body is valid only during the call.
    ///
    /// The response may be written before the call returns, later (`ShardMessages.beginReply`), or never.
    func received(_ verb: Verb, from node: NodeID, body: RawSpan, reply: ReplyAddress)

    /// Announces a request that will probably be received shortly. Use it only to prefetch memory.
    func expect(_ verb: Verb, body: RawSpan)
}

extension RequestHandler {
    public func expect(_ verb: Verb, body: RawSpan) {}
}

/// The return address of a request. It is a few integers, so it can be kept for as long as the response takes. If the
/// connection has closed or the deadline has passed by then, the response is dropped.
public struct ReplyAddress: Equatable, Sendable {
    /// The loop that owns the connection. Responses must be written there.
    public let loopIndex: Int32
    /// The index of the link, and its serial number, which detects reuse of the index.
    let link: Int32
    let serial: UInt32
    let verbNumber: UInt8
    /// The number of the request's trace on the loop (`OpenTraces`), or 0 for none.
    @usableFromInline let trace: UInt16
    let id: UInt64
    /// When the sender stops waiting, on this node's monotonic clock.
    public let deadlineNanoseconds: UInt64

    /// Returns the address for another request that came in the same message (`PeerLink.expectAnswer`). A response with
    /// an ID that the sender did not issue is dropped.
    public func forRequest(_ id: UInt64) -> ReplyAddress {
        ReplyAddress(
            loopIndex: loopIndex, link: link, serial: serial, verbNumber: verbNumber, trace: 0, id: id,
            deadlineNanoseconds: deadlineNanoseconds)
    }

    func with(trace: UInt16) -> ReplyAddress {
        ReplyAddress(
            loopIndex: loopIndex, link: link, serial: serial, verbNumber: verbNumber, trace: trace, id: id,
            deadlineNanoseconds: deadlineNanoseconds)
    }

    /// Whether the sender traces the request (`ShardMessages.trace`).
    @inlinable public var isTraced: Bool { trace != 0 }

    /// Whether the sender expects a response. If not, a response is dropped.
    public var expectsResponse: Bool { id != 0 }
}

/// Whether a link accepts a message.
public enum SendOutcome: UInt8, Sendable {
    /// The caller must now write the body and call `end`.
    case ready
    /// There is no connection and the link is backing off, or the node's address is unknown.
    case unreachable
    /// Too many messages are queued or outstanding.
    case overloaded
    /// This node is stopping.
    case closed

    /// Returns the equivalent failure, or nil for `.ready`.
    @inlinable
    public func failure(of node: NodeID) -> MessageFailure? {
        switch self {
        case .ready: nil
        case .unreachable: .unreachable(node)
        case .overloaded: .overloaded(node)
        case .closed: .closed
        }
    }
}
