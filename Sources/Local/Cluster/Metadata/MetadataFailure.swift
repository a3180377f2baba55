package import Environment
package import Primitives

/// Why the cluster metadata could not be changed, or a node could not find its cluster.
package enum MetadataFailure: Error, Equatable, Sendable, CustomStringConvertible {
    /// Too few voters responded in time. If `isUncertain`, the change may still take effect.
    case noMajority(reachable: Int, needed: Int, isUncertain: Bool)
    /// Every attempt conflicted with a concurrent change. If `isUncertain`, the change may still take effect.
    case contended(isUncertain: Bool)
    /// The deadline passed before the change was proposed.
    case expired
    /// The node has not found its cluster yet.
    case notStarted
    case stopped
    /// An automatic edit was held back after a restart.
    case waitingForLatecomers
    /// No seed reported a cluster before the deadline.
    case noCluster(seeds: [String])
    /// The node has data, but the file that identifies its cluster is missing.
    case lostCluster(path: String)
    /// The seeds rejected this node because of its cluster name or its format version.
    case refusedBySeeds(reason: String)
    /// The node belongs to one cluster and its seeds to another.
    case seedsOfAnotherCluster(own: String, ownID: UUID, seed: SocketAddress, reason: String)
    case anotherCluster(name: String, configured: String)
    /// `clone_name` is set, but a seed runs without it or with another one.
    case seedIsNotClone(SocketAddress, name: String)
    /// This node and a peer have decided different edits for an epoch.
    case forked(SocketAddress, epoch: UInt64)
    case addressTaken(SocketAddress, by: NodeID)
    /// The node has left the cluster permanently.
    case left
    case tooLarge(byteCount: Int)
    /// This node could not persist the change. If `isDecided`, it takes effect anyway.
    case notPersisted(reason: String, isDecided: Bool)

    /// Whether only other changes were in the way.
    package var isContention: Bool {
        if case .contended = self { true } else { self == .expired }
    }

    /// Whether a vote failed although enough voters responded, as it does while they store the change before.
    var hasReachedMajority: Bool {
        if case .noMajority(let reachable, let needed, _) = self { reachable >= needed } else { false }
    }

    package var description: String {
        switch self {
        case .noMajority(_, _, let isUncertain) where hasReachedMajority:
            "The metadata voters did not complete their vote in time" + MetadataFailure.consequence(isUncertain)
                + ". Check their network and disks, and retry"
        case .noMajority(let reachable, let needed, let isUncertain):
            "Only \(reachable) of the \(needed) metadata voters required for a quorum responded"
                + MetadataFailure.consequence(isUncertain)
                + ". Start the nodes that are down; if they are permanently lost, run 'nodetool recovervoters'"
        case .contended(let isUncertain):
            "Every attempt conflicted with a concurrent metadata change" + MetadataFailure.consequence(isUncertain)
        case .expired:
            "The request timed out before this node could propose it" + MetadataFailure.consequence(false)
                + ". Retry it, with fewer schema, role or ring changes at a time"
        case .seedIsNotClone(let seed, let name):
            "clone_name is '\(name)', but the seed \(seed) is not part of that clone. Give a clone its own seeds, and "
                + "stop all of its nodes before you set clone_name; if this node is not part of a clone, unset it"
        case .forked(let peer, let epoch):
            "This node and \(peer) have different schema, role or topology changes at epoch \(epoch): nodes with older disk images "
                + "have changed the cluster without the newer ones. Replace this node with an empty one, or restore all images again "
                + "and start the newest first"
        case .notStarted: "The node has not found its cluster yet"
        case .waitingForLatecomers:
            "After a restart of the whole cluster, automatic metadata changes wait up to a minute for the nodes that are down"
        case .stopped: "The node is stopping"
        case .noCluster(let seeds) where seeds.isEmpty:
            "This node has no seeds to contact, and found_cluster prevents it from founding a cluster"
        case .noCluster(let seeds):
            "Unable to contact any seeds: \(seeds.joined(separator: ", ")). At least one must be running and "
                + "reachable from this machine on that port"
        case .lostCluster(let path):
            "The file \(path) is missing, but this node has data of a cluster, so it will not found a new one. "
                + "Restore the file from a backup, or from \(path).previous if that exists (an older state that the "
                + "other nodes bring up to date). Otherwise start with an empty data directory; if there are other "
                + "nodes, set replace_address_first_boot to the address of this one to stream its data from them"
        case .refusedBySeeds(let reason): "The seeds rejected this node: \(reason)"
        case .seedsOfAnotherCluster(let own, let ownID, let seed, let reason):
            "This node has data of the cluster '\(own)' with the id \(ownID), but its seed \(seed) does not: \(reason). "
                + "Either the setting seeds names the wrong nodes, or the data directory belongs to another node"
        case .anotherCluster(let name, let configured):
            "The seeds belong to the cluster \(name) != configured name \(configured)"
        case .addressTaken(let address, let node):
            "A node with address \(address) already exists (\(node)), cancelling join; if its data is lost, start "
                + "with --replace \(address.hostText)"
        case .left:
            "This node has left the ring, or its bootstrap was aborted, and will not rejoin the ring; empty its data "
                + "directory to join as a new node"
        case .tooLarge(let byteCount):
            "The metadata change is too large (\(byteCount) bytes). The limits are about 1,000 bytes for a qualified "
                + "name, 16 MiB for a definition, 24 MiB for a change and 47 MiB for the schema and roles together. "
                + "Make it smaller, or drop unused tables"
        case .notPersisted(let reason, isDecided: true):
            "The change was committed and will take effect, but this node could not store it yet: \(reason)"
        case .notPersisted(let reason, isDecided: false):
            "This node could not store the change: \(reason); the change may still take effect"
        }
    }

    private static func consequence(_ isUncertain: Bool) -> String {
        isUncertain ? "; the change may still take effect" : "; nothing was changed"
    }
}
