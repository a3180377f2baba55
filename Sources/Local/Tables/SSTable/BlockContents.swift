internal import DataModel
internal import Primitives

/// The kind of an SSTable block, inferred from its contents for when the index is unavailable.
enum BlockContents: Equatable {
    case rows
    case deletions
    case chunks
    case index
    /// Rows or tombstones. Only the rows of the same partitions can decide which.
    case undecided
    case unknown

    /// Examines a block until at most one kind remains possible.
    ///
    ///     rows        static row and tombstone flags · bodies are rows, at least 9 bytes
    ///     deletions   partition tombstones · bodies are range ends with a deletion, at least 17 bytes
    ///     chunks      bodies start with FF
    ///     index       no flags · bodies are locations before the block, 2 to 9 bytes
    init(_ block: Block, at offset: Int) {
        if block.firstPosition?.body.first == RowHead.chunkMark {
            self = .chunks
            return
        }
        var candidates = Candidates(offset: offset)
        for index in 0..<block.segmentCount {
            candidates.examine(at: block.segment(index))
            if candidates.count < 2 { break }
        }
        switch (candidates.rows, candidates.deletions, candidates.index) {
        case (true, false, false): self = .rows
        case (false, true, false): self = .deletions
        case (false, false, true): self = .index
        case (true, true, false): self = .undecided
        default: self = .unknown
        }
    }

    private struct Candidates {
        let offset: Int
        var rows = true
        var deletions = true
        var index = true

        var count: Int { (rows ? 1 : 0) + (deletions ? 1 : 0) + (index ? 1 : 0) }

        mutating func examine(at segment: BlockSegment) {
            let continuing: SegmentFlags = [.continuesBefore, .continuesAfter]
            if segment.flags.contains(.deletion) { rows = false }
            if !segment.flags.isDisjoint(with: [.staticRow, .hasStaticRow, .hasDeletions]) { deletions = false }
            if !segment.flags.isEmpty || segment.rowCount == 0 { index = false }
            // A tombstone block has no empty partitions, but the rows of a data partition may be in another block.
            if segment.rowCount == 0, segment.flags.subtracting(continuing).isEmpty { deletions = false }
            var found = SegmentRows()
            found.begin(segment)
            while count > 1, found.next() {
                if rows { rows = BlockContents.isRow(found.body) }
                if deletions { deletions = BlockContents.isRange(found.body, from: found.clustering) }
                if index { index = BlockContents.isBlockLocation(found.body, before: offset) }
            }
        }
    }

    private static func isRow(_ body: UnsafeRawBufferPointer) -> Bool {
        do throws(DecodingError) {
            if RowHead.isHead(body) { return try RowHead(body).chunkCount > 0 }
            var reader = try RowReader(unsafe RawSpan(_unsafeBytes: body))
            while try reader.next() != nil {}
            return true
        } catch {
            return false
        }
    }

    private static func isRange(_ body: UnsafeRawBufferPointer, from start: UnsafeRawBufferPointer) -> Bool {
        do throws(DecodingError) {
            var reader = ByteReader(unsafe RawSpan(_unsafeBytes: body))
            let end: [UInt8] = try reader.readArray(try reader.readLength())
            let deletion = try Deletion(from: &reader)
            // A plausible time in seconds since 1970, for the next thirty thousand years.
            return reader.isAtEnd && 0...(1 << 40) ~= deletion.localSeconds
                && end.withUnsafeBytes { ByteOrder.compare(start, $0) < 0 }
        } catch {
            return false
        }
    }

    private static func isBlockLocation(_ body: UnsafeRawBufferPointer, before offset: Int) -> Bool {
        let location = BlockLocation(body)
        guard location.offset >= 0, location.storedByteCount >= BlockEnvelope.trailerByteCount,
            location.storedByteCount <= offset, location.offset <= offset - location.storedByteCount
        else { return false }
        var writer = ByteWriter(capacity: 16)
        location.write(to: &writer)
        return writer.count == body.count
    }
}
