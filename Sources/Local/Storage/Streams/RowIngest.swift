import DataModel
import Environment
import Primitives

/// Writes incoming sorted rows to new SSTables of one shard, which no manifest lists yet.
///
/// `Sendable` is unchecked because it is confined to its shard's event loop. `TableIngest` hops there for each call.
final class RowIngest: @unchecked Sendable {
    private let shard: ShardStore
    private let table: TableStore
    /// The requested token ranges. Rows outside them are rejected.
    let ranges: TokenRanges
    private let expectedPartitionCount: Int
    private let fileByteCountLimit: Int
    private var writer: SSTableWriter?
    private var generation: UInt64 = 0
    private(set) var files: [LiveSSTable] = []
    private(set) var rowCount = 0

    /// The partition being written, and its last row.
    private var partition: (token: Token, key: [UInt8])?
    private var clustering: [UInt8]?
    /// Whether the writer has begun `partition`.
    private var isWritingPartition: Bool = false
    /// The head of `partition` while nothing of it has been written.
    private var emptyHead: RowChunk.Partition?
    /// Whether the previous chunk ended inside `partition`.
    private var isContinued: Bool = false
    /// Whether a new sequence of chunks starts. It may resume `partition`, which the writer therefore keeps open.
    private var mayResume: Bool = false
    /// The last partition in the current SSTable.
    private var last: (token: Token, key: [UInt8])?
    /// The position that the stream has reached.
    private(set) var position: StreamPosition?

    private static let rowsPerYield: Int = 128
    /// Caps the peer's partition count estimate, which sizes the Bloom filter.
    private static let partitionEstimateLimit: Int = 1 << 22

    init(
        _ shard: ShardStore, _ table: TableStore, _ ranges: TokenRanges, expectedPartitionCount: Int,
        fileByteCountLimit: Int
    ) {
        self.shard = shard
        self.table = table
        self.ranges = ranges.clamped(to: shard.tokens)
        self.expectedPartitionCount = max(64, min(expectedPartitionCount, RowIngest.partitionEstimateLimit))
        self.fileByteCountLimit = fileByteCountLimit
    }

    var storedByteCount: Int { files.reduce(writer?.byteCount ?? 0) { $0 + $1.byteCount } }

    /// Writes a chunk.
    ///
    /// - Returns: whether it was the last chunk.
    /// - Throws: `.decoding` if it does not follow the previous chunk. The rows already written must then be discarded.
    func add(_ bytes: [UInt8], omittingRowsSupersededBy own: ShardCapture? = nil) async throws(StorageError) -> Bool {
        var chunk: RowChunk = try decoded { () throws(DecodingError) in try RowChunk(bytes) }
        guard chunk.flags.contains(.continues) == isContinued else {
            throw .decoding(.invalid(offset: 0, what: "a chunk that does not continue the one before"))
        }
        var rowsUntilYield: Int = RowIngest.rowsPerYield
        while true {
            let part: RowChunk.Part = try decoded { () throws(DecodingError) in try chunk.next() }
            switch part {
            case .end:
                isContinued = chunk.flags.contains(.endsInPartition)
                if chunk.flags.contains(.isLast) { mayResume = true }
                return chunk.flags.contains(.isLast)
            case .partition(var head):
                if let own, !head.staticRow.isEmpty,
                    try await own.supersedes(
                        [UInt8](chunk.bytes[head.staticRow]), token: head.token, key: head.key, clustering: nil)
                {
                    head.staticRow = 0..<0
                }
                try await begin(head, chunk.bytes)
            case .row(let clustering, let body):
                if let own, let partition,
                    try await own.supersedes(
                        [UInt8](chunk.bytes[body]), token: partition.token, key: partition.key,
                        clustering: [UInt8](chunk.bytes[clustering]))
                {
                    break
                }
                if let head = emptyHead.take() { try await write(head, chunk.bytes) }
                try add(clustering, body, chunk.bytes)
            case .endOfPartition:
                position = partition.map { StreamPosition(token: $0.token, key: $0.key, clustering: nil) }
            }
            rowsUntilYield -= 1
            if rowsUntilYield == 0 || writer?.needsDrain == true {
                rowsUntilYield = RowIngest.rowsPerYield
                if let writer, writer.needsDrain { try await writer.drain() }
                await Task.yield()
            }
        }
    }

    /// Finishes the current SSTable, so that the next chunk does not have to continue it.
    func interrupt() async throws(StorageError) {
        endPartition()
        isContinued = false
        try await finishFile()
    }

    /// Discards all SSTables written so far.
    func abort() async {
        if let writer {
            self.writer = nil
            await writer.abort()
            await shard.directory.removeUnlisted(generation)
        }
        await shard.directory.closeAndRemove(files)
        files = []
    }

    private func begin(_ head: RowChunk.Partition, _ bytes: [UInt8]) async throws(StorageError) {
        guard ranges.contains(head.token), shard.stripe.contains(head.token) else {
            throw .decoding(.invalid(offset: 0, what: "a partition that was not asked for"))
        }
        defer { mayResume = false }
        if mayResume, partition?.key == head.key { return }
        endPartition()
        if let last {
            let isAfter: Bool =
                head.token == last.token ? ByteOrder.precedes(last.key, head.key) : last.token < head.token
            guard isAfter else { throw .decoding(.invalid(offset: 0, what: "partitions out of order")) }
        }
        partition = (head.token, head.key)
        last = partition
        if head.deletion.isNone, head.staticRow.isEmpty, head.ranges.isEmpty {
            emptyHead = head
        } else {
            try await write(head, bytes)
        }
    }

    private func write(_ head: RowChunk.Partition, _ bytes: [UInt8]) async throws(StorageError) {
        if let writer, writer.byteCount >= fileByteCountLimit || writer.partitionCount >= 2 * expectedPartitionCount {
            try await finishFile()
        }
        let writer: SSTableWriter
        if let current = self.writer {
            writer = current
        } else {
            writer = try await makeWriter()
            self.writer = writer
        }
        head.key.withUnsafeBytes { writer.beginPartition(token: head.token, key: $0, deletion: head.deletion) }
        (last, isWritingPartition) = (partition, true)
        if !head.staticRow.isEmpty {
            try bytes.span.bytes.withUnsafeBytes { (all) throws(StorageError) in
                try writer.setStaticRow(UnsafeRawBufferPointer(rebasing: all[head.staticRow]))
            }
        }
        for range in head.ranges { writer.addRangeDeletion(range) }
    }

    private func add(
        _ clusteringRange: Range<Int>, _ body: Range<Int>, _ bytes: [UInt8]
    ) throws(StorageError) {
        guard let partition, let writer else { throw .closed }
        let current = [UInt8](bytes[clusteringRange])
        if let clustering, !ByteOrder.precedes(clustering, current) {
            throw .decoding(.invalid(offset: clusteringRange.lowerBound, what: "rows out of order"))
        }
        try bytes.span.bytes.withUnsafeBytes { (all) throws(StorageError) in
            try writer.addRow(
                clustering: UnsafeRawBufferPointer(rebasing: all[clusteringRange]),
                row: UnsafeRawBufferPointer(rebasing: all[body]))
        }
        clustering = current
        rowCount += 1
        position = StreamPosition(token: partition.token, key: partition.key, clustering: current)
    }

    private func endPartition() {
        if isWritingPartition { writer?.endPartition() }
        (partition, clustering, emptyHead, isWritingPartition) = (nil, nil, nil, false)
    }

    private func makeWriter() async throws(StorageError) -> SSTableWriter {
        try await shard.directory.ensureManifest()
        generation = shard.directory.allocateGeneration()
        let options = SSTableWriter.Options(
            table: table.definition, format: shard.directory.sstableFormat, stripe: shard.stripe,
            generation: generation,
            expectedPartitionCount: expectedPartitionCount, createdSeconds: shard.host.time.wallSeconds)
        last = nil
        return try await SSTableWriter.create(in: shard.directory.folder, disk: shard.host.disk, options: options)
    }

    private func finishFile() async throws(StorageError) {
        last = nil
        guard let writer else { return }
        let description: SSTableDescription? = try await writer.finish()
        self.writer = nil
        guard let description else { return }
        files.append(try await shard.directory.open(description))
    }

    private func decoded<Value>(_ body: () throws(DecodingError) -> Value) throws(StorageError) -> Value {
        do throws(DecodingError) {
            return try body()
        } catch { throw .decoding(error) }
    }
}
