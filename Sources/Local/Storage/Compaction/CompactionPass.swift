package import DataModel
package import Environment
internal import Primitives

/// The parameters of a compaction: what to write, where and how.
package struct CompactionJob {
    package var purge: CompactionPurge
    /// The output directory.
    package var directory: String
    package var disk: any Disk
    package var time: any TimeSource
    /// Nil if unthrottled.
    package var throttle: ByteThrottle?
    /// The last token of each output piece, ascending. Each piece becomes an SSTable. Tokens after the last boundary
    /// belong to the last piece.
    package var pieceEnds: [Token] = [.maximum]
    /// The tombstones of other SSTables, which remove data from the inputs.
    var shadowing: TombstoneCache.Sources = TombstoneCache.Sources()
    /// Is charged with the written bytes.
    var reservation: DiskReservation?
    /// Returns the options of the next SSTable. The pass sets its partition count, commit log position and dates.
    package var makeOptions: () -> SSTableWriter.Options

    package init(
        purge: CompactionPurge, directory: String, disk: any Disk, time: any TimeSource,
        throttle: ByteThrottle? = nil, makeOptions: @escaping () -> SSTableWriter.Options
    ) {
        self.purge = purge
        self.directory = directory
        self.disk = disk
        self.time = time
        self.throttle = throttle
        self.makeOptions = makeOptions
    }
}

/// A finished piece of a compaction. The inputs are no longer needed up to `end`.
package struct CompactionPart: Sendable {
    /// Nil if the piece was empty after purging.
    package var output: SSTableDescription?
    package var end: Token
    package var isLast: Bool
}

/// One pass over the inputs of a compaction, piece by piece. Confined to the shard's event loop.
package final class CompactionPass {
    private let run: CompactionRun
    private let job: CompactionJob
    private let merge: CompactionMerge
    private let logPosition: UInt64
    private let repairedAtSeconds: Int64
    private var timeSlice: CompactionTimeSlice
    private var pieceIndex = 0
    /// Whether the merge is positioned on a partition that has not been written yet.
    private var isOnPartition = false
    private var isFinished = false
    /// The total size of the finished SSTables.
    private var finishedByteCount = 0
    private var rowsUntilYield: Int = CompactionTimeSlice.rowCount
    package private(set) var rowCount = 0
    package private(set) var partitionCount = 0

    init(_ run: CompactionRun, _ inputs: [SSTable], _ job: CompactionJob) {
        self.run = run
        self.job = job
        self.timeSlice = CompactionTimeSlice(time: job.time, throttle: job.throttle)
        self.logPosition = inputs.map(\.statistics.logPosition).max() ?? 0
        self.repairedAtSeconds = inputs.map(\.statistics.repairedAtSeconds).min() ?? 0
        let cursors: [any SourceCursor] = inputs.map {
            $0.makeCursor(ReadCommand(partitions: .all), cache: nil, avoiding: run.avoided)
        }
        let rows = ReadCommand(partitions: .all, slices: CompactionPass.slices(covering: inputs))
        // The statistics of a salvaged SSTable may be incomplete.
        let firstTokens: [Token] = inputs.map {
            $0.toleratedCorruption == nil ? $0.tokens?.lowerBound ?? .minimum : .minimum
        }
        self.merge = CompactionMerge(
            cursors, firstTokens: firstTokens, shadowing: job.shadowing.files.map { $0.makeTombstoneCursor(rows) },
            purge: job.purge)
        guard case let copies = job.shadowing.copies, !copies.isEmpty else { return }
        merge.findTombstones = { (token: Token, key: UnsafeRawBufferPointer) in
            copies.filter { $0.find(token, key) != nil }.map {
                $0.makeCursor(ReadCommand(partitions: .one(token: token, key: [UInt8](key)), slices: rows.slices))
            }
        }
    }

    private static func slices(covering inputs: [SSTable]) -> [ClusteringSlice] {
        guard let start = inputs.map(\.statistics.minClustering).min(by: ByteOrder.precedes),
            let last = inputs.map(\.statistics.maxClustering).max(by: ByteOrder.precedes),
            !ByteOrder.precedes(last, start)
        else { return [] }
        return [ClusteringSlice(start: start, end: ClusteringSlice.row(last).end)]
    }

    /// The number of rows that were purged entirely.
    package var droppedRowCount: Int { merge.droppedRowCount }
    /// A histogram: element `n` counts the partitions that were in `n + 1` inputs.
    package var partitionsByInputCount: [Int] { merge.partitionsBySourceCount }

    /// The end of the piece that the next call to `next` writes.
    var nextPieceEnd: Token { job.pieceEnds.dropLast().first { $0 >= merge.token } ?? .maximum }

    /// Writes the next nonempty piece. Returns nil after the last one. A failed call leaves no partial file.
    package func next() async throws(StorageError) -> CompactionPart? {
        if isFinished { return nil }
        var writer: SSTableWriter?
        do throws(StorageError) {
            while true {
                if !isOnPartition, try await !findPartition() {
                    isFinished = true
                    return CompactionPart(output: try await finish(writer), end: .maximum, isLast: true)
                }
                let end: Token = pieceIndex < job.pieceEnds.count - 1 ? job.pieceEnds[pieceIndex] : .maximum
                if merge.token > end {
                    pieceIndex += 1
                    guard let full = writer else { continue }
                    #if PLANTS
                    if InjectedBug.isEnabled(.forgetRestOfMerge) {
                        isFinished = true
                        return CompactionPart(output: try await finish(full), end: .maximum, isLast: true)
                    }
                    #endif
                    return CompactionPart(output: try await finish(full), end: end, isLast: false)
                }
                if writer == nil { writer = try await makeWriter() }
                if let writer { try await copyPartition(to: writer) }
                isOnPartition = false
            }
        } catch {
            if let writer { await writer.abort() }
            throw error
        }
    }

    private func findPartition() async throws(StorageError) -> Bool {
        while true {
            switch try merge.nextPartition() {
            case .end: return false
            case .blocked: try await merge.load()
            case .ready:
                isOnPartition = true
                return true
            }
        }
    }

    private func makeWriter() async throws(StorageError) -> SSTableWriter {
        var options: SSTableWriter.Options = job.makeOptions()
        // Tokens are spread evenly.
        options.expectedPartitionCount = run.estimatedPartitionCount / job.pieceEnds.count + 1
        options.logPosition = logPosition
        options.createdSeconds = job.purge.nowSeconds
        options.repairedAtSeconds = repairedAtSeconds
        return try await SSTableWriter.create(in: job.directory, disk: job.disk, options: options)
    }

    private func finish(_ writer: SSTableWriter?) async throws(StorageError) -> SSTableDescription? {
        guard let writer else { return nil }
        partitionCount += writer.partitionCount
        let output: SSTableDescription? = try await writer.finish()
        finishedByteCount += output?.byteCount ?? 0
        run.note(writtenByteCount: finishedByteCount)
        return output
    }

    private func copyPartition(to writer: SSTableWriter) async throws(StorageError) {
        var isOpen = false
        if merge.hasHead {
            try open(writer)
            isOpen = true
        }
        rows: while true {
            switch try merge.nextRow() {
            case .end: break rows
            case .blocked:
                try await merge.load()
                continue
            case .ready: break
            }
            if !isOpen {
                try open(writer)
                isOpen = true
            }
            try writer.addRow(clustering: merge.clustering, row: merge.row)
            rowCount += 1
            rowsUntilYield -= 1
            if rowsUntilYield <= 0 || writer.needsDrain { try await yieldAndThrottle(writer) }
        }
        if isOpen { writer.endPartition() }
        rowsUntilYield -= 4
        if rowsUntilYield <= 0 { try await yieldAndThrottle(writer) }
    }

    private func open(_ writer: SSTableWriter) throws(StorageError) {
        writer.beginPartition(token: merge.token, key: merge.key, deletion: merge.partitionDeletion)
        let staticRow: [UInt8] = merge.staticRow
        if !staticRow.isEmpty {
            try staticRow.span.bytes.withUnsafeBytes { (row) throws(StorageError) in
                try writer.setStaticRow(row)
            }
        }
        for range in merge.ranges { writer.addRangeDeletion(range) }
    }

    /// Drains the writer, yields the event loop, and applies the throughput limit.
    private func yieldAndThrottle(_ writer: SSTableWriter) async throws(StorageError) {
        rowsUntilYield = CompactionTimeSlice.rowCount
        if run.isCancelled || Task.isCancelled { throw .cancelled }
        if writer.needsDrain { try await writer.drain() }
        let written: Int = finishedByteCount + writer.byteCount
        job.reservation?.consume(written - run.doneByteCount)
        run.note(writtenByteCount: written)
        try await timeSlice.end(writtenByteCount: written)
    }
}

/// Tracks when a compaction last yielded its event loop, and how many bytes it has charged to the throttle.
struct CompactionTimeSlice {
    /// The number of rows between checks of the clock and of cancellation.
    static let rowCount = 128
    /// How long a compaction may run before it yields.
    private static let nanoseconds: UInt64 = 30_000

    private let time: any TimeSource
    private let throttle: ByteThrottle?
    private var startNanoseconds: UInt64
    private var throttledByteCount = 0

    init(time: any TimeSource, throttle: ByteThrottle?) {
        self.time = time
        self.throttle = throttle
        self.startNanoseconds = time.monotonicNanoseconds
    }

    mutating func end(writtenByteCount: Int) async throws(StorageError) {
        let spent: Int = writtenByteCount - throttledByteCount
        throttledByteCount = writtenByteCount
        if let throttle { try await throttle.spend(spent) }
        let now: UInt64 = time.monotonicNanoseconds
        // A simulated clock does not advance while code runs, so also yield when no time has passed.
        guard now &- startNanoseconds >= CompactionTimeSlice.nanoseconds || now == startNanoseconds else { return }
        await Task.yield()
        startNanoseconds = time.monotonicNanoseconds
    }
}
