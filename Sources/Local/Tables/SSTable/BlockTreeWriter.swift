internal import DataModel
package import Primitives

/// The output stream that all trees of an SSTable share. Blocks are appended in the order in which they fill up.
package final class BlockOutput {
    /// Bytes not yet written to disk.
    package var pending = ByteWriter(capacity: 64 * 1_024)
    /// The file offset of `pending`.
    private(set) var pendingOffset = 0
    private let compressor: BlockCompressor
    private let dataCompressor: BlockCompressor
    private let plain = BlockCompressor(.none)
    /// Nil if no compression dictionary is to be trained.
    private var training: DictionaryTraining?
    /// The trained dictionary, used for all data blocks after training.
    private var dictionary: [UInt8]?

    package init(_ compression: BlockCompression, minimumRatio: Double, training: DictionaryTraining?) {
        self.compressor = BlockCompressor(compression, minimumRatio: minimumRatio)
        self.dataCompressor = BlockCompressor(compression, minimumRatio: minimumRatio)
        self.training = training
    }

    package var offset: Int { pendingOffset + pending.count }

    func appendData(_ raw: UnsafeRawBufferPointer, isPacked: Bool) -> BlockLocation {
        if training?.isFinished == false, let trained = training?.add(raw), dataCompressor.begin(with: trained) {
            dictionary = trained
        }
        return BlockEnvelope.append(raw, at: offset, isPacked: isPacked, compressor: dataCompressor, to: &pending)
    }

    /// Appends the dictionary, if one was trained.
    func appendDictionary() -> BlockLocation? {
        dictionary.map { $0.withUnsafeBytes { append($0) } }
    }

    /// Appends an index block. It does not use the dictionary, which is trained on rows.
    package func append(_ raw: UnsafeRawBufferPointer) -> BlockLocation {
        BlockEnvelope.append(raw, at: offset, compressor: compressor, to: &pending)
    }

    /// Appends a verified part of another file, with the checksum for its new offset.
    func appendStored(_ stored: UnsafeRawBufferPointer) -> BlockLocation {
        let location: BlockLocation = BlockLocation(offset: offset, storedByteCount: stored.count)
        let checked: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: stored.dropLast(4))
        pending.write(checked)
        pending.write(BlockEnvelope.checksum(of: checked, at: location.offset))
        return location
    }

    /// Appends an uncompressed block.
    package func appendPlain(_ raw: UnsafeRawBufferPointer) -> BlockLocation {
        BlockEnvelope.append(raw, at: offset, compressor: plain, to: &pending)
    }

    /// Removes and returns the pending bytes, with their file offset.
    package func removePending() -> (bytes: [UInt8], offset: Int) {
        let removed: (bytes: [UInt8], offset: Int) = (pending.array(), pendingOffset)
        pendingOffset += pending.count
        pending.removeAll(keepingAtMost: 1 << 20)
        return removed
    }
}

/// Writes one sorted tree of an SSTable: data blocks, index blocks above them, and a root.
///
///     data block ─▶ index block: separator of each data block ─▶ … ─▶ root: separator of each block below it
///
/// Memory use is one block per level. The first format has at most two index levels and an unbounded root. Later
/// formats keep the root small because it stays in memory, and read the levels below it through the block cache.
package final class BlockTreeWriter {
    private static let indexByteCountLimit: Int = 16 * 1_024
    /// The root stays in memory while its SSTable is open.
    private static let rootByteCountLimit: Int = 2 * 1_024

    private let output: BlockOutput
    private let format: SSTableFormat
    private let blockByteCount: Int
    /// The size at which a block ends between two rows.
    private var rowsByteCount: Int
    /// The size of the chunks that belong to the block being filled.
    private var chunksByteCount: Int = 0
    /// The size on disk at which a block of small partitions should end, or nil to fill every block.
    private let storedByteTarget: Int?
    /// The size at which a block ends between two partitions.
    private var partitionsByteCount: Int
    /// The size at which an index block is finished.
    private let indexByteCount: Int
    private let data: any SegmentBuilder
    /// The index levels from the bottom up. The last becomes the root.
    private var levels = [IndexBuilder()]
    /// The separator of the data block being filled.
    private var separator = Separator()
    /// The token of the last partition; nil before the first.
    private var lastOrdinal: UInt64?
    private var ordinal: UInt64 = 0
    private var key: [UInt8] = []
    private var deletion: Deletion = .none
    private var flags: SegmentFlags = []
    /// The total in-memory size of all data blocks.
    private(set) var rawByteCount = 0
    private(set) var blockCount = 0

    /// - Parameter hasRows: whether the bodies are rows rather than range tombstones.
    package init(
        output: BlockOutput, format: SSTableFormat, blockByteCount: Int, storedByteTarget: Int? = nil, hasRows: Bool
    ) {
        self.storedByteTarget = storedByteTarget
        self.partitionsByteCount = blockByteCount
        self.rowsByteCount = blockByteCount
        self.output = output
        self.format = format
        self.blockByteCount = blockByteCount
        self.indexByteCount =
            format == .first ? blockByteCount : min(blockByteCount, BlockTreeWriter.indexByteCountLimit)
        self.data = format == .first ? BlockBuilder() : PackedBlockBuilder(hasRows: hasRows)
    }

    package var isEmpty: Bool { lastOrdinal == nil }
    package var begunBlockCount: Int { blockCount + (data.isEmpty ? 0 : 1) }

    func beginPartition(
        _ ordinal: UInt64, _ key: [UInt8], flags: SegmentFlags, deletion: Deletion, staticRow: UnsafeRawBufferPointer
    ) {
        if data.byteCount >= partitionsByteCount { finishDataBlock(continues: false) }
        let isTokenNew: Bool = lastOrdinal != ordinal
        self.ordinal = ordinal
        self.key = key
        self.flags = flags
        self.deletion = deletion
        lastOrdinal = ordinal
        if data.isEmpty { separator = Separator(ordinal: ordinal, key: isTokenNew ? [] : key, clustering: []) }
        key.withUnsafeBytes {
            data.beginSegment(ordinal, $0, flags: flags, deletion: deletion, staticRow: staticRow)
        }
    }

    /// Starts a partition with its first row, so that no segment is empty.
    func beginPartition(
        _ ordinal: UInt64, _ key: [UInt8], firstRow clustering: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer
    ) {
        beginPartition(
            ordinal, key, flags: [], deletion: .none, staticRow: UnsafeRawBufferPointer(start: nil, count: 0))
        data.addRow(clustering, body)
    }

    /// Counts the chunks of the row that was just added. A block ends once it stands for a megabyte of them, because
    /// size estimates and samples go by the offsets of blocks.
    func countChunks(byteCount: Int) {
        chunksByteCount += byteCount
        if chunksByteCount >= 1 << 20 { (rowsByteCount, partitionsByteCount) = (0, 0) }
    }

    /// Ends the current block before the next row if that is larger than a block, so that small rows are read without it.
    func prepareForRow(byteCount: Int) {
        if byteCount > 2 * blockByteCount, !data.isEmpty { (rowsByteCount, partitionsByteCount) = (0, 0) }
    }

    func addRow(_ clustering: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer) {
        if data.byteCount >= rowsByteCount {
            finishDataBlock(continues: true)
            separator = Separator(ordinal: ordinal, key: key, clustering: [UInt8](clustering))
            key.withUnsafeBytes {
                data.beginSegment(
                    ordinal, $0, flags: flags.union(.continuesBefore), deletion: deletion,
                    staticRow: UnsafeRawBufferPointer(start: nil, count: 0))
            }
        }
        data.addRow(clustering, body)
    }

    func endPartition() {
        data.endSegment(continuesAfter: false)
    }

    /// Adds a verified data block of another SSTable without decoding it.
    package func copy(_ stored: UnsafeRawBufferPointer, _ separator: Separator) {
        if !data.isEmpty { finishDataBlock(continues: false) }
        lastOrdinal = separator.ordinal
        blockCount += 1
        add(separator, output.appendStored(stored), to: 0)
    }

    /// Adds a segment of another SSTable. The other segments of its partition must be added or copied too.
    ///
    /// - Parameter leading: the separator of the segment's block, if the segment is its first.
    package func copy(_ segment: BlockSegment, _ ordinal: UInt64, leading: Separator?) {
        if data.byteCount >= blockByteCount { finishDataBlock(continues: false) }
        if data.isEmpty {
            separator = leading ?? Separator(ordinal: ordinal, key: lastOrdinal == ordinal ? [UInt8](segment.key) : [])
        }
        lastOrdinal = ordinal
        data.beginSegment(
            ordinal, segment.key, flags: segment.flags.subtracting([.continuesAfter, .deletion, .staticRow]),
            deletion: segment.deletion, staticRow: segment.staticRow)
        var rows: SegmentRows = SegmentRows()
        rows.begin(segment)
        while rows.next() { data.addRow(rows.clustering, rows.body) }
        if segment.flags.contains(.continuesAfter) { finishDataBlock(continues: true) } else { endPartition() }
    }

    /// Writes the remaining blocks. Returns the root's location and the number of index levels, including the root.
    package func finish() -> (root: BlockLocation, height: UInt8) {
        if !data.isEmpty { finishDataBlock(continues: false) }
        var level = 0
        while level < levels.count - 1 {
            if !levels[level].isEmpty { finishIndexBlock(level) }
            level += 1
        }
        let isTooLarge: Bool = format != .first && levels[level].byteCount > BlockTreeWriter.rootByteCountLimit
        if isTooLarge, levels.count < Int(BlockIndexCursor.heightLimit) {
            finishIndexBlock(level)
            level += 1
        }
        return (levels[level].finish(into: output), UInt8(truncatingIfNeeded: levels.count))
    }

    private func finishDataBlock(continues: Bool) {
        data.endSegment(continuesAfter: continues)
        // A packed block's in-memory size is already known. Other blocks are stored in their in-memory layout.
        let memoryByteCount: Int = data.byteCount
        let location: BlockLocation = data.finish { bytes in
            rawByteCount += format == .first ? bytes.count : memoryByteCount
            return output.appendData(bytes, isPacked: format != .first)
        }
        blockCount += 1
        (chunksByteCount, rowsByteCount, partitionsByteCount) = (0, blockByteCount, blockByteCount)
        if let storedByteTarget {
            partitionsByteCount = min(blockByteCount, storedByteTarget * memoryByteCount / location.storedByteCount)
        }
        add(separator, location, to: 0)
    }

    private func add(_ separator: Separator, _ location: BlockLocation, to level: Int) {
        let isTopLevel: Bool = format == .first ? level == 1 : level + 1 == Int(BlockIndexCursor.heightLimit)
        if levels[level].byteCount >= indexByteCount, !isTopLevel { finishIndexBlock(level) }
        levels[level].add(separator, location)
    }

    private func finishIndexBlock(_ level: Int) {
        guard let first = levels[level].first else { return }
        if level + 1 == levels.count { levels.append(IndexBuilder()) }
        add(first, levels[level].finish(into: output), to: level + 1)
    }
}

/// An index key that is not after a block's first row, and is after all rows of the preceding blocks.
package struct Separator {
    package var ordinal: UInt64
    /// Empty when the block is the first with its token.
    package var key: [UInt8]
    /// Empty when the block starts at the beginning of a partition.
    package var clustering: [UInt8]

    package init(ordinal: UInt64 = 0, key: [UInt8] = [], clustering: [UInt8] = []) {
        self.ordinal = ordinal
        self.key = key
        self.clustering = clustering
    }
}

/// Builds index blocks, which store separators as partitions and rows, and block locations as row bodies.
final class IndexBuilder {
    private let builder = BlockBuilder()
    private(set) var first: Separator?
    private(set) var last: Separator?
    private var body = ByteWriter(capacity: 16)

    var isEmpty: Bool { builder.isEmpty }
    var byteCount: Int { builder.byteCount }

    func add(_ separator: Separator, _ location: BlockLocation) {
        if first == nil { first = separator }
        let isSamePartition: Bool = last.map { $0.ordinal == separator.ordinal && $0.key == separator.key } ?? false
        if !isSamePartition {
            builder.endSegment(continuesAfter: false)
            separator.key.withUnsafeBytes {
                builder.beginSegment(
                    separator.ordinal, $0, flags: [], deletion: .none,
                    staticRow: UnsafeRawBufferPointer(start: nil, count: 0))
            }
        }
        body.removeAll()
        location.write(to: &body)
        separator.clustering.withUnsafeBytes { clustering in
            body.withUnsafeBytes { builder.addRow(clustering, $0) }
        }
        last = separator
    }

    func finish(into output: BlockOutput) -> BlockLocation { finish { output.append($0) } }

    /// Finishes the block, passes its bytes to `body`, and resets the builder.
    func finish<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        first = nil
        last = nil
        return builder.finish(body)
    }
}
