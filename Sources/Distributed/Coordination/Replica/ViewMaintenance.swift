package import DataModel
package import Primitives
package import Storage

/// The views stage of one shard: writes to materialized views and their base tables, which need a read first. Called on
/// its loop.
package protocol ViewMaintenance: AnyObject, Sendable {
    /// Switches to a schema, and returns the IDs of the tables whose writes need this stage.
    func configure(_ schema: Schema) -> [UUID]

    /// Called with each mutation, of any table, that this shard could not deliver to a replica.
    func noteMissed(_ mutation: RawSpan)

    /// Called with each mutation, of any table, that arrives by a hint or a repair.
    func noteCopied(_ mutation: RawSpan, to table: UUID)

    /// As `ReplicaShard.writeWithViews`.
    func write(_ mutation: RawSpan, to table: TableStore, _ ticket: WriteTicket) throws(ReplicaError) -> ViewWrite?

    /// As `ReplicaShard.viewUpdates`.
    func updates(ofDecisionIn token: Token) -> PendingViewUpdates?

    /// As `ReplicaShard.applyWhenAdmitted`.
    func apply(_ mutation: [UInt8], to table: TableStore, _ ticket: WriteTicket) async throws(ReplicaError)
        -> LogPosition
}
