/// The result of the fast path for single-row reads.
public enum SingleRowResult {
    /// The row does not exist, not even as a tombstone.
    case none
    /// The merged row without shadowed data. It may contain tombstones and expired cells. Valid until the next write to
    /// the table or the next single-row read on the shard.
    case row(UnsafeRawBufferPointer)
    /// The read needs disk I/O or more sources than the fast path supports. Use a cursor.
    case needsCursor
}
