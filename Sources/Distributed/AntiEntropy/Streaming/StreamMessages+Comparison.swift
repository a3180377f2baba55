import Coordination
import DataModel
import Primitives
import Storage

/// The messages with which a receiver finds what it lacks (docs/formats/streaming.md).
extension StreamMessages {
    /// Larger sizes from a peer are cut to this, so that sums cannot overflow.
    static let sizeLimit: Int = 1 << 52

    /// Asks which spans match the source's cached hashes.
    struct Leaves: Sendable, Hashable {
        var session: UUID
        var spans: [LeafSpan]
    }

    /// Asks for the hashes of the source's first page in a scope.
    struct Hashes: Sendable, Hashable {
        enum Form: Sendable, Hashable {
            case summary
            case sketch(cellCount: Int)
            case list
        }

        var session: UUID
        var lane: UInt32
        var scope: UnitPage.Scope
        var form: Form
    }

    struct PageSummary: Sendable, Hashable {
        var sum: LeafHash
        var byteCount: Int
        var end: StreamPosition?
    }

    static func encode(_ size: CaptureSize) -> [UInt8] {
        var writer: ByteWriter = ByteWriter()
        for count in [size.storedByteCount, size.mergedByteCount, size.partitionCount] { writer.write(UInt64(count)) }
        return writer.array()
    }

    static func size(in body: [UInt8]) throws(DecodingError) -> CaptureSize {
        var reader: ByteReader = ByteReader(body.span.bytes)
        return CaptureSize(
            storedByteCount: try reader.readSize(), mergedByteCount: try reader.readSize(),
            partitionCount: try reader.readSize())
    }

    static func encode(_ page: UnitPage, as form: Hashes.Form) -> [UInt8] {
        var writer: ByteWriter = ByteWriter()
        switch form {
        case .summary:
            writer.write(sum: page.sum)
            writer.write(UInt64(page.byteCount))
            writer.write(position: page.end)
        case .sketch(let cellCount): HashSketch(page.hashes, cellCount: cellCount).write(to: &writer)
        case .list: writer.write(hashes: page.hashes)
        }
        return writer.array()
    }

    static func summary(in body: [UInt8]) throws(DecodingError) -> PageSummary {
        var reader: ByteReader = ByteReader(body.span.bytes)
        let sum: LeafHash = try reader.readSum()
        guard sum.unitCount <= hashCountLimit else { throw .invalid(offset: reader.offset, what: "too many hashes") }
        return PageSummary(sum: sum, byteCount: try reader.readSize(), end: try reader.readPosition())
    }

    static func hashes(in body: [UInt8]) throws(DecodingError) -> [UInt64] {
        var reader: ByteReader = ByteReader(body.span.bytes)
        return try reader.readHashes()
    }
}

extension StreamMessages.Leaves {
    func encoded() -> [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.writeIdentifier(session)
        writer.write(UInt32(truncatingIfNeeded: spans.count))
        for span in spans {
            writer.write(span.tokens.lowerBound.value)
            writer.write(span.tokens.upperBound.value)
            writer.write(sum: span.hash)
        }
        return writer.array()
    }

    init(_ body: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(body.span.bytes)
        session = try reader.readIdentifier()
        spans = []
        for _ in 0..<(try reader.readHashCount()) {
            let tokens: ClosedRange<Token> = try reader.readRun()
            if let last = spans.last, last.tokens.upperBound >= tokens.lowerBound {
                throw .invalid(offset: reader.offset, what: "spans out of order")
            }
            spans.append(LeafSpan(tokens: tokens, hash: try reader.readSum()))
        }
    }
}

extension StreamMessages.Hashes {
    func encoded() -> [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.writeIdentifier(session)
        writer.write(lane)
        writer.write(scope.ranges)
        writer.write(position: scope.after)
        writer.write(scope.nowSeconds)
        switch form {
        case .summary: writer.write(UInt8(0))
        case .sketch(let cellCount):
            writer.write(UInt8(1))
            writer.write(UInt32(truncatingIfNeeded: cellCount))
        case .list: writer.write(UInt8(2))
        }
        if scope.stripe != .all { scope.stripe.write(to: &writer) }
        return writer.array()
    }

    init(_ body: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(body.span.bytes)
        session = try reader.readIdentifier()
        lane = try reader.readUInt32()
        scope = UnitPage.Scope(
            ranges: try reader.readRanges(), after: try reader.readPosition(), nowSeconds: try reader.readInt64())
        switch try reader.readUInt8() {
        case 0: form = .summary
        case 1: form = .sketch(cellCount: try reader.readHashCount())
        case 2: form = .list
        default: throw .invalid(offset: reader.offset, what: "an unknown form of hashes")
        }
        if !reader.isAtEnd { scope.stripe = try TokenStripe(from: &reader) }
    }
}

extension ByteWriter {
    fileprivate mutating func write(sum: LeafHash) {
        for word in [sum.low, sum.high, sum.unitCount] { write(word) }
    }
}

extension ByteReader {
    fileprivate mutating func readSum() throws(DecodingError) -> LeafHash {
        LeafHash(low: try readUInt64(), high: try readUInt64(), unitCount: try readUInt64())
    }

    fileprivate mutating func readSize() throws(DecodingError) -> Int {
        min(Int(clamping: try readUInt64()), StreamMessages.sizeLimit)
    }
}
