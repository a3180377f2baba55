package import DataModel
import Environment
import Primitives

/// A cache of a table's dead clustering ranges, so that reads can skip a million deleted rows in one step.
///
///     a read has passed dead rows ─┐
///     rows are being deleted ──────┴─▶ a position to scan ─▶ DeadRowSearch ─▶ ranges ─▶ reads skip
///                                                      a write into a range removes it ──┘
///
/// It covers all memtables and SSTables together, so flushes and compactions do not affect it. It is not persisted,
/// because it can be rebuilt. Data that bypasses the write path clears it (`invalidate`).
///
/// Owned by a `TableStore` and confined to its shard's event loop.
package final class DeadRows {
    /// A row from which to scan in both directions.
    package struct ScanOrigin: Equatable {
        package let token: Token
        package let key: [UInt8]
        package let clustering: [UInt8]

        package init(token: Token, key: [UInt8], clustering: [UInt8]) {
            self.token = token
            self.key = key
            self.clustering = clustering
        }
    }

    /// The most recently used partitions, by token. On a token collision, the latest partition wins.
    private var partitions: [Token: DeadPartition] = [:]
    private var requestCount: UInt64 = 0
    /// The `earlierScannedRowCount` of the last abandoned read. The scan that it began may end before it is repeated.
    var abandonedRead: (token: Token, earlierCount: Int)?
    /// The scan in progress.
    private var scan: TombstoneScan?
    private(set) var pendingOrigins: [ScanOrigin] = []
    package private(set) var isSearching = false
    /// Reads that are waiting for the scan.
    private var waiting: [UnsafeContinuation<Void, Never>] = []
    /// Whether the next row deletion should be recorded as a position to scan.
    private var samplesNextDeletion = false
    /// The memtable's deletion count at the last sample.
    private var sampledDeletionCount = 0

    /// Whether writes must be passed to `wrote`.
    package private(set) var isWatching = false

    /// The approximate memory limit, which is enough for a few million dead rows.
    static let byteLimit = 1 << 20
    private static let originLimit = 64
    /// One in this many deletions is sampled, to check whether deletions are clustered.
    static let sampledDeletions = 4_096

    package init() {}

    // MARK: Reads

    /// Returns the known dead ranges of a partition, or nil if there are none.
    func partition(_ token: Token, _ key: UnsafeRawBufferPointer) -> DeadPartition? {
        guard let partition = partitions[token],
            partition.key.withUnsafeBytes({ ByteOrder.compare($0, key) }) == 0
        else { return nil }
        requestCount &+= 1
        partition.lastUse = requestCount
        return partition
    }

    /// Queues a dead row for a scan of its neighbors. Returns false if it is already queued or the queue is full.
    package func enqueueScan(_ scanOrigin: ScanOrigin) -> Bool {
        guard pendingOrigins.count < DeadRows.originLimit, !pendingOrigins.contains(scanOrigin) else { return false }
        pendingOrigins.append(scanOrigin)
        return true
    }

    /// Waits until the scan of one position has finished. Returns immediately if no scan is running.
    func wait() async {
        guard isSearching else { return }
        await withUnsafeContinuation { waiting.append($0) }
    }

    // MARK: Writes

    /// Called periodically with the memtable's deletion count, to decide when to sample a deletion.
    package func noteDeletions(_ count: Int) {
        if count < sampledDeletionCount { sampledDeletionCount = 0 }
        guard count - sampledDeletionCount >= DeadRows.sampledDeletions else { return }
        sampledDeletionCount = count
        samplesNextDeletion = true
        isWatching = true
    }

    /// Records a write to the table. Call it in the same synchronous step that applies the write.
    ///
    /// - Returns: whether a new position needs scanning.
    package func wrote(_ mutation: RawSpan) -> Bool {
        #if PLANTS
        if InjectedBug.isEnabled(.overlookRevival) { return false }
        #endif
        do throws(DecodingError) {
            var reader = try MutationReader(mutation)
            let token: Token = reader.token
            let partition: DeadPartition? = reader.key.withUnsafeBytes { self.partition(token, $0) }
            let scan: TombstoneScan? = self.scan?.token == token ? self.scan : nil
            if partition == nil, scan == nil, !samplesNextDeletion { return false }
            let key = reader.key
            var hasRangeOrPartitionDeletion: Bool = !reader.partitionDeletion.isNone
            var didEnqueueScan = false
            while let row = try reader.nextRow() {
                row.clustering.withUnsafeBytes { partition?.wrote($0) }
                scan?.wrote([UInt8](copying: row.clustering))
                if samplesNextDeletion, try RowReader(row.body).deletion.isNone == false {
                    samplesNextDeletion = false
                    didEnqueueScan = enqueueScan(
                        ScanOrigin(
                            token: token, key: [UInt8](copying: key), clustering: [UInt8](copying: row.clustering)))
                }
            }
            if try reader.nextRange() != nil { hasRangeOrPartitionDeletion = true }
            // A partition or range deletion changes the hashes of the dead rows that it covers.
            if hasRangeOrPartitionDeletion { invalidate(partition, scan) }
            updateIsWatching()
            return didEnqueueScan
        } catch {
            // An applied mutation should always decode. If it does not, clear the cache to stay correct.
            invalidate()
            return false
        }
    }

    private func invalidate(_ partition: DeadPartition?, _ scan: TombstoneScan?) {
        partition?.removeAll()
        scan?.isInvalidated = true
    }

    /// Clears the cache and invalidates the running scan, after rows were added or removed outside the write path.
    package func invalidate() {
        for partition in partitions.values { partition.removeAll() }
        partitions.removeAll()
        scan?.isInvalidated = true
        updateIsWatching()
    }

    private func updateIsWatching() {
        isWatching = !partitions.isEmpty || scan != nil || samplesNextDeletion
    }

    // MARK: Scans

    package func beginSearch() {
        isSearching = true
    }

    /// Returns the next position to scan. Nil ends the scan.
    package func nextOrigin() -> ScanOrigin? {
        if pendingOrigins.isEmpty { isSearching = false }
        for read in waiting { read.resume() }
        waiting.removeAll()
        return pendingOrigins.isEmpty ? nil : pendingOrigins.removeFirst()
    }

    /// Registers the scan that is notified of writes from now on. Pass nil when it has finished.
    package func watch(for scan: TombstoneScan?) {
        self.scan = scan
        updateIsWatching()
    }

    /// Ends the scan of one position. Its rows cost later reads nothing, so they are not reported for those.
    package func finishScan(of token: Token) {
        if let partition = partitions[token] { partition.earlierScannedRowCount = partition.scannedRowCount }
    }

    /// Adds a range found by a scan.
    package func add(_ deadRange: DeadRange, _ token: Token, _ key: [UInt8], rowCount: Int) {
        let existing: DeadPartition? = key.withUnsafeBytes { self.partition(token, $0) }
        let partition: DeadPartition = existing ?? DeadPartition(key: key)
        if existing == nil {
            partitions[token]?.removeAll()
            partitions[token] = partition
            requestCount &+= 1
            partition.lastUse = requestCount
        }
        partition.add(deadRange)
        partition.scannedRowCount += rowCount
        isWatching = true
        enforceLimit()
    }

    /// Evicts the least recently used partitions until the cache is within its limit.
    private func enforceLimit() {
        var byteCount: Int = partitions.values.reduce(0) { $0 + $1.byteCount }
        while byteCount > DeadRows.byteLimit,
            let oldest = partitions.min(by: { $0.value.lastUse < $1.value.lastUse })
        {
            byteCount -= oldest.value.byteCount
            oldest.value.removeAll()
            partitions[oldest.key] = nil
        }
    }
}
