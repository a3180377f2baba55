import Cluster

/// How this node compares with its peers as a replica. It stays a full coordinator in every state.
package enum LocalHealth: Sendable {
    case healthy
    /// Other replicas serve its reads, lead its counter updates and store its batches, where they can.
    case farBehind
    /// It is so far behind that even a replica in another datacenter is the better choice.
    case behindRemote
    /// Its disk hangs. In addition, a write that other replicas can acknowledge does not wait for room here.
    case stalled

    /// - Parameter lagNanoseconds: how far a node whose disk does not hang is behind its peers.
    package init(lagNanoseconds lag: UInt64) {
        self =
            lag >= ReplicaRanking.remoteHandicapNanoseconds
            ? .behindRemote : lag >= PeerCondition.farBehindNanoseconds ? .farBehind : .healthy
    }

    var lagNanoseconds: UInt64 {
        switch self {
        case .healthy: 0
        case .farBehind: PeerCondition.farBehindNanoseconds
        case .behindRemote: PeerCondition.farBehindNanoseconds + ReplicaRanking.remoteHandicapNanoseconds
        case .stalled: HealthEstimate.ceilingNanoseconds
        }
    }
}
