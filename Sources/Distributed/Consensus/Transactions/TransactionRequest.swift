package import Cluster
package import Coordination
package import DataModel
package import Primitives
package import Storage

/// The partitions of a transaction, with what it reads of each.
package struct TransactionRequest: Sendable {
    package struct Partition: Sendable {
        package let table: UUID
        package let key: [UInt8]
        /// The first read is sent with the prepare. Each further one takes a round trip.
        package let reads: [PartitionRead]
        /// Whether its effect is always empty, so that other readers may use it at the same time.
        package let isReadOnly: Bool
        package var repeatable: RepeatableWrite?

        package init(table: UUID, key: [UInt8], reads: [PartitionRead], isReadOnly: Bool = false) {
            (self.table, self.key, self.reads, self.isReadOnly) = (table, key, reads, isReadOnly)
        }

        var token: Token { Token(ofKey: key.span.bytes) }
    }

    /// No partition occurs twice.
    let partitions: [Partition]
    let serial: Consistency
    /// The level that the writes reach before the transaction is acknowledged, besides a serial quorum.
    let commit: Consistency
    /// The epoch of the schema that the transaction was planned against.
    let schemaEpoch: UInt64
    let timeouts: PaxosTimeouts
    let trace: RequestTrace?
    package var permit: ReadPermit?
    /// False if its result depends on the time only through TTLs.
    package var usesCommitTime: Bool = true

    package init(
        partitions: [Partition], serial: Consistency, commit: Consistency, schemaEpoch: UInt64,
        timeouts: PaxosTimeouts, trace: RequestTrace?
    ) {
        (self.partitions, self.serial, self.commit) = (partitions, serial, commit)
        (self.schemaEpoch, self.timeouts, self.trace) = (schemaEpoch, timeouts, trace)
    }
}

/// One partition as a transaction has read it.
package struct PartitionSnapshot: Sendable {
    /// The pages of each read.
    package let pages: [[MergedPage]]
    /// What the last decision has stored as its outcome.
    package let outcome: [UInt8]?
    let participant: TransactionRecord.Participant
    /// Whether this partition needed more than one ballot. Meanwhile, the promises of other partitions may have been
    /// overtaken.
    let wasContended: Bool

    /// Also true if a page is malformed.
    var hasExpiringCells: Bool { (try? StoredTimes(Array(pages.joined())))?.hasExpiringCells ?? true }
}

/// What a transaction stores in one partition.
package struct PartitionEffect: Sendable {
    /// Empty if it writes no rows there.
    package let mutation: [UInt8]
    package let outcome: [UInt8]?

    package init(mutation: [UInt8] = [], outcome: [UInt8]? = nil) {
        (self.mutation, self.outcome) = (mutation, outcome)
    }

    var isEmpty: Bool { mutation.isEmpty && outcome == nil }
}
