package import DataModel
import Environment
package import Primitives

/// A live SSTable whose visible data is all requested, so that it can be streamed as an entire file.
package struct CapturedFile: Sendable {
    package let table: SSTable
    /// The token range of the partitions that are visible on this node.
    package let tokens: ClosedRange<Token>
    let deletions: DeletionSummary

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
            byteCount += share * Double(file.byteCount)
            partitionCount += share * Double(statistics.partitionCount)
        }
        return (Int(byteCount), Int(partitionCount.rounded(.up)))
    }

    /// Returns a reader for the rows in `requested`, from the SSTables that are not streamed as entire files.
    ///
    /// - Parameter position: where an earlier reader of the same ranges stopped.
    package func rows(in requested: TokenRanges, from position: StreamPosition? = nil) -> CapturedRows {
        CapturedRows(self, requested, from: position)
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

    /// Creates an empty capture.
    init(of shard: ShardStore) {
        self.shard = shard
    }

    init(_ table: TableStore, _ ranges: TokenRanges, entireSSTableByteCount: Int) {
        self.shard = table.shard
        self.incompleteRanges = TokenRanges(table.incompleteRanges.runs.flatMap { ranges.clamped(to: $0).runs })
        // Cleanup runs one SSTable at a time, so these tokens may have rows whose tombstones are already gone.
        let foreign: TokenRanges = TokenRanges(ranges.runs.flatMap { table.rangeState.owned?.missing(in: $0) ?? [] })
        for file in table.sstables.sorted(by: { $0.generation < $1.generation }) {
            guard let tokens = file.table.tokens, ranges.intersects(tokens) else { continue }
            if foreign.intersects(tokens) { avoided[file.table.path] = foreign }
            if let corruptSSTable = table.rangeState.corruptSSTables[file.generation] {
                // Streaming rows detects unreadable ones on this node. In an entire file, only the receiver would
                // detect them.
                rowSources.append(file.table)
                if let lost = corruptSSTable.lost, !lost.isEmpty {
                    avoided[file.table.path] = lost.union(foreign)
                    incompleteRanges = incompleteRanges.union(
                        TokenRanges(lost.runs.flatMap { ranges.clamped(to: $0).runs }))
                }
            } else if ranges.contains(tokens), !foreign.intersects(tokens), file.byteCount >= entireSSTableByteCount,
                // An imported SSTable may have a newer format that peers cannot read yet.
                file.table.format <= shard.directory.sstableFormat
            {
                entireFiles.append(CapturedFile(table: file.table, tokens: tokens, deletions: file.entry.deletions))
                continue
            } else {
                rowSources.append(file.table)
            }
            rowDeletions = rowDeletions.merged(with: file.entry.deletions.measured)
        }
    }
}

extension StorageEngine {
    /// Flushes a table and retains all SSTables that intersect `ranges`. They contain at least every write made before
    /// the call.
    ///
    /// - Parameter entireSSTableByteCount: smaller SSTables are never streamed as entire files.
    /// - Returns: nil if the table does not exist. The caller must check `incompleteRanges` before treating the capture as
    ///   complete.
    package func capture(
        table id: UUID, ranges: TokenRanges, entireSSTableByteCount: Int = 256 << 10
    ) async throws(StorageError) -> StreamCapture? {
        let perShard: [ShardCapture?] = try await fromEachShardAsync("capture a table") {
            (shard) throws(StorageError) in
            guard let table = shard.table(id) else { return nil }
            guard ranges.intersects(shard.tokens) else { return ShardCapture(of: shard) }
            try await shard.maintenance.flusher.flush(table)
            for generation in table.rangeState.corruptSSTables.keys.sorted() {
                try await shard.maintenance.corruption.examine(generation, of: table)
            }
            // The table may have been dropped, or even recreated, during the flush.
            guard let current = shard.table(id) else { return nil }
            return ShardCapture(current, ranges, entireSSTableByteCount: entireSSTableByteCount)
        }
        let parts: [ShardCapture] = perShard.compactMap(\.self)
        guard parts.count == shards.count else { return nil }
        return StreamCapture(id, ranges, parts, host: host)
    }
}

extension SSTable {
    /// Reads raw bytes of the file.
    package func readBytes(_ count: Int, at offset: Int) async throws(StorageError) -> [UInt8] {
        do throws(DiskError) {
            return try await file.read(count, at: offset)
        } catch { throw StorageError(error) }
    }
}
