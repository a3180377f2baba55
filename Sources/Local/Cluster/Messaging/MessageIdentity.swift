package import Environment
package import Primitives

/// The identity that this node presents to its peers in the handshake.
package struct MessageIdentity: Equatable, Sendable {
    package var node: NodeID
    /// The internode address.
    package var address: SocketAddress
    package var datacenter: String
    package var clusterName: String
    /// Zero until the node knows its cluster.
    package var clusterID: UUID
    /// The format version that the cluster writes, and the newest that this node supports.
    package var written: FormatVersion
    package var known: FormatVersion

    package init(
        node: NodeID, address: SocketAddress, datacenter: String, clusterName: String,
        clusterID: UUID = UUID(high: 0, low: 0), written: FormatVersion = .first, known: FormatVersion = .newest
    ) {
        self.node = node
        self.address = address
        self.datacenter = datacenter
        self.clusterName = clusterName
        self.clusterID = clusterID
        self.written = written
        self.known = known
    }

    func hello(to expectedPeer: NodeID, lane: Lane, epoch: UInt64) -> Hello {
        Hello(
            written: written, known: known, lane: lane, clusterName: clusterName, clusterID: clusterID, sender: node,
            expectedPeer: expectedPeer, address: address, epoch: epoch)
    }

    /// Decides whether to accept the peer that sent `hello`.
    package func answer(to hello: Hello, epoch: UInt64) -> HandshakeResponse {
        if hello.known < written {
            return .refusal(MessageIdentity.outdated("the node at \(hello.address)", hello.known, written))
        }
        if hello.written > known {
            return .refusal(MessageIdentity.outdated("the node at \(address)", known, hello.written))
        }
        guard hello.sender != .none else {
            return .refusal(
                HandshakeRefusal(code: HandshakeRefusal.noIdentity, reason: "The peer did not identify itself"))
        }
        guard hello.clusterName == clusterName else {
            return .refusal(
                HandshakeRefusal(
                    code: HandshakeRefusal.otherCluster,
                    reason: "This node belongs to cluster '\(clusterName)', not '\(hello.clusterName)'"))
        }
        if let refusal = validate(cluster: hello.clusterID) { return .refusal(refusal) }
        guard hello.expectedPeer == .none || hello.expectedPeer == node else {
            return .refusal(
                HandshakeRefusal(
                    code: HandshakeRefusal.wrongNode, reason: "The node here is \(node), not \(hello.expectedPeer)"))
        }
        return .welcome(Welcome(formats: min(hello.known, known), node: node, clusterID: clusterID, epoch: epoch))
    }

    /// Checks that the responder is the expected, compatible node. Returns the reason if it is not.
    package func validate(_ welcome: Welcome, expectedPeer: NodeID) -> HandshakeRefusal? {
        guard welcome.formats >= written, welcome.formats <= known else {
            return MessageIdentity.outdated("the node \(welcome.node)", welcome.formats, written)
        }
        guard welcome.node != .none, expectedPeer == .none || welcome.node == expectedPeer else {
            return HandshakeRefusal(
                code: HandshakeRefusal.wrongNode, reason: "The node there is \(welcome.node), not \(expectedPeer)")
        }
        return validate(cluster: welcome.clusterID)
    }

    /// The rejection of a node whose release is too old. That node also logs the message.
    private static func outdated(_ node: String, _ known: FormatVersion, _ written: FormatVersion) -> HandshakeRefusal {
        HandshakeRefusal(
            code: HandshakeRefusal.noCommonFormats,
            reason:
                "The cluster writes formats \(written), but the release of \(node) supports only up to \(known): "
                + "start it with the release of the other nodes")
    }

    /// Rejects a peer of another cluster that has the same name but a different ID.
    private func validate(cluster other: UUID) -> HandshakeRefusal? {
        let unknown = UUID(high: 0, low: 0)
        if clusterID == unknown || other == unknown || clusterID == other { return nil }
        return HandshakeRefusal(
            code: HandshakeRefusal.otherCluster,
            reason: "The cluster '\(clusterName)' has the id \(clusterID) here and \(other) there")
    }
}
