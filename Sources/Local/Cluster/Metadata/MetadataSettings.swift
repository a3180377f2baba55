package import DataModel

/// The timeouts and retention limits of `MetadataLog`.
package struct MetadataSettings: Sendable {
    /// When a node that finds no cluster founds one.
    package enum Founding: Sendable {
        /// Only the first seed founds one, after waiting long enough to rule out that another seed has a cluster.
        case afterWaitingForSeeds
        /// Likewise, but without waiting for seeds that do not respond.
        case immediately
        case never
    }

    package var voteTimeout: Duration = .seconds(1)
    /// The timeout for fetching edits or a snapshot.
    package var fetchTimeout: Duration = .seconds(5)
    /// The timeout for a background fetch, which blocks nothing. It allows for the largest edit at 2 Mbit/s.
    package var followTimeout: Duration = .seconds(150)
    /// How long to wait for a fetch before also fetching from the next node that reports a newer epoch. It doubles
    /// with each unanswered request, so that duplicates of a large response do not saturate a slow link.
    package var fetchRetryDelay: Duration = .milliseconds(500)
    /// How long to wait for members to acknowledge a change before reporting success to the caller.
    package var commitTimeout: Duration = .milliseconds(300)
    package var founding: Founding = .afterWaitingForSeeds
    /// How long the first seed waits for silent seeds before it founds a cluster. They may belong to one and be
    /// starting.
    package var foundingTimeout: Duration = .seconds(30)
    /// Replaces `foundingTimeout` if the only silent seeds are host names that do not resolve.
    package var unresolvedSeedTimeout: Duration = .seconds(5)
    /// How long a restarting node waits to catch up from its peers.
    package var catchUpTimeout: Duration = .seconds(2)
    /// How long a node that has restarted waits for one more member before it makes automatic edits.
    package var latecomerTimeout: Duration = .seconds(60)
    package var seedTimeout: Duration = .seconds(1)
    package var seedInterval: Duration = .milliseconds(100)
    /// The base of the exponential backoff between attempts. `maximumBackoff` is its cap.
    package var initialBackoff: Duration = .milliseconds(10)
    package var maximumBackoff: Duration = .seconds(1)
    /// The delay per rank before a member proposes a change that every member sees is needed.
    package var rankDelay: Duration = .milliseconds(500)
    /// The number of edits between snapshots.
    package var snapshotInterval = 64
    /// The number of edits kept in memory for nodes that are behind.
    package var retainedEditCount = 256
    /// The size limit for those edits. The oldest are evicted first, and the last few are always kept.
    package var retainedByteCount = 8 << 20
    /// The initial schema of a cluster that this node founds.
    package var foundingSchema = Schema()
    /// `clone_name`: if not empty, it determines half of the cluster ID.
    package var cloneName: String = ""

    package init() {}
}
