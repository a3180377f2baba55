package import Environment
import Primitives
import Synchronization

/// A connection event, for the failure detector and the log.
package enum MessageEvent: Equatable, Sendable {
    /// A connection was established, by either side.
    case opened(NodeID, Lane)
    /// An established connection closed unexpectedly.
    case closed(NodeID, Lane)
    /// A connection attempt failed.
    case unreachable(NodeID, Lane, NetworkError)
    /// One of the two sides rejected the handshake.
    case refused(SocketAddress, HandshakeRefusal)
    /// A connection closed because one side failed to authenticate the other.
    case insecure(SocketAddress, SecurityFault)
    /// A connection was closed because it carried a malformed frame.
    case malformed(SocketAddress, FrameFault)
}

/// Callbacks from the messaging layer to the node. Each runs on the loop where the event happens.
package struct MessageCallbacks: Sendable {
    /// Returns the clock that is sent to peers, in microseconds. Called once per loop iteration.
    package var clock: @Sendable () -> Int64
    /// Reports the highest clock among the messages of a frame.
    package var clockSeen: @Sendable (Int64, _ isSkewed: Bool) -> Void = { _, _ in }
    /// Reports that a peer has a later epoch. Each loop calls it once a second while that is the case.
    package var epochSeen: @Sendable (NodeID, UInt64) -> Void = { _, _ in }
    /// Reports that a member connected from an address other than its recorded one.
    package var addressSeen: @Sendable (NodeID, SocketAddress) -> Void = { _, _ in }
    package var event: @Sendable (MessageEvent) -> Void = { _ in }

    package init(clock: @escaping @Sendable () -> Int64) {
        self.clock = clock
    }
}

/// Tracks members whose new address is not in the cluster metadata yet.
struct MovedPeers {
    /// For each moved member: its recorded address when the move was noticed, and the observed address.
    private var addresses: [NodeID: (known: SocketAddress, seen: SocketAddress)] = [:]
    private var members: [Member] = []

    /// Sets the members. An address that has changed in the metadata supersedes an observed one.
    mutating func update(_ members: [Member]) -> [Member] {
        self.members = members
        addresses = addresses.filter { node, entry in
            members.contains { $0.id == node && $0.internode == entry.known }
        }
        return membersWithObservedAddresses
    }

    /// Records a member's observed address. Returns the updated members, or nil if nothing changed.
    mutating func overrideAddress(_ node: NodeID, at address: SocketAddress) -> [Member]? {
        guard let member = members.first(where: { $0.id == node }), member.state != .left,
            (addresses[node]?.seen ?? member.internode) != address
        else { return nil }
        if member.internode == address {
            addresses[node] = nil
        } else {
            addresses[node] = (known: member.internode, seen: address)
        }
        return membersWithObservedAddresses
    }

    private var membersWithObservedAddresses: [Member] {
        members.map { member in
            var member: Member = member
            if let entry = addresses[member.id] { member.internode = entry.seen }
            return member
        }
    }
}

/// The addresses and locations of the members: an immutable table that all loops share.
final class PeerDirectory: Sendable {
    struct Location: Equatable, Sendable {
        let address: SocketAddress
        let datacenter: String
        let rack: String
    }

    let locations: [NodeID: Location]

    init(_ members: [Member]) {
        var locations: [NodeID: Location] = [:]
        for member in members where member.state != .left {
            locations[member.id] = Location(
                address: member.internode, datacenter: member.datacenter, rack: member.rack)
        }
        self.locations = locations
    }
}

/// The messaging state that all loops share.
final class MessageContext: Sendable {
    typealias Handler = @Sendable (IncomingMessage) async throws -> [UInt8]

    let host: Host
    let settings: MessageSettings
    let callbacks: MessageCallbacks
    /// Decides which processes may connect. Without it, all may.
    let register: MemberRegister?
    let epoch = Atomic<UInt64>(0)
    let health = PeerHealth()
    /// Called when a member has a later epoch than this node.
    let memberIsAhead = Hook<@Sendable (UInt64) -> Void>()
    private let lockedIdentity: Mutex<MessageIdentity>
    private let handlers = Mutex<[UInt8: Handler]>([:])

    init(
        host: Host, identity: MessageIdentity, settings: MessageSettings, callbacks: MessageCallbacks,
        register: MemberRegister?
    ) {
        require(
            identity.clusterName.utf8.count <= MessageSettings.clusterNameByteCount,
            "the name of a cluster has a bounded length")
        self.host = host
        self.settings = settings
        self.callbacks = callbacks
        self.register = register
        self.lockedIdentity = Mutex(identity)
    }

    var identity: MessageIdentity {
        get { lockedIdentity.withLock { $0 } }
        set { lockedIdentity.withLock { $0 = newValue } }
    }

    func setHandler(_ verb: Verb, _ handler: @escaping Handler) {
        handlers.withLock { $0[verb.rawValue] = handler }
    }

    func handler(of verb: Verb) -> Handler? {
        handlers.withLock { $0[verb.rawValue] }
    }
}
