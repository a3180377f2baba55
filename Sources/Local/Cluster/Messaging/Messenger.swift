package import Environment

/// Why a request to another node failed.
public enum MessageFailure: Error, Equatable, Sendable {
    /// The node is unknown, or there is no connection to it.
    case unreachable(NodeID)
    /// No response arrived in time. The request may still have taken effect.
    case timedOut(NodeID)
    /// Too many messages are queued for the node.
    case overloaded(NodeID)
    /// The node responded with a failure: a code that the verb defines, and a message.
    case refused(NodeID, code: UInt16, reason: String)
    /// The response cannot be decoded.
    case malformed(NodeID, String)
    /// This node is stopping.
    case closed
}

/// A request from another node.
package struct IncomingMessage: Sendable {
    package let verb: Verb
    package let sender: NodeID
    package let body: [UInt8]

    package init(verb: Verb, sender: NodeID, body: [UInt8]) {
        self.verb = verb
        self.sender = sender
        self.body = body
    }
}

/// The error that a handler throws to reject a request. The sender receives it as `.refused`.
package struct Refusal: Error, Equatable, Sendable {
    package let code: UInt16
    package let reason: String

    package init(code: UInt16, reason: String) {
        self.code = code
        self.reason = reason
    }
}

/// Sends messages to other nodes on cold paths.
///
/// Messages may be lost, delayed or reordered, but never duplicated or altered. A message to the local node is handled
/// like any other.
package protocol Messenger: Sendable {
    /// Sends a one-way message. Delivery is not confirmed.
    func send(_ verb: Verb, _ body: [UInt8], to node: NodeID)

    /// Sends a request and waits for the response.
    func request(
        _ verb: Verb, _ body: [UInt8], to node: NodeID, timeout: Duration
    ) async throws(MessageFailure) -> [UInt8]

    /// Sends a request to an address whose node ID is not known yet. A new node contacts its seeds this way.
    func request(
        _ verb: Verb, _ body: [UInt8], at address: SocketAddress, timeout: Duration
    ) async throws(MessageFailure) -> (sender: NodeID, body: [UInt8])

    /// Registers the handler of a verb, which runs on loop 0. The response to a one-way message is discarded. Must be
    /// called at startup, before messages arrive.
    func handle(_ verb: Verb, _ handler: @escaping @Sendable (IncomingMessage) async throws -> [UInt8])

    /// Returns the members that `PeerHealth` finds far behind.
    func laggards(among members: [Member]) -> Laggards

    /// The formats that all nodes understand.
    var formats: FormatVersion { get }
}

extension Messenger {
    package var formats: FormatVersion { .newest }

    package func laggards(among members: [Member]) -> Laggards { Laggards() }
}
