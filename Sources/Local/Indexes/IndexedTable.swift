package import CommitLog
package import DataModel
package import Environment
package import Primitives
package import Tables

/// A table on one shard, as its indexes see it. It is confined to the shard's event loop.
package protocol IndexedTable: AnyObject, Sendable {
    var definition: TableDefinition { get }

    /// Returns a snapshot of an index's entries, with cursors over the rows that are not indexed yet.
    func indexView(_ index: TableIndex, _ read: ReadCommand, at nowSeconds: Int64) -> IndexView

    /// Starts a read that is not counted in the table's statistics.
    func unmeteredCursor(_ command: ReadCommand, selecting selection: CellSelection?) -> ReadCursor

    /// Reads a column of one row without a cursor, and without counting the read.
    ///
    /// - Returns: the row, which is empty if there is none and valid until the next read or write. Nil if a cursor is needed.
    func unmeteredRow(at rowKey: IndexedRowKey, column: UInt16, nowSeconds: Int64, scratch: inout ByteWriter)
        -> UnsafeRawBufferPointer?
}

/// The shard on which indexes are built and searched. It is confined to its event loop.
package protocol IndexingShard: AnyObject, Sendable {
    var host: Host { get }
    var loop: any Loop { get }
    var cache: BlockCache { get }
    var isClosed: Bool { get }
    /// The memory for compactions and index builds.
    var backgroundByteCount: Int { get }
    /// The directory of the index files.
    var indexFolder: String { get }
    /// Whether index files may record when their entries expire.
    var keepsIndexExpiry: Bool { get }

    /// Throws `.outOfSpace` if a build would take the disk space that the writes of clients need.
    func requireBuildSpace() async throws(StorageError)

    /// Counts a time slice of low priority that has just ended, and returns how many nanoseconds the next one must wait.
    func chargeSlice(_ nanoseconds: UInt64, shares: Int, at now: UInt64) -> UInt64
}

/// A live SSTable of an indexed table.
package struct IndexedSSTable {
    let generation: UInt64
    let table: SSTable
    /// The token range that the shard reads from it.
    let tokens: ClosedRange<Token>

    package init(generation: UInt64, table: SSTable, tokens: ClosedRange<Token>) {
        self.generation = generation
        self.table = table
        self.tokens = tokens
    }
}
