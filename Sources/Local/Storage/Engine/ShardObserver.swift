/// Receives the changes to a shard's data, in order and on the shard's event loop. It must not block or write.
///
/// Streamed SSTables are not reported, because other replicas have already applied their data.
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
