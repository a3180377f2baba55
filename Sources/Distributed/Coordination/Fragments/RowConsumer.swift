package import Cluster
import DataModel
package import Storage

/// What a `FragmentReader` gives its rows to: the result of a statement on this node, or a page for another node.
///
/// One shard at a time uses a consumer. While its parts run on other shards, it is only read.
package protocol RowConsumer: AnyObject, Sendable {
    var permit: ReadPermit? { get }
    var trace: RequestTrace? { get }
    var nowSeconds: Int64 { get }
    var rowAccess: RowAccess { get }
    /// What it has taken so far, and about how much more it wants.
    var tally: RowTally { get }
    var demand: (rowCount: Int, byteCount: Int) { get }
    /// Whether it needs no more rows.
    var isSatisfied: Bool { get }
    /// Whether the first command may continue a partition of which it has rows.
    var continuesPartition: Bool { get }

    // MARK: Rows

    /// Called before the rows of each partition or range.
    func beginCommand()
    func cursor(_ command: ReadCommand, in table: TableStore) -> ReadCursor
    /// Consumes a cursor for one time slice, without waiting.
    ///
    /// - Parameter endsInside: whether the cursor ends inside a partition that a later one continues.
    func consume(_ cursor: ReadCursor, endsInside: Bool) throws -> ReadProgress
    /// Consumes a whole command. Returns true if it needs no more rows.
    ///
    /// - Parameter row: nil if it does not exist.
    func consume(_ row: UnsafeRawBufferPointer?, at address: RowAddress) throws -> Bool
    /// Returns the work since the last call that no time slice has counted, in cursor steps.
    func takeStepCount() -> Int

    // MARK: Several shards

    /// Describes the read to the shards that copy the rows of a range for it.
    func beginScan() async throws -> ShardScan.Reader
    /// Consumes such copies. Returns true if it needs no more rows.
    func consume(gathered cursor: ReadCursor, of scan: ShardScan, endsInside: Bool) async throws -> Bool
    func division(of table: TableStore) -> ReadDivision
    /// Returns a consumer for one unit of its `division`, which may run on another shard.
    func makePart() -> any RowConsumer
    /// Appends the parts of one command. Returns false, without any effect, if the command must be read again in order.
    func append(_ parts: [any RowConsumer]) throws -> Bool

    // MARK: Time and memory

    /// Throws if the read has been cancelled or has timed out.
    func check() throws
    /// Counts the memory that it holds, and waits until it may take more.
    func reserveMemory() async throws
    /// Runs work that waits for the disk. A consumer with a client gives up at its deadline.
    func awaiting<Value: Sendable>(_ work: @escaping @Sendable () async throws -> Value) async throws -> Value
    /// Nobody may see a write that a power failure could still lose.
    func waitUntilDurable(_ position: LogPosition, in replica: ReplicaShard) async throws
}

/// Why a consumer has stopped reading a cursor.
package enum ReadProgress {
    case finished
    /// It needs no more rows.
    case satisfied
    /// The time slice is over, or the cursor needs a block.
    case paused
}

/// How a consumer takes a single row.
package enum RowAccess {
    case cursor
    /// By a lookup, which costs a fraction of a cursor. It needs the live values of these columns, or of all.
    case values([UInt16]?)
    /// By a lookup, if the row is all that a cursor would return of its partition.
    case wholeRow
}

/// The units in which a consumer can take rows concurrently.
package enum ReadDivision {
    case none
    /// Each named partition.
    case partitions
    /// Each shard's rows of a range, in any order.
    case shards
}
