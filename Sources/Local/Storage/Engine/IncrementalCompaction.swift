import DataModel
import Environment

/// The inputs and progress of a compaction that commits its output in pieces.
///
///     inputs   ├────────────────────────────────────┤          A large output is split into equal token ranges.
///              ├────────────────────────────────────┤          A finished piece becomes live, and the inputs
///     pieces   ├── done ──┼── done ──┼── next ──┼───┤          are then visible only after its end.
struct IncrementalCompaction {
    private struct Piece {
        let tokens: ClosedRange<Token>
        /// The piece's share of the inputs, assuming evenly distributed partitions.
        var byteCount: Int = 0
        /// The size of the inputs that end in this piece, and that neither another shard nor a snapshot keeps.
        var freedByteCount: Int = 0

        var end: Token { tokens.upperBound }
    }

    /// A tombstone has its coordinator's time, which may be ahead.
    private static let clockSkewSeconds: Int64 = 60

    let table: TableStore
    /// The inputs as they are live now, each restricted to its uncompacted range.
    private(set) var inputs: [LiveSSTable]
    /// The token up to which the compaction is done. Nil at the start.
    private(set) var doneEnd: Token?
    /// The size of the finished pieces with their indexes, less that of the inputs which they have freed.
    private(set) var heldByteCount: Int = 0
    private let shard: ShardStore
    /// The token range that the inputs cover together.
    private let span: ClosedRange<Token>
    private let pieces: [Piece]
    /// The bytes that other shards write when they compact SSTables shared with this one. A shared SSTable frees no
    /// space until all shards are done.
    private let sharedByteCount: Int
    /// The size of the inputs with their index files, relative to their size without.
    private let indexFactor: Double
    /// The share of the inputs that finished pieces are expected to keep.
    var keptShare: Double = 1
    /// The inputs that free nothing because a snapshot keeps them.
    var kept: Set<UInt64>

    /// - Parameter sizes: the live bytes of each input, by generation. An earlier compaction may have consumed a part.
    /// - Parameter pieceByteLimit: overrides larger pieces of the strategy.
    /// - Parameter kept: see `KeptFiles`.
    init(
        _ inputs: [LiveSSTable], sizes: [UInt64: Int], pieceByteLimit: Int, kept: Set<UInt64> = [],
        of table: TableStore, in shard: ShardStore
    ) {
        self.kept = kept
        self.table = table
        self.inputs = inputs
        self.shard = shard
        let indexedByteCount: Int = inputs.reduce(0) { $0 + table.byteCountWithIndexes(of: $1) }
        let indexFactor: Double = max(
            1, Double(indexedByteCount) / Double(max(1, inputs.reduce(0) { $0 + $1.byteCount })))
        self.indexFactor = indexFactor
        let first: Token = inputs.map(\.entry.tokens.lowerBound).min() ?? shard.tokens.lowerBound
        let last: Token = inputs.map(\.entry.tokens.upperBound).max() ?? shard.tokens.upperBound
        self.span = first...max(first, last)
        let byteCount: Int = inputs.reduce(0) { $0 + (sizes[$1.generation] ?? $1.byteCount) }
        let width: Double = TokenRanges(inputs.map(\.entry.tokens)).runs.reduce(0) { $0 + $1.width }
        let density: Double = Double(byteCount) / max(0x1p-40, width / shard.tokens.width)
        // Do not split if an input is corrupt: one with a corrupt tail cannot be reopened after each piece.
        let areInputsIntact: Bool = inputs.allSatisfy {
            $0.table.toleratedCorruption == nil && table.rangeState.corruptSSTables[$0.generation] == nil
        }
        let count: Int =
            areInputsIntact
            ? max(
                table.compaction.strategy.pieceCount(density: density, table.compactionContext),
                PieceCount.nearest(density * indexFactor / Double(pieceByteLimit))) : 1
        let ends: [Token] = IncrementalCompaction.ends(of: count, in: shard.tokens, within: span)
        let starts: [Token] = [first] + ends.dropLast().map { Token(ordinal: $0.ordinal + 1) }
        let shared: [LiveSSTable] = inputs.filter(shard.shares)
        let generations: Set<UInt64> = kept.union(shared.map(\.generation))
        var pieces: [Piece] = zip(starts, ends).map { Piece(tokens: $0...max($0, $1)) }
        for file in inputs {
            let freed: Int = generations.contains(file.generation) ? 0 : file.byteCount
            IncrementalCompaction.spread(file, sizes[file.generation] ?? file.byteCount, freeing: freed, over: &pieces)
        }
        self.pieces = pieces
        // `StripeConversion` knows which shards have already written their parts of a single file.
        self.sharedByteCount =
            inputs.map(\.isShared) == [true]
            ? 0 : shared.reduce(0) { $0 + $1.byteCount - (sizes[$1.generation] ?? $1.byteCount) }
    }

    private static func spread(_ file: LiveSSTable, _ byteCount: Int, freeing freed: Int, over pieces: inout [Piece]) {
        // As in `rest(after:in:)`, an input ends with its last partition. Its range may reach into later pieces.
        let tokens: ClosedRange<Token> = file.table.tokens ?? file.entry.tokens
        var index: Int = pieces.indices.bisect { pieces[$0].end >= tokens.lowerBound }
        while index < pieces.count, pieces[index].tokens.overlaps(tokens) {
            let share: Double = tokens.clamped(to: pieces[index].tokens).width / tokens.width
            pieces[index].byteCount += Int(Double(byteCount) * share)
            if pieces[index].end >= tokens.upperBound { pieces[index].freedByteCount += freed }
            index += 1
        }
    }

    /// Splits `tokens` into `count` equal ranges and returns the last token of each range that overlaps `span`.
    static func ends(of count: Int, in tokens: ClosedRange<Token>, within span: ClosedRange<Token>) -> [Token] {
        let (first, last): (UInt64, UInt64) = (tokens.lowerBound.ordinal, tokens.upperBound.ordinal)
        // The count is a power of two. Each range has this many tokens, apart from rounding.
        let width: UInt64 = (last - first) / UInt64(max(1, count))
        guard count > 1, width > 0 else { return [span.upperBound] }
        var ends: [Token] = []
        for index in 1..<count {
            let end: UInt64 = first + width * UInt64(index)
            if end >= span.lowerBound.ordinal, end < span.upperBound.ordinal { ends.append(Token(ordinal: end)) }
        }
        return ends + [span.upperBound]
    }

    func job() -> CompactionJob {
        var job = CompactionJob(
            purge: table.purge(compacting: inputs), directory: shard.directory.folder, disk: shard.host.disk,
            time: shard.host.time, throttle: shard.throttle
        ) { [shard, table] in
            SSTableWriter.Options(
                table: table.definition, format: shard.directory.sstableFormat, stripe: shard.stripe,
                generation: shard.directory.allocateGeneration(),
                expectedPartitionCount: 0)
        }
        job.pieceEnds = pieces.map(\.end)
        return job
    }

    /// The table's other SSTables whose tombstones `garbagecollect` applies to the inputs.
    var shadowingFiles: [LiveSSTable] { table.definition.isView ? [] : table.compactable.filter(mayShadowInputs) }

    /// Whether another SSTable may have tombstones for the inputs' rows. In a time series, most have other clustering keys.
    private func mayShadowInputs(_ file: LiveSSTable) -> Bool {
        let other: SSTableStatistics = file.table.statistics
        // Cells that had not expired when the SSTable was written are no tombstones.
        guard file.table.toleratedCorruption == nil, !inputs.contains(where: { $0.generation == file.generation }),
            other.minLocalDeletionSeconds <= other.createdSeconds &+ Self.clockSkewSeconds
        else { return false }
        return inputs.map(\.table.statistics).contains { (input: SSTableStatistics) in
            input.minTimestamp <= other.maxTimestamp
                && (other.partitionDeletionCount > 0
                    || !table.definition.clustering.isEmpty
                        && other.mayIntersect(input.minClustering, ClusteringSlice.row(input.maxClustering).end))
        }
    }

    /// Returns the token range that a finished piece covers.
    func tokens(of part: CompactionPart) -> ClosedRange<Token> {
        let first: Token = doneEnd.map { Token(ordinal: $0.ordinal + 1) } ?? span.lowerBound
        return first...max(first, part.isLast ? span.upperBound : part.end)
    }

    /// Returns the inputs that remain live once everything up to `end` is compacted. Partly compacted inputs are
    /// reopened with a narrower range, because running reads still need the full range.
    func rest(after end: Token, in shard: ShardStore) async throws(StorageError) -> [LiveSSTable] {
        var rest: [LiveSSTable] = []
        do throws(StorageError) {
            for file in inputs where file.table.tokens.map({ $0.upperBound > end }) ?? false {
                if file.entry.tokens.lowerBound > end {
                    rest.append(file)
                    continue
                }
                var entry: ShardManifest.File = file.entry
                entry.tokens = Token(ordinal: end.ordinal + 1)...entry.tokens.upperBound
                rest.append(try await LiveSSTable.open(entry, folder: shard.directory.folder, disk: shard.host.disk))
            }
            return rest
        } catch {
            for file in rest where !inputs.contains(where: { $0.table === file.table }) { await file.table.close() }
            throw error
        }
    }

    /// - Parameter rest: the result of `rest(after:in:)`.
    mutating func advance(past part: CompactionPart, keeping rest: [LiveSSTable]) {
        let before: Int = freeableByteCount
        (inputs, doneEnd) = (rest, part.end)
        heldByteCount += withIndexes(part.output?.byteCount ?? 0) - (before - freeableByteCount)
    }

    /// What the removal of the remaining inputs frees, with their indexes.
    var freeableByteCount: Int {
        withIndexes(inputs.reduce(0) { kept.contains($1.generation) ? $0 : $0 + $1.byteCount })
    }

    /// The end of the first piece that has a partition of the remaining inputs.
    var nextPieceEnd: Token {
        let first: Token = inputs.compactMap(\.table.tokens?.lowerBound).min() ?? .minimum
        return pieces.first { $0.end >= first }?.end ?? .maximum
    }

    var byteCount: Int { pieces.reduce(0) { $0 + $1.byteCount } }
    var isInPieces: Bool { pieces.count > 1 }
    var pieceTokens: [ClosedRange<Token>] { pieces.map(\.tokens) }

    /// The peak disk space that the compaction needs. Outputs exist before their inputs are deleted, and an input is
    /// deleted only when all its pieces are done.
    var neededByteCount: Int { peakByteCount + withIndexes(sharedByteCount) }

    func withIndexes(_ byteCount: Int) -> Int { Int(Double(byteCount) * indexFactor) }

    /// This shard's part of `neededByteCount`, for the unfinished pieces.
    var peakByteCount: Int {
        var (peak, used): (Int, Int) = (0, 0)
        for piece in pieces where doneEnd.map({ piece.end > $0 }) ?? true {
            peak = max(peak, used + piece.byteCount)
            used += Int(Double(piece.byteCount) * keptShare) - piece.freedByteCount
        }
        return withIndexes(peak)
    }
}

extension Range<Int> {
    /// Returns the first number from which on a condition holds, or the upper bound if it never does.
    func bisect(_ holds: (Int) -> Bool) -> Int {
        var (low, high): (Int, Int) = (lowerBound, upperBound)
        while low < high {
            let middle: Int = low + (high - low) / 2
            if holds(middle) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
