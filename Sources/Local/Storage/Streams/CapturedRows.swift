import DataModel
import Environment
import Primitives

/// The heads and rows that a receiver wants from the merged view of all SSTables.
package struct RowSelection: Sendable, Hashable {
    /// The last wanted position, or nil for no limit.
    package var end: StreamPosition?
    /// The wanted units, as a `UnitPage` at `nowSeconds` has them. Empty for all units.
    package var hashes: [UInt64]
    package var nowSeconds: Int64

    package init(end: StreamPosition? = nil, hashes: [UInt64] = [], nowSeconds: Int64 = 0) {
        self.end = end
        self.hashes = hashes
        self.nowSeconds = nowSeconds
    }
}

/// Reads the rows of a stream capture in token order, one chunk at a time. Rows are merged, and nothing is purged.
///
///     chunk     := flags u8 · partition*
///     partition := token i64 · key · deletion 16 · static row · range count u32 · range* · row* · 0 u8
///     range     := start · end · deletion 16
///     row       := 1 u8 · clustering · body
///
/// Byte strings have a u32 length prefix. Flag 1 means that the chunk continues the previous chunk's last partition.
/// Flag 2 means that it ends inside a partition, whose terminating 0 is omitted. Flag 4 marks the last chunk.
///
/// `Sendable` is unchecked because it has one caller at a time, and each cursor is only used on its shard's event loop.
package final class CapturedRows: @unchecked Sendable {
    private let capture: StreamCapture
    /// The remaining token ranges, ascending. Each is read on one shard.
    private var pieces: ArraySlice<CapturePiece>
    private var position: StreamPosition?
    /// The cursor over the first piece.
    private var cursor: ReadCursor?
    private var isInPartition = false
    private var output = ByteWriter(capacity: 1 << 12)
    package private(set) var isAtEnd = false
    package private(set) var rowCount = 0
    private let end: StreamPosition?
    /// Empty if all units are wanted.
    private let wanted: Set<UInt64>
    private var units: RowUnits
    private var selected: ByteWriter = ByteWriter()
    /// The cells of dropped columns that were read for this chunk.
    private var omittedByteCount: Int = 0
    /// Those cells count a little, to bound the time of a request.
    private var filledByteCount: Int { output.count + omittedByteCount / 16 }

    private static let rowsPerYield: Int = 128
    /// Bounds the seeks, and so the time, of one request.
    private static let piecesPerChunk: Int = 512

    init(
        _ capture: StreamCapture, _ requested: TokenRanges, _ stripe: TokenStripe, from position: StreamPosition?,
        selection: RowSelection?
    ) {
        self.capture = capture
        self.position = position
        self.end = selection?.end
        self.wanted = Set(selection?.hashes ?? [])
        self.units = RowUnits(at: selection?.nowSeconds ?? 0)
        self.pieces = capture.pieces(in: requested, stripe, includesEntireFiles: selection != nil)[...]
    }

    /// Returns the next chunk, of about `byteCount` bytes. Rows are never split, so a large row makes the chunk larger.
    /// Must not be called after the last chunk.
    package func next(byteCount: Int) async throws(StorageError) -> [UInt8] {
        let continues: Bool = isInPartition
        output.removeAll(keepingAtMost: 4 << 20)
        output.write(UInt8(0))
        omittedByteCount = 0
        let endIndex: Int = pieces.startIndex + CapturedRows.piecesPerChunk
        while filledByteCount < byteCount, pieces.startIndex < endIndex, let piece = pieces.first {
            let call = LoopCall<Bool>("read rows for a stream", on: piece.shard.loop, of: capture.host) {
                [self] () throws(StorageError) in try await fill(piece, byteCount)
            }
            if try await call.value() {
                pieces.removeFirst()
                cursor = nil
                endPartition()
            }
        }
        isAtEnd = pieces.isEmpty
        var flags: ChunkFlags = continues ? .continues : []
        if isInPartition { flags.formUnion(.endsInPartition) }
        if isAtEnd { flags.formUnion(.isLast) }
        output.overwrite(flags.rawValue, at: 0)
        return output.array()
    }

    /// Fills the chunk from a piece and returns whether the piece is exhausted. Runs on its shard's event loop.
    private func fill(_ piece: CapturePiece, _ byteCount: Int) async throws(StorageError) -> Bool {
        if self.cursor == nil { self.cursor = piece.makeCursor(after: position) }
        guard let cursor = self.cursor else { return true }
        var rowsUntilYield: Int = CapturedRows.rowsPerYield
        while true {
            switch try cursor.step() {
            case .blocked: try await cursor.load()
            case .end: return true
            case .partition:
                if end?.precedesPartition(of: cursor) == true { return true }
                endPartition()
                try addHead(of: cursor)
            case .row:
                if end?.precedesRow(of: cursor) == true { return true }
                try addRow(of: cursor)
            }
            omittedByteCount += cursor.takeOmittedByteCount()
            if filledByteCount >= byteCount { return false }
            rowsUntilYield -= 1
            if rowsUntilYield == 0 {
                rowsUntilYield = CapturedRows.rowsPerYield
                await Task.yield()
            }
        }
    }

    private func addHead(of cursor: ReadCursor) throws(StorageError) {
        if wanted.isEmpty { return beginPartition(cursor, withDeletions: true, cursor.staticRow) }
        units.enterPartition(of: cursor)
        if position?.isInPartition(of: cursor) == true { return }
        let wantsDeletions: Bool = units.deletions(of: cursor).map { wanted.contains($0.low) } ?? false
        let staticRow: UnsafeRawBufferPointer = try wantedPart(of: cursor.staticRow)
        if wantsDeletions || !staticRow.isEmpty { beginPartition(cursor, withDeletions: wantsDeletions, staticRow) }
    }

    /// The result is valid until the next call.
    private func wantedPart(of row: UnsafeRawBufferPointer) throws(StorageError) -> UnsafeRawBufferPointer {
        selected.removeAll(keepingAtMost: 64 << 10)
        do throws(DecodingError) {
            try units.select(wanted, of: unsafe RawSpan(_unsafeBytes: row), to: &selected)
        } catch { throw .decoding(error) }
        return selected.unsafeBytes
    }

    private func beginPartition(_ cursor: ReadCursor, withDeletions: Bool, _ staticRow: UnsafeRawBufferPointer) {
        isInPartition = true
        output.write(cursor.token.value)
        write(cursor.key)
        (withDeletions ? cursor.partitionDeletion : Deletion.none).write(to: &output)
        write(staticRow)
        let ranges: [RangeDeletion] = withDeletions ? cursor.rangeDeletions : []
        output.write(UInt32(truncatingIfNeeded: ranges.count))
        for range in ranges {
            range.start.withUnsafeBytes { write($0) }
            range.end.withUnsafeBytes { write($0) }
            range.deletion.write(to: &output)
        }
    }

    private func addRow(of cursor: ReadCursor) throws(StorageError) {
        var row: UnsafeRawBufferPointer = cursor.row
        if !wanted.isEmpty {
            units.enterRow(of: cursor)
            row = try wantedPart(of: row)
            if row.isEmpty { return }
        }
        if !isInPartition { beginPartition(cursor, withDeletions: false, UnsafeRawBufferPointer(start: nil, count: 0)) }
        output.write(UInt8(1))
        write(cursor.clustering)
        write(row)
        rowCount += 1
    }

    private func endPartition() {
        if isInPartition { output.write(UInt8(0)) }
        isInPartition = false
    }

    private func write(_ bytes: UnsafeRawBufferPointer) {
        output.write(UInt32(truncatingIfNeeded: bytes.count))
        output.write(bytes)
    }
}

/// The flags in the first byte of a chunk.
struct ChunkFlags: OptionSet {
    let rawValue: UInt8

    static let continues = ChunkFlags(rawValue: 1)
    static let endsInPartition = ChunkFlags(rawValue: 2)
    static let isLast = ChunkFlags(rawValue: 4)
}
