package import Cluster
import DataModel
import Environment
import Primitives
import Synchronization

/// Asks peers whether a node is dead. A node that only this node cannot reach must not be removed or replaced.
package final class PeerLivenessCheck: Sendable {
    private static let responseTimeout: Duration = .seconds(2)
    /// Peers may consider a node up for several seconds after it has died.
    private static let silenceTimeoutSeconds: Int = 45

    private let services: RingOperations.Services
    private let isAlive: @Sendable (NodeID) -> Bool
    private let sources: Mutex<[String: Set<NodeID>]> = Mutex([:])
    private let confirmedUntil = Mutex<[NodeID: UInt64]>([:])
    private var host: Host { services.host }
    private var local: NodeID { services.local }

    init(_ services: RingOperations.Services, isAlive: @escaping @Sendable (NodeID) -> Bool) {
        (self.services, self.isAlive) = (services, isAlive)
    }

    func register() {
        let liveness: Liveness = services.liveness
        services.messenger.handle(.hears) { [weak self] message in
            guard message.body.count >= 16, let id = UUID(message.body.span.bytes) else {
                throw Refusal(code: RingMessages.malformedCode, reason: "an invalid node ID")
            }
            if message.body.count > 16 {
                let keyspace: String = String(decoding: message.body[16...], as: UTF8.self)
                let wasLive: Bool = self?.liveSources(of: keyspace).contains(NodeID(id)) ?? false
                return [wasLive ? 1 : 0]
            }
            return [liveness.isAlive(NodeID(id)) ? 1 : 0]
        }
    }

    /// Whether any other member sees a node as up. A member that does not respond, or lacks the verb, does not count.
    func isSeenAlive(_ node: NodeID) async -> Bool { await isSeenAlive(node, sinceAltering: "") }

    /// - Parameter keyspace: if not empty, asks for its `liveSources` instead of current liveness. A member that is up
    ///   and does not respond may be the only witness, so it counts.
    private func isSeenAlive(_ node: NodeID, sinceAltering keyspace: String) async -> Bool {
        let others: [NodeID] = (services.log.current?.members ?? []).filter { $0.state != .left }.map(\.id)
            .filter { $0 != node && $0 != local }
        let observers: [NodeID] = await RequestFanOut("who hears a node", to: others, of: host) {
            [services, isAlive] other in
            do throws(MessageFailure) {
                let response: [UInt8] = try await services.messenger.request(
                    .hears, node.uuid.bytes + Array(keyspace.utf8), to: other,
                    timeout: PeerLivenessCheck.responseTimeout)
                return response == [1]
            } catch { return !keyspace.isEmpty && isAlive(other) }
        }.confirmedTargets()
        return !observers.isEmpty
    }

    /// Throws if a peer sees, or has seen since the ALTER, a live node in a datacenter that a replication change would
    /// skip.
    ///
    /// This node may have missed the ALTER, but the voters that decided it overlap with those that begin the change.
    func confirmDeadDatacenters(of plan: ChangePlan) async throws {
        let skipped: [NodeID] = Set(plan.groups.flatMap(\.moves).flatMap(plan.exempt)).subtracting(plan.lost).sorted()
        guard let keyspace = plan.change.target?.keyspace, !skipped.isEmpty else { return }
        let name: StaticString = "who hears a datacenter"
        let seenAlive: [NodeID] = await RequestFanOut(name, to: skipped, of: host) {
            await self.isSeenAlive($0)
        }.confirmedTargets()
        if let node = seenAlive.first { throw RingFailure.isSeenAlive(node) }
        guard services.log.current?.formats ?? .first >= .absentNodes else { return }
        let live: [NodeID] = await RequestFanOut(name, to: skipped, of: host) {
            await self.isSeenAlive($0, sinceAltering: keyspace)
        }.confirmedTargets()
        if live.isEmpty { return }
        sources.withLock { $0[keyspace, default: []].formUnion(live) }
        throw RingFailure.noBarrier(live)
    }

    /// Waits until no peer has seen a node as up for some time. Throws `RingFailure.isAlive` if that does not happen.
    ///
    /// - Parameter pings: whether this node must get no response either.
    package func waitUntilSeenDown(_ node: NodeID, forSeconds seconds: Int = 3, pings: Bool = false) async throws {
        var silentRoundCount: Int = 0
        for _ in 0..<PeerLivenessCheck.silenceTimeoutSeconds {
            silentRoundCount = await isSeenAlive(node) ? 0 : silentRoundCount + 1
            if pings, await !responding(among: [node]).isEmpty { silentRoundCount = 0 }
            // Require several rounds, because a single response may be lost.
            if silentRoundCount == seconds { return }
            try await host.time.sleep(for: .seconds(1))
        }
        throw RingFailure.isAlive(node)
    }

    /// Like `waitUntilSeenDown`, but one round is enough if that has succeeded within a minute. A replacement is proposed again
    /// after each step of any other, so that it would never begin beside many if each attempt took seconds.
    func confirmSeenDown(_ node: NodeID) async throws {
        let now: UInt64 = host.time.monotonicNanoseconds
        if now < confirmedUntil.withLock({ $0[node] ?? 0 }), await !isSeenAlive(node) { return }
        confirmedUntil.withLock { $0 = $0.filter { $0.key != node && $0.value > now } }
        try await waitUntilSeenDown(node)
        confirmedUntil.withLock { $0[node] = now + 60_000_000_000 }
    }

    package func responding(among nodes: [NodeID]) async -> [NodeID] {
        await RequestFanOut("who is there", to: nodes, of: host) { [services] node in
            do {
                _ = try await services.messenger.request(.ping, [], to: node, timeout: .seconds(2))
                return true
            } catch MessageFailure.refused(_, let code, _) {
                // Gossip rejects non-members, which proves that the node is up, unless another one now has its address.
                return code != TransportFailure.refusedConnection + UInt16(HandshakeRefusal.wrongNode)
            }
        }.confirmedTargets()
    }

    // MARK: Datacenters that are being removed

    /// Returns the members of removed datacenters that may have been up since a keyspace's replication was altered.
    /// They do not count as dead, even if they are down when the change starts.
    func liveSources(of keyspace: String) -> Set<NodeID> { sources.withLock { $0[keyspace] ?? [] } }

    /// Assumes that all members were up. Used at startup, because the process cannot know what happened before it.
    func assumeLiveSources(in metadata: ClusterMetadata) {
        let members: Set<NodeID> = Set(metadata.members.map(\.id))
        sources.withLock { $0 = metadata.formerReplications.mapValues { _ in members } }
    }

    func forgetLiveSources() { sources.withLock { $0 = [:] } }

    func noteLiveSources(in metadata: ClusterMetadata) async {
        sources.withLock { known in known = known.filter { metadata.formerReplications[$0.key] != nil } }
        // This includes a replication that waits for an earlier change of its keyspace.
        for keyspace in metadata.formerReplications.keys.sorted().compactMap({ metadata.schema.keyspace($0) }) {
            let target: KeyspaceReplication = KeyspaceReplication(
                keyspace: keyspace.name, options: keyspace.replication)
            let change: RingChange = RingChange(id: ReplicationSteward.queuedID, to: target, driver: local)
            let strategy: ReplicationStrategy? = Topology(metadata, local: local).targetStrategy(of: change)
            let known: Set<NodeID> = liveSources(of: keyspace.name)
            let unknown: [NodeID] = metadata.members.filter { strategy?.factor(in: $0.datacenter) == 0 }.map(\.id)
                .filter { $0 != local && isAlive($0) && !known.contains($0) }
            // Gossip would also vouch for a node that has just died.
            let found: [NodeID] = unknown.isEmpty ? [] : await responding(among: unknown)
            if Task.isCancelled { return }
            sources.withLock { $0[keyspace.name, default: []].formUnion(found) }
        }
    }
}
