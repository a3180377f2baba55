import DataModel
import Environment
import Primitives

/// Copies parts of a packed SSTable into new SSTables, for streams, restores, imports and cleanup.
///
///     source   │ block │ block │ block │ block │ block │
///     wanted               ├─────────────────┤
///     output           decoded │ copied│ decoded
///
/// It reads only the blocks with wanted tokens, and decodes only those that also have other tokens. The outputs
/// have exactly the wanted partitions.
struct Extraction {
    /// A child of an index block.
    struct Entry {
        let separator: Separator
        let location: BlockLocation
        /// Contains the tokens of all its partitions.
        var tokens: ClosedRange<Token>

        var bytes: Range<Int> { location.offset..<(location.offset + location.storedByteCount) }
    }

    enum Tree { case rows, deletions, chunks }

    /// Blocks that one read fetches.
    private struct Group {
        var bytes: Range<Int>
        var entries: [Entry] = []
    }

    private static var groupByteCount: Int { internalLimit(1 << 20, small: 8 << 10) }
    /// A read includes a gap of this size, which is a part of the Bloom filter, instead of ending there.
    private static let gapByteCount: Int = FilterParts.partByteCount + 128
    private static let blocksPerYield: Int = 8

    let source: SSTable
    /// Their tokens must be disjoint.
    let outputs: [ExtractWriter]
    let host: Host
    /// The loop on which the caller runs.
    let loop: any Loop
    let decompressor: BlockDecompressor = BlockDecompressor()

    /// Returns a durable SSTable for each output, or nil for an empty one. No file remains after an error.
    ///
    /// - Parameter pace: called with the size of each read. It may wait, or throw to stop.
    func run(_ pace: (Int) async throws(StorageError) -> Void) async throws(StorageError) -> [SSTableDescription?] {
        do throws(StorageError) {
            try await copy(source.rows, as: .rows, pace)
            if let deletions = source.deletions { try await copy(deletions, as: .deletions, pace) }
            if let chunks = source.chunks {
                for output in outputs { output.finishRows() }
                try await copy(chunks, as: .chunks, pace)
            }
            let dictionary: [UInt8]? = try await source.readDictionary()
            var results: [SSTableDescription?] = []
            for output in outputs { results.append(try await output.finish(dictionary: dictionary)) }
            return results
        } catch {
            for output in outputs { await output.abort() }
            throw error
        }
    }

    private func copy(_ tree: BlockTree, as kind: Tree, _ pace: (Int) async throws(StorageError) -> Void)
        async throws(StorageError)
    {
        var groups: [Group] = []
        try await collect(below: tree.root, height: tree.height, through: source.statistics.lastToken, &groups)
        var reads: ReadAhead = ReadAhead(groups.map(\.bytes), of: source, host: host, loop: loop)
        var filter: SourceFilter = SourceFilter(
            of: source,
            for: kind == .rows ? groups.flatMap(\.entries).map(\.tokens).filter { owner(ofAll: $0) != nil } : [],
            host: host, loop: loop)
        for group in groups {
            let bytes: [UInt8] = try await reads.next()
            for (index, entry) in group.entries.enumerated() {
                let owner: ExtractWriter? = owner(ofAll: entry.tokens)
                if let owner, kind == .rows { try await filter.give(entry.tokens, to: owner) }
                try add(
                    entry, from: bytes, at: entry.location.offset - group.bytes.lowerBound, to: owner, in: kind)
                if index % Extraction.blocksPerYield == 0 { await Task.yield() }
            }
            for output in outputs where output.needsDrain { try await output.drain() }
            try await pace(bytes.count)
        }
    }

    private func owner(ofAll tokens: ClosedRange<Token>) -> ExtractWriter? { outputs.first { $0.wantsAll(tokens) } }

    private func add(_ entry: Entry, from bytes: [UInt8], at start: Int, to owner: ExtractWriter?, in tree: Tree)
        throws(StorageError)
    {
        try bytes.span.bytes.withUnsafeBytes { (all) throws(StorageError) in
            let stored: UnsafeRawBufferPointer = UnsafeRawBufferPointer(
                rebasing: all[start..<(start + entry.bytes.count)])
            guard let owner else {
                #if PLANTS
                if InjectedBug.isEnabled(.extractSkipsEdges) { return }
                #endif
                let block: Block = try source.decode(stored, at: entry.location.offset, decompressor)
                for output in outputs where output.wantsSome(entry.tokens) {
                    output.add(block, entry, to: tree)
                }
                return
            }
            guard BlockEnvelope.isIntact(stored, at: entry.location.offset) else {
                throw source.reportCorruption(
                    BlockCorruption(offset: entry.location.offset, reason: "the checksum of a block does not match"))
            }
            owner.copy(stored, entry, to: tree)
        }
    }

    // MARK: The index

    /// Appends the wanted data blocks below an index block.
    private func collect(below index: Block, height: UInt8, through last: Token, _ groups: inout [Group])
        async throws(StorageError)
    {
        let wanted: [Entry] = Extraction.entries(of: index, through: last).filter { entry in
            outputs.contains { $0.wantsSome(entry.tokens) }
        }
        for entry in wanted { try source.check(entry.location) }
        var children = ReadAhead(height > 1 ? wanted.map(\.bytes) : [], of: source, host: host, loop: loop)
        for entry in wanted {
            if height > 1 {
                let child: Block = try decode(try await children.next(), at: entry.location.offset)
                try await collect(below: child, height: height - 1, through: entry.tokens.upperBound, &groups)
                continue
            }
            let open: Range<Int> = groups.last?.bytes ?? 0..<0
            guard open.upperBound <= entry.location.offset else {
                throw source.reportCorruption(
                    BlockCorruption(offset: entry.location.offset, reason: "blocks are out of order"))
            }
            if groups.isEmpty || entry.location.offset - open.upperBound > Extraction.gapByteCount
                || entry.bytes.upperBound - open.lowerBound > Extraction.groupByteCount
            {
                groups.append(Group(bytes: entry.bytes))
            } else {
                groups[groups.count - 1].bytes = open.lowerBound..<entry.bytes.upperBound
            }
            groups[groups.count - 1].entries.append(entry)
        }
    }

    private func decode(_ stored: [UInt8], at offset: Int) throws(StorageError) -> Block {
        try stored.span.bytes.withUnsafeBytes { (bytes) throws(StorageError) in
            try source.decode(bytes, at: offset, decompressor)
        }
    }

    private static func entries(of index: Block, through last: Token) -> [Entry] {
        var entries: [Entry] = []
        var rows: SegmentRows = SegmentRows()
        for number in 0..<index.segmentCount {
            let (segment, first): (BlockSegment, Token) = (index.segment(number), Token(ordinal: index.ordinal(number)))
            rows.begin(segment)
            while rows.next() {
                // A separator without a key starts its token.
                if let start = entries.last?.tokens.lowerBound {
                    let end: Token = segment.key.isEmpty && start < first ? Token(ordinal: first.ordinal - 1) : first
                    entries[entries.count - 1].tokens = start...max(start, end)
                }
                entries.append(
                    Entry(
                        separator: Separator(
                            ordinal: first.ordinal, key: [UInt8](segment.key), clustering: [UInt8](rows.clustering)),
                        location: BlockLocation(rows.body), tokens: first...max(first, last)))
            }
        }
        return entries
    }
}

/// Hands the parts of an SSTable's Bloom filter to the outputs that copy its blocks.
private struct SourceFilter {
    private let source: SSTable
    private var reads: ReadAhead
    private var current: (index: Int, part: PartitionFilter)?

    /// - Parameter blocks: the tokens of the copied blocks, as `give` will be called with them.
    init(of source: SSTable, for blocks: [ClosedRange<Token>], host: Host, loop: any Loop) {
        var needed: [Range<Int>] = []
        if let parts = source.filterParts {
            needed = Set(blocks.flatMap(parts.indices)).sorted().map {
                parts[$0].offset..<(parts[$0].offset + parts[$0].storedByteCount)
            }
        }
        self.source = source
        self.reads = ReadAhead(needed, of: source, host: host, loop: loop)
    }

    mutating func give(_ tokens: ClosedRange<Token>, to output: ExtractWriter) async throws(StorageError) {
        if let whole = source.filter { output.adopt(whole, for: 0...UInt64.max) }
        guard let parts = source.filterParts else { return }
        for index in parts.indices(of: tokens) {
            if current?.index ?? -1 < index {
                let stored: [UInt8] = try await reads.next()
                current = stored.withUnsafeBytes { source.decodeFilterPart($0, at: parts[index].offset, nil) }.map {
                    (index, $0)
                }
            }
            guard let current, current.index == index else {
                throw .damaged(
                    file: source.path, offset: parts[index].offset, reason: "a part of the filter is corrupt")
            }
            output.adopt(current.part, for: parts.span(index))
        }
    }
}

extension FilterParts {
    fileprivate func indices(of tokens: ClosedRange<Token>) -> ClosedRange<Int> {
        index(of: tokens.lowerBound.ordinal)...index(of: tokens.upperBound.ordinal)
    }
}

extension SSTable {
    /// Whether its blocks, index and filter can be taken over as they are.
    var isExtractable: Bool { format >= .packed && toleratedCorruption == nil && lostInSalvage.isEmpty }
}
