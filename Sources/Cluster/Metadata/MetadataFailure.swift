package import Environment
package import Primitives

/// Why the cluster's metadata could not be changed, or a node found no cluster.
package enum MetadataFailure: Error, Equatable, Sendable, CustomStringConvertible {
    /// Too few of the nodes that decide answered in time. When `isUncertain`, the change may still come into force.
    case noMajority(reachable: Int, needed: Int, isUncertain: Bool)
    /// Others changed the metadata all the time. When `isUncertain`, the change may still come into force.
    case contended(isUncertain: Bool)
    /// The node has not found its cluster yet.
    case notStarted
    case stopped
    /// No seed answered with a cluster before the deadline.
    case noCluster(seeds: [String])
    /// The node has data, and the file that says of which cluster is gone.
    case lostCluster(path: String)
    /// A new node's seeds are of another cluster than it is to join.
    case refusedBySeeds(reason: String)
    /// The node belongs to one cluster and its seeds to another.
    case seedsOfAnotherCluster(own: String, ownID: UUID, seed: SocketAddress, reason: String)
    case anotherCluster(name: String, configured: String)
    case addressTaken(SocketAddress, by: NodeID)
    /// The node has left the cluster for good.
    case left
    /// The change is larger than any that is sent.
    case tooLarge(byteCount: Int)
    /// This node could not keep the change. When `isDecided`, it comes into force all the same.
    case notKept(reason: String, isDecided: Bool)

    package var description: String {
        switch self {
        case .noMajority(let reachable, let needed, let isUncertain):
            "Only \(reachable) of the \(needed) nodes that must agree on changes of the cluster answered"
                + MetadataFailure.consequence(isUncertain)
                + ". Start the nodes that are down; if they are lost for good, run 'nodetool recovervoters'"
        case .contended(let isUncertain):
            "Other changes of the cluster came first each time" + MetadataFailure.consequence(isUncertain)
        case .notStarted: "The node has not found its cluster yet"
        case .stopped: "The node is stopping"
        case .noCluster(let seeds) where seeds.isEmpty:
            "This node has no seeds to ask for a cluster, and found_cluster keeps it from founding one"
        case .noCluster(let seeds):
            "Unable to contact any seeds: \(seeds.joined(separator: ", ")). One of them has to run, and this machine has to "
                + "reach it at that port"
        case .lostCluster(let path):
            "The file \(path) is missing, and this node has data of a cluster: it founds no new one beside it. Restore "
                + "the file: from a backup, or from \(path).previous if that is there, an older state that the other nodes "
                + "bring up to date. Without it, start with an empty data folder: beside other nodes with "
                + "replace_address_first_boot set to the address of this one, so that it gets its data from them"
        case .refusedBySeeds(let reason): "The seeds do not take this node: \(reason)"
        case .seedsOfAnotherCluster(let own, let ownID, let seed, let reason):
            "This node has data of the cluster '\(own)' with the id \(ownID), but its seed \(seed) does not: \(reason). "
                + "Either the setting seeds names the wrong nodes, or the data folder is that of another node"
        case .anotherCluster(let name, let configured):
            "The seeds belong to the cluster \(name) != configured name \(configured)"
        case .addressTaken(let address, let node):
            "A node with address \(address) already exists (\(node)), cancelling join; if its data are gone, start with "
                + "--replace \(address.hostText)"
        case .left:
            "This node has left the ring, or its joining was taken back, and will not rejoin the ring; "
                + "with an empty data folder it joins as a new one"
        case .tooLarge(let byteCount): "The change takes \(byteCount) bytes, which is more than a change may take"
        case .notKept(let reason, isDecided: true):
            "The change was decided and will come into force, but this node could not keep it yet: \(reason)"
        case .notKept(let reason, isDecided: false):
            "This node could not keep the change: \(reason); the change may still come into force"
        }
    }

    private static func consequence(_ isUncertain: Bool) -> String {
        isUncertain ? "; the change may still come into force" : "; nothing was changed"
    }
}
