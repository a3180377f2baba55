package import Environment

/// The seed addresses, as DNS currently resolves them.
package struct SeedAddresses: Equatable, Sendable {
    package var addresses: [SocketAddress]
    package var unresolvedNames: [String]

    package init(_ addresses: [SocketAddress], unresolvedNames: [String] = []) {
        self.addresses = addresses
        self.unresolvedNames = unresolvedNames
    }
}

extension ClusterMetadata {
    /// Whether discarding this cluster loses nothing: it has a single node and no user keyspaces.
    package var isUnused: Bool {
        members.count == 1 && changes.isEmpty && !hasUserKeyspaces
    }

    /// Whether the only node of this cluster should join `other` instead. If both are unused, the larger ID yields.
    package func yields(to other: ClusterMetadata) -> Bool {
        guard isUnused, clusterName == other.clusterName, clusterID != other.clusterID else { return false }
        return !other.isUnused || NodeID(other.clusterID) < NodeID(clusterID)
    }
}
