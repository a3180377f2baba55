import AntiEntropy
import Cluster
import Environment
import Logging
import NodeRuntime

/// Replacing a dead node, identified either by `replace_address_first_boot` or by having the same `node_name`.
extension NodeStart {
    /// For how many consecutive one-second checks a node of the same name must be unreachable from all nodes.
    private static let requiredSilentCheckCount = 10
    /// The maximum number of such checks.
    private static let maximumCheckCount = 45

    /// Returns a predicate for whether a new node may join without bootstrapping, as it may in a cluster without data.
    func mayJoinWithoutBootstrap(_ node: NodeID) throws(ConfigurationError) -> @Sendable (ClusterMetadata) -> Bool {
        let name: String = configuration[.nodeName]
        guard name.utf8.count <= Member.maximumNameByteCount else {
            throw ConfigurationError("The setting node_name is limited to \(Member.maximumNameByteCount) bytes.")
        }
        guard configuration[.replaceAddressFirstBoot].isEmpty else { return { _ in false } }
        return { metadata in
            !metadata.hasUserKeyspaces && metadata.changes.isEmpty
                && metadata.nameConflict(of: node, called: name) == nil
        }
    }

    /// Returns the member that this node is to replace, if any.
    func deadNode(
        _ metadata: ClusterMetadata, _ membership: ClusterMembership, _ ring: RingOperations, for node: NodeID
    ) async throws -> Member? {
        let text: String = configuration[.replaceAddressFirstBoot]
        guard text.isEmpty else { return try await addressedNode(text, metadata, membership) }
        let name: String = configuration[.nodeName]
        guard let member = metadata.nameConflict(of: node, called: name) else { return nil }
        try check(member, called: name)
        log.notice(
            "A node with this name is already a member; it will be replaced if it is dead",
            metadata: ["node.name": "\(name)", "host.id": "\(member.id)", "internode.address": "\(member.internode)"])
        try await waitUntilSilent(member, called: name, membership, ring)
        try NodeStart.checkReplicas(of: member, called: name, in: metadata)
        return member
    }

    /// Rejects replacing the only replica of some data: its disk may be intact, and a replaced node cannot return.
    static func checkReplicas(
        of member: Member, called name: String, in metadata: ClusterMetadata
    ) throws(ConfigurationError) {
        let keyspaces: [String] = metadata.keyspaces(heldOnlyBy: member.id)
        if keyspaces.isEmpty { return }
        throw ConfigurationError(
            "The dead node \(name) holds the only replica of data in \(keyspaces.joined(separator: ", ")). Restart it if its disk is "
                + "intact; otherwise set replace_address_first_boot to \(member.internode.hostText) for the first start of this node."
        )
    }

    /// Warns if `node_name` has no effect yet, or is not unique.
    func warnAboutNodeName(_ found: ClusterMetadata, _ node: NodeID) {
        let name: String = configuration[.nodeName]
        if name.isEmpty { return }
        if found.formats < .nodeNames {
            log.warning(
                "node_name has no effect until all nodes run this release (see nodetool upgrade)",
                metadata: ["node.name": "\(name)"])
        } else if found.member(node) != nil, let other = found.nameConflict(of: node, called: name) {
            log.warning(
                "Another node has the same name as this one: node_name must be unique",
                metadata: ["node.name": "\(name)", "internode.address": "\(other.internode)"])
        }
    }

    private func addressedNode(_ text: String, _ metadata: ClusterMetadata, _ membership: ClusterMembership)
        async throws
        -> Member
    {
        let address: SocketAddress = try await NodeAddresses.resolve(text, configuration[.storagePort], host)
        let found: [Member] = metadata.members.filter { member in
            member.state != .left && (member.internode.host == address.host || member.native.host == address.host)
        }
        guard let member = found.first(where: { $0.internode == address }) ?? found.first else {
            throw ConfigurationError("Cannot replace_address \(text) because it doesn't exist in gossip")
        }
        try check(member, called: text)
        // If the member had this node's address, the ping would only reach this node.
        if member.internode != membership.internode, await respondsToPing(member, membership) {
            throw ConfigurationError("Cannot replace a live node: \(text) answers")
        }
        return member
    }

    private func check(_ member: Member, called text: String) throws(ConfigurationError) {
        guard member.state == .normal else {
            let advice: String =
                member.state == .joining
                ? ". If it is gone, run nodetool abortbootstrap --node \(member.id) on another node" : ""
            throw ConfigurationError("Cannot replace \(text): it is \(member.state), not normal\(advice)")
        }
        guard member.datacenter == configuration[.dataCenter] else {
            throw ConfigurationError(
                "Cannot replace \(text): it is in datacenter \(member.datacenter), and this node is in "
                    + configuration[.dataCenter])
        }
    }

    /// No operator has declared the node dead, so one missed response is not enough.
    private func waitUntilSilent(
        _ member: Member, called name: String, _ membership: ClusterMembership, _ ring: RingOperations
    ) async throws {
        var silentCheckCount = 0
        for _ in 0..<NodeStart.maximumCheckCount {
            try await host.time.sleep(for: .seconds(1))
            let isSeenAlive: Bool = await ring.witness.isSeenAlive(member.id)
            if isSeenAlive {
                silentCheckCount = 0
            } else {
                silentCheckCount = await respondsToPing(member, membership) ? 0 : silentCheckCount + 1
            }
            if silentCheckCount == NodeStart.requiredSilentCheckCount { return }
        }
        throw ConfigurationError(
            "The name \(name) belongs to the node at \(member.internode), which is up: node_name must be unique or "
                + "unset.")
    }

    private func respondsToPing(_ member: Member, _ membership: ClusterMembership) async -> Bool {
        do throws(MessageFailure) {
            _ = try await membership.messages.service.request(.ping, [], to: member.id, timeout: .seconds(2))
            return true
        } catch .refused(_, let code, _) {
            // A `wrongNode` rejection means that a different node now has the address.
            return code != TransportFailure.refusedConnection + UInt16(HandshakeRefusal.wrongNode)
        } catch { return false }
    }
}
