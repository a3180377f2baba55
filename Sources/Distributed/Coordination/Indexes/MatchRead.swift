import Cluster
import DataModel
import Primitives
import Storage

/// Asks a replica to read the rows that its index search finds (format 16).
///
///     rows := flags u8 (1 needs all, 2 token limit, 4 first partition, 8 pushdown, 16 one partition) · [token limit u32]
///             · u16 count · sender u32 * · now i64 · grace start i64 · row limit u32 · byte limit u32 · slices
///             · [partitions · slices] · [u32 length · pushdown]
package struct MatchRead: Sendable, Hashable {
    /// The statement's command, of which only the matches are read. The row limit counts matches.
    package var page: PageRequest
    /// Whether the coordinator discards an incomplete list of matches, so that its rows would be read in vain.
    package var needsAll: Bool = false
    /// A token with more matches is left unread.
    package var tokenLimit: Int = Int(UInt32.max)
    /// The tags of the nodes that send the rows of which they are replicas. For those, a digest is enough.
    var senders: [UInt32] = []

    package init(_ page: PageRequest) {
        self.page = page
    }

    /// Returns the keys to read for each of the first tokens of a replica's matches.
    func keysToRead(of rowKeys: [IndexedRowKey]) -> [ArraySlice<IndexedRowKey>] {
        var (chosen, start): ([ArraySlice<IndexedRowKey>], Int) = ([], 0)
        while start < min(rowKeys.count, page.rowLimit) {
            let end: Int = rowKeys.endOfToken(at: start)
            chosen.append(rowKeys[start..<(end - start > tokenLimit ? start : min(end, page.rowLimit))])
            start = end
        }
        return chosen
    }

    /// Identifies a sender. If two nodes have the same tag, some rows may be sent by none, and are then read by key.
    static func tag(of node: NodeID) -> UInt32 { UInt32(truncatingIfNeeded: node.uuid.low ^ node.uuid.high >> 32) }

    /// The table and the partitions are those of the search.
    init(from reader: inout ByteReader, table: UUID, partitions: PartitionRange) throws(DecodingError) {
        let flags: UInt8 = try reader.readUInt8()
        guard flags & ~31 == 0 else {
            throw .invalid(offset: reader.offset, what: "unknown flags of a read of matches")
        }
        needsAll = flags & 1 != 0
        if flags & 2 != 0 { tokenLimit = Int(try reader.readUInt32()) }
        for _ in 0..<(try reader.readUInt16()) { senders.append(try reader.readUInt32()) }
        let (now, graceStart): (Int64, Int64) = (try reader.readInt64(), try reader.readInt64())
        let (rowLimit, byteLimit): (Int, Int) = (Int(try reader.readUInt32()), Int(try reader.readUInt32()))
        var command = ReadCommand(partitions: partitions, slices: try PageRequest.readSlices(&reader))
        if flags & 4 != 0 {
            command.partitions = try PageRequest.readPartitions(&reader, isSinglePartition: flags & 16 != 0)
            command.firstPartitionSlices = try PageRequest.readSlices(&reader)
        }
        page = PageRequest(
            table: table, command: command, nowSeconds: now, graceStart: graceStart, rowLimit: rowLimit,
            byteLimit: byteLimit)
        if flags & 8 != 0 {
            var inner = ByteReader(try reader.readBytes(Int(try reader.readUInt32())))
            page.pushdown = try Pushdown(from: &inner)
        }
    }

    func write(to writer: inout ByteWriter) {
        let firstSlices: [ClusteringSlice]? = page.command.firstPartitionSlices
        var flags: UInt8 = needsAll ? 1 : 0
        if tokenLimit < Int(UInt32.max) { flags |= 2 }
        if firstSlices != nil { flags |= page.isScan ? 4 : 20 }
        if page.pushdown != nil { flags |= 8 }
        writer.write(flags)
        if flags & 2 != 0 { writer.write(UInt32(clamping: tokenLimit)) }
        writer.write(UInt16(clamping: senders.count))
        for sender in senders.prefix(Int(UInt16.max)) { writer.write(sender) }
        writer.write(page.nowSeconds)
        writer.write(page.graceStart)
        writer.write(UInt32(clamping: page.rowLimit))
        writer.write(UInt32(clamping: page.byteLimit))
        PageRequest.write(page.command.slices, to: &writer)
        if let firstSlices {
            PageRequest.write(page.command.partitions, to: &writer)
            PageRequest.write(firstSlices, to: &writer)
        }
        guard let pushdown = page.pushdown else { return }
        let start: Int = writer.count
        writer.write(UInt32(0))
        pushdown.write(to: &writer)
        writer.overwrite(UInt32(truncatingIfNeeded: writer.count - start - 4), at: start)
    }
}

/// What a replica has read of its first matches.
///
///     matches := u32 count · (matches u32 · digest (16) · has rows u8) * · u32 length · page
struct MatchedRows: Sendable {
    struct Entry: Sendable {
        /// How many of the token's first matches were read.
        let keyCount: Int
        /// Covers their rows as they are stored.
        let digest: PageDigest
        /// Whether the page has what the coordinator needs of them, which may be nothing.
        let hasRows: Bool
    }

    /// One for each of the first distinct tokens of the matches.
    var entries: [Entry] = []
    var page: ReadPage
}

/// A replica's response to an index search.
///
///     answer := [7 · matches] · response
struct SearchAnswer: Sendable {
    let response: IndexResponse
    var rows: MatchedRows?

    private static var rowsKind: UInt8 { 7 }

    init(_ response: IndexResponse) {
        self.response = response
    }

    init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        guard try reader.readUInt8() == SearchAnswer.rowsKind else {
            response = try IndexSearchRequest.readResponse(bytes)
            return
        }
        var entries: [MatchedRows.Entry] = []
        for _ in 0..<(try reader.readUInt32()) {
            let keyCount = Int(try reader.readUInt32())
            let digest = PageDigest(low: try reader.readUInt64(), high: try reader.readUInt64())
            entries.append(MatchedRows.Entry(keyCount: keyCount, digest: digest, hasRows: try reader.readFlag()))
        }
        rows = MatchedRows(
            entries: entries, page: try ReadPage(decoding: try reader.readBytes(Int(try reader.readUInt32()))))
        response = try IndexSearchRequest.readResponse(bytes.extracting(droppingFirst: reader.offset))
    }

    func write(to writer: inout ByteWriter) {
        if let rows {
            writer.write(SearchAnswer.rowsKind)
            writer.write(UInt32(clamping: rows.entries.count))
            for entry in rows.entries {
                writer.write(UInt32(clamping: entry.keyCount))
                writer.write(entry.digest.low)
                writer.write(entry.digest.high)
                writer.writeFlag(entry.hasRows)
            }
            let start: Int = writer.count
            writer.write(UInt32(0))
            rows.page.write(to: &writer)
            writer.overwrite(UInt32(truncatingIfNeeded: writer.count - start - 4), at: start)
        }
        IndexSearchRequest.write(response, to: &writer)
    }
}

extension [IndexedRowKey] {
    /// Returns the end of the keys that have the same token as the one at `start`.
    func endOfToken(at start: Int) -> Int {
        var end: Int = start + 1
        while end < count, self[end].token == self[start].token { end += 1 }
        return end
    }
}

extension ReadPage {
    /// Returns the token of each fragment, and where it is in `fragments`.
    func fragmentRanges() throws(DecodingError) -> [(token: Token, bytes: Range<Int>)] {
        let fragments: [UInt8] = self.fragments
        var reader = ByteReader(fragments.span.bytes)
        var ranges: [(token: Token, bytes: Range<Int>)] = []
        while !reader.isAtEnd {
            let start: Int = reader.offset
            guard let token = Token(ofMutation: try reader.readBytes(Int(try reader.readUInt32()))) else {
                throw .invalid(offset: start, what: "a truncated partition of a page")
            }
            ranges.append((token, start..<reader.offset))
        }
        return ranges
    }
}
