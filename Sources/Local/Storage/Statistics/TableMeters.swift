import DataModel
import Environment
public import Primitives

/// Latency and read histograms of one table on one shard, for operators.
///
/// After the first few hundred requests, fast-path reads and writes are sampled one in sixteen, with a weight of
/// sixteen. All other requests are always measured. The exact read and write counts are in `TableStatistics`.
public struct TableMeters: Sendable, Hashable {
    public var readNanoseconds = LogHistogram()
    public var writeNanoseconds = LogHistogram()
    /// The latency of partition range reads.
    public var rangeNanoseconds = LogHistogram()
    /// The number of SSTables accessed per single-partition read.
    public var filesPerRead = LogHistogram()
    public var rowsPerRead = LogHistogram()
    public var tombstonesPerRead = LogHistogram()

    public init() {}

    /// The sample weight of the request with this sequence number, or 0 if it is not measured.
    ///
    /// Hot: once per request.
    @inline(__always)
    static func weight(of number: Int) -> UInt64 {
        if number & 15 == 0 { return number < 256 ? 1 : 16 }
        return number < 256 ? 1 : 0
    }

    public mutating func add(_ other: TableMeters) {
        readNanoseconds.add(other.readNanoseconds)
        writeNanoseconds.add(other.writeNanoseconds)
        rangeNanoseconds.add(other.rangeNanoseconds)
        filesPerRead.add(other.filesPerRead)
        rowsPerRead.add(other.rowsPerRead)
        tombstonesPerRead.add(other.tombstonesPerRead)
    }
}

/// Measures one cursor read. It is confined to the shard's event loop.
final class ReadMeter: ReadObserver {
    private let table: TableStore
    private let startNanoseconds: UInt64
    private let isRange: Bool
    private let memtableCount: Int
    private var isDone = false

    init(_ table: TableStore, isRange: Bool, memtableCount: Int) {
        self.table = table
        self.isRange = isRange
        self.memtableCount = memtableCount
        self.startNanoseconds = table.shard.time.monotonicNanoseconds
    }

    func reportDeadRows(_ token: Token, _ key: UnsafeRawBufferPointer, _ clustering: UnsafeRawBufferPointer) {
        let scanOrigin = DeadRows.ScanOrigin(token: token, key: [UInt8](key), clustering: [UInt8](clustering))
        if table.dead.enqueueScan(scanOrigin) { table.searchDeadRows() }
    }

    func abandon() {
        if isRange { table.counters.rangeCount &-= 1 } else { table.counters.readCount &-= 1 }
    }

    func end(sources: Int, absent: Int, rows: Int, tombstones: Int) {
        if isDone { return }
        isDone = true
        let elapsedNanoseconds: UInt64 = table.shard.time.monotonicNanoseconds &- startNanoseconds
        if isRange {
            table.meters.rangeNanoseconds.record(elapsedNanoseconds)
        } else {
            table.meters.readNanoseconds.record(elapsedNanoseconds)
            table.meters.filesPerRead.record(UInt64(max(0, sources - memtableCount)))
            table.counters.recordFilterPasses(max(0, sources - memtableCount), falsePositiveCount: absent)
        }
        table.meters.rowsPerRead.record(UInt64(max(0, rows)))
        table.meters.tombstonesPerRead.record(UInt64(max(0, tombstones)))
    }
}
