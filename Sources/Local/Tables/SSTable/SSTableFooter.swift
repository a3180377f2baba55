package import Primitives

/// The footer of an SSTable, which locates its parts (docs/formats/sstable.md, Footer).
///
///     footer := [chunks root ·] [dictionary ·] data root · deletions root · filter · statistics
///                                                                        each: offset u64 · stored byte count u32
///               · data height u8 · deletions height u8 · chunks height u8 · zero u8
///               · version u32 · CRC-32C u32 · magic u64
///
/// An absent part has a byte count of 0. The checksum covers the footer's own offset and its preceding fields, so a
/// truncated or extended file is detected. The first format has no dictionary, and only the third has chunks.
package struct SSTableFooter: Equatable {
    /// The largest footer size of any format.
    static let largestByteCount: Int = 92
    private static let locationByteCount: Int = 12
    /// "MRTLTSST".
    static let magic: UInt64 = 0x4D52_544C_5453_5354

    package var format: SSTableFormat
    package var dictionary: BlockLocation?
    package var dataRoot: BlockLocation
    package var deletionsRoot: BlockLocation?
    package var filter: BlockLocation?
    package var statistics: BlockLocation
    package var dataHeight: UInt8
    package var deletionsHeight: UInt8
    package var chunksRoot: BlockLocation?
    package var chunksHeight: UInt8 = 0

    package init(
        format: SSTableFormat, dictionary: BlockLocation? = nil, dataRoot: BlockLocation,
        deletionsRoot: BlockLocation? = nil, filter: BlockLocation? = nil, statistics: BlockLocation, dataHeight: UInt8,
        deletionsHeight: UInt8
    ) {
        self.format = format
        self.dictionary = dictionary
        self.dataRoot = dataRoot
        self.deletionsRoot = deletionsRoot
        self.filter = filter
        self.statistics = statistics
        self.dataHeight = dataHeight
        self.deletionsHeight = deletionsHeight
    }

    var byteCount: Int { SSTableFooter.byteCount(format) }

    /// Adds a chunks tree, which needs the third format.
    package mutating func addChunks(_ tree: (root: BlockLocation, height: UInt8)) {
        (format, chunksRoot, chunksHeight) = (.split, tree.root, tree.height)
    }

    static func byteCount(_ format: SSTableFormat) -> Int {
        largestByteCount - locationByteCount * Int(SSTableFormat.split.rawValue - format.rawValue)
    }
}

extension SSTableFooter {
    package func write(to writer: inout ByteWriter, at offset: Int) {
        let start: Int = writer.count
        let none = BlockLocation(offset: 0, storedByteCount: 0)
        let first: [BlockLocation] =
            (format < .split ? [] : [chunksRoot ?? none]) + (format == .first ? [] : [dictionary ?? none])
        for location in first + [dataRoot, deletionsRoot ?? none, filter ?? none, statistics] {
            writer.write(UInt64(location.offset))
            writer.write(UInt32(truncatingIfNeeded: location.storedByteCount))
        }
        writer.write(dataHeight)
        writer.write(deletionsHeight)
        writer.write(chunksHeight)
        writer.write(UInt8(0))
        writer.write(format.rawValue)
        let sum: UInt32 = writer.withUnsafeBytes { bytes in
            BlockEnvelope.checksum(of: UnsafeRawBufferPointer(rebasing: bytes[start...]), at: offset)
        }
        writer.write(sum)
        writer.write(SSTableFooter.magic)
    }

    /// Parses the footer at the end of a file.
    ///
    /// - Parameters:
    ///   - tail: the last bytes of the file, at least `largestByteCount` unless the file is shorter.
    ///   - end: the file size.
    package init(_ tail: [UInt8], endingAt end: Int) throws(BlockCorruption) {
        func corruption(_ reason: String) -> BlockCorruption {
            BlockCorruption(offset: max(0, end - SSTableFooter.largestByteCount), reason: reason)
        }
        let minimumByteCount: Int = SSTableFooter.byteCount(.first)
        guard tail.count >= minimumByteCount else { throw corruption("the file is too short for a footer") }
        let last: [UInt8] = tail.suffix(16)
        let version: UInt32 = last[0..<4].reduce(0) { $0 << 8 | UInt32($1) }
        let magic: UInt64 = last[8..<16].reduce(0) { $0 << 8 | UInt64($1) }
        guard magic == SSTableFooter.magic else { throw corruption("the file does not end like an SSTable") }
        // A newer format's checksum is at the same position, but cannot be verified because the footer's start is
        // unknown.
        guard let format = SSTableFormat(rawValue: version) else {
            throw corruption("its version is \(version), and this release reads up to \(SSTableFormat.newest.rawValue)")
        }
        let byteCount: Int = SSTableFooter.byteCount(format)
        guard tail.count >= byteCount else { throw corruption("the file is too short for a footer") }
        let bytes: [UInt8] = tail.suffix(byteCount)
        let sum: UInt32 = bytes.withUnsafeBytes { all in
            BlockEnvelope.checksum(of: UnsafeRawBufferPointer(rebasing: all[..<(all.count - 12)]), at: end - byteCount)
        }
        guard last[4..<8].reduce(0, { $0 << 8 | UInt32($1) }) == sum else {
            throw corruption("the checksum of the footer does not match")
        }
        let heights: ClosedRange<UInt8> = 1...(format == .first ? 2 : BlockIndexCursor.heightLimit)
        do throws(DecodingError) {
            var reader = ByteReader(bytes.span.bytes)
            self.format = format
            self.chunksRoot = format < .split ? nil : try SSTableFooter.readLocation(&reader)
            self.dictionary = format == .first ? nil : try SSTableFooter.readLocation(&reader)
            let dataRoot: BlockLocation? = try SSTableFooter.readLocation(&reader)
            self.deletionsRoot = try SSTableFooter.readLocation(&reader)
            self.filter = try SSTableFooter.readLocation(&reader)
            let statistics: BlockLocation? = try SSTableFooter.readLocation(&reader)
            self.dataHeight = try reader.readUInt8()
            self.deletionsHeight = try reader.readUInt8()
            self.chunksHeight = try reader.readUInt8()
            guard let dataRoot, let statistics, heights.contains(dataHeight),
                chunksRoot == nil || heights.contains(chunksHeight),
                deletionsRoot == nil || heights.contains(deletionsHeight)
            else { throw .invalid(offset: reader.offset, what: "a footer that lacks a part") }
            self.dataRoot = dataRoot
            self.statistics = statistics
        } catch {
            throw corruption("the footer is invalid")
        }
    }

    /// Returns nil for an absent part.
    private static func readLocation(_ reader: inout ByteReader) throws(DecodingError) -> BlockLocation? {
        let offset: UInt64 = try reader.readUInt64()
        let count: UInt32 = try reader.readUInt32()
        guard offset < UInt64(BlockLocation.offsetLimit) else {
            throw .invalid(offset: reader.offset, what: "an impossible offset")
        }
        return count == 0 ? nil : BlockLocation(offset: Int(offset), storedByteCount: Int(count))
    }
}
