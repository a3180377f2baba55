package import Primitives

/// Several mutations in one commit log record (docs/formats/commitlog.md), so that they survive a crash atomically.
///
///     group := (byte count u32 · mutation)*
package enum MutationGroup {
    /// XORed into the checksum of a record that holds a group, so that the checksum covers the kind of the record too.
    static let checksumMask: UInt32 = 0x4752_5550

    package static func append(_ mutation: RawSpan, to group: inout ByteWriter) {
        group.write(UInt32(truncatingIfNeeded: mutation.byteCount))
        group.write(mutation)
    }

    /// Visits the table of each mutation in a group that `append` has built.
    static func forEachTable(of group: RawSpan, _ body: (UUID) -> Void) {
        var offset: Int = 0
        while offset < group.byteCount {
            let stored: UInt32 = unsafe group.unsafeLoadUnaligned(fromByteOffset: offset, as: UInt32.self)
            let end: Int = offset + 4 + Int(UInt32(bigEndian: stored))
            if let table = UUID(group.extracting((offset + 4)..<end)) { body(table) }
            offset = end
        }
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
