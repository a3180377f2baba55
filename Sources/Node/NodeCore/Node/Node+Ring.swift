import AntiEntropy
import Cluster
package import DataModel
package import Primitives
import RingChanges

/// Topology operations for a program that runs the node in its own process.
extension Node {
    /// Streams all of this node's data to its new owners, and leaves the ring.
    ///
    /// - Returns: false if the decommission was aborted.
    package func decommission(isForced: Bool = false) async throws -> Bool {
        let id: UUID = try await services.ring.decommission(isForced: isForced)
        return try await services.ring.end(of: id) == .done
    }

    /// Removes a dead node from the ring.
    package func remove(_ node: UUID, isForced: Bool = false) async throws -> Bool {
        let id: UUID = try await services.ring.remove(NodeID(node), isForced: isForced)
        return try await services.ring.end(of: id) == .done
    }

    package func move(to tokens: [Token]) async throws -> Bool {
        let id: UUID = try await services.ring.move(to: tokens)
        return try await services.ring.end(of: id) == .done
    }

    /// Aborts the ring change in progress. Returns false if there is none.
    package func abortRingChange() async throws -> Bool {
        guard let change = services.metadata.current?.changes.first else { return false }
        try await services.ring.abort(change.id)
        return true
    }

    package var hostID: UUID { services.local.hostID }

    /// The epoch of this node's cluster metadata; 0 before it has any.
    package var metadataEpoch: UInt64 { services.metadata.epoch }

    /// The IDs of the nodes that own tokens, according to this node's metadata.
    package var owners: [UUID] {
        services.metadata.current?.members.filter(\.state.isOwner).map(\.id.uuid) ?? []
    }

    /// Whether a dead node is being removed, according to this node's metadata.
    package var isRemoving: Bool { services.metadata.current?.changes.contains { $0.kind == .remove } == true }

    /// Whether a ring change in progress has handed over a range, according to this node's metadata.
    package var hasHandedOver: Bool { services.metadata.current?.changes.contains { !$0.handedOver.isEmpty } == true }

    /// Whether a ring or replication change is in progress, according to this node's metadata.
    package var isRingChanging: Bool {
        services.metadata.current.map { !$0.changes.isEmpty || !$0.formerReplications.isEmpty } ?? false
    }
}
