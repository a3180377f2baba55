import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Requests a node's feed status, and advances its clock to `time`. See docs/formats/changes.md.
struct StatusRequest: Sendable {
    let log: UUID
    let base: UUID
    let time: Int64
    /// Closes or opens the table's `FeedWriteGate`. After closing, `settled` is 0 if writes are still in flight.
    var gate: (lease: UInt64, isClosed: Bool)?

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 49)
        writer.writeIdentifier(log)
        writer.writeIdentifier(base)
        writer.write(time)
        if let gate {
            writer.write(gate.lease)
            writer.writeFlag(gate.isClosed)
        }
        return writer.array()
    }
}

/// The state of one feed on one node, or on several together.
struct FeedStatus: Sendable {
    var now: Int64
    /// No change up to this time is still in flight to a replica.
    var settled: Int64
    /// The node accepts no further change at or before this time.
    var closed: Int64
    /// The time of the newest stored or deleted change.
    var newest: Int64
    /// Changes up to this time may have been deleted.
    var horizon: Int64
    var truncation: Int64
    var isTruncating: Bool
    var gaps: [ChangeGap] = []

    func merged(with other: FeedStatus) -> FeedStatus {
        FeedStatus(
            now: max(now, other.now), settled: min(settled, other.settled), closed: max(closed, other.closed),
            newest: max(newest, other.newest), horizon: max(horizon, other.horizon),
            truncation: max(truncation, other.truncation), isTruncating: isTruncating || other.isTruncating,
            gaps: gaps + other.gaps)
    }

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 49)
        for time in [now, settled, closed, newest, horizon, truncation] { writer.write(time) }
        writer.writeFlag(isTruncating)
        if !gaps.isEmpty { ChangeGap.write(gaps, to: &writer) }
        return writer.array()
    }
}

/// Makes a replica close the time `through` and return its changes from `start` to that time.
struct ReadRequest: Sendable {
    let log: UUID
    let placementEpoch: UInt64
    var start: Int64
    var through: Int64
    var limit: Int
    let tokens: TokenRanges
    var byteLimit: Int = ReadRequest.maximumByteLimit

    static var maximumByteLimit: Int { internalLimit(2 << 20, small: 4 << 10) }

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.writeIdentifier(log)
        writer.write(placementEpoch)
        writer.write(start)
        writer.write(through)
        writer.write(UInt32(clamping: limit))
        writer.write(tokens: tokens)
        writer.write(UInt32(clamping: byteLimit))
        return writer.array()
    }
}

/// A replica's changes, oldest first.
struct ChangeReadResponse: Sendable {
    /// The response is complete up to this time.
    var through: Int64
    var horizon: Int64 = 0
    var schemaEpoch: UInt64 = 0
    /// The tokens for which this response does not count.
    var incomplete: TokenRanges = .none
    var records: [(time: Int64, bytes: [UInt8])] = []

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: records.reduce(64) { $0 + $1.bytes.count + 12 })
        writer.write(through)
        writer.write(horizon)
        writer.write(schemaEpoch)
        writer.write(tokens: incomplete)
        for record in records {
            writer.write(record.time)
            writer.writeSized(record.bytes)
        }
        return writer.array()
    }
}

/// Makes a replica store a late change under a new time. The response is empty, or the later time that it has closed.
struct PublishRequest: Sendable {
    let log: UUID
    let placementEpoch: UInt64
    let record: ChangeRecord

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.writeIdentifier(log)
        writer.write(placementEpoch)
        writer.write(record.bytes)
        return writer.array()
    }
}

/// Asks which rows of a change log a replica has. The response has the byte 1 or 0 for each.
struct LookupRequest: Sendable {
    let log: UUID
    var rows: [IndexedRowKey] = []

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.writeIdentifier(log)
        for row in rows {
            writer.writeSized(row.key)
            writer.writeSized(row.clustering)
        }
        return writer.array()
    }
}

extension LookupRequest {
    init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        log = try reader.readIdentifier()
        while !reader.isAtEnd {
            let key: [UInt8] = try reader.readSized()
            rows.append(
                IndexedRowKey(token: Token(ofKey: key.span.bytes), key: key, clustering: try reader.readSized()))
        }
    }
}

extension StatusRequest {
    init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        self.init(log: try reader.readIdentifier(), base: try reader.readIdentifier(), time: try reader.readTime())
        if !reader.isAtEnd { gate = (try reader.readUInt64(), try reader.readFlag()) }
    }
}

extension FeedStatus {
    init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        self.init(
            now: try reader.readTime(), settled: try reader.readTime(), closed: try reader.readTime(),
            newest: try reader.readTime(), horizon: try reader.readTime(), truncation: try reader.readTime(),
            isTruncating: try reader.readFlag())
        if !reader.isAtEnd { gaps = try ChangeGap.read(from: &reader) }
    }
}

extension ReadRequest {
    init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        self.init(
            log: try reader.readIdentifier(), placementEpoch: try reader.readUInt64(), start: try reader.readTime(),
            through: try reader.readTime(), limit: Int(try reader.readUInt32()), tokens: try reader.readTokens())
        if !reader.isAtEnd { byteLimit = max(1, min(byteLimit, Int(try reader.readUInt32()))) }
    }
}

extension ChangeReadResponse {
    init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        self.init(
            through: try reader.readTime(), horizon: try reader.readTime(), schemaEpoch: try reader.readUInt64(),
            incomplete: try reader.readTokens())
        while !reader.isAtEnd { records.append((try reader.readTime(), try reader.readSized())) }
    }
}

extension PublishRequest {
    init(_ bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        (log, placementEpoch) = (try reader.readIdentifier(), try reader.readUInt64())
        record = try ChangeRecord(bytes.span.bytes.extracting(droppingFirst: reader.offset))
    }
}

extension ByteReader {
    /// Reads microseconds since 1970, within bounds that keep arithmetic on them from overflowing.
    mutating func readTime() throws(DecodingError) -> Int64 {
        let time: Int64 = try readInt64()
        guard time.magnitude < 1 << 62 else { throw .invalid(offset: offset, what: "a time that is out of range") }
        return time
    }

}
