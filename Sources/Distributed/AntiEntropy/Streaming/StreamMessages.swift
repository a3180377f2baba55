package import Coordination
package import DataModel
package import Primitives
package import Storage

/// The bodies of the streaming messages (docs/formats/internode.md, Streams).
package enum StreamMessages {
    /// The maximum number of ranges per message. It is more than any ring has.
    static let rangeCountLimit = 1 << 17
    /// The maximum number of SSTables per response.
    static let fileCountLimit = 1 << 20

    /// The maximum number of hashes, sketch cells or spans per message.
    static let hashCountLimit: Int = 1 << 16
    /// A lane replaces the earlier one whose number is equal modulo this limit.
    static let laneCountLimit: UInt32 = 4_096
    fileprivate static let selectionKind: UInt8 = 3

    /// Opens a session.
    ///
    ///     open := session 16 · epoch u64 · table 16 · pull 16 · title · ranges · [flags u8 · [stripe]]
    ///     flags := 1 accepts an incomplete source · 2 has a stripe
    package struct Open: Sendable, Hashable {
        package var session: UUID
        package var epoch: UInt64
        package var table: UUID
        package var pull: UUID
        package var title: String
        package var ranges: TokenRanges
        /// Whether a source that has lost data in these ranges should stream what it still has. Only set for a source
        /// that has responded with `StreamRefusal.incomplete`, because older releases cannot read the flag.
        package var acceptsIncomplete = false
        /// From formats 15 on, the wanted stripe. The receiver then reads the parts of SSTables that it needs.
        package var stripe: TokenStripe?
    }

    ///     opened := rest bytes u64 · rest partitions u64 · file count u32 · file* · truncation i64 · watermarks
    ///               · [lacking ranges · [(stripe · index count u8 · (ID u64 · bytes u64)*) for each file]]
    ///     file   := number u32 · bytes u64 · rows u64 · first token i64 · last token i64 · fingerprint 16
    package struct Opened: Sendable, Hashable {
        /// The estimated size of the data that is sent row by row instead of as entire SSTables.
        package var restByteCount: Int
        package var restPartitionCount: Int
        package var files: [OfferedFile]
        /// The stamp of the last TRUNCATE that the source had completed before it pinned its SSTables.
        package var truncation: Int64 = 0
        /// The source's repair watermarks at that time.
        package var watermarks = TokenTimeMap()
        /// The token ranges in which the source has lost data. Only sent in response to `acceptsIncomplete`.
        package var lacking: TokenRanges = .none
    }

    /// Requests bytes of an SSTable. If `offset` is the file's length, the response is the file's CRC-32C.
    /// In a session with a stripe, that request reports the file as corrupt instead, and the number of its nth index file
    /// is greater by n times `fileCountLimit`.
    ///
    ///     file piece := session 16 · number u32 · offset u64 · length u32
    package struct FilePiece: Sendable, Hashable {
        package var session: UUID
        package var number: UInt32
        package var offset: UInt64
        package var byteCount: UInt32
    }

    /// Requests a chunk of rows. Each shard of the receiver has its own sequence of chunks, called a lane. The first
    /// request opens the lane and gives its token ranges.
    ///
    ///     rows := session 16 · lane u32 · sequence u32 · confirmed u32 · offset u32 · (ranges · [3 u8 · selection] · position
    ///             · [stripe])?
    package struct Rows: Sendable, Hashable {
        package var session: UUID
        package var lane: UInt32
        package var sequence: UInt32
        /// All chunks before this one have been received.
        package var confirmed: UInt32
        /// The offset at which to continue a chunk that is too large for one response.
        package var offset: UInt32
        /// With sequence 0 only.
        package var start: LaneStart?
    }

    package struct LaneStart: Sendable, Hashable {
        package var ranges: TokenRanges
        package var position: StreamPosition?
        /// Only for a source that has answered `streamSize`. Older releases reject it.
        package var selection: RowSelection?
        package var stripe: TokenStripe = .all
    }

    /// The maximum number of chunk bytes in one response. A larger chunk takes several responses.
    static let responseByteCountLimit = 8 << 20
    /// The maximum chunk size. It is large enough for the largest row together with its partition header.
    static let chunkByteCountLimit = 1 << 30
}

extension StreamMessages.Open {
    package func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 128 + 16 * ranges.runs.count)
        writer.writeIdentifier(session)
        writer.write(epoch)
        writer.writeIdentifier(table)
        writer.writeIdentifier(pull)
        let bytes: [UInt8] = Array(title.utf8.prefix(1_024))
        writer.write(UInt32(truncatingIfNeeded: bytes.count))
        writer.write(bytes)
        writer.write(ranges)
        if acceptsIncomplete || stripe != nil {
            writer.write(UInt8(acceptsIncomplete ? 1 : 0) | (stripe == nil ? 0 : 2))
        }
        stripe?.write(to: &writer)
        return writer.array()
    }

    package init(_ body: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(body.span.bytes)
        session = try reader.readIdentifier()
        epoch = try reader.readUInt64()
        table = try reader.readIdentifier()
        pull = try reader.readIdentifier()
        let byteCount = Int(try reader.readUInt32())
        guard byteCount <= 1_024 else { throw .invalid(offset: reader.offset, what: "the title is too long") }
        let bytes: [UInt8] = try reader.readArray(byteCount)
        title = String(decoding: bytes, as: UTF8.self)
        ranges = try reader.readRanges()
        if !reader.isAtEnd {
            let flags: UInt8 = try reader.readUInt8()
            guard (1...3).contains(flags) else { throw .invalid(offset: reader.offset, what: "an unknown flag") }
            acceptsIncomplete = flags & 1 != 0
            if flags & 2 != 0 { stripe = try TokenStripe(from: &reader) }
        }
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "trailing bytes") }
    }
}

extension StreamMessages.Opened {
    package func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 64 + 52 * files.count)
        writer.write(UInt64(restByteCount))
        writer.write(UInt64(restPartitionCount))
        writer.write(UInt32(truncatingIfNeeded: files.count))
        for file in files {
            writer.write(file.number)
            writer.write(UInt64(file.byteCount))
            writer.write(UInt64(file.rowCount))
            writer.write(file.tokens.lowerBound.value)
            writer.write(file.tokens.upperBound.value)
            writer.writeIdentifier(file.fingerprint)
        }
        writer.write(truncation)
        watermarks.write(to: &writer)
        let hasDetails: Bool = files.contains { $0.stripe != .all || !$0.indexByteCounts.isEmpty }
        if !lacking.isEmpty || hasDetails { writer.write(lacking) }
        for file in files where hasDetails {
            file.stripe.write(to: &writer)
            writer.write(UInt8(clamping: file.indexByteCounts.count))
            for (id, byteCount) in file.indexByteCounts.sorted(by: <).prefix(255) {
                writer.write(id)
                writer.write(UInt64(byteCount))
            }
        }
        return writer.array()
    }

    package init(_ body: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(body.span.bytes)
        restByteCount = Int(clamping: try reader.readUInt64())
        restPartitionCount = Int(clamping: try reader.readUInt64())
        let count = Int(try reader.readUInt32())
        guard count <= StreamMessages.fileCountLimit else {
            throw .invalid(offset: reader.offset, what: "too many files")
        }
        files = []
        for _ in 0..<count {
            let number: UInt32 = try reader.readUInt32()
            let byteCount: UInt64 = try reader.readUInt64()
            let rowCount: UInt64 = try reader.readUInt64()
            let tokens: ClosedRange<Token> = try reader.readRun()
            files.append(
                OfferedFile(
                    number: number, byteCount: Int(clamping: byteCount), rowCount: Int(clamping: rowCount),
                    tokens: tokens, fingerprint: try reader.readIdentifier()))
        }
        truncation = try reader.readInt64()
        watermarks = try TokenTimeMap(from: &reader)
        if !reader.isAtEnd { lacking = try reader.readRanges() }
        for index in reader.isAtEnd ? 0..<0 : files.indices {
            files[index].stripe = try TokenStripe(from: &reader)
            for _ in 0..<(try reader.readUInt8()) {
                let id: UInt64 = try reader.readUInt64()
                files[index].indexByteCounts[id] = min(StreamMessages.sizeLimit, Int(clamping: try reader.readUInt64()))
            }
        }
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "trailing bytes") }
    }
}

extension StreamMessages {
    ///     deletions := (max timestamp i64 · first deletion i64)*
    static func encode(_ deletions: [DeletionSummary]) -> [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 16 * deletions.count)
        for summary in deletions {
            writer.write(summary.maxTimestamp)
            writer.write(summary.firstDeletionSeconds)
        }
        return writer.array()
    }

    static func deletions(in body: [UInt8], count: Int) throws(StorageError) -> [DeletionSummary] {
        var reader: ByteReader = ByteReader(body.span.bytes)
        var summaries: [DeletionSummary] = []
        do throws(DecodingError) {
            for _ in 0..<count {
                summaries.append(
                    DeletionSummary(maxTimestamp: try reader.readInt64(), firstDeletionSeconds: try reader.readInt64()))
            }
        } catch { throw .decoding(error) }
        return summaries
    }
}

extension StreamMessages.FilePiece {
    package func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 32)
        writer.writeIdentifier(session)
        writer.write(number)
        writer.write(offset)
        writer.write(byteCount)
        return writer.array()
    }

    package init(_ body: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(body.span.bytes)
        session = try reader.readIdentifier()
        number = try reader.readUInt32()
        offset = try reader.readUInt64()
        byteCount = try reader.readUInt32()
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "trailing bytes") }
    }
}

extension StreamMessages.Rows {
    package func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 128)
        writer.writeIdentifier(session)
        writer.write(lane)
        writer.write(sequence)
        writer.write(confirmed)
        writer.write(offset)
        guard let start else { return writer.array() }
        writer.write(start.ranges)
        if let selection = start.selection {
            writer.write(StreamMessages.selectionKind)
            writer.write(position: selection.end)
            writer.write(selection.nowSeconds)
            writer.write(hashes: selection.hashes)
        }
        writer.write(position: start.position)
        if start.stripe != .all { start.stripe.write(to: &writer) }
        return writer.array()
    }

    package init(_ body: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(body.span.bytes)
        session = try reader.readIdentifier()
        lane = try reader.readUInt32()
        sequence = try reader.readUInt32()
        confirmed = try reader.readUInt32()
        offset = try reader.readUInt32()
        guard !reader.isAtEnd else { return }
        let ranges: TokenRanges = try reader.readRanges()
        var selection: RowSelection?
        if !reader.isAtEnd, body[reader.offset] == StreamMessages.selectionKind {
            try reader.skip(1)
            let end: StreamPosition? = try reader.readPosition()
            let now: Int64 = try reader.readInt64()
            selection = RowSelection(end: end, hashes: try reader.readHashes(), nowSeconds: now)
        }
        start = StreamMessages.LaneStart(ranges: ranges, position: try reader.readPosition(), selection: selection)
        if !reader.isAtEnd { start?.stripe = try TokenStripe(from: &reader) }
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "trailing bytes") }
    }
}

extension ByteWriter {
    mutating func write(position: StreamPosition?) {
        guard let position else { return write(UInt8(0)) }
        write(UInt8(position.clustering == nil ? 1 : 2))
        write(position.token.value)
        for case let bytes? in [position.key, position.clustering] {
            write(UInt32(truncatingIfNeeded: bytes.count))
            write(bytes)
        }
    }

    mutating func write(hashes: [UInt64]) {
        write(UInt32(truncatingIfNeeded: hashes.count))
        for hash in hashes { write(hash) }
    }

    ///     ranges := count u32 · (first token i64 · last token i64)*
    mutating func write(_ ranges: TokenRanges) {
        write(UInt32(truncatingIfNeeded: ranges.runs.count))
        for run in ranges.runs {
            write(run.lowerBound.value)
            write(run.upperBound.value)
        }
    }
}

extension ByteReader {
    mutating func readPosition() throws(DecodingError) -> StreamPosition? {
        let kind: UInt8 = try readUInt8()
        guard kind < 3 else { throw .invalid(offset: offset, what: "an unknown kind of position") }
        if kind == 0 { return nil }
        let token: Token = Token(try readInt64())
        let key: [UInt8] = try readArray(Int(try readUInt32()))
        return StreamPosition(
            token: token, key: key, clustering: kind == 2 ? try readArray(Int(try readUInt32())) : nil)
    }

    mutating func readHashCount() throws(DecodingError) -> Int {
        let count: Int = Int(try readUInt32())
        guard count <= StreamMessages.hashCountLimit else { throw .invalid(offset: offset, what: "too many hashes") }
        return count
    }

    mutating func readHashes() throws(DecodingError) -> [UInt64] {
        var hashes: [UInt64] = []
        for _ in 0..<(try readHashCount()) { hashes.append(try readUInt64()) }
        return hashes
    }

    mutating func readRanges() throws(DecodingError) -> TokenRanges {
        let count = Int(try readUInt32())
        guard count <= StreamMessages.rangeCountLimit else { throw .invalid(offset: offset, what: "too many ranges") }
        var runs: [ClosedRange<Token>] = []
        for _ in 0..<count { runs.append(try readRun()) }
        return TokenRanges(runs)
    }
}
