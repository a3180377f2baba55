internal import Cluster
internal import DataModel
internal import Primitives
import Storage

/// The header of a hint file (docs/formats/hints.md).
///
///     file   := head (64) · the same head (64) · record*
///     head   := magic u32 · version u16 · 0 u16 · target (16) · salt u64 · created i64 · key (8) · zeros (12) · checksum u32
///     record := marker u32 · length u32 · checksum of the body u32 · checksum of these 12 bytes u32 · body
///     body   := created i64 · grace u32 · mutation
///
/// Record checksums are seeded with the file's salt and the record's offset. Bytes inside a mutation that look like a
/// record, by accident or by design, are therefore never mistaken for one.
struct HintFileHeader: Hashable, Sendable {
    /// `MLHT`.
    static let magic: UInt32 = 0x4D4C_4854
    static let version: UInt16 = 1
    static let copyByteCount = 64
    /// The offset of the first record.
    static let byteCount = 128

    let target: NodeID
    let salt: UInt64
    /// The creation time of the file's first hint, in microseconds since 1970.
    let createdMicroseconds: Int64
    /// The key of the bodies, if they are encrypted. The version is then 2.
    var key: KeyID?

    func write(to writer: inout ByteWriter) {
        for _ in 0..<2 {
            let start: Int = writer.count
            writer.write(HintFileHeader.magic)
            writer.write(HintFileHeader.version + (key == nil ? 0 : 1))
            writer.write(UInt16(0))
            writer.writeIdentifier(target.uuid)
            writer.write(salt)
            writer.write(createdMicroseconds)
            writer.write(key?.bytes ?? [])
            writer.writeZeros(key == nil ? 20 : 12)
            let checksum: UInt32 = Checksum.crc32c(writer.span.extracting(start..<writer.count))
            writer.write(checksum)
        }
    }

    init(target: NodeID, salt: UInt64, createdMicroseconds: Int64) {
        self.target = target
        self.salt = salt
        self.createdMicroseconds = createdMicroseconds
    }

    /// Decodes the first intact copy of the header.
    init(_ bytes: [UInt8]) throws(DecodingError) {
        do throws(DecodingError) {
            try self.init(bytes, copyAt: 0)
        } catch {
            try self.init(bytes, copyAt: HintFileHeader.copyByteCount)
        }
    }

    private init(_ bytes: [UInt8], copyAt offset: Int) throws(DecodingError) {
        guard bytes.count >= offset + HintFileHeader.copyByteCount else {
            throw .truncated(offset: bytes.count, missing: offset + HintFileHeader.copyByteCount - bytes.count)
        }
        let span = bytes.span
        let copy = span.bytes.extracting(offset..<(offset + HintFileHeader.copyByteCount))
        var reader = ByteReader(copy)
        let magic: UInt32 = try reader.readUInt32()
        let version: UInt16 = try reader.readUInt16()
        try reader.skip(2)
        self.target = NodeID(try reader.readIdentifier())
        self.salt = try reader.readUInt64()
        self.createdMicroseconds = try reader.readInt64()
        self.key = KeyID(try reader.readArray(20))
        let computed: UInt32 = Checksum.crc32c(copy.extracting(first: reader.offset))
        let stored: UInt32 = try reader.readUInt32()
        guard magic == HintFileHeader.magic else { throw .invalid(offset: offset, what: "it is of another kind") }
        guard stored == computed else {
            throw .checksumMismatch(offset: offset, stored: stored, computed: computed)
        }
        guard version == HintFileHeader.version + (key == nil ? 0 : 1) else {
            throw .invalid(offset: offset, what: "its version is unknown")
        }
    }
}

/// The encoding of one record in a hint file.
enum HintRecord {
    /// `HINT`.
    static let marker: UInt32 = 0x4849_4E54
    static let headByteCount = 16
    /// The size of the creation time and the grace period.
    static let bodyHeadByteCount = 12
    static let maximumBodyByteCount: Int = bodyHeadByteCount + Hint.maximumMutationByteCount + RecordSealer.overhead
    static let keyPurpose: String = "hint"

    /// Returns the checksum seed for the record at `offset`.
    static func seed(salt: UInt64, offset: Int) -> UInt32 {
        let low = UInt32(truncatingIfNeeded: salt)
        let high = UInt32(truncatingIfNeeded: salt >> 32)
        return low ^ high &* 0x9E37_79B1 ^ UInt32(truncatingIfNeeded: offset) &* 0x85EB_CA6B
    }

    /// Writes a record that will be at `offset` of its file.
    static func write(_ body: RawSpan, offset: Int, salt: UInt64, to writer: inout ByteWriter) {
        let seed: UInt32 = seed(salt: salt, offset: offset)
        let start: Int = writer.count
        writer.write(marker)
        writer.write(UInt32(truncatingIfNeeded: body.byteCount))
        writer.write(Checksum.crc32c(body, seed: seed))
        let checksum: UInt32 = Checksum.crc32c(writer.span.extracting(start..<writer.count), seed: seed)
        writer.write(checksum)
        writer.write(body)
    }
}

/// Decodes the records of a hint file one window at a time, skipping corruption.
///
/// A pure value: its owner does the I/O. A record with a corrupt body is skipped. After a corrupt header, the reader
/// scans byte by byte for the next one. A record cut off by the end of the file is a write torn by a crash, which was
/// never acknowledged. Any other unreadable tail counts as one corrupt record.
struct HintFileReader: Sendable {
    struct Entry: Hashable, Sendable {
        let hint: Hint
        /// The file offset at which the record ends.
        let end: Int
    }

    let salt: UInt64
    /// The file offset of the next window.
    private(set) var offset: Int
    /// The minimum size of the next window, unless the file ends first.
    private(set) var neededByteCount: Int = HintRecord.headByteCount
    private(set) var corruptCount = 0
    /// Whether the bytes before `offset` could not be read.
    private var isInGap = false

    /// Decrypts the bodies of an encrypted file.
    var opener: RecordOpener?

    init(salt: UInt64, offset: Int) {
        self.salt = salt
        self.offset = max(offset, HintFileHeader.byteCount)
    }

    /// Decodes the records of a window that starts at `offset`, and advances `offset`.
    mutating func read(_ window: [UInt8], isEnd: Bool) -> [Entry] {
        var entries: [Entry] = []
        let start: Int = offset
        var windowOffset = 0
        neededByteCount = HintRecord.headByteCount
        while window.count - windowOffset >= HintRecord.headByteCount {
            guard let length = bodyByteCount(window, windowOffset, start + windowOffset) else {
                isInGap = true
                windowOffset += 1
                continue
            }
            let end: Int = windowOffset + HintRecord.headByteCount + length
            guard end <= window.count else {
                if isEnd { break }
                neededByteCount = HintRecord.headByteCount + length
                offset = start + windowOffset
                return entries
            }
            if isInGap { corruptCount += 1 }
            isInGap = false
            if let hint = hint(window, windowOffset, length, start + windowOffset) {
                entries.append(Entry(hint: hint, end: start + end))
            } else {
                corruptCount += 1
            }
            windowOffset = end
        }
        if isEnd, isInGap { corruptCount += 1 }
        offset = isEnd ? start + window.count : start + windowOffset
        return entries
    }

    /// Returns the body length if a valid record header starts at `windowOffset`, and nil otherwise.
    private func bodyByteCount(_ window: [UInt8], _ windowOffset: Int, _ fileOffset: Int) -> Int? {
        // Test the first marker byte, so that a scan does not compute a checksum at every offset.
        guard window[windowOffset] == UInt8(truncatingIfNeeded: HintRecord.marker >> 24) else { return nil }
        let span = window.span
        let head = span.bytes.extracting(windowOffset..<(windowOffset + HintRecord.headByteCount))
        var reader = ByteReader(head)
        do throws(DecodingError) {
            guard try reader.readUInt32() == HintRecord.marker else { return nil }
            let length = Int(try reader.readUInt32())
            try reader.skip(4)
            let seed: UInt32 = HintRecord.seed(salt: salt, offset: fileOffset)
            guard try reader.readUInt32() == Checksum.crc32c(head.extracting(first: 12), seed: seed) else { return nil }
            guard length >= HintRecord.bodyHeadByteCount, length <= HintRecord.maximumBodyByteCount else { return nil }
            return length
        } catch {
            return nil
        }
    }

    private mutating func hint(_ window: [UInt8], _ windowOffset: Int, _ length: Int, _ fileOffset: Int) -> Hint? {
        let span = window.span
        let record = span.bytes.extracting(windowOffset..<(windowOffset + HintRecord.headByteCount + length))
        var reader = ByteReader(record)
        do throws(DecodingError) {
            try reader.skip(8)
            let stored: UInt32 = try reader.readUInt32()
            try reader.skip(4)
            let seed: UInt32 = HintRecord.seed(salt: salt, offset: fileOffset)
            guard stored == Checksum.crc32c(reader.rest, seed: seed) else { return nil }
            if opener == nil { return try HintFileReader.hint(reader.rest) }
            let sealed: ArraySlice<UInt8> = window.dropFirst(windowOffset + HintRecord.headByteCount).prefix(length)
            guard let body = try? opener?.open(sealed, number: UInt64(fileOffset)) else { return nil }
            return try HintFileReader.hint(body.span.bytes)
        } catch {
            return nil
        }
    }

    private static func hint(_ body: RawSpan) throws(DecodingError) -> Hint {
        var reader: ByteReader = ByteReader(body)
        let created: Int64 = try reader.readInt64()
        let grace: UInt32 = try reader.readUInt32()
        let cutoff: Int64? = try CutoffExemption.read(from: &reader)
        let mutation: [UInt8] = try reader.readArray(reader.remaining)
        var hint: Hint = Hint(createdMicroseconds: created, graceSeconds: grace, mutation: mutation)
        hint.exemptCutoff = cutoff
        return hint
    }
}
