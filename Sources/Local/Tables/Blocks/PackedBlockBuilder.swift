internal import DataModel
internal import Primitives

/// Builds the data blocks of a tree, segment by segment and row by row.
protocol SegmentBuilder: AnyObject {
    var isEmpty: Bool { get }
    /// The approximate in-memory size of the block if it were finished now.
    var byteCount: Int { get }

    /// Starts a segment. The previous one must have been ended. `staticRow` is empty if there is no static row.
    func beginSegment(
        _ ordinal: UInt64, _ key: UnsafeRawBufferPointer, flags: SegmentFlags, deletion: Deletion,
        staticRow: UnsafeRawBufferPointer)

    func addRow(_ clustering: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer)

    /// Ends the open segment, if there is one.
    func endSegment(continuesAfter: Bool)

    /// Finishes the block, passes its bytes to `body`, and resets the builder.
    func finish<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result
}

/// Builds one block in the packed format (docs/formats/sstable.md, Packed blocks), which `BlockUnpacker` reads.
///
/// Hot: once per row that is flushed or compacted. It does not allocate once its buffers have grown.
final class PackedBlockBuilder: SegmentBuilder {
    private let hasRows: Bool
    private var segments = ByteWriter(capacity: 1_024)
    private var keys = ByteWriter(capacity: 4_096)
    private var rows = RowSplitter()
    private var output = ByteWriter(capacity: 16_384)
    private var ordinals: [UInt64] = []
    /// Whether some token is not the hash of its key, in which case all tokens must be stored.
    private var hasExplicitTokens = false
    private var lastClustering = ByteWriter(capacity: 64)
    private var lastKeyCount = -1
    /// The in-memory size of the finished segments, including their entries in the block trailer.
    private var expandedByteCount = PackedBlock.countByteCount
    private var openFlags: SegmentFlags = []
    private var openKeyCount = 0
    private var openStaticCount = 0
    private var openRowCount = 0
    private var openRowsByteCount = 0
    private var isOpen = false

    /// - Parameter hasRows: whether the bodies are rows, as opposed to range tombstones.
    init(hasRows: Bool) {
        self.hasRows = hasRows
    }

    var isEmpty: Bool { ordinals.isEmpty }

    var byteCount: Int {
        expandedByteCount &+ (isOpen ? openRowsByteCount &+ openKeyCount &+ openStaticCount &+ 24 : 0)
    }

    func beginSegment(
        _ ordinal: UInt64, _ key: UnsafeRawBufferPointer, flags: SegmentFlags, deletion: Deletion,
        staticRow: UnsafeRawBufferPointer
    ) {
        openFlags = flags
        openKeyCount = key.count
        openStaticCount = staticRow.count
        openRowCount = 0
        openRowsByteCount = 0
        isOpen = true
        ordinals.append(ordinal)
        if !hasExplicitTokens { hasExplicitTokens = Token(ofKey: unsafe RawSpan(_unsafeBytes: key)).ordinal != ordinal }
        keys.write(key)
        if !deletion.isNone {
            openFlags.formUnion(.deletion)
            deletion.write(to: &rows.bodies)
        }
        if !staticRow.isEmpty {
            openFlags.formUnion(.staticRow)
            rows.bodies.write(staticRow)
        }
        lastClustering.removeAll()
    }

    func addRow(_ clustering: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer) {
        var shared = 0
        if openRowCount % BlockSegment.restartInterval != 0 {
            if let start = clustering.baseAddress {
                let limit: Int = min(clustering.count, lastClustering.count)
                shared = lastClustering.withUnsafeBytes { last in
                    last.baseAddress.map { commonPrefix($0, start, limit) } ?? 0
                }
            }
            rows.lengths.writeLength(shared)
        }
        let suffix = UnsafeRawBufferPointer(rebasing: clustering[shared...])
        rows.lengths.writeLength(suffix.count)
        keys.write(suffix)
        if hasRows {
            rows.add(body)
        } else {
            rows.lengths.writeLength(body.count)
            rows.bodies.write(body)
        }
        lastClustering.truncate(to: shared)
        lastClustering.write(suffix)
        openRowCount &+= 1
        openRowsByteCount &+=
            vintByteCount(shared) &+ vintByteCount(suffix.count) &+ vintByteCount(body.count) &+ suffix.count
            &+ body.count
    }

    func endSegment(continuesAfter: Bool) {
        guard isOpen else { return }
        isOpen = false
        if continuesAfter { openFlags.formUnion(.continuesAfter) }
        var head: UInt8 = openFlags.rawValue
        if openRowCount == 1 { head |= PackedBlock.hasOneRow }
        if openKeyCount == lastKeyCount { head |= PackedBlock.sameKeyLengthFlag }
        segments.write(head)
        if openKeyCount != lastKeyCount { segments.writeLength(openKeyCount) }
        if openRowCount != 1 { segments.writeLength(openRowCount) }
        if openStaticCount > 0 { segments.writeLength(openStaticCount) }
        lastKeyCount = openKeyCount
        expandedByteCount &+= PackedBlock.expandedHeadByteCount(
            openFlags, keyCount: openKeyCount, staticCount: openStaticCount, rowCount: openRowCount)
        expandedByteCount &+= openRowsByteCount &+ PackedBlock.entryByteCount
    }

    func finish<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        endSegment(continuesAfter: false)
        output.write(PackedBlock.Traits(hasRows: hasRows, hasExplicitTokens: hasExplicitTokens).rawValue)
        output.writeLength(expandedByteCount)
        output.writeLength(ordinals.count)
        for count in [segments.count, rows.shapes.count, rows.lengths.count, rows.times.count, keys.count] {
            output.writeLength(count)
        }
        if hasExplicitTokens {
            for ordinal in ordinals { output.write(ordinal) }
        }
        segments.withUnsafeBytes { output.write($0) }
        rows.shapes.withUnsafeBytes { output.write($0) }
        rows.lengths.withUnsafeBytes { output.write($0) }
        rows.times.withUnsafeBytes { output.write($0) }
        keys.withUnsafeBytes { output.write($0) }
        rows.bodies.withUnsafeBytes { output.write($0) }
        let result: Result = output.withUnsafeBytes { body($0) }
        removeAll()
        return result
    }

    private func removeAll() {
        // Shrink the buffers, so that one huge row does not pin memory for the rest of the SSTable.
        output.removeAll(keepingAtMost: 1 << 20)
        keys.removeAll(keepingAtMost: 1 << 20)
        segments.removeAll()
        rows.removeAll()
        ordinals.removeAll(keepingCapacity: true)
        hasExplicitTokens = false
        lastKeyCount = -1
        expandedByteCount = PackedBlock.countByteCount
    }
}
