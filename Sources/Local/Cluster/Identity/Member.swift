package import DataModel
package import Environment

/// The state of a node in the ring.
package enum MemberState: UInt8, Sendable, CaseIterable {
    /// Bootstrapping its tokens. The node receives writes but serves no reads.
    case joining = 1
    case normal = 2
    case leaving = 3
    case moving = 4
    /// Permanently removed. The entry is kept so that the node's old messages are recognized as stale.
    case left = 5

    /// Whether the node owns its tokens.
    package var isOwner: Bool { self == .normal || self == .leaving || self == .moving }
    /// Whether the node owns tokens and will go on doing so. In a rebalance, all nodes may be moving.
    package var isStaying: Bool { self == .normal || self == .moving }
}

/// A node as recorded in the cluster metadata.
package struct Member: Hashable, Sendable {
    package var id: NodeID
    /// The address for other nodes.
    package var internode: SocketAddress
    /// The address for clients. Its port is 0 while it is not known.
    package var native: SocketAddress
    package var datacenter: String
    package var rack: String
    /// The member's tokens, in ascending order.
    package var tokens: [Token]
    package var state: MemberState
    package var releaseVersion: String
    /// A name that survives changes of address and disk (`node_name`), or empty. Requires format 2.
    package var name: String

    package static let maximumNameByteCount = 255

    /// Whether drivers are told of the member.
    package var isAdvertised: Bool { state.isOwner && native.port != 0 }

    package init(
        id: NodeID, internode: SocketAddress, native: SocketAddress, datacenter: String, rack: String,
        tokens: [Token], state: MemberState, releaseVersion: String, name: String = ""
    ) {
        self.id = id
        self.internode = internode
        self.native = native
        self.datacenter = datacenter
        self.rack = rack
        self.tokens = tokens
        self.state = state
        self.releaseVersion = releaseVersion
        self.name = name
    }
}
