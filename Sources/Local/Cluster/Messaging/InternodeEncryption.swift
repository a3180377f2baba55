import Environment

/// `internode_encryption`: the peers with which this node uses TLS.
package enum InternodeEncryption: String, Sendable, CaseIterable {
    case none
    /// Peers in other racks, which includes other datacenters.
    case rack
    /// Peers in other datacenters.
    case dc
    case all

    /// Whether traffic between two nodes must be encrypted. An unknown location (nil) counts as remote.
    func covers(_ one: PeerDirectory.Location?, _ other: PeerDirectory.Location?) -> Bool {
        switch self {
        case .none: return false
        case .all: return true
        case .rack, .dc:
            guard let one, let other, one.datacenter == other.datacenter else { return true }
            return self == .rack && one.rack != other.rack
        }
    }
}

/// Decides which connections of a loop are encrypted.
extension ShardMessages {
    private func mustEncrypt(with node: NodeID) -> Bool {
        context.settings.encryption.covers(directory.locations[context.identity.node], directory.locations[node])
    }

    /// Returns the TLS configuration for the link's next connection, or nil for plaintext.
    func security(for link: PeerLink) -> (any TransportSecurity)? {
        link.isAskedToEncrypt || mustEncrypt(with: link.peer) ? context.settings.outboundSecurity : nil
    }

    /// Returns the reason to reject a plaintext connection, or nil if it is allowed.
    ///
    /// The peer's location follows from the ID that it claims. Without TLS, any process that can reach the port can
    /// claim that ID.
    func plaintextRefusal(_ hello: Hello) -> HandshakeRefusal? {
        guard !context.settings.acceptsPlaintext, mustEncrypt(with: hello.sender) else { return nil }
        return HandshakeRefusal(
            code: HandshakeRefusal.notEncrypted,
            reason: "The node at \(hello.address) is not known to be exempt from internode encryption, and must use TLS"
        )
    }
}

extension PeerLink {
    /// Switches the link to TLS and returns true if the peer's rejection only demands TLS and this node supports it.
    /// That happens when the peer does not know this node yet or has a stricter setting. Queued messages wait for the
    /// TLS connection, and all later connections of the link also use TLS.
    func switchToTLS(after refusal: HandshakeRefusal) -> Bool {
        guard refusal.code == HandshakeRefusal.notEncrypted, !isAskedToEncrypt,
            shard.context.settings.outboundSecurity != nil
        else { return false }
        isAskedToEncrypt = true
        return true
    }
}
