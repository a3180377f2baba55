/// The progress of an upgrade as one node sees it: the format version that the cluster writes, the versions that the
/// nodes support, and the nodes that block the switch to a newer version.
///
/// A pure value. All nodes see the same status once gossip has converged.
package struct UpgradeStatus: Sendable {
    package struct Node: Sendable {
        package let member: Member
        package let isUp: Bool
        /// The newest version that the node supports, or nil if it has not arrived through gossip yet.
        package let formats: FormatVersion?
        /// Nil for releases that do not announce their version.
        package let release: String?
        /// The node's start time, in seconds since 1970.
        package let startedSeconds: Int64
    }

    /// The version that the cluster writes.
    package let written: FormatVersion
    /// All nodes that have not left, sorted by ID.
    package let nodes: [Node]

    package init(_ metadata: ClusterMetadata, endpoints: [EndpointState], isUp: (NodeID) -> Bool) {
        self.written = metadata.formats
        self.nodes = metadata.members.filter { $0.state != .left }.map { member in
            let state: EndpointState? = endpoints.first { $0.id == member.id }
            // A node announces all its states together, so a release without a format version means the first version.
            let formats: FormatVersion? = state?[.formats].flatMap { FormatVersion($0) }
            return Node(
                member: member, isUp: isUp(member.id),
                formats: formats ?? (state?[.releaseVersion] == nil ? nil : .first),
                release: state?[.martletRelease], startedSeconds: Int64(state?.heartbeat.generation ?? 0))
        }
    }

    /// The newest version that any node supports.
    package var newest: FormatVersion { nodes.compactMap(\.formats).reduce(written, max) }

    /// The nodes that block the newest version because they are down or do not support it.
    package var waitingFor: [Node] {
        newest == written ? [] : nodes.filter { !$0.isUp || ($0.formats ?? .first) < newest }
    }

    /// The version that the cluster can switch to. Nil if it already writes the newest common version, or if a node is
    /// down, because that node may come back with another release.
    package var next: FormatVersion? {
        guard nodes.allSatisfy(\.isUp), let common = nodes.map({ $0.formats ?? .first }).min(), common > written
        else { return nil }
        return common
    }

    /// Returns the time of the switch, in seconds since 1970. It is `delay` after the latest node start, so that each
    /// node can be rolled back to the previous release until then.
    package func dueSeconds(after delay: Duration) -> Int64? {
        guard next != nil, let last = nodes.map(\.startedSeconds).max() else { return nil }
        let (sum, didOverflow) = last.addingReportingOverflow(delay.components.seconds)
        return didOverflow ? .max : sum
    }

    /// The only node that proposes the switch, so that proposals do not contend.
    package var proposer: NodeID? { nodes.first { $0.member.state == .normal }?.member.id }

    /// Returns the metadata after the switch, or nil if the cluster has changed since this status was computed.
    package func upgrading(from metadata: ClusterMetadata) -> ClusterMetadata? {
        guard let next, metadata.formats < next,
            metadata.members.filter({ $0.state != .left }).map(\.id) == nodes.map(\.member.id)
        else { return nil }
        var after: ClusterMetadata = metadata
        after.upgrade(to: next)
        return after
    }
}
