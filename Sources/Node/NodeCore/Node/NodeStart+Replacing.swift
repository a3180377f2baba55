import AntiEntropy
import Cluster
import DataModel
import Environment
import Logging
import NodeRuntime
import Primitives
import RingChanges

/// Replacing a dead node, identified either by `replace_address_first_boot` or by having the same `node_name`.
extension NodeStart {
    /// For how long a node of the same name must be unreachable from all nodes. No operator has declared it dead.
    private static let silenceSeconds: Int = 10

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

    /// The member that this node has begun to replace. The metadata forgets it if the replacement is rolled back.
    var replacementRecord: DurableRecord {
        DurableRecord(
            disk: host.disk, directory: configuration.dataDirectory + "/metadata", name: "replaces", magic: 0x4D4C_5250)
    }

    /// Returns the member that this node is to replace, if any.
    func deadNode(
        _ metadata: ClusterMetadata, _ membership: ClusterMembership, _ ring: RingOperations, for node: NodeID
    ) async throws -> Member? {
        let text: String = configuration[.replaceAddressFirstBoot]
        guard text.isEmpty else { return try await addressedNode(text, metadata, membership, ring) }
        if let id = try await replacementRecord.load() {
            guard let member = metadata.members.first(where: { $0.id.uuid.bytes == id && $0.state != .left }) else {
                throw ConfigurationError(
                    "The node that this one was replacing has left the ring: empty the data directory to join as a new node."
                )
            }
            return member
        }
        let name: String = configuration[.nodeName]
        // An earlier attempt to join under this name is rolled back when the new one begins.
        let named: Member? = metadata.members.first { $0.name == name && $0.id != node && $0.state.isOwner }
        guard !name.isEmpty, let member = named else { return nil }
        try check(member, called: name)
        log.notice(
            "A node with this name is already a member; it will be replaced if it is dead",
            metadata: ["node.name": "\(name)", "host.id": "\(member.id)", "internode.address": "\(member.internode)"])
        do {
            try await ring.witness.waitUntilSeenDown(member.id, forSeconds: NodeStart.silenceSeconds, pings: true)
        } catch RingFailure.isAlive {
            throw ConfigurationError(
                "The name \(name) belongs to the node at \(member.internode), which is up: node_name must be unique or unset."
            )
        }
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

    private func addressedNode(
        _ text: String, _ metadata: ClusterMetadata, _ membership: ClusterMembership, _ ring: RingOperations
    ) async throws
        -> Member
    {
        let address: SocketAddress = try await NodeAddresses.resolve(text, configuration[.storagePort], host)
        let found: [Member] = metadata.members.filter { member in
            member.state != .left && (member.internode.host == address.host || member.native.host == address.host)
        }.sorted { $0.state.isOwner && !$1.state.isOwner }
        guard var member = found.first(where: { $0.internode == address }) ?? found.first else {
            throw ConfigurationError("Cannot replace_address \(text) because it doesn't exist in gossip")
        }
        // Another member may have moved to the dead one's address.
        let owners: [Member] = found.filter { $0.internode == member.internode && $0.state.isOwner }
        if owners.count > 1 {
            let live: [NodeID] = await ring.witness.responding(among: owners.map(\.id))
            let down: [Member] = owners.filter { !live.contains($0.id) }
            guard down.count <= 1 else {
                throw ConfigurationError(
                    "Cannot replace \(text): several nodes that are down have had that address. Start those that are not "
                        + "lost, or remove all but one with 'nodetool removenode ID'.")
            }
            member = down.first ?? member
        }
        try check(member, called: text)
        // If the member had this node's address, the ping would only reach this node.
        if member.internode != membership.internode, await !ring.witness.responding(among: [member.id]).isEmpty {
            throw ConfigurationError("Cannot replace a live node: \(text) answers")
        }
        return member
    }

    private func check(_ member: Member, called text: String) throws(ConfigurationError) {
        guard member.state == .normal else {
            let advice: String =
                member.state == .joining
                ? ". Start this node without that setting" : ""
            throw ConfigurationError("Cannot replace \(text): it is \(member.state), not normal\(advice)")
        }
        guard member.datacenter == configuration[.dataCenter] else {
            throw ConfigurationError(
                "Cannot replace \(text): it is in datacenter \(member.datacenter), and this node is in "
                    + configuration[.dataCenter])
        }
    }

}
