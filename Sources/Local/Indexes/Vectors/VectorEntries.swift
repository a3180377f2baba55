import DataModel

/// The layout of a vector index file (docs/formats/sstable.md, Indexes).
///
///     term 00          the centroids of the lists, at 02 · number u32
///     term 01 · u32    a list: groups of vectors, at 04 · number u32
///     term 02 · u32    a `RowLocator` for consecutive rows
enum VectorEntries {
    static let centroidsTerm: [UInt8] = IndexTerm.empty

    static func term(ofList number: Int) -> [UInt8] { [0x01] + bytes(number) }

    static func term(ofLocator number: Int) -> [UInt8] { [0x02] + bytes(number) }

    /// Packs the place of a vector for a `RowLocator`.
    static func position(list: Int, group: Int, index: Int) -> UInt64 { UInt64(list << 44 | group << 16 | index) }

    static func place(at position: UInt64) -> (list: Int, group: Int, index: Int) {
        (Int(position >> 44), Int(position >> 16 & 0xFFF_FFFF), Int(position & 0xFFFF))
    }

    static func centroidKey(_ number: Int) -> [UInt8] { [0x02] + bytes(number) }

    static func groupKey(_ number: Int) -> [UInt8] { [0x04] + bytes(number) }

    private static func bytes(_ number: Int) -> [UInt8] {
        [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: number >> $0) }
    }
}
