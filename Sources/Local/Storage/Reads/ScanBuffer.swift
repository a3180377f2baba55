package import DataModel
import Environment
import Primitives

/// A copy of one shard's rows in a token range, which another thread merges with those of the other shards.
///
/// A partition that is large, or has many dead rows, is only noted. Its reader goes to the shard instead.
///
/// `Sendable` is unchecked because one shard fills it, and it is only read afterward. Hot: once per scanned row.
package final class ScanBuffer: @unchecked Sendable {
    /// Returns how many leading rows the reader would reject.
    package typealias Prefilter = @Sendable (UnsafeBufferPointer<RowBatch.Row>) -> Int

    package struct Limits: Sendable {
        /// The buffer ends with the partition that reaches one of these.
        package var rowCount: Int
        package var byteCount: Int
        /// A partition with more rows is left on the shard.
        package var partitionRowCount: Int
        /// The reader skips the rest of a partition after this many live rows.
        package var liveRowCount: Int

        package init(rowCount: Int, byteCount: Int, partitionRowCount: Int, liveRowCount: Int) {
            (self.rowCount, self.byteCount) = (rowCount, byteCount)
            (self.partitionRowCount, self.liveRowCount) = (partitionRowCount, liveRowCount)
        }
    }

    private(set) var droppedCells: DroppedCells?

    /// Its key, clustering key and body follow each other in `bytes`.
    struct Entry {
        enum Kind: UInt8 {
            /// A partition with one live row and nothing else.
            case single
            /// The start of another partition. The body is its static row.
            case head
            case row
        }

        let ordinal: UInt64
        let offset: Int
        let keyByteCount: Int32
        let clusteringByteCount: Int32
        let bodyByteCount: Int32
        let kind: Kind
    }

    private static var deadRowLimit: Int { internalLimit(32, small: 1) }
    private static var partitionByteLimit: Int { internalLimit(256 << 10, small: 200) }

    private(set) var bytes: ByteWriter
    private(set) var entries: [Entry] = []
    /// The tombstones of partitions, by the indexes of their heads.
    private(set) var deletions: [Int: (partition: Deletion, ranges: [RangeDeletion])] = [:]
    /// The tokens whose partitions were left on the shard, ascending.
    package private(set) var deferred: [Token] = []
    /// The first token that was not read, if a limit ended the buffer.
    package private(set) var end: Token?
    /// The rows that were copied, and how many of them are not plainly live.
    package private(set) var rowCount: Int = 0
    package private(set) var deadRowCount: Int = 0

    private let limits: Limits
    private let now: Int64
    /// The state of the open partition.
    private var open: (ordinal: UInt64, entryCount: Int, byteCount: Int, liveCount: Int, deadCount: Int) = (
        0, 0, 0, 0, 0
    )

    package init(_ limits: Limits, nowSeconds: Int64, expectedRowCount: Int, expectedByteCount: Int) {
        (self.limits, self.now) = (limits, nowSeconds)
        self.bytes = ByteWriter(capacity: max(64, expectedByteCount))
        entries.reserveCapacity(expectedRowCount)
    }

    package var byteCount: Int { bytes.count }

    private var isFull: Bool { entries.count >= limits.rowCount || bytes.count >= limits.byteCount }

    /// Reads a cursor of the caller's shard.
    ///
    /// - Parameter check: called whenever other work has run. It throws to stop.
    package func fill(
        from cursor: ReadCursor, rejecting prefilter: Prefilter?, permit: ReadPermit? = nil, check: () throws -> Void
    ) async throws {
        droppedCells = cursor.droppedCells
        let batch: RowBatch = RowBatch()
        batch.ordinals = UnsafeMutablePointer<UInt64>.allocate(capacity: RowBatch.capacity)
        while true {
            let start: UInt64 = permit?.beginSlice() ?? 0
            let isFinished: Bool = try advance(cursor, batch, prefilter, isBrief: permit?.hasLowPriority == true)
            await permit?.pace(since: start, needsDisk: cursor.needsDisk)
            if isFinished { return }
            try await cursor.load(permit)
            try check()
        }
    }

    /// Returns false if the cursor must load a block or yield.
    private func advance(_ cursor: ReadCursor, _ batch: RowBatch, _ prefilter: Prefilter?, isBrief: Bool)
        throws(StorageError) -> Bool
    {
        var (stepCount, stepsUntilBatch): (Int, Int) = (0, 1)
        while stepCount < (isBrief ? 12 : 256) {
            stepCount &+= 1
            if stepsUntilBatch <= 0, !isFull {
                try cursor.fill(batch, limit: limits.liveRowCount == .max && !isBrief ? .max : 32, now: now)
                add(batch, prefilter)
                if !batch.arePartitions, batch.count > 0 { checkPartition(cursor) }
                stepCount &+= batch.count / 16
                if batch.count > 1 { continue }
                stepsUntilBatch = 2
            }
            stepsUntilBatch &-= 1
            switch try cursor.step() {
            case .blocked: return false
            case .end: return true
            case .partition: guard enterPartition(cursor) else { return true }
            case .row where cursor.row.count > ScanBuffer.partitionByteLimit: deferPartition(cursor)
            case .row:
                if RowBatch.admits(cursor.row, at: now) {
                    countLive(cursor.row)
                } else {
                    (open.deadCount, deadRowCount) = (open.deadCount + 1, deadRowCount + 1)
                }
                append(
                    .row, open.ordinal, key: UnsafeRawBufferPointer(start: nil, count: 0), cursor.clustering, cursor.row
                )
                checkPartition(cursor)
            }
        }
        return false
    }

    /// Returns false if the buffer ends before the partition.
    private func enterPartition(_ cursor: ReadCursor) -> Bool {
        let ordinal: UInt64 = cursor.token.ordinal
        if deferred.last == cursor.token {
            cursor.skipPartition()
            return true
        }
        if isFull || deferred.count >= limits.rowCount, entries.last?.ordinal != ordinal {
            end = cursor.token
            return false
        }
        open = (ordinal, entries.count, bytes.count, 0, 0)
        if !cursor.partitionDeletion.isNone || cursor.ranges != nil {
            deletions[entries.count] = (cursor.partitionDeletion, cursor.rangeDeletions)
        }
        append(.head, ordinal, key: cursor.key, UnsafeRawBufferPointer(start: nil, count: 0), cursor.staticRow)
        return true
    }

    private func checkPartition(_ cursor: ReadCursor) {
        if open.liveCount >= limits.liveRowCount { return cursor.skipPartition() }
        guard
            entries.count - open.entryCount > limits.partitionRowCount || open.deadCount > ScanBuffer.deadRowLimit
                || bytes.count - open.byteCount > ScanBuffer.partitionByteLimit
        else { return }
        deferPartition(cursor)
    }

    private func deferPartition(_ cursor: ReadCursor) {
        while let last = entries.last, last.ordinal == open.ordinal {
            entries.removeLast()
            bytes.truncate(to: last.offset)
            if last.kind == .head { deletions[entries.count] = nil } else { rowCount -= 1 }
        }
        deadRowCount -= open.deadCount
        deferred.append(Token(ordinal: open.ordinal))
        cursor.skipPartition()
    }

    private func add(_ batch: RowBatch, _ prefilter: Prefilter?) {
        let (rows, arePartitions): (UnsafeBufferPointer<RowBatch.Row>, Bool) = (batch.rows, batch.arePartitions)

        guard let ordinals = batch.ordinals else { return }

        var index: Int = 0
        while index < rows.count {
            if let prefilter { index &+= prefilter(UnsafeBufferPointer(rebasing: rows[index...])) }
            guard index < rows.count else { return }
            let end: Int = prefilter == nil ? rows.count : index &+ 1
            let count: Int = addSmall(
                UnsafeBufferPointer(rebasing: rows[index..<end]), arePartitions ? ordinals + index : nil)
            index &+= count
            if count > 0 { continue }
            let row: RowBatch.Row = rows[index]
            if !arePartitions {
                // The caller then defers the partition.
                if bytes.count &- open.byteCount > ScanBuffer.partitionByteLimit { return }
                countLive(row.body)
                append(.row, open.ordinal, key: UnsafeRawBufferPointer(start: nil, count: 0), row.clustering, row.body)
            } else if deferred.last?.ordinal == ordinals[index] {
                // Another key has the same token, and the reader gets both from the shard.
            } else if row.bodyByteCount > ScanBuffer.partitionByteLimit, entries.last?.ordinal != ordinals[index] {
                deferred.append(Token(ordinal: ordinals[index]))
            } else {
                append(.single, ordinals[index], key: row.key, row.clustering, row.body)
            }
            index &+= 1
        }
    }

    /// Adds the leading rows that cannot lead to a deferral, and returns their number.
    ///
    /// - Parameter ordinals: nil for rows of the open partition.
    private func addSmall(_ rows: UnsafeBufferPointer<RowBatch.Row>, _ ordinals: UnsafeMutablePointer<UInt64>?) -> Int {
        if let ordinals, deferred.last?.ordinal == ordinals[0] { return 0 }
        let limit: Int = ScanBuffer.partitionByteLimit &- (ordinals == nil ? bytes.count &- open.byteCount : 0)
        var (count, byteCount): (Int, Int) = (0, 0)
        for row in rows {
            let size: Int = row.keyByteCount &+ row.clusteringByteCount &+ row.bodyByteCount
            if byteCount &+ size > limit { break }
            (count, byteCount) = (count &+ 1, byteCount &+ size)
        }
        var (offset, liveCount, list): (Int, Int, [Entry]) = (bytes.count, 0, exchange(&entries, with: []))
        let ordinal: UInt64 = open.ordinal
        var room: ReservedBytes = bytes.room(for: byteCount)
        for index in 0..<count {
            let row: RowBatch.Row = rows[index]
            list.append(
                Entry(
                    ordinal: ordinals?[index] ?? ordinal, offset: offset,
                    keyByteCount: Int32(truncatingIfNeeded: row.keyByteCount),
                    clusteringByteCount: Int32(truncatingIfNeeded: row.clusteringByteCount),
                    bodyByteCount: Int32(truncatingIfNeeded: row.bodyByteCount),
                    kind: ordinals == nil ? .row : .single))
            room.put(row.key)
            room.put(row.clustering)
            room.put(row.body)
            offset &+= row.keyByteCount &+ row.clusteringByteCount &+ row.bodyByteCount
            if RowFlags(rawValue: row.body[0]).contains(.marker) { liveCount &+= 1 }
        }
        bytes.take(room)
        entries = list
        rowCount &+= count
        open.liveCount &+= liveCount
        return count
    }

    /// Only a row marker makes a row live for every reader, whichever columns were dropped.
    @inline(__always)
    private func countLive(_ body: UnsafeRawBufferPointer) {
        if RowFlags(rawValue: body[0]).contains(.marker) { open.liveCount &+= 1 }
    }

    @inline(__always)
    private func append(
        _ kind: Entry.Kind, _ ordinal: UInt64, key: UnsafeRawBufferPointer, _ clustering: UnsafeRawBufferPointer,
        _ body: UnsafeRawBufferPointer
    ) {
        entries.append(
            Entry(
                ordinal: ordinal, offset: bytes.count, keyByteCount: Int32(truncatingIfNeeded: key.count),
                clusteringByteCount: Int32(truncatingIfNeeded: clustering.count),
                bodyByteCount: Int32(truncatingIfNeeded: body.count), kind: kind))
        if kind != .head { rowCount &+= 1 }
        var room: ReservedBytes = bytes.room(for: key.count &+ clustering.count &+ body.count)
        room.put(key)
        room.put(clustering)
        room.put(body)
        bytes.take(room)
    }
}

/// How much data a table would have on a node that held the whole ring. The shards are alike, so one can tell.
package struct TableDensity: Sendable {
    package var rowCount: Double = 0
    package var partitionCount: Double = 0
    package var byteCount: Double = 0

    package init(_ table: TableStore) {
        let factor: Double = Double(table.shard.slices.count) / max(0x1p-20, table.rangeState.needed.share)
        for memtable in table.memtables {
            add(
                memtable.statistics.rowCount, memtable.statistics.partitionCount,
                min(memtable.byteCount, memtable.statistics.rowCount << 14), factor)
        }
        for file in table.sstables.lazy.map(\.table) {
            add(
                file.statistics.rowCount, file.statistics.partitionCount, file.statistics.rawByteCount,
                factor * (file.restriction?.share ?? 1))
        }
    }

    private mutating func add(_ rows: Int, _ partitions: Int, _ bytes: Int, _ factor: Double) {
        rowCount += Double(max(rows, partitions)) * factor
        partitionCount += Double(partitions) * factor
        byteCount += Double(bytes) * factor
    }
}
