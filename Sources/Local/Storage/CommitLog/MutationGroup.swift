import Primitives

/// Several mutations in one commit log record (docs/formats/commitlog.md), so that they survive a crash atomically.
///
///     group := (byte count u32 · mutation)*
enum MutationGroup {
    /// XORed into the checksum of a record that holds a group, so that the checksum covers the kind of the record too.
    static let checksumMask: UInt32 = 0x4752_5550

    static func append(_ mutation: RawSpan, to group: inout ByteWriter) {
        group.write(UInt32(truncatingIfNeeded: mutation.byteCount))
        group.write(mutation)
    }

    /// Returns the byte range of each mutation in a group.
    static func members(of group: RawSpan) throws(DecodingError) -> [Range<Int>] {
        var reader = ByteReader(group)
        var members: [Range<Int>] = []
        while !reader.isAtEnd {
            let byteCount = Int(try reader.readUInt32())
            members.append(reader.offset..<(reader.offset + byteCount))
            _ = try reader.readBytes(byteCount)
        }
        return members
    }
}
