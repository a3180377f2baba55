extension MessageFailure: CustomStringConvertible {
    /// The failure as a clause that can be embedded in a sentence.
    public var description: String {
        switch self {
        case .unreachable(let node): "node \(node) cannot be reached"
        case .timedOut(let node): "node \(node) did not answer in time"
        case .overloaded(let node): "too many messages are queued for node \(node)"
        case .refused(let node, _, let reason): "node \(node) refused: \(reason)"
        case .malformed(let node, let what): "the response of node \(node) cannot be decoded: \(what)"
        case .closed: "this node is stopping"
        }
    }
}

extension Refusal: CustomStringConvertible {
    package var description: String { reason }
}

extension HandshakeRefusal: CustomStringConvertible {
    package var description: String { reason }
}
