package import Environment

/// Why a node's identity or metadata could not be loaded or stored.
package enum MetadataError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The file exists but is corrupt. It is never treated as missing, because a node that lost its tables or its
    /// identity would look like a different node.
    case corrupt(path: String, reason: String)
    /// A later release wrote the file, or the cluster has switched to a format version that this release does not
    /// support.
    case newer(path: String, reason: String)
    case disk(DiskError)
    case clusterNameChanged(saved: String, configured: String)
    case dataCenterChanged(saved: String, configured: String)
    case rackChanged(saved: String, configured: String)
    case tokenCountChanged(saved: Int, configured: Int)

    package var description: String {
        switch self {
        case .corrupt(let path, let reason):
            "The file \(path) is corrupt (\(reason)). Do not remove it or restore an older version: the node would forget "
                + "what it has promised to others. If other nodes hold replicas of its data, replace it with an empty node "
                + "(replace_address_first_boot); otherwise restore the whole data directory from one backup"
        case .newer(let path, let reason):
            "The data of this node was written by a later release (\(path): \(reason)). Start it with that release, "
                + "which the other nodes of its cluster run, or with a later one; it cannot be downgraded to this one"
        case .disk(let error): "\(error)"
        case .clusterNameChanged(let saved, let configured):
            "Saved cluster name \(saved) != configured name \(configured)"
        case .dataCenterChanged(let saved, let configured):
            "Cannot start node if snitch's data center (\(configured)) differs from previous data center (\(saved)). "
                + "Restore data_center (--dc), or decommission this node and start it with an empty data directory"
        case .rackChanged(let saved, let configured):
            "Cannot start node if snitch's rack (\(configured)) differs from previous rack (\(saved)). Restore rack "
                + "(--rack), or decommission this node and start it with an empty data directory"
        case .tokenCountChanged(let saved, let configured):
            "Cannot change the number of tokens from \(saved) to \(configured)"
        }
    }
}
