import Primitives

/// What stands for the rows that a replica has filtered out of a page or has aggregated.
///
///     summary := rows u32 · rejected rows u32 · tombstones u32 · searched tombstones u32 · has end u8 · [mark]
///                · fold count u32 · (offset u32 · u32 length · state)*
package struct PageSummary: Sendable, Hashable {
    /// The partial aggregates of rows that directly follow a row of the page, in the same group.
    package struct Fold: Sendable, Hashable {
        /// The end of that row's fragment.
        package let offset: Int
        package let state: [UInt8]

        package init(offset: Int, state: [UInt8]) {
            (self.offset, self.state) = (offset, state)
        }
    }

    /// The live rows that were left out, and how many of them failed a filter.
    package var rowCount: Int = 0
    package var rejectedRowCount: Int = 0
    /// The tombstones that were left out: those that count toward the limit, and those that are only reported.
    package var tombstoneCount: Int = 0
    package var searchedCount: Int = 0
    /// Set if the page ends early, because it has all the matches that were wanted.
    package var end: ReadMark?
    /// Sorted by offset.
    package var folds: [Fold] = []

    package init() {}

    init(from reader: inout ByteReader) throws(DecodingError) {
        rowCount = Int(try reader.readUInt32())
        rejectedRowCount = Int(try reader.readUInt32())
        tombstoneCount = Int(try reader.readUInt32())
        searchedCount = Int(try reader.readUInt32())
        if try reader.readUInt8() != 0 { end = try ReadMark(from: &reader) }
        for _ in 0..<(try reader.readUInt32()) {
            let offset = Int(try reader.readUInt32())
            guard offset > folds.last?.offset ?? 0 else {
                throw .invalid(offset: reader.offset, what: "partial aggregates that are not in order")
            }
            folds.append(Fold(offset: offset, state: try reader.readArray(Int(try reader.readUInt32()))))
        }
    }

    func write(to writer: inout ByteWriter) {
        for count in [rowCount, rejectedRowCount, tombstoneCount, searchedCount] {
            writer.write(UInt32(clamping: count))
        }
        writer.write(UInt8(end == nil ? 0 : 1))
        if let end { end.write(to: &writer) }
        writer.write(UInt32(clamping: folds.count))
        for fold in folds {
            writer.write(UInt32(clamping: fold.offset))
            writer.write(UInt32(clamping: fold.state.count))
            writer.write(fold.state)
        }
    }
}
