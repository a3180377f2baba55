/// Is told of the changes to a shard's data, in their order and on the shard's loop. It must not wait or write.
///
/// Streamed SSTables are not reported: they hold what other replicas have applied before.
package protocol ShardObserver: AnyObject, Sendable {
    /// Hot: once per write.
    func applied(_ mutation: RawSpan, to table: TableStore)

    /// Everything that was applied to the table so far is being removed.
    func truncated(_ table: TableStore)

    /// The last truncation of the table may not have removed anything.
    func truncationFailed(_ table: TableStore)

    /// SSTables from outside the cluster may have been added to the table.
    func imported(into table: TableStore)
}
