internal import Cluster
internal import Environment
internal import Primitives

/// The name of a hint file, `<host id>-<20 digits>.hints`, and of the progress file next to it.
struct HintFileName: Hashable, Comparable, Sendable {
    let target: NodeID
    /// Increases in order of file creation, across all targets.
    let number: UInt64

    static let fileSuffix = ".hints"
    static let progressSuffix = ".progress"
    /// The suffix given to a file that cannot be read at all.
    static let unreadableSuffix = ".unreadable"

    private var stem: String {
        let digits = String(number)
        return "\(target.uuid)-" + String(repeating: "0", count: max(0, 20 - digits.utf8.count)) + digits
    }

    var name: String { stem + HintFileName.fileSuffix }
    var progressName: String { stem + HintFileName.progressSuffix }

    init(target: NodeID, number: UInt64) {
        self.target = target
        self.number = number
    }

    init?(_ name: String) {
        guard name.hasSuffix(HintFileName.fileSuffix) else { return nil }
        let stem: Substring = name.dropLast(HintFileName.fileSuffix.utf8.count)
        guard stem.utf8.count == 57, let uuid = UUID(text: String(stem.prefix(36))) else { return nil }
        guard let number = UInt64(stem.suffix(20)), stem.dropFirst(36).first == "-" else { return nil }
        self.init(target: NodeID(uuid), number: number)
        guard self.name == name else { return nil }
    }

    static func < (left: HintFileName, right: HintFileName) -> Bool {
        (left.target, left.number) < (right.target, right.number)
    }
}

/// The in-memory metadata of one hint file.
struct HintFile: Sendable {
    let name: HintFileName
    let head: HintFileHeader
    /// The length of the complete records. A failed write may have left more bytes.
    var byteCount: Int
    /// Nil for a file left by an unclean shutdown.
    var hintCount: Int?
    /// All hints before this offset were delivered or are obsolete.
    var deliveredOffset: Int = HintFileHeader.byteCount
    /// The creation time of the newest hint, as far as it is known.
    var newestMicroseconds: Int64
}

/// The delivery progress of a hint file, stored next to it. It is overwritten in place and never synced. If it is lost
/// or torn, hints are delivered again.
///
///     progress := magic u32 · file salt u64 · offset u64 · hint count i64 (-1: unknown) · newest i64 · checksum u32
struct HintProgress: Hashable, Sendable {
    /// `MLHP`.
    static let magic: UInt32 = 0x4D4C_4850
    static let byteCount = 40

    var salt: UInt64
    var offset: UInt64
    var hintCount: Int64
    var newestMicroseconds: Int64

    init(_ file: HintFile) {
        self.salt = file.head.salt
        self.offset = UInt64(file.deliveredOffset)
        self.hintCount = Int64(file.hintCount ?? -1)
        self.newestMicroseconds = file.newestMicroseconds
    }

    var bytes: [UInt8] {
        var writer = ByteWriter(capacity: HintProgress.byteCount)
        writer.write(HintProgress.magic)
        writer.write(salt)
        writer.write(offset)
        writer.write(hintCount)
        writer.write(newestMicroseconds)
        let checksum: UInt32 = Checksum.crc32c(writer.span)
        writer.write(checksum)
        return writer.array()
    }

    init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(bytes.span.bytes)
        guard try reader.readUInt32() == HintProgress.magic else {
            throw .invalid(offset: 0, what: "it is of another kind")
        }
        self.salt = try reader.readUInt64()
        self.offset = try reader.readUInt64()
        self.hintCount = try reader.readInt64()
        self.newestMicroseconds = try reader.readInt64()
        let computed: UInt32 = Checksum.crc32c(bytes.span.bytes.extracting(first: reader.offset))
        let offset: Int = reader.offset
        let stored: UInt32 = try reader.readUInt32()
        guard stored == computed else { throw .checksumMismatch(offset: offset, stored: stored, computed: computed) }
    }

    /// Applies the progress to `file`, unless it belongs to another file or its offset is out of range.
    func apply(to file: inout HintFile) {
        guard salt == file.head.salt, offset <= UInt64(file.byteCount) else { return }
        file.deliveredOffset = max(HintFileHeader.byteCount, Int(offset))
        file.hintCount = hintCount >= 0 ? Int(hintCount) : nil
        file.newestMicroseconds = max(file.newestMicroseconds, newestMicroseconds)
    }
}
