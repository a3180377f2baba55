package import Cluster
import DataModel
import Environment
import Primitives
package import Storage

/// Builds a page from the rows of a `FragmentReader`, until one of the page's limits is reached.
///
/// Only live rows count toward the row limit. Dead rows and all tombstones are included, because other replicas may
/// lack them. With `omitsDeadRows`, dead rows are omitted, and the digest shows whether the replicas agree on them.
///
/// `Sendable` is unchecked because the one task that reads a page hands it from shard to shard.
package final class PageWriter: @unchecked Sendable {
    private(set) var request: PageRequest
    private var bytes: ByteWriter
    /// The size of what a digest request or a `Pushdown` has not written to `bytes`. It counts toward the byte limit, so
    /// that the page ends at the same row on all replicas.
    private var unwrittenByteCount = 0
    private var hashed = ByteWriter(capacity: 1_024)
    private var digest = PageDigest()
    private var liveRowCount = 0
    /// Counts only tombstones within their grace period.
    private var tombstoneCount = 0
    /// Tombstones that are reported, but that the limit ignores, such as those that the background scan has passed.
    private var searchedCount: Int = 0
    /// The last position included, if a limit ended the page.
    private var covered: ReadMark?
    private var omitted = ReadPage.OmittedRows()
    private var hasOmittedRows = false
    /// The digest contribution of the current partition's omitted rows.
    private var deadSum = DeadRowSum()
    private var scratch = ByteWriter.unallocated()
    /// The current row of a batch, without dropped columns.
    private var kept = ByteWriter.unallocated()
    private var batch: RowBatch?
    /// The number of rows to read individually before trying the next batch.
    private var rowsUntilBatch: Int
    package private(set) var isFull = false
    /// The work done so far, in cursor steps. Seeks and batches add an estimate.
    package private(set) var stepCount = 0
    /// Whether the page was abandoned because it exceeds the tombstone limit.
    package var hasTooManyTombstones: Bool { request.tombstoneLimit.map { tombstoneCount > $0 } ?? false }

    // The partition that is being written.
    private var fragment: (start: Int, mutation: MutationWriter, token: Token)?
    /// The position of the open partition's key in `bytes`.
    private var keyRange: Range<Int> = 0..<0
    private var ranges: PartitionRanges?
    private var partitionDeletion: Deletion = .none
    /// Whether the range tombstones end with the page. Otherwise those of all requested slices are sent and hashed.
    private var clipsRanges: Bool = false
    /// The clustering key of the row at which a limit was reached. Set only if the partition has range tombstones.
    private var stopClustering: [UInt8]?
    private var hasLiveRow = false
    private var hasLiveStatic = false
    /// The live rows of the page that belong to earlier partitions.
    private var earlierRowCount = 0
    /// The length of the prefix of `hashed` that only identifies the partition.
    private var hashedHeadByteCount = 0

    /// Caps the page size, regardless of the request's limit.
    private static var maximumByteLimit: Int { internalLimit(16 << 20, small: 400) }
    private var byteLimit: Int
    /// Set for a page that a task reads on behalf of a client.
    package var admission: ReplicaAdmission?
    /// The memory that `admission` has counted.
    var countedByteCount: Int = 0
    package var trace: RequestTrace?
    /// Set if each token gets a digest of its own, instead of one for the page.
    var tokenDigests: TokenDigests?
    /// Whether the rows of the open partition are only hashed.
    private var hashesOnly: Bool
    /// The size up to which a row is written whole, although a `Pushdown` does not need all its values.
    private var unprojectedByteLimit: Int

    /// - Parameter batch: used only during calls of `fill`. If nil, the writer allocates its own.
    package init(_ request: PageRequest, batch: RowBatch? = nil) {
        self.request = request
        self.hashesOnly = request.isDigest
        self.unprojectedByteLimit = request.pushdown?.unprojectedByteLimit ?? .max
        self.batch = batch
        self.rowsUntilBatch = batch == nil ? 2 : 0
        self.bytes = ByteWriter(capacity: request.isDigest ? 256 : 4_096)
        self.byteLimit = min(request.byteLimit, PageWriter.maximumByteLimit)
    }

    /// Starts a new page, reusing the buffers.
    package func restart(_ request: PageRequest) {
        self.request = request
        (hashesOnly, unprojectedByteLimit) = (request.isDigest, request.pushdown?.unprojectedByteLimit ?? .max)
        byteLimit = min(request.byteLimit, PageWriter.maximumByteLimit)
        bytes.removeAll(keepingAtMost: RowRead.retainedBufferByteCount)
        hashed.removeAll(keepingAtMost: RowRead.retainedBufferByteCount)
        (unwrittenByteCount, liveRowCount, tombstoneCount, rowsUntilBatch, stepCount) = (0, 0, 0, 0, 0)
        searchedCount = 0
        (digest, omitted, deadSum) = (PageDigest(), ReadPage.OmittedRows(), DeadRowSum())
        (covered, fragment, isFull, hasOmittedRows) = (nil, nil, false, false)
    }

    /// The cursor steps between two yields to other work on the loop: well below 0.1 ms for small rows.
    static var stepsPerYield: Int { internalLimit(128, small: 5) }

    package enum Progress {
        case finished, blocked, pausing
    }

    /// Reads without waiting, until about `stepLimit` steps are used. A batch or a seek can exceed that. It may be
    /// called again, even after it has finished.
    package func fill(from cursor: ReadCursor, stepLimit: Int) throws(StorageError) -> Progress {
        let end: Int = stepCount &+ stepLimit
        while stepCount < end {
            guard !isFull, !hasTooManyTombstones else {
                endPartition()
                return .finished
            }
            stepCount &+= 1
            switch try cursor.step() {
            case .blocked: return .blocked
            case .end:
                endPartition()
                return .finished
            case .partition:
                endPartition()
                if !isFull { try beginPartition(cursor) }
                stepCount &+= request.command.slices.seekStepCount
            case .row:
                try add(cursor.clustering, cursor.row, at: cursor)
                rowsUntilBatch &-= 1
                if rowsUntilBatch < 0, !isFull, remainingPartitionRows > 0 { try addBatch(from: cursor) }
                if remainingPartitionRows <= 0 { cursor.skipPartition() }
            }
        }
        return .pausing
    }

    /// Adds a partition of which a cursor would return only this row.
    func add(_ row: UnsafeRawBufferPointer, at address: RowAddress) throws(StorageError) {
        address.key.withUnsafeBytes { beginPlainFragment(address.token, $0) }
        let clustering: [UInt8] = address.clustering
        try add(clustering.span.bytes.unsafeBytes, row, at: nil)
        extendLifetime(clustering)
        endPartition()
    }

    /// The number of live rows still wanted from the open partition.
    private var remainingPartitionRows: Int { (request.partitionRowLimit ?? .max) &- (liveRowCount &- earlierRowCount) }

    /// Adds a batch of the next rows or partitions that need no merging.
    private func addBatch(from cursor: ReadCursor) throws(StorageError) {
        let batch: RowBatch = self.batch ?? RowBatch()
        self.batch = batch
        let limit: Int = min(request.rowLimit - liveRowCount, request.shares < ServiceLevel.fullShares ? 64 : 256)
        if request.partitionRowLimit != nil {
            try cursor.fillInPartition(batch, limit: min(limit, remainingPartitionRows), now: request.nowSeconds)
        } else if case .one = request.command.partitions {
            try cursor.fillInPartition(batch, limit: limit, now: request.nowSeconds)
        } else {
            try cursor.fill(batch, limit: limit, now: request.nowSeconds)
        }
        rowsUntilBatch = batch.rows.count > 1 ? 0 : 8
        let (arePartitions, droppedCells): (Bool, DroppedCells?) = (batch.arePartitions, cursor.droppedCells)
        let plainCount: Int = arePartitions || droppedCells != nil ? 0 : addPlainRows(batch.rows)
        for row in batch.rows[plainCount...] where !isFull && !hasTooManyTombstones && remainingPartitionRows > 0 {
            let body: UnsafeRawBufferPointer = try droppedCells?.removed(from: row.body, scratch: &kept) ?? row.body
            if body.isEmpty { continue }
            if arePartitions {
                endPartition()
                if isFull { break }
                beginPlainFragment(Token(ofKey: row.key.bytes), row.key)
            }
            try add(row.clustering, body, at: nil)
        }
        stepCount &+= arePartitions ? batch.rows.count : batch.rows.count / 2
    }

    /// Adds the leading rows of the open partition that are hashed and sent as they are stored, and that reach no limit.
    /// Returns their number. It writes what `add` would.
    ///
    /// Hot: most rows of a wide partition take this path.
    private func addPlainRows(_ rows: UnsafeBufferPointer<RowBatch.Row>) -> Int {
        guard var open = fragment, !hasTooManyTombstones else { return 0 }
        let rowLimit: Int = min(rows.count, min(request.rowLimit &- liveRowCount, remainingPartitionRows) &- 1)
        let (sizeLimit, freeByteCount): (Int, Int) = (hashesOnly ? .max : unprojectedByteLimit, freeByteCount)
        var (count, byteCount): (Int, Int) = (0, 0)
        while count < rowLimit, rows[count].bodyByteCount <= sizeLimit, RowPurge.leavesAlive(rows[count].body),
            case let size = 8 &+ rows[count].clusteringByteCount &+ rows[count].bodyByteCount,
            byteCount &+ size < freeByteCount
        {
            (count, byteCount) = (count &+ 1, byteCount &+ size)
        }
        guard count > 0 else { return 0 }
        var room: ReservedBytes = hashed.room(for: byteCount)
        for row in rows[..<count] {
            room.put(UInt32(truncatingIfNeeded: row.clusteringByteCount))
            room.put(row.clusteringStart, count: row.clusteringByteCount)
            room.put(row.bodyStart, count: row.bodyByteCount)
        }
        hashed.take(room)
        if hashesOnly {
            unwrittenByteCount &+= byteCount
        } else {
            // A local writer stays in registers.
            var output: ByteWriter = exchange(&bytes, with: .unallocated())
            for row in rows[..<count] {
                let body: Int = open.mutation.beginRow(clustering: row.clustering.bytes, to: &output)
                output.write(row.body)
                open.mutation.endBody(body, &output)
            }
            bytes = output
            fragment = open
        }
        (hasLiveRow, liveRowCount, stepCount) = (true, liveRowCount &+ count, stepCount &+ byteCount >> 11)
        return count
    }

    package func page() -> ReadPage {
        var page = ReadPage(
            covered: covered, liveRowCount: liveRowCount, tombstoneCount: counts.tombstones, digest: digest,
            fragments: request.isDigest ? [] : bytes.array(), isDigest: request.isDigest)
        page.omitted = omitted
        if !request.isDigest { page.savedByteCount = unwrittenByteCount }
        // A count of zero tells the coordinator that nothing was omitted.
        if hasOmittedRows { page.omitted.tombstoneCount = max(1, omitted.tombstoneCount) }
        return page
    }

    package var counts: (rows: Int, tombstones: Int) { (liveRowCount, tombstoneCount + searchedCount) }

    /// The size of its buffers' contents.
    var heldByteCount: Int { bytes.count + hashed.count }

    /// The size of the rows that it has read.
    package var storedByteCount: Int { bytes.count &+ unwrittenByteCount }

    /// Replicas with a digest for each token need not stop at the same row, so only what they keep counts.
    private var requestedByteLimit: Int {
        min(request.byteLimit, PageWriter.maximumByteLimit) + (tokenDigests == nil ? 0 : unwrittenByteCount)
    }

    var freeByteCount: Int { byteLimit - storedByteCount }

    private var isAtLimit: Bool { liveRowCount >= request.rowLimit || storedByteCount >= byteLimit }

    /// Opens a partition. The returned writer has written only the key.
    private func beginFragment(_ token: Token, _ key: UnsafeRawBufferPointer) -> MutationWriter {
        if let isWithheld = tokenDigests?.begin(token) { (hashesOnly, byteLimit) = (isWithheld, requestedByteLimit) }
        let start: Int = bytes.count
        bytes.write(UInt32(0))
        let mutation = MutationWriter(table: request.table, token: token, key: key.bytes, to: &bytes)
        // The mutation's flags byte follows the key.
        keyRange = (bytes.count - 1 - key.count)..<(bytes.count - 1)
        hashed.write(token.value)
        hashed.write(key)
        hashedHeadByteCount = hashed.count
        (hasLiveRow, hasLiveStatic, earlierRowCount) = (false, false, liveRowCount)
        if ranges != nil { (ranges, stopClustering) = (nil, nil) }
        fragment = (start, mutation, token)
        return mutation
    }

    /// Opens a partition that has only rows.
    private func beginPlainFragment(_ token: Token, _ key: UnsafeRawBufferPointer) {
        var mutation: MutationWriter = beginFragment(token, key)
        mutation.beginRows(&bytes)
        fragment?.mutation = mutation
    }

    private var openKey: [UInt8] { [UInt8](bytes.unsafeBytes[keyRange]) }

    private func beginPartition(_ cursor: ReadCursor) throws(StorageError) {
        var mutation: MutationWriter = beginFragment(cursor.token, cursor.key)
        let deletion: Deletion = cursor.partitionDeletion
        if !deletion.isNone {
            mutation.partitionDeletion(deletion, to: &bytes)
            hash(deletion)
        }
        if !cursor.staticRow.isEmpty {
            let row = unsafe RawSpan(_unsafeBytes: cursor.staticRow)
            let body: Int = mutation.beginStaticRow(&bytes)
            hasLiveStatic = try countTombstones(in: row).isLive
            // A partition without live data may be removed again, and must then leave nothing in `unwrittenByteCount`.
            if hasLiveStatic { try write(cursor.staticRow) } else { bytes.write(row) }
            mutation.endBody(body, &bytes)
            try hashRow(row)
            // Each page of a partition repeats its static row, so a large one would leave no space for rows.
            if fragment?.start == 0 { byteLimit = requestedByteLimit + row.byteCount }
        }
        mutation.beginRows(&bytes)
        (ranges, partitionDeletion, clipsRanges) = (cursor.ranges, deletion, cursor.hasLazyRanges)
        fragment?.mutation = mutation
    }

    /// Adds a row to the page and the digest. Hot: once per row of a read that involves several replicas.
    ///
    /// - Parameter cursor: the cursor positioned on the row; nil for a row from a batch.
    private func add(
        _ clustering: UnsafeRawBufferPointer, _ row: UnsafeRawBufferPointer, at cursor: ReadCursor?
    ) throws(StorageError) {
        var isLive = true
        stepCount &+= row.count >> 11
        if RowPurge.leavesAlive(row) {
            var room: ReservedBytes = hashed.room(for: 4 &+ clustering.count &+ row.count)
            room.put(UInt32(truncatingIfNeeded: clustering.count))
            room.put(clustering)
            room.put(row)
            hashed.take(room)
        } else {
            let tombstones: (count: Int, isLive: Bool) = try countTombstones(in: row.bytes)
            isLive = tombstones.isLive
            if request.omitsDeadRows, !isLive {
                omitted.tombstoneCount += tombstones.count
                return try omitDeadRows(cursor, row.bytes, clustering.bytes)
            }
            try hashRow(row.bytes, clustering: clustering.bytes)
        }
        if hashesOnly, isLive {
            unwrittenByteCount &+= 8 &+ clustering.count &+ row.count
        } else if let body = fragment?.mutation.beginRow(clustering: clustering.bytes, to: &bytes) {
            try write(row)
            fragment?.mutation.endBody(body, &bytes)
        }
        if isLive {
            hasLiveRow = true
            liveRowCount += 1
        }
        if ranges != nil, isAtLimit || remainingPartitionRows <= 0 { stopClustering = [UInt8](clustering) }
        if isAtLimit, let open = fragment {
            covered = ReadMark(token: open.token, key: openKey, clustering: [UInt8](clustering))
            isFull = true
        }
    }

    /// Writes the values of a row that the coordinator needs.
    @inline(__always)
    private func write(_ row: UnsafeRawBufferPointer) throws(StorageError) {
        guard !hashesOnly, row.count > unprojectedByteLimit, let columns = request.pushdown?.columns else {
            return bytes.write(row)
        }
        let start: Int = bytes.count
        do throws(DecodingError) {
            try ColumnProjection.write(row, keeping: columns, nowSeconds: request.nowSeconds, to: &bytes)
        } catch {
            throw .decoding(error)
        }
        unwrittenByteCount &+= row.count &- (bytes.count &- start)
    }

    /// Omits the current row, which is dead, and any following rows known to be dead.
    private func omitDeadRows(_ cursor: ReadCursor?, _ row: RawSpan, _ clustering: RawSpan) throws(StorageError) {
        do throws(DecodingError) {
            hasOmittedRows = true
            defer { if tombstoneCount > 0 { searchedCount += cursor?.takeSearchedCount() ?? 0 } }
            if let cursor, let skippedRows = cursor.skipDeadRows(at: request.nowSeconds, comparison: comparison(cursor))
            {
                deadSum += skippedRows.sum
                addEdges(skippedRows.edges)
                return
            }
            let sum = try DeadRowSum(
                row, clustering: clustering, now: request.nowSeconds, graceStart: request.graceStart,
                scratch: &scratch)
            deadSum += sum
            if sum.isEdge { addEdges([[UInt8](copying: clustering) + [0]]) }
        } catch {
            throw .decoding(error)
        }
    }

    /// Returns the read parameters that the digest of the current partition's dead rows depends on.
    private func comparison(_ cursor: ReadCursor) -> DeadComparison {
        DeadComparison(graceStart: request.graceStart, slices: request.command.slices(of: cursor.token, cursor.key))
    }

    /// The maximum number of boundaries between runs of dead rows that a page reports.
    private static let edgeLimit = 128

    /// Records points at which a partition with many dead rows can be split.
    private func addEdges(_ edges: [[UInt8]]) {
        guard request.isOfOnePartition, !request.isDigest else { return }
        omitted.edges += edges
        guard omitted.edges.count > PageWriter.edgeLimit else { return }
        omitted.edges = omitted.edges.enumerated().filter { $0.offset % 2 == 1 }.map(\.element)
    }

    /// Adds the tombstones of a row to those of the page.
    private func countTombstones(in row: RawSpan) throws(StorageError) -> (count: Int, isLive: Bool) {
        do throws(DecodingError) {
            let found: (count: Int, isLive: Bool) = try RowTombstones.count(
                in: row, now: request.nowSeconds, graceStart: request.graceStart)
            tombstoneCount += found.count
            return found
        } catch {
            throw .decoding(error)
        }
    }

    /// Closes the open partition, and marks the page as full if it has reached a limit.
    func endPartition() {
        guard var open = fragment else { return }
        fragment = nil
        open.mutation.beginRanges(&bytes)
        var rangeTombstoneCount = 0
        var previous: RangeDeletion?
        for range in pageRanges() {
            open.mutation.range(
                start: range.start.span.bytes, end: range.end.span.bytes, range.deletion, to: &bytes)
            guard range.deletion.localSeconds >= request.graceStart else { continue }
            if isReached(range) {
                rangeTombstoneCount += 1
                if range.hasTwoBounds(beside: previous) { searchedCount += 1 }
                previous = range
            }
            hashed.write(range.start)
            hashed.write(range.end)
            hash(range.deletion)
        }
        if ranges != nil { (ranges, stopClustering) = (nil, nil) }
        tombstoneCount += rangeTombstoneCount
        open.mutation.finish(&bytes)
        bytes.overwrite(UInt32(truncatingIfNeeded: bytes.count - open.start - 4), at: open.start)
        let isOmitted: Bool = request.omitsDeadRows && !hasLiveRow && !hasLiveStatic
        let omittedKey: [UInt8]? = isOmitted ? openKey : nil
        if isOmitted {
            bytes.truncate(to: open.start)
            hasOmittedRows = true
            // Tombstones past their grace period are not hashed either. Dead rows were counted when they were omitted.
            if hashed.count > hashedHeadByteCount { omitted.tombstoneCount += max(1, rangeTombstoneCount) }
        }
        if !deadSum.isZero {
            hashed.write(deadSum.low)
            hashed.write(deadSum.high)
            deadSum = DeadRowSum()
        }
        if hasLiveStatic, !hasLiveRow { liveRowCount += 1 }
        foldDigest(of: open.token)
        // The partition was read completely, so the next page starts with the next partition.
        if !isFull, isAtLimit {
            covered = ReadMark(token: open.token, key: omittedKey ?? openKey, clustering: nil)
            isFull = true
        }
    }

    /// The range tombstones that the page has for the open partition.
    private func pageRanges() -> [RangeDeletion] {
        guard var all = ranges?.merged.ranges else { return [] }
        if clipsRanges, let stopClustering {
            all = all.clipped(after: stopClustering, isReversed: request.command.isReversed)
        }
        // Those that the partition deletion shadows are redundant, and not every replica still has them.
        return all.filter { !partitionDeletion.covers($0.deletion.timestamp) }
    }

    /// Whether a range tombstone counts toward the tombstone limit. One beyond the page's last row does not.
    private func isReached(_ range: RangeDeletion) -> Bool {
        let isReversed: Bool = request.command.isReversed
        return stopClustering?.withUnsafeBytes { range.isReached(at: $0, isReversed: isReversed) } ?? true
    }

    private func hashRow(_ row: RawSpan, clustering: RawSpan? = nil) throws(StorageError) {
        do throws(DecodingError) {
            let start: Int = hashed.count
            if let clustering {
                hashed.write(UInt32(truncatingIfNeeded: clustering.byteCount))
                hashed.write(clustering)
            }
            // Hash the purged row: this replica may have compacted away tombstones that another still has, and purging
            // gives equal rows equal bytes.
            let isAnythingLeft: Bool = try RowPurge.purge(
                row, now: request.nowSeconds, graceStart: request.graceStart, purgeableBefore: .max, to: &hashed)
            if !isAnythingLeft { hashed.truncate(to: start) }
        } catch {
            throw .decoding(error)
        }
    }

    private func hash(_ deletion: Deletion) {
        guard deletion.localSeconds >= request.graceStart else { return }
        deletion.write(to: &hashed)
    }

    private func foldDigest(of token: Token) {
        // An empty partition must hash like a missing one.
        guard hashed.count > hashedHeadByteCount else { return hashed.removeAll() }
        // Only partitions with the same token continue each other's digest.
        if tokenDigests != nil { digest = tokenDigests?.digests[token] ?? PageDigest() }
        hashed.write(digest.low)
        hashed.write(digest.high)
        let hash: (low: UInt64, high: UInt64) = Murmur3.hash(hashed.span)
        digest = PageDigest(low: hash.low, high: hash.high)
        tokenDigests?.digests[token] = digest
        hashed.removeAll(keepingAtMost: 1 << 20)
    }
}
