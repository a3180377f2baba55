package import Cluster
package import Coordination
package import DataModel
package import Primitives
package import Storage

/// The table and token range that a repair step covers.
///
///     scope := table (16) · first token i64 · last token i64
package struct RepairScope: Hashable, Sendable {
    package var table: UUID
    package var tokens: ClosedRange<Token>

    package init(table: UUID, tokens: ClosedRange<Token>) {
        self.table = table
        self.tokens = tokens
    }

    func write(to writer: inout ByteWriter) {
        writer.writeIdentifier(table)
        writer.write(tokens.lowerBound.value)
        writer.write(tokens.upperBound.value)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        self.table = try reader.readIdentifier()
        let first = Token(try reader.readInt64())
        let last = Token(try reader.readInt64())
        guard first <= last else { throw .invalid(offset: reader.offset, what: "an empty token range") }
        self.tokens = first...last
    }
}

extension HashFrame {
    func write(to writer: inout ByteWriter) {
        writer.write(nowSeconds)
        writer.write(purgeSeconds)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        let now: Int64 = try reader.readInt64()
        self.init(nowSeconds: now, purgeSeconds: try reader.readInt64())
    }
}

/// The repair requests to a replica, and their responses.
///
///     cut     := scope · extent u8 · [session u64]       → partitions u64 · depth u8 (255: no cached leaves)
///                                                          · [watermark i64 · [no SSTables u8]]
///     leaves  := scope · depth u8 · frame · mode u8      → known u32 · wrong u32 · read bytes u64
///                                                          · count u32 · (low u64 · high u64 · units u64)*
///     units   := scope · frame · has mark u8 · [mark]
///                · [last mark]                           → a page of hashes (`RowHashPage`)
///     sums    := level u8 · units                        → `SegmentSums`
///     fetch   := table (16) · (entry)*                   → truncation i64 · (fragment)*, for the first entries
///     apply   := table (16) · span · (fragment)*         → nothing
///     mark    := scope · watermark i64 · cut i64
///                · final u8 · count u8 · node (16)*
///                · [session u64]                         → `RepairReplica.MarkResponse` u8
///     frame := now i64 · purge i64       fragment := u32 length · mutation       span: `TruncationSpan`
///     entry := token i64 · key (u16 length · bytes) · head u8 · rows: u16 count · (u32 length · clustering)*
package enum RepairMessage {
    package struct Cut: Equatable, Sendable {
        package var partitionCount: UInt64
        /// The grid depth of the replica's cached leaves, or nil if it has none.
        package var depth: UInt8?
        /// The replica's smallest watermark in the range; nil from older releases.
        var watermarkSeconds: Int64?
        /// Whether the replica has no SSTables of the table.
        var isEmpty: Bool = false

        func encoded() -> [UInt8] {
            var writer = ByteWriter(capacity: 17)
            writer.write(partitionCount)
            writer.write(depth ?? 255)
            if let watermarkSeconds {
                writer.write(watermarkSeconds)
                if isEmpty { writer.write(UInt8(1)) }
            }
            return writer.array()
        }

        init(partitionCount: UInt64, depth: UInt8?) {
            self.partitionCount = partitionCount
            self.depth = depth
        }

        init(decoding bytes: RawSpan) throws(DecodingError) {
            var reader = ByteReader(bytes)
            self.partitionCount = try reader.readUInt64()
            let depth: UInt8 = try reader.readUInt8()
            self.depth = depth == 255 ? nil : depth
            self.watermarkSeconds = reader.isAtEnd ? nil : try reader.readInt64()
            self.isEmpty = reader.isAtEnd ? false : try reader.readUInt8() == 1
        }
    }
}

/// Asks a replica to flush the data that will be compared.
package struct CutRequest: Equatable, Sendable {
    /// How much must be flushed.
    package enum Extent: UInt8, Sendable {
        /// Nothing, because an earlier cut is recent enough.
        case nothing
        case range
        case table
    }

    package var scope: RepairScope
    package var extent: Extent
    /// Distinguishes one coordinator's repairs of the same range; nil from older releases.
    var session: UInt64?
    /// Whether neither rows nor a mark will follow. Sent only with a session.
    var isPreview: Bool

    package init(scope: RepairScope, extent: Extent, session: UInt64? = nil, isPreview: Bool = false) {
        self.isPreview = isPreview
        self.session = session
        self.scope = scope
        self.extent = extent
    }

    func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 40)
        scope.write(to: &writer)
        writer.write(extent.rawValue)
        if let session {
            writer.write(session)
            if isPreview { writer.write(UInt8(1)) }
        }
        return writer.array()
    }

    init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        self.scope = try RepairScope(from: &reader)
        let offset: Int = reader.offset
        guard let extent = Extent(rawValue: try reader.readUInt8()) else {
            throw .invalid(offset: offset, what: "an unknown extent of a cut")
        }
        self.extent = extent
        self.session = reader.isAtEnd ? nil : try reader.readUInt64()
        self.isPreview = reader.isAtEnd ? false : try reader.readUInt8() == 1
    }
}

/// A request for the hashes of leaves.
package struct LeavesRequest: Equatable, Sendable {
    package var scope: RepairScope
    package var depth: UInt8
    package var frame: HashFrame
    package var mode: HashMode

    package init(scope: RepairScope, depth: UInt8, frame: HashFrame, mode: HashMode) {
        self.scope = scope
        self.depth = depth
        self.frame = frame
        self.mode = mode
    }

    func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 50)
        scope.write(to: &writer)
        writer.write(depth)
        frame.write(to: &writer)
        writer.write(mode.rawValue)
        return writer.array()
    }

    init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        self.scope = try RepairScope(from: &reader)
        self.depth = try reader.readUInt8()
        self.frame = try HashFrame(from: &reader)
        guard let mode = HashMode(rawValue: try reader.readUInt8()) else {
            throw .invalid(offset: reader.offset, what: "an unknown mode of hashing")
        }
        self.mode = mode
    }
}

extension HashedLeaves {
    private static let leafByteCount = 24

    func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 20 + hashes.count * HashedLeaves.leafByteCount)
        writer.write(UInt32(clamping: knownCount))
        writer.write(UInt32(clamping: wrongCount))
        writer.write(UInt64(clamping: readByteCount))
        writer.write(UInt32(clamping: hashes.count))
        for hash in hashes { hash.write(to: &writer) }
        return writer.array()
    }

    init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        self.init()
        knownCount = Int(try reader.readUInt32())
        wrongCount = Int(try reader.readUInt32())
        readByteCount = Int(clamping: try reader.readUInt64())
        let count = Int(try reader.readUInt32())
        try reader.need(count * HashedLeaves.leafByteCount)
        hashes.reserveCapacity(count)
        for _ in 0..<count { hashes.append(try LeafHash(from: &reader)) }
    }
}

/// A request for the hashes of units, which are rows and partition heads.
package struct RowHashesRequest: Equatable, Sendable {
    package var scope: RepairScope
    package var frame: HashFrame
    /// Where the previous page ended.
    package var mark: ReadMark?
    /// The inclusive end within the scope. Sent only from `FormatVersion.repairBundles` on.
    package var last: ReadMark?

    package init(scope: RepairScope, frame: HashFrame, after mark: ReadMark? = nil, through last: ReadMark? = nil) {
        self.last = last
        self.scope = scope
        self.frame = frame
        self.mark = mark
    }

    func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 128)
        scope.write(to: &writer)
        frame.write(to: &writer)
        writer.write(UInt8(mark == nil ? 0 : 1))
        mark?.write(to: &writer)
        last?.write(to: &writer)
        return writer.array()
    }

    init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        self.scope = try RepairScope(from: &reader)
        self.frame = try HashFrame(from: &reader)
        self.mark = try reader.readUInt8() == 0 ? nil : try ReadMark(from: &reader)
        self.last = reader.isAtEnd ? nil : try ReadMark(from: &reader)
    }

    /// The read that produces the page.
    var command: ReadCommand {
        let whole = ReadCommand(partitions: PartitionRange(scope.tokens))
        return mark.map { whole.after($0) } ?? whole
    }
}

/// The notification that all owners of a range receive once they were found to be in sync.
package struct RepairMark: Hashable, Sendable {
    package var scope: RepairScope
    /// All owners have the tombstones from before this second.
    package var watermarkSeconds: Int64
    /// When the comparison started.
    package var cutSeconds: Int64
    /// The replicas that were in sync at that time.
    package var owners: [NodeID]
    /// Whether all `owners` have confirmed that they are exactly the range's owners and that no change is pending.
    package var isFinal: Bool
    /// The session of the repair's `CutRequest`.
    var session: UInt64?

    package init(
        scope: RepairScope, watermarkSeconds: Int64, cutSeconds: Int64, owners: [NodeID] = [], isFinal: Bool = true,
        session: UInt64? = nil
    ) {
        self.session = session
        self.scope = scope
        self.watermarkSeconds = watermarkSeconds
        self.cutSeconds = cutSeconds
        self.owners = owners
        self.isFinal = isFinal
    }

    package func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 48)
        scope.write(to: &writer)
        writer.write(watermarkSeconds)
        writer.write(cutSeconds)
        writer.write(UInt8(isFinal ? 1 : 0))
        writer.write(UInt8(truncatingIfNeeded: owners.count))
        for node in owners {
            writer.writeIdentifier(node.uuid)
        }
        if let session { writer.write(session) }
        return writer.array()
    }

    package init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        self.scope = try RepairScope(from: &reader)
        self.watermarkSeconds = try reader.readInt64()
        self.cutSeconds = try reader.readInt64()
        guard watermarkSeconds <= cutSeconds else {
            throw .invalid(offset: reader.offset, what: "a watermark after the cut it comes from")
        }
        self.isFinal = try reader.readUInt8() != 0
        self.owners = []
        for _ in 0..<(try reader.readUInt8()) {
            owners.append(NodeID(try reader.readIdentifier()))
        }
        self.session = reader.isAtEnd ? nil : try reader.readUInt64()
    }

    /// Clamps the mark to a replica's clock. A coordinator whose clock is ahead must not vouch for future deletes.
    package func bounded(nowSeconds: Int64) -> RepairMark {
        guard cutSeconds > nowSeconds else { return self }
        let (skewSeconds, skewOverflows) = cutSeconds.subtractingReportingOverflow(nowSeconds)
        let (watermark, watermarkOverflows) = watermarkSeconds.subtractingReportingOverflow(skewSeconds)
        return RepairMark(
            scope: scope, watermarkSeconds: skewOverflows || watermarkOverflows ? TokenTimeMap.never : watermark,
            cutSeconds: nowSeconds, owners: owners, isFinal: isFinal, session: session)
    }
}

/// The units of one partition whose versions are requested.
package struct RowFetchEntry: Hashable, Sendable {
    package var token: Token
    package var key: [UInt8]
    package var hasHead: Bool
    /// Sorted.
    package var rows: [[UInt8]]

    /// The maximum number of rows per entry, so that a response need not exceed its size limit by much.
    package static let rowLimit = 16

    package init(token: Token, key: [UInt8], hasHead: Bool, rows: [[UInt8]]) {
        self.token = token
        self.key = key
        self.hasHead = hasHead
        self.rows = rows
    }

    /// Groups differences into entries, preserving their order.
    package static func entries(of differences: [RowDifference]) -> [RowFetchEntry] {
        var entries: [RowFetchEntry] = []
        for difference in differences {
            if let last = entries.last, last.token == difference.token, last.key == difference.key,
                last.rows.count < rowLimit, let clustering = difference.clustering
            {
                entries[entries.count - 1].rows.append(clustering)
            } else {
                entries.append(
                    RowFetchEntry(
                        token: difference.token, key: difference.key, hasHead: difference.clustering == nil,
                        rows: difference.clustering.map { [$0] } ?? []))
            }
        }
        return entries
    }
}

/// A request for the versions of units.
package struct FetchRequest: Equatable, Sendable {
    package var table: UUID
    package var entries: [RowFetchEntry]

    package init(table: UUID, entries: [RowFetchEntry]) {
        self.table = table
        self.entries = entries
    }

    package func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 1_024)
        writer.writeIdentifier(table)
        for entry in entries {
            writer.write(entry.token.value)
            writer.write(UInt16(truncatingIfNeeded: entry.key.count))
            writer.write(entry.key)
            writer.write(UInt8(entry.hasHead ? 1 : 0))
            writer.write(UInt16(truncatingIfNeeded: entry.rows.count))
            for row in entry.rows {
                writer.write(UInt32(clamping: row.count))
                writer.write(row)
            }
        }
        return writer.array()
    }

    package init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        self.table = try reader.readIdentifier()
        self.entries = []
        while !reader.isAtEnd {
            let token = Token(try reader.readInt64())
            let key: [UInt8] = try reader.readArray(Int(try reader.readUInt16()))
            let hasHead: Bool = try reader.readUInt8() != 0
            var rows: [[UInt8]] = []
            let rowCount: UInt16 = try reader.readUInt16()
            guard Int(rowCount) <= RowFetchEntry.rowLimit else {
                throw .invalid(offset: reader.offset, what: "more rows than one entry has")
            }
            for _ in 0..<rowCount {
                let row: [UInt8] = try reader.readArray(Int(try reader.readUInt32()))
                guard rows.last.map({ ByteOrder.precedes($0, row) }) ?? true else {
                    throw .invalid(offset: reader.offset, what: "requested rows out of order")
                }
                rows.append(row)
            }
            entries.append(RowFetchEntry(token: token, key: key, hasHead: hasHead, rows: rows))
        }
    }
}

/// The encoding of a sequence of mutations.
package enum Fragments {
    /// No further mutation is added beyond this size.
    package static let byteLimit = 1 << 20

    static func write(_ mutation: [UInt8], to writer: inout ByteWriter) {
        writer.write(UInt32(truncatingIfNeeded: mutation.count))
        writer.write(mutation)
    }

    static func read(_ reader: inout ByteReader) throws(DecodingError) -> [[UInt8]] {
        var found: [[UInt8]] = []
        while !reader.isAtEnd { found.append(try reader.readArray(Int(try reader.readUInt32()))) }
        return found
    }

    /// Decodes a fetch response: the mutations, and the replica's last completed truncation of the table before the
    /// fetch.
    static func fetched(_ bytes: [UInt8]) throws(DecodingError) -> (truncation: Int64, fragments: [[UInt8]]) {
        var reader = ByteReader(bytes.span.bytes)
        let truncation: Int64 = try reader.readInt64()
        return (truncation, try read(&reader))
    }

    static func apply(_ mutations: ArraySlice<[UInt8]>, of span: TruncationSpan, to table: UUID) -> [UInt8] {
        var writer = ByteWriter(capacity: 32 + mutations.reduce(0) { $0 + $1.count + 4 })
        writer.writeIdentifier(table)
        span.write(to: &writer)
        for mutation in mutations { write(mutation, to: &writer) }
        return writer.array()
    }

    /// Returns the number of rows in a mutation. A partition head alone counts as one.
    static func rowCount(_ mutation: [UInt8]) -> Int {
        do throws(DecodingError) {
            var reader = try MutationReader(mutation.span.bytes)
            var count = 0
            while try reader.nextRow() != nil { count += 1 }
            return max(1, count)
        } catch {
            return 1
        }
    }
}
