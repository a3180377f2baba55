import CQL
import Cluster
import DataModel
import Environment
import Primitives
import Query
import Synchronization

/// Tracks this node's local view of its peers, and reports it to clients.
///
///     members, liveness, gossip ─▶ ClusterWatch ─┬─▶ TOPOLOGY_CHANGE and STATUS_CHANGE events
///                                                └─▶ system.peers
///
/// A peer is announced only once it accepts clients, because drivers connect immediately. A joining node does not yet.
final class ClusterWatch: Sendable {
    private struct Peer {
        var isAlive = false
        var isReady = false
        /// Whether clients were last told that the node is up.
        var isAnnouncedUp = false
        var isAnnouncedMember = false
        var schemaVersion: UUID?
        var epoch: UInt64 = 0
    }

    private struct State {
        var peers: [NodeID: Peer] = [:]
        var members: [Member] = []
        /// The schema epoch, and when this node reached it, in monotonic nanoseconds.
        var schemaEpoch: UInt64 = 0
        var schemaChangedAtNanoseconds: UInt64 = 0
        var events: [Event] = []
    }

    /// Gossip spreads a change to all nodes within this time.
    private static let gossipDelayNanoseconds: UInt64 = 5_000_000_000

    private let state = Mutex(State())
    private let local: NodeID
    private let time: any TimeSource
    private let notifyClients: @Sendable (Event) -> Void

    init(local: NodeID, time: any TimeSource, notifyClients: @escaping @Sendable (Event) -> Void) {
        self.local = local
        self.time = time
        self.notifyClients = notifyClients
    }

    func membersChanged(_ members: [Member]) {
        update { state in
            let before: [Member] = state.members
            state.members = members
            for member in members where member.id != local {
                let old: Member? = before.first { $0.id == member.id }
                var peer: Peer = state.peers[member.id] ?? Peer()
                if member.state == .left {
                    // Clients also know peers from `system.peers` that have not been up since this node started.
                    guard peer.isAnnouncedMember || old?.isAdvertised == true else { continue }
                    state.peers[member.id] = nil
                    state.events.append(.topology(.removedNode, NodeAddresses.endpoint(member.native)))
                    continue
                }
                if let old, peer.isAnnouncedMember, old.native != member.native {
                    state.events.append(.topology(.removedNode, NodeAddresses.endpoint(old.native)))
                    peer.isAnnouncedMember = false
                    peer.isAnnouncedUp = false
                } else if let old, peer.isAnnouncedMember, old.tokens != member.tokens {
                    state.events.append(.topology(.movedNode, NodeAddresses.endpoint(member.native)))
                }
                state.peers[member.id] = peer
                ClusterWatch.announce(member, &state)
            }
        }
    }

    func schemaChanged(_ epoch: UInt64) {
        state.withLock { state in
            guard state.schemaEpoch != epoch else { return }
            state.schemaEpoch = epoch
            state.schemaChangedAtNanoseconds = time.monotonicNanoseconds
        }
    }

    func livenessChanged(_ node: NodeID, isAlive: Bool) {
        update { state in
            state.peers[node, default: Peer()].isAlive = isAlive
            // A returning node announces again when it accepts clients.
            if !isAlive { state.peers[node]?.isReady = false }
            if let member = state.members.first(where: { $0.id == node }) { ClusterWatch.announce(member, &state) }
        }
    }

    func gossipReceived(_ node: NodeID, _ key: ApplicationState, _ value: String) {
        update { state in
            switch key {
            case .nativeReady: state.peers[node, default: Peer()].isReady = value == "true"
            case .schema: state.peers[node, default: Peer()].schemaVersion = UUID(text: value)
            case .metadataEpoch: state.peers[node, default: Peer()].epoch = UInt64(value) ?? 0
            default: return
            }
            if let member = state.members.first(where: { $0.id == node }) { ClusterWatch.announce(member, &state) }
        }
    }

    private static func announce(_ member: Member, _ state: inout State) {
        guard var peer = state.peers[member.id], member.isAdvertised else { return }
        let isUp: Bool = peer.isAlive && peer.isReady
        let endpoint: InetEndpoint = NodeAddresses.endpoint(member.native)
        if isUp, !peer.isAnnouncedMember {
            peer.isAnnouncedMember = true
            state.events.append(.topology(.newNode, endpoint))
        }
        if isUp != peer.isAnnouncedUp {
            peer.isAnnouncedUp = isUp
            state.events.append(.status(isUp ? .up : .down, endpoint))
        }
        state.peers[member.id] = peer
    }

    private func update(_ body: (inout State) -> Void) {
        let events: [Event] = state.withLock { state in
            body(&state)
            return exchange(&state.events, with: [])
        }
        for event in events { notifyClients(event) }
    }

    /// Returns the rows of `system.peers`.
    ///
    /// A peer shows the schema version that it gossips. Just after a change it may not have gossiped the new one yet,
    /// so it is briefly assumed to have this node's version. That keeps drivers from waiting needlessly.
    func peers(_ schema: Schema) -> [PeerDescription] {
        state.withLock { state in
            let isFresh: Bool =
                time.monotonicNanoseconds &- state.schemaChangedAtNanoseconds < ClusterWatch.gossipDelayNanoseconds
            return state.members.filter { $0.id != local && $0.isAdvertised }.map { member in
                let peer: Peer = state.peers[member.id] ?? Peer()
                let isBehind: Bool = peer.epoch < state.schemaEpoch && !(isFresh && peer.isAlive)
                return PeerDescription(
                    hostID: member.id.uuid, dataCenter: member.datacenter, rack: member.rack, tokens: member.tokens,
                    releaseVersion: member.releaseVersion,
                    schemaVersion: isBehind ? peer.schemaVersion ?? schema.version : schema.version,
                    broadcast: NodeAddresses.endpoint(member.internode), native: NodeAddresses.endpoint(member.native))
            }
        }
    }
}
