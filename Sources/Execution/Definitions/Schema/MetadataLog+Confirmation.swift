import Cluster
import Environment

extension MetadataLog {
    /// Waits up to two seconds for the live nodes to apply a restrictive change, such as a drop.
    ///
    /// - Returns: the addresses of the nodes that have not confirmed it, for a warning, or nil if all have.
    func unconfirmedNodes(_ committed: ClusterMetadata, _ liveness: Liveness) async throws -> String? {
        let missing: [NodeID] = try await unconfirmed(committed.epoch, within: .seconds(2)) { liveness.isAlive($0) }
        // A node that joined later received the change when it joined.
        let names: [String] = missing.compactMap { committed.member($0)?.internode.description }.sorted()
        return names.isEmpty ? nil : names.joined(separator: ", ")
    }
}
