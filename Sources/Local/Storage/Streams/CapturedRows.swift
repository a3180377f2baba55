import DataModel
import Environment
import Primitives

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
    /// The remaining token ranges, ascending. Each is within one shard.
    private var pieces: ArraySlice<Piece>
    private var position: StreamPosition?
    /// The cursor over the first piece.
    private var cursor: ReadCursor?
    private var isInPartition = false
    private var output = ByteWriter(capacity: 1 << 12)
    package private(set) var isAtEnd = false
    package private(set) var rowCount = 0

    private struct Piece {
        let part: ShardCapture
        let run: ClosedRange<Token>
    }

    private static let rowsPerYield: Int = 128

    init(_ capture: StreamCapture, _ requested: TokenRanges, from position: StreamPosition?) {
        self.capture = capture
        self.position = position
        var pieces: [Piece] = []
        for part in capture.parts where !part.rowSources.isEmpty {
            for run in requested.clamped(to: part.shard.tokens).runs where capture.ranges.contains(run) {
                pieces.append(Piece(part: part, run: run))
            }
        }
        self.pieces = pieces[...]
    }

    /// Returns the next chunk, of about `byteCount` bytes. Rows are never split, so a large row makes the chunk larger.
    /// Must not be called after the last chunk.
    package func next(byteCount: Int) async throws(StorageError) -> [UInt8] {
        let continues: Bool = isInPartition
        output.removeAll(keepingAtMost: 4 << 20)
        output.write(UInt8(0))
        while output.count < byteCount, let piece = pieces.first {
            let call = LoopCall<Bool>("read rows for a stream", on: piece.part.shard.loop, of: capture.host) {
                [self] () throws(StorageError) in try await fill(piece, byteCount)
            }
            if try await call.value() {
                pieces.removeFirst()
                cursor = nil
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
    private func fill(_ piece: Piece, _ byteCount: Int) async throws(StorageError) -> Bool {
        if self.cursor == nil { self.cursor = try makeCursor(piece) }
        guard let cursor = self.cursor else { return true }
        var rowsUntilYield: Int = CapturedRows.rowsPerYield
        while true {
            switch try cursor.step() {
            case .blocked: try await cursor.load()
            case .end:
                endPartition()
                return true
            case .partition:
                endPartition()
                beginPartition(cursor)
                if output.count >= byteCount { return false }
            case .row:
                addRow(cursor)
                if output.count >= byteCount { return false }
            }
            rowsUntilYield -= 1
            if rowsUntilYield == 0 {
                rowsUntilYield = CapturedRows.rowsPerYield
                await Task.yield()
            }
        }
    }

    /// Returns nil if nothing remains to be read in the piece.
    private func makeCursor(_ piece: Piece) throws(StorageError) -> ReadCursor? {
        let command: ReadCommand
        if let position {
            guard let rest = position.command(in: piece.run) else { return nil }
            command = rest
        } else {
            command = ReadCommand(partitions: PartitionRange(piece.run))
        }
        let sources: [any SourceCursor] = piece.part.rowSources.compactMap { file in
            guard let tokens = file.tokens, tokens.overlaps(piece.run) else { return nil }
            return file.makeCursor(command, cache: nil, avoiding: piece.part.avoided[file.path])
        }
        return sources.isEmpty ? nil : ReadCursor(sources: sources, isReversed: false)
    }

    private func beginPartition(_ cursor: ReadCursor) {
        isInPartition = true
        output.write(cursor.token.value)
        write(cursor.key)
        cursor.partitionDeletion.write(to: &output)
        write(cursor.staticRow)
        let ranges: [RangeDeletion] = cursor.rangeDeletions
        output.write(UInt32(truncatingIfNeeded: ranges.count))
        for range in ranges {
            range.start.withUnsafeBytes { write($0) }
            range.end.withUnsafeBytes { write($0) }
            range.deletion.write(to: &output)
        }
    }

    private func addRow(_ cursor: ReadCursor) {
        output.write(UInt8(1))
        write(cursor.clustering)
        write(cursor.row)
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
