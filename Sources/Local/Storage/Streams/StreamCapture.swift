package import DataModel
import Environment
package import Primitives

/// A live SSTable that is streamed or backed up without decoding its rows.
package struct CapturedFile: Sendable {
    package let table: SSTable
    /// The token range of the partitions that are visible on this node.
    package let tokens: ClosedRange<Token>
    let deletions: DeletionSummary
    /// The stripe of the visible partitions, if the file has others.
    package var stripe: TokenStripe = .all
    /// Its text and vector index files by index ID. Building them costs far more than copying them.
    package var indexes: [UInt64: SSTable] = [:]

    package var byteCount: Int { table.byteCount }
    package var rowCount: Int { table.statistics.rowCount }

    /// Distinguishes SSTables with different contents. It hashes all the metadata, including the creation time,
    /// generation, keys, counts and timestamps.
    package var fingerprint: UUID {
        var writer = ByteWriter(capacity: 8_192)
        table.statistics.write(to: &writer)
        // SSTables received from different replicas can match in everything except their local generation.
        writer.writeUTF8(String(table.path.split(separator: "/").last ?? ""))
        writer.write(UInt64(table.byteCount))
        writer.write(tokens.lowerBound.value)
        writer.write(tokens.upperBound.value)
        if stripe != .all { stripe.write(to: &writer) }
        let hash: (low: UInt64, high: UInt64) = Murmur3.hash(writer.span)
        return UUID(high: hash.high, low: hash.low)
    }
}

/// A point-in-time view of a table's data in some token ranges. Its SSTables stay readable for the lifetime of the
/// capture, regardless of compaction and truncation.
package final class StreamCapture: Sendable {
    package let tableID: UUID
    package let ranges: TokenRanges
    /// The SSTables that are streamed as entire files.
    package let files: [CapturedFile]
    /// The requested tokens for which this replica was incomplete: the capture may lack rows and tombstones there.
    package let incompleteRanges: TokenRanges
    let parts: [ShardCapture]
    let host: Host

    init(_ tableID: UUID, _ ranges: TokenRanges, _ parts: [ShardCapture], host: Host) {
        self.tableID = tableID
        self.ranges = ranges
        self.parts = parts
        self.host = host
        self.files = parts.flatMap(\.entireFiles)
        self.incompleteRanges = TokenRanges(parts.flatMap(\.incompleteRanges.runs))
    }

    /// The deletion summaries of `files`, followed by that of the data streamed as rows.
    package var deletions: [DeletionSummary] {
        files.map(\.deletions) + [parts.reduce(DeletionSummary.none) { $0.merged(with: $1.rowDeletions) }]
    }

    /// Estimates the amount of data that is streamed row by row.
    package func estimatedRowStreamSize(in requested: TokenRanges) -> (byteCount: Int, partitionCount: Int) {
        var byteCount = 0.0
        var partitionCount = 0.0
        for file in parts.flatMap(\.rowSources) {
            guard let tokens = file.tokens else { continue }
            let statistics: SSTableStatistics = file.statistics
            // Only part of the tokens of an SSTable shared with other shards is visible here.
            let all: ClosedRange<Token> =
                min(statistics.firstToken, tokens.lowerBound)...max(statistics.lastToken, tokens.upperBound)
            let share: Double = requested.clamped(to: tokens).share(of: all)
            byteCount += share * Double(file.scale(file.byteCount))
            partitionCount += share * Double(statistics.partitionCount)
        }
        return (Int(byteCount), Int(partitionCount.rounded(.up)))
    }

    /// Returns a reader for the rows in `requested`, from the SSTables that are not streamed as entire files.
    ///
    /// - Parameter position: where an earlier reader of the same ranges stopped.
    /// - Parameter selection: if given, the reader returns these rows, and from all SSTables.
    package func rows(
        in requested: TokenRanges, stripe: TokenStripe = .all, from position: StreamPosition? = nil,
        selection: RowSelection? = nil
    ) -> CapturedRows {
        CapturedRows(self, requested, stripe, from: position, selection: selection)
    }

    /// Returns the captured runs of `requested`, ascending. Consecutive shards follow each other, and interleaved ones are merged.
    func pieces(in requested: TokenRanges, _ stripe: TokenStripe, includesEntireFiles: Bool) -> [CapturePiece] {
        let chosen: [ShardCapture] = parts.filter { $0.shard.stripe.intersection(stripe) != nil }
        let groups: [[ShardCapture]] = chosen.first?.shard.slices.isInterleaved == true ? [chosen] : chosen.map { [$0] }
        return groups.flatMap { (group: [ShardCapture]) -> [CapturePiece] in
            let files: [SSTable] = group.flatMap { includesEntireFiles ? $0.allFiles : $0.rowSources }
            if files.isEmpty { return [] }
            let avoided: [String: TokenRanges] = Dictionary(group.flatMap { $0.avoided.map { ($0.key, $0.value) } }) {
                $0.union($1)
            }
            return requested.clamped(to: group[0].shard.tokens).runs.filter {
                ranges.contains($0) && stripe.intersects($0)
            }.map { run in
                let part: ShardCapture = group.first { $0.shard.stripe.contains(run.lowerBound) } ?? group[0]
                return CapturePiece(
                    shard: part.shard, files: files, avoided: avoided, droppedCells: part.droppedCells, run: run,
                    stripe: stripe)
            }
        }
    }
}

/// A token range of a capture, and the shard that reads it. Streams and comparisons read rows only through it.
struct CapturePiece: Sendable {
    let shard: ShardStore
    let files: [SSTable]
    let avoided: [String: TokenRanges]
    var droppedCells: DroppedCells?
    let run: ClosedRange<Token>
    var stripe: TokenStripe = .all

    /// Returns nil if nothing remains to be read. Runs on the shard's event loop.
    func makeCursor(after position: StreamPosition?, skipsRows: Bool = false) -> ReadCursor? {
        let whole: ReadCommand = ReadCommand(partitions: PartitionRange(run), slices: skipsRows ? [] : [.everything])
        guard let command: ReadCommand = position == nil ? whole : position?.command(in: run) else { return nil }
        // Single tokens come in thousands, and share their index blocks.
        let isPoint: Bool = run.lowerBound == run.upperBound
        let sources: [any SourceCursor] = files.compactMap { file in
            guard let tokens = file.tokens, tokens.overlaps(run), file.visiblePart(of: stripe)?.intersects(run) == true
            else { return nil }
            if isPoint, !file.mightContain(run.lowerBound) { return nil }
            return file.makeCursor(
                command, cache: isPoint ? shard.cache : nil, avoiding: avoided[file.path], in: stripe)
        }
        if sources.isEmpty { return nil }
        let cursor = ReadCursor(sources: sources, isReversed: false)
        cursor.droppedCells = droppedCells
        return cursor
    }
}

/// One shard's part of a capture.
struct ShardCapture: Sendable {
    let shard: ShardStore
    var entireFiles: [CapturedFile] = []
    /// The SSTables streamed as rows, such as those that are only partly requested or too small to send as a file.
    var rowSources: [SSTable] = []
    var rowDeletions: DeletionSummary = .none
    /// The tokens to skip in the SSTables of `rowSources`, by path: those that are unreadable or are being cleaned up.
    var avoided: [String: TokenRanges] = [:]
    var incompleteRanges: TokenRanges = .none
    var droppedCells: DroppedCells?
    /// The stripe that the receiver wants.
    var stripe: TokenStripe = .all

    var allFiles: [SSTable] { rowSources + entireFiles.map(\.table) }

    /// Creates an empty capture.
    init(of shard: ShardStore) {
        self.shard = shard
    }

    /// Captures the rows that this node can read and will keep, whether or not it may stream them.
    init(own table: TableStore, _ ranges: TokenRanges) {
        self.shard = table.shard
        self.droppedCells = table.droppedCells
        self.incompleteRanges = TokenRanges(table.incompleteRanges.runs.flatMap { ranges.clamped(to: $0).runs })
        // Cleanup runs one SSTable at a time, so these tokens may have rows whose tombstones are already gone.
        let foreign: TokenRanges = TokenRanges(ranges.runs.flatMap { table.rangeState.owned?.missing(in: $0) ?? [] })
        for file in table.sstables.sorted(by: { $0.generation < $1.generation }) {
            guard let tokens = file.table.tokens, ranges.intersects(tokens) else { continue }
            if foreign.intersects(tokens) { avoided[file.table.path] = foreign }
            rowSources.append(file.table)
            if let lost = table.rangeState.corruptSSTables[file.generation]?.lost, !lost.isEmpty {
                avoided[file.table.path] = lost.union(foreign)
            }
        }
    }

    /// Captures what this node streams as a source.
    init(_ table: TableStore, _ ranges: TokenRanges, _ stripe: TokenStripe?, entireSSTableByteCount: Int) {
        self.init(own: table, ranges)
        self.stripe = stripe ?? .all
        rowSources = []
        incompleteRanges = table.rangeState.states.tokens(denying: .stream).intersection(ranges)
        // A former replica has missed deletions.
        let withheld: TokenRanges = table.rangeState.states.tokens { !$0.isNeeded }.intersection(ranges)
        for file in table.sstables.sorted(by: { $0.generation < $1.generation }) {
            guard let tokens = file.table.tokens, ranges.intersects(tokens) else { continue }
            if withheld.intersects(tokens) {
                avoided[file.table.path] = withheld.union(avoided[file.table.path] ?? TokenRanges.none)
            }
            let isOffered: Bool =
                stripe == nil
                ? ranges.contains(tokens) && !file.hasHiddenRows && !file.isShared
                    && file.byteCount >= entireSSTableByteCount
                : table.isWorthExtracting(ranges, self.stripe, from: file, minimumByteCount: entireSSTableByteCount)
            if isOffered, avoided[file.table.path] == nil,
                // Streaming rows detects unreadable ones on this node. In an entire file, only the receiver would.
                table.rangeState.corruptSSTables[file.generation] == nil,
                // An imported SSTable may have a newer format that peers cannot read yet.
                file.table.format <= shard.directory.sstableFormat
            {
                var captured: CapturedFile = CapturedFile(
                    table: file.table, tokens: tokens, deletions: file.entry.deletions,
                    stripe: file.table.restriction ?? .all)
                for index in table.indexes where !index.target.hasTermEntries {
                    captured.indexes[index.id] = index.files[file.generation]
                }
                entireFiles.append(captured)
            } else {
                rowSources.append(file.table)
                rowDeletions = rowDeletions.merged(with: file.entry.deletions.measured)
            }
        }
    }
}

extension TableStore {
    /// Whether to stream part of an SSTable as blocks. Small parts are merged as rows, unless that would mix time windows.
    fileprivate func isWorthExtracting(
        _ ranges: TokenRanges, _ stripe: TokenStripe, from file: LiveSSTable, minimumByteCount: Int
    ) -> Bool {
        guard let tokens = file.table.tokens, file.table.isExtractable, minimumByteCount < .max,
            file.entry.discarded.intersection(ranges).isEmpty
        else { return false }
        if compaction.strategy is TimeWindowStrategy { return true }
        let share: Double = ranges.share(of: tokens) / max(0x1p-64, rangeState.needed.union(ranges).share(of: tokens))
        return !file.isShared
            && Double(file.table.scale(file.byteCount, to: stripe)) * share >= Double(minimumByteCount)
    }

    /// Finds the unreadable tokens of all corrupt SSTables, so that a capture can avoid them.
    func examineCorruptSSTables() async throws(StorageError) {
        for generation in rangeState.corruptSSTables.keys.sorted() {
            try await shard.maintenance.corruption.examine(generation, of: self)
        }
    }
}

extension StorageEngine {
    /// Flushes a table and retains all SSTables that intersect `ranges`. They contain at least every write made before
    /// the call.
    ///
    /// - Parameter stripe: what a receiver that copies blocks wants of the ranges. Nil if it takes only entire files.
    /// - Parameter entireSSTableByteCount: smaller SSTables are never streamed as entire files.
    /// - Returns: nil if the table does not exist. The caller must check `incompleteRanges` before treating the capture as
    ///   complete.
    package func capture(
        table id: UUID, ranges: TokenRanges, stripe: TokenStripe? = nil, entireSSTableByteCount: Int = 256 << 10
    ) async throws(StorageError) -> StreamCapture? {
        let chosen: [ShardStore] = shards(with: ranges, in: stripe ?? .all)
        let perShard: [ShardCapture?] = try await fromEachShardAsync("capture a table", among: chosen) {
            (shard) throws(StorageError) in
            guard let table = shard.table(id) else { return nil }
            guard ranges.intersects(shard.tokens) else { return ShardCapture(of: shard) }
            try await shard.maintenance.flusher.flush(table)
            try await table.examineCorruptSSTables()
            // The table may have been dropped, or even recreated, during the flush.
            guard let current = shard.table(id) else { return nil }
            return ShardCapture(current, ranges, stripe, entireSSTableByteCount: entireSSTableByteCount)
        }
        let parts: [ShardCapture] = perShard.compactMap(\.self)
        guard parts.count == chosen.count else { return nil }
        return StreamCapture(id, ranges, parts, host: host)
    }
}
