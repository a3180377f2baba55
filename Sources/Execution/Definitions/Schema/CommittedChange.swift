import Cluster
import Environment

/// Waits for the nodes to act on a statement's change, and names those that have not, for a warning.
struct CommittedChange {
    let metadata: ClusterMetadata
    let log: MetadataLog

    /// Waits up to two seconds for the live nodes to apply a restrictive change, such as a drop.
    ///
    /// - Returns: the addresses of the nodes that have not confirmed it, or nil if all have.
    func unconfirmedNodes(_ liveness: Liveness) async throws -> String? {
        let missing: [NodeID] = try await log.unconfirmed(metadata.epoch, within: .seconds(2)) { liveness.isAlive($0) }
        return list(addresses(of: missing))
    }

    /// Waits for the snapshots of dropped tables: for this node's until shortly before the deadline, and for those of the
    /// other nodes up to two seconds more.
    ///
    /// - Returns: the nodes that have not finished, or nil if all have.
    func nodesRemovingTables(by deadline: Deadline, _ time: any TimeSource) async throws -> String? {
        let isDone: Bool = try await time.poll(
            every: .milliseconds(1), to: .milliseconds(20), within: deadline.remaining(time) * 3 / 4
        ) { log.removals.firstEpoch > metadata.epoch }
        var others: [NodeID] = metadata.members.map(\.id)
        let limit: Duration = min(.seconds(2), deadline.remaining(time) / 4)
        try await time.poll(every: .milliseconds(5), to: .milliseconds(100), within: limit) {
            await log.requestConfirmations(of: others.filter(isRemovingTables))
            others = others.filter(isRemovingTables)
            return others.isEmpty
        }
        return list((isDone ? [] : ["this node"]) + addresses(of: others))
    }

    private func isRemovingTables(_ node: NodeID) -> Bool { log.removals.isPending(metadata.epoch, on: node) }

    /// A node that joined later received the change when it joined.
    private func addresses(of nodes: [NodeID]) -> [String] {
        nodes.compactMap { metadata.member($0)?.internode.description }.sorted()
    }

    private func list(_ names: [String]) -> String? { names.isEmpty ? nil : names.joined(separator: ", ") }
}
