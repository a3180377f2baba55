package import DataModel
import Environment
package import Primitives
package import Storage

/// The progress of a read: all partitions before `key`, and that partition's rows up to and including `clustering`, in
/// the direction of the read.
package struct ReadMark: Sendable, Hashable {
    package var token: Token
    package var key: [UInt8]
    /// Nil means the whole partition.
    package var clustering: [UInt8]?

    package init(token: Token, key: [UInt8], clustering: [UInt8]?) {
        self.token = token
        self.key = key
        self.clustering = clustering
    }

    /// Whether this mark is before another one, in a read of the given direction.
    package func precedes(_ other: ReadMark, isReversed: Bool) -> Bool {
        if token != other.token { return token < other.token }
        let order: Int = ByteOrder.compare(key, other.key)
        if order != 0 { return order < 0 }
        guard let own = clustering else { return false }
        guard let theirs = other.clustering else { return true }
        let rows: Int = ByteOrder.compare(own, theirs)
        return isReversed ? rows > 0 : rows < 0
    }
}

/// A request to a replica for one page of a read.
package struct PageRequest: Sendable, Hashable {
    package var table: UUID
    package var command: ReadCommand
    /// The coordinator's time in seconds since 1970, which all replicas use to evaluate expiry.
    package var nowSeconds: Int64
    /// The page ends once it has this many live rows.
    package var rowLimit: Int
    /// The page ends once it has this many bytes.
    package var byteLimit: Int
    /// Whether the digest of the page is enough.
    package var isDigest: Bool
    /// Tombstones older than this second are excluded from digests, because a replica may have purged them.
    package var graceStart: Int64
    /// The read fails if a page has more tombstones; nil for no limit.
    package var tombstoneLimit: Int?
    /// Whether dead rows are omitted from the page and enter the digest only as a sum (format 3).
    package var omitsDeadRows = false
    /// The rest of a partition is skipped after this many live rows. Replicas of release 1.4 reject such a request.
    /// A merged page is then complete only up to its `partitionCuts`.
    package var partitionRowLimit: Int?
    /// Additional single partitions with the same replicas, sorted and after that of `command` (format 13).
    /// From format 16 on, their dead rows can be omitted if all have the same slices.
    package var further: [ReadCommand] = []
    /// The priority of the client's service level (format 15).
    package var shares: Int = ServiceLevel.fullShares
    /// What the replica may leave out of the page (format 16).
    package var pushdown: Pushdown?

    package static let defaultByteLimit = 1 << 20

    package init(
        table: UUID, command: ReadCommand, nowSeconds: Int64, graceStart: Int64, rowLimit: Int,
        byteLimit: Int = PageRequest.defaultByteLimit, isDigest: Bool = false, tombstoneLimit: Int? = nil
    ) {
        self.table = table
        self.command = command
        self.nowSeconds = nowSeconds
        self.graceStart = graceStart
        self.rowLimit = rowLimit
        self.byteLimit = byteLimit
        self.isDigest = isDigest
        self.tombstoneLimit = tombstoneLimit
    }

    /// Whether the range tombstones end with the page's last row, from format 16 on. They do in a client's page of one partition.
    var clipsRanges: Bool { omitsDeadRows && isOfOnePartition && !command.isSingleRow }

    /// Whether it continues one partition up to the limits of the page.
    var isOfOnePartition: Bool {
        if case .one = command.partitions { further.isEmpty && partitionRowLimit == nil } else { false }
    }

    /// Whether the replica should filter or aggregate a page. Sending a small one costs less than planning the statement.
    func isWorthReducing(_ page: ReadPage) -> Bool {
        page.fragments.count >= internalLimit(4 << 10, small: 1) && pushdown?.statement.isEmpty == false
    }

    var isScan: Bool { if case .range = command.partitions { true } else { false } }

    /// The token whose shard assembles a large page of a scan, so that concurrent pages use all shards. Nil for other reads.
    var spreadingToken: Token? {
        isScan && rowLimit >= internalLimit(1_000, small: 4) ? command.partitions.start.token : nil
    }

    /// Whether it reads so much that its duration says nothing about the replica.
    var isLong: Bool { further.count >= 32 || isEnlarged }

    /// Whether it covers more than an ordinary page, because a `Pushdown` is expected to leave little of it.
    package var isEnlarged: Bool { byteLimit > PageRequest.defaultByteLimit && further.isEmpty }

    func clipsRanges(in table: TableStore) -> Bool { clipsRanges && table.mayClipRanges }

    /// The command for a replica's cursor.
    package func command(for table: TableStore) -> ReadCommand {
        command.paged(rowCount: rowLimit, hasLazyRanges: clipsRanges(in: table))
    }
}

/// One replica's response to a page request. Each partition is a fragment encoded as a mutation, so that it can be
/// merged, compared and sent on as a repair.
///
///     page := flags u8 (1: covers the whole request; 2: has no fragments; 4: truncation; 8: rows omitted;
///             16: bytes saved; 32: summary)
///             · live rows u32 · tombstones u32 · digest (16) · [truncation i64] · [tombstones omitted u32
///             · edge count u16 · (u32 length · clustering bound)*] · [bytes saved u32] · [summary]
///             · [mark] · fragments
///     mark := token i64 · key (u16 length · bytes) · has clustering u8 · [clustering (u32 length · bytes)]
///     fragment := u32 length · mutation
package struct ReadPage: Sendable, Hashable {
    /// Where the page ends; nil if it covers the whole request.
    package var covered: ReadMark?
    package var liveRowCount: Int
    /// Includes the dead rows that a background scan passed for this page.
    package var tombstoneCount: Int
    package var digest: PageDigest
    package var fragments: [UInt8]
    /// Whether the fragments were omitted because only the digest was requested.
    package var isDigest: Bool
    /// The last truncation of the table that the replica had finished before it read; 0 for none.
    package var truncation: Int64 = 0
    package var omitted = OmittedRows()
    /// How much larger the fragments would be without the request's `Pushdown`.
    package var savedByteCount: Int = 0
    package var summary: PageSummary?

    /// A summary of the dead rows that were omitted from a page.
    package struct OmittedRows: Sendable, Hashable {
        /// The tombstones that were read individually; 0 only if nothing was omitted.
        package var tombstoneCount = 0
        /// Clustering bounds that split a partition's omitted rows into parts of similar size, in the direction of the
        /// read. Not sent in digest responses.
        package var edges: [[UInt8]] = []
    }

    package init(
        covered: ReadMark?, liveRowCount: Int, tombstoneCount: Int, digest: PageDigest, fragments: [UInt8],
        isDigest: Bool = false
    ) {
        self.covered = covered
        self.liveRowCount = liveRowCount
        self.tombstoneCount = tombstoneCount
        self.digest = digest
        self.fragments = fragments
        self.isDigest = isDigest
    }

    /// Whether the page contains all of its rows, dead or alive.
    package var isWhole: Bool { !isDigest && omitted.tombstoneCount == 0 }

    /// The size of the rows and the partial aggregates.
    package var byteCount: Int { summary?.folds.reduce(fragments.count) { $0 + $1.state.count } ?? fragments.count }

    /// Whether a `Pushdown` has removed data, so that the page must not be merged with another.
    package var isReduced: Bool { savedByteCount > 0 || summary != nil }

    /// The replica's count of tombstones if the coordinator cannot count them from the fragments, or else 0.
    package var reportedTombstoneCount: Int { omitted.tombstoneCount > 0 ? tombstoneCount : 0 }

    /// The same page as a digest response.
    package var withoutData: ReadPage {
        var page: ReadPage = self
        page.fragments = []
        page.isDigest = true
        (page.savedByteCount, page.summary) = (0, nil)
        return page
    }

    package func write(to writer: inout ByteWriter) {
        let hasOmissions: Bool = omitted != OmittedRows()
        var flags: UInt8 = covered == nil ? 1 : 0
        if isDigest { flags |= 2 }
        if truncation != 0 { flags |= 4 }
        if hasOmissions { flags |= 8 }
        if savedByteCount > 0 { flags |= 16 }
        if summary != nil { flags |= 32 }
        writer.write(flags)
        writer.write(UInt32(clamping: liveRowCount))
        writer.write(UInt32(clamping: tombstoneCount))
        writer.write(digest.low)
        writer.write(digest.high)
        if truncation != 0 { writer.write(truncation) }
        if hasOmissions {
            writer.write(UInt32(clamping: omitted.tombstoneCount))
            writer.write(UInt16(clamping: omitted.edges.count))
            for edge in omitted.edges {
                writer.write(UInt32(clamping: edge.count))
                writer.write(edge)
            }
        }
        if savedByteCount > 0 { writer.write(UInt32(clamping: savedByteCount)) }
        if let summary { summary.write(to: &writer) }
        if let covered { covered.write(to: &writer) }
        if !isDigest { writer.write(fragments) }
    }

    /// Whether an encoded page has the given digest, and matches `isWhole` in covering the whole request.
    static func page(_ bytes: RawSpan, has digest: RowDigest, isWhole: Bool) -> Bool {
        guard bytes.byteCount >= digestOffset + 16, self.isWhole(bytes) == isWhole else { return false }
        return digest.isEncoded(by: bytes.extracting(digestOffset..<(digestOffset + 16)))
    }

    static var digestOffset: Int { 9 }

    /// - Parameter bytes: must not be empty.
    static func isWhole(_ bytes: RawSpan) -> Bool { unsafe bytes.unsafeLoad(as: UInt8.self) & 1 != 0 }

    package init(decoding bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        let flags = try reader.readUInt8()
        guard flags & ~63 == 0 else { throw .invalid(offset: 0, what: "unknown flags of a page") }
        self.liveRowCount = Int(try reader.readUInt32())
        self.tombstoneCount = Int(try reader.readUInt32())
        let low = try reader.readUInt64()
        self.digest = PageDigest(low: low, high: try reader.readUInt64())
        self.truncation = flags & 4 == 0 ? 0 : try reader.readInt64()
        if flags & 8 != 0 {
            omitted.tombstoneCount = Int(try reader.readUInt32())
            for _ in 0..<Int(try reader.readUInt16()) {
                omitted.edges.append(try reader.readArray(Int(try reader.readUInt32())))
            }
        }
        if flags & 16 != 0 { savedByteCount = Int(try reader.readUInt32()) }
        if flags & 32 != 0 { summary = try PageSummary(from: &reader) }
        self.covered = flags & 1 == 0 ? try ReadMark(from: &reader) : nil
        self.isDigest = flags & 2 != 0
        self.fragments = try reader.readArray(reader.remaining)
        if let last = summary?.folds.last, last.offset > fragments.count {
            throw .invalid(offset: reader.offset, what: "partial aggregates beyond the rows of a page")
        }
    }
}

/// A hash of a page's contents. It is equal on replicas with the same data, however they received it.
package struct PageDigest: Sendable, Hashable {
    package var low: UInt64
    package var high: UInt64

    package init(low: UInt64 = 0, high: UInt64 = 0) {
        self.low = low
        self.high = high
    }
}

extension ReadMark {
    package func write(to writer: inout ByteWriter) {
        writer.write(token.value)
        writer.write(UInt16(truncatingIfNeeded: key.count))
        writer.write(key)
        writer.write(UInt8(clustering == nil ? 0 : 1))
        guard let clustering else { return }
        writer.write(UInt32(truncatingIfNeeded: clustering.count))
        writer.write(clustering)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        self.token = Token(try reader.readInt64())
        self.key = try reader.readArray(Int(try reader.readUInt16()))
        let hasClustering = try reader.readUInt8()
        self.clustering = hasClustering == 0 ? nil : try reader.readArray(Int(try reader.readUInt32()))
    }

    /// Returns the point that all of several reads have reached, or nil if all are complete.
    package static func earliest(_ marks: [ReadMark?], isReversed: Bool) -> ReadMark? {
        marks.lazy.compactMap { $0 }.min { $0.precedes($1, isReversed: isReversed) }
    }
}

extension ReadCommand {
    /// Returns the remainder of a read that has reached `mark`.
    package func after(_ mark: ReadMark) -> ReadCommand { after(mark, repeatingRow: false) }

    /// - Parameter repeatingRow: whether the mark's own row is read again.
    package func after(_ mark: ReadMark, repeatingRow: Bool) -> ReadCommand {
        var rest: ReadCommand = self
        guard let clustering = mark.clustering else {
            if case .one = partitions {
                rest.slices = []
                rest.partitions = .range(start: .after(mark.token, mark.key), end: .after(mark.token, mark.key))
            } else {
                rest.partitions = .range(start: .after(mark.token, mark.key), end: partitions.end)
                rest.firstPartitionSlices = nil
            }
            return rest
        }
        let left =
            isReversed
            ? ClusteringSlice(start: [], end: repeatingRow ? clustering + [0] : clustering)
            : ClusteringSlice(start: repeatingRow ? clustering : clustering + [0], end: ClusteringBound.afterEverything)
        let present: [ClusteringSlice] = mark.key.withUnsafeBytes { self.slices(of: mark.token, $0) }
        let slices: [ClusteringSlice] = ClusteringSlice.intersection(present, left)
        if case .one = partitions {
            rest.slices = slices
        } else {
            rest.partitions = .range(start: .before(mark.token, mark.key), end: partitions.end)
            rest.firstPartitionSlices = slices
        }
        return rest
    }
}

extension ClusteringSlice {
    static func intersection(_ slices: [ClusteringSlice], _ bound: ClusteringSlice) -> [ClusteringSlice] {
        slices.compactMap { slice in
            let start: [UInt8] = ByteOrder.precedes(slice.start, bound.start) ? bound.start : slice.start
            let end: [UInt8] = ByteOrder.precedes(slice.end, bound.end) ? slice.end : bound.end
            return ByteOrder.precedes(start, end) ? ClusteringSlice(start: start, end: end) : nil
        }
    }
}
