/// The outcome for the data that a corrupt SSTable has lost.
package enum LossOutcome: Sendable, Equatable {
    /// All data is still readable.
    case nothingLost
    /// The data was restored from other replicas.
    case healed
    /// Other replicas have the data but are unavailable for the given reason. The SSTable stays unchanged.
    case pending(String)
    /// An operator has chosen to continue with what the reachable replicas had.
    case accepted
    /// No replica has the data.
    case lost
    /// No replica has the data, and it may have included tombstones. Older rows that they shadowed in other SSTables
    /// are resurrected.
    case lostWithDeletions
}

/// The result of scrubbing the SSTables of a table.
package struct ScrubOutcome: Sendable {
    /// A corrupt SSTable.
    package struct Finding: Sendable {
        /// Includes the tokens with lost data.
        package var file: QuarantinedSSTable
        package var outcome: LossOutcome
        /// What was salvaged by rewriting it. Zero if other replicas had, or may have, the lost data.
        package var savedPartitionCount = 0
        package var savedRowCount = 0
    }

    package var fileCount = 0
    package var corrupt: [Finding] = []
}

/// The consequence for a table of losing writes with a corrupt commit log.
package enum LogLoss: Sendable, Equatable {
    /// Other replicas have the writes. Reads of the table fail on this node until it is healed.
    case healable
    /// The node can tolerate the loss.
    case tolerable
    /// No other replica has the writes. An operator must accept the loss.
    case final
}
