package import DataModel

/// Is told how a client's read of a table went. It is confined to the shard's event loop.
package protocol ReadObserver: AnyObject {
    /// Reports that the read passed many dead rows, ending with this one, so nearby rows may be dead too.
    func reportDeadRows(_ token: Token, _ key: UnsafeRawBufferPointer, _ clustering: UnsafeRawBufferPointer)

    /// Reports that another cursor will repeat the read.
    func abandon()

    /// Reports a finished or aborted read.
    ///
    /// - Parameter absent: the number of SSTables that did not contain the partition of a single-partition read.
    func end(sources: Int, absent: Int, rows: Int, tombstones: Int)
}
