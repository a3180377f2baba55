import Cluster

/// How this node compares with its peers as a replica. It stays a full coordinator in every state.
package enum LocalHealth: Sendable {
    case healthy
    /// Other replicas serve its reads, lead its counter updates and store its batches, where they can.
    case farBehind
    /// Its disk hangs. In addition, a write that other replicas can acknowledge does not wait for room here.
    case stalled

    var lagNanoseconds: UInt64 {
        switch self {
        case .healthy: 0
        case .farBehind: PeerCondition.farBehindNanoseconds
        case .stalled: HealthEstimate.ceilingNanoseconds
        }
    }
}
