package import CommitLog
import DataModel
package import Environment
import Primitives
package import Tables
import TextAnalysis

/// Writes the index file for one index and one SSTable.
package struct IndexFileWriter {
    /// The memory that entries may use before they are spilled to a temporary file.
    var spillByteCount: Int { min(bufferByteCount, 32 << 20) }

    /// The memory of one build. A flush and a compaction often build at the same time.
    var bufferByteCount: Int { min(max(shard.backgroundByteCount / 2, 4 << 20), 64 << 20) }

    /// The number of rows processed between yields to other tasks on the event loop.
    static let rowsPerYield = 128

    let shard: any IndexingShard
    let table: any IndexedTable
    let index: TableIndex
    let generation: UInt64
    /// Limits the rate at which the SSTable is read. Nil if another operation is waiting for the index.
    let throttle: ByteThrottle?
    /// Whether to fail rather than take the disk space that the writes of clients need.
    private let keepsReserve: Bool

    package init(
        shard: any IndexingShard, table: any IndexedTable, index: TableIndex, generation: UInt64,
        throttle: ByteThrottle? = nil, keepsReserve: Bool = false
    ) {
        self.shard = shard
        self.table = table
        self.index = index
        self.generation = generation
        self.throttle = throttle
        self.keepsReserve = keepsReserve
    }

    var name: String { index.fileName(generation) }

    /// Returns the expiry to store for the entries at a cursor's position.
    func expiry(of cursor: ReadCursor) throws(StorageError) -> IndexExpiry {
        shard.keepsIndexExpiry ? try index.target.expiry(of: cursor) : .never
    }

    /// Writes the in-memory entries of the memtable that was flushed to the SSTable.
    package func write(_ entries: MemtableIndex) async throws(StorageError) -> SSTable {
        try await write(IndexRunCursor(entries.runs, keepsExpiry: shard.keepsIndexExpiry))
    }

    /// Merges the index files of the compacted SSTables.
    package func merge(_ files: [SSTable]) async throws(StorageError) -> SSTable {
        try await write(merging: files.map { $0.makeCursor(ReadCommand(partitions: .all), cache: nil) }, as: name)
    }

    /// Builds the index file by reading the SSTable and sorting its entries.
    package func write(from file: SSTable) async throws(StorageError) -> SSTable {
        try await requireSpace()
        if let analyzers = index.target.analyzers { return try await writeTextIndex(file, analyzers.index) }
        var runs: [SSTable] = []
        do throws(StorageError) {
            let indexFile: SSTable =
                index.target.similarity == nil ? try await sort(file, &runs) : try await list(file, &runs)
            await remove(runs)
            return indexFile
        } catch {
            await remove(runs)
            throw error
        }
    }

    private func sort(_ file: SSTable, _ runs: inout [SSTable]) async throws(StorageError) -> SSTable {
        var sorter = IndexRunSet()
        var work: TermWorkBudget = TermWorkBudget()
        let cursor: ReadCursor = makeCursor(file)
        var pacer = IndexBuildPacer(self, file)
        while true {
            let step: ReadCursor.Step = try cursor.step()
            if step == .end { break }
            if step == .blocked { try await cursor.load() }
            let terms: [[UInt8]] = try index.target.terms(of: cursor, at: step)
            if !terms.isEmpty {
                let rowKey: [UInt8] = index.target.rowKey(of: cursor)
                let expiry: IndexExpiry = try expiry(of: cursor)
                for term in terms { sorter.add(term, rowKey, expiry: expiry) }
            }
            if work.shouldYield(cursor, at: step) { await Task.yield() }
            let yields: Bool = pacer.shouldYield(cursor, at: step)
            if yields { try await pacer.throttleAndYield() }
            // One large collection adds as many entries as many rows do.
            guard yields || terms.count >= IndexFileWriter.rowsPerYield, sorter.byteCount >= spillByteCount else {
                continue
            }
            runs.append(try await write(IndexRunCursor(sorter.all()), as: runName(runs.count)))
            sorter = IndexRunSet()
        }
        if runs.isEmpty { return try await write(IndexRunCursor(sorter.all())) }
        var cursors: [any SourceCursor] = runs.map { $0.makeCursor(ReadCommand(partitions: .all), cache: nil) }
        cursors.append(IndexRunCursor(sorter.all()))
        return try await write(merging: cursors, as: name)
    }

    func makeCursor(_ file: SSTable) -> ReadCursor {
        var command = ReadCommand(partitions: .all)
        command.columns = index.target.column.map { [$0] }
        // An entry depends only on its column's cells, so the merge need not settle whether a row is live.
        let selection: CellSelection? = command.columns.map { CellSelection(wholeColumns: $0) }
        return ReadCursor(sources: [file.makeCursor(command, selecting: selection, cache: nil)], isReversed: false)
    }

    // MARK: Files

    /// The name of a temporary file that holds one sorted run of entries.
    func runName(_ number: Int) -> String { "\(name)-\(number).run" }

    private func remove(_ runs: [SSTable]) async {
        for run in runs {
            await run.close()
            // If this fails, the next start removes the file.
            try? await shard.host.disk.remove(run.path)
        }
    }

    /// Writes and opens a file whose contents `fill` supplies.
    func write(
        as name: String, _ fill: (SSTableWriter) async throws(StorageError) -> Void
    ) async throws(StorageError) -> SSTable {
        var options = SSTableWriter.Options(
            table: table.definition, format: .packed, generation: generation, expectedPartitionCount: 1)
        options.name = name
        options.createdSeconds = shard.host.time.wallSeconds
        let writer: SSTableWriter = try await SSTableWriter.create(
            in: shard.indexFolder, disk: shard.host.disk, options: options)
        do throws(StorageError) {
            try await fill(writer)
            _ = try await writer.finish()
        } catch {
            await writer.abort()
            throw error
        }
        return try await SSTable.open(path: shard.indexFolder + "/" + name, disk: shard.host.disk)
    }

    private func write(_ entries: IndexRunCursor, as name: String? = nil) async throws(StorageError) -> SSTable {
        try await write(as: name ?? self.name) { (writer) throws(StorageError) in
            var rowCount = 0
            var hasPartition: Bool = entries.nextPartition() == .ready
            // An index file is never empty. The empty term sorts first, and may also occur among the entries.
            writer.beginPartition(IndexTerm.empty)
            let none: [UInt8] = IndexedRowKey.none
            try none.span.bytes.withUnsafeBytes { (rowKey) throws(StorageError) in
                try writer.addRow(clustering: rowKey, row: IndexRunCursor.markerOnlyRow)
            }
            if !hasPartition || !entries.key.elementsEqual(IndexTerm.empty) { writer.endPartition() }
            while hasPartition {
                if rowCount > 0 || !entries.key.elementsEqual(IndexTerm.empty) {
                    writer.beginPartition(token: entries.token, key: entries.key, deletion: .none)
                }
                while entries.nextRow() == .ready {
                    rowCount += 1
                    #if PLANTS
                    if InjectedBug.isEnabled(.loseIndexEntries), rowCount % 3 == 2 { continue }
                    #endif
                    try writer.addRow(clustering: entries.clustering, row: entries.row)
                    if rowCount % IndexFileWriter.rowsPerYield == 0 { try await drainAndYield(writer) }
                }
                writer.endPartition()
                hasPartition = entries.nextPartition() == .ready
            }
        }
    }

    private func requireSpace() async throws(StorageError) {
        if keepsReserve { try await shard.requireBuildSpace() }
    }

    /// Drains the writer's buffer if necessary and yields to other tasks on the event loop.
    func drainAndYield(_ writer: SSTableWriter) async throws(StorageError) {
        if shard.isClosed { throw .closed }
        if writer.needsDrain {
            try await requireSpace()
            try await writer.drain()
        }
        await Task.yield()
    }

    func write(merging cursors: [any SourceCursor], as name: String) async throws(StorageError) -> SSTable {
        try await write(as: name) { (writer) throws(StorageError) in
            var merge = IndexMerge(cursors)
            var rowCount = 0
            var isInTerm = false
            while true {
                switch isInTerm ? try merge.nextRow() : try merge.nextTerm() {
                case .blocked: try await merge.load()
                case .end where isInTerm:
                    writer.endPartition()
                    isInTerm = false
                case .end: return
                case .ready where isInTerm:
                    try writer.addRow(clustering: merge.rowKey, row: merge.row)
                    rowCount += 1
                    if rowCount % IndexFileWriter.rowsPerYield == 0 { try await drainAndYield(writer) }
                case .ready:
                    writer.beginPartition(token: merge.token, key: merge.key, deletion: .none)
                    isInTerm = true
                }
            }
        }
    }
}

/// Yields periodically and applies the throttle while an SSTable is read to build an index.
struct IndexBuildPacer {
    private let writer: IndexFileWriter
    private let byteCountPerRow: Int
    private var rowCount = 0
    /// What the cursor has returned since the last yield. It excludes the large values of other columns.
    private var readByteCount: Int = 0

    init(_ writer: IndexFileWriter, _ file: SSTable) {
        self.writer = writer
        self.byteCountPerRow = file.byteCount / max(1, file.statistics.rowCount + file.statistics.partitionCount)
    }

    /// Counts a cursor step and returns whether it is time to yield.
    ///
    /// Hot: once per row.
    mutating func shouldYield(_ cursor: ReadCursor, at step: ReadCursor.Step) -> Bool {
        if step == .blocked { return false }
        readByteCount +=
            step == .row ? cursor.clustering.count + cursor.row.count : cursor.key.count + cursor.staticRow.count
        rowCount += 1
        return rowCount % IndexFileWriter.rowsPerYield == 0
    }

    mutating func throttleAndYield() async throws(StorageError) {
        if writer.shard.isClosed { throw .closed }
        if let throttle = writer.throttle {
            try await throttle.spend(
                min(exchange(&readByteCount, with: 0), byteCountPerRow * IndexFileWriter.rowsPerYield))
        }
        await Task.yield()
    }
}

/// Triggers an early yield for large rows, since the cost of computing terms grows with row size.
struct TermWorkBudget {
    /// Row bytes plus term comparisons. This is a few milliseconds of text analysis.
    static let unitsPerYield: Int = 32_768

    private var unitCount: Int = 0

    /// Counts the work for the cursor's current step and returns whether it is time to yield.
    mutating func shouldYield(_ cursor: ReadCursor, at step: ReadCursor.Step, comparisonCount: Int = 0) -> Bool {
        switch step {
        case .partition: unitCount += cursor.key.count + cursor.staticRow.count + comparisonCount
        case .row: unitCount += cursor.clustering.count + cursor.row.count + comparisonCount
        case .end, .blocked: break
        }
        guard unitCount >= TermWorkBudget.unitsPerYield else { return false }
        unitCount = 0
        return true
    }
}

extension IndexTarget {
    /// Returns the terms of the cursor's current partition or row.
    func terms(of cursor: ReadCursor, at step: ReadCursor.Step) throws(StorageError) -> [[UInt8]] {
        do throws(DecodingError) {
            switch step {
            case .partition:
                return try partitionTerms(
                    key: unsafe RawSpan(_unsafeBytes: cursor.key),
                    staticRow: unsafe RawSpan(_unsafeBytes: cursor.staticRow))
            case .row:
                return try rowTerms(
                    clustering: unsafe RawSpan(_unsafeBytes: cursor.clustering),
                    row: unsafe RawSpan(_unsafeBytes: cursor.row))
            case .end, .blocked: return []
            }
        } catch { throw .decoding(error) }
    }

    /// Returns the vector or text at the cursor's position, or nil if there is none.
    func value(of cursor: ReadCursor, at step: ReadCursor.Step) throws(StorageError) -> UnsafeRawBufferPointer? {
        let row: UnsafeRawBufferPointer
        switch step {
        case .partition where namesPartitions: row = cursor.staticRow
        case .row where !namesPartitions: row = cursor.row
        default: return nil
        }
        do throws(DecodingError) {
            guard let bytes = try value(in: unsafe RawSpan(_unsafeBytes: row)) else { return nil }
            return UnsafeRawBufferPointer(rebasing: row[bytes])
        } catch { throw .decoding(error) }
    }

    /// Returns the encoded row key for the cursor's position.
    func rowKey(of cursor: ReadCursor) -> [UInt8] {
        var writer = ByteWriter(capacity: 64)
        let clustering: UnsafeRawBufferPointer =
            namesPartitions ? UnsafeRawBufferPointer(start: nil, count: 0) : cursor.clustering
        IndexedRowKey.write(cursor.token, cursor.key, clustering, to: &writer)
        return writer.array()
    }
}
