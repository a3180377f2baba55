package import DataModel
import Environment
import Primitives

/// What the receiving node already has. Only SSTables count, because a fetched range must be durable.
///
/// Each call looks at the current SSTables, so a long comparison does not pin the inputs of compactions.
extension TableIngest {
    /// Flushes the table and measures it.
    ///
    /// - Parameter pins: whether later pages show this moment, so that newer writes do not count as differences.
    package func ownSize(in ranges: TokenRanges, pins: Bool = false) async throws(StorageError) -> CaptureSize {
        let calls: [LoopCall<CaptureSize>] = shards.filter { ranges.intersects($0.shard.tokens) }.map { part in
            LoopCall<CaptureSize>("measure a table", on: part.shard.loop, of: host) { () throws(StorageError) in
                if part.outcome == .live { try await part.shard.maintenance.flusher.flush(part.table) }
                let own: ShardCapture = try await part.ownRows(in: ranges)
                if pins { part.pinned = own }
                return try await own.size(in: ranges, findsDuplicates: false)
            }
        }
        var sizes: [CaptureSize] = []
        for call in calls { sizes.append(try await call.value()) }
        return CaptureSize(sumOf: sizes)
    }

    /// Returns the cached hashes of this node's rows.
    package func ownSpans(in ranges: TokenRanges) async throws(StorageError) -> [LeafSpan] {
        var leaves: [HashTree.Leaf] = []
        for index in shardIndices {
            leaves += try await on(index) { (part) throws(StorageError) in
                let own: ShardCapture = try await part.ownRows(in: ranges)
                return own.intact(ranges).runs.flatMap { part.table.hashCache.tree.validLeaves(in: $0) }
            }
        }
        return LeafSpan.joining(LeafSpan.summing(leaves, slices))
    }

    /// Hashes one shard's readable rows.
    ///
    /// - Throws: `.damaged` if it finds new corruption, which later calls avoid.
    package func ownPage(
        _ scope: UnitPage.Scope, through last: StreamPosition?, unitLimit: Int, oldTimestamp: Int64?, on shard: Int
    ) async throws(StorageError) -> UnitPage {
        try await on(shard) { [self] (part) throws(StorageError) in
            let own: ShardCapture =
                if let pinned = part.pinned { pinned } else { try await part.ownRows(in: scope.ranges) }
            let scan: UnitScan = UnitScan(scope, through: last, unitLimit: unitLimit, oldTimestamp: oldTimestamp)
            do throws(StorageError) {
                return try await scan.run(StreamCapture(tableID, scope.ranges, [own], host: host))
            } catch {
                part.pinned = nil
                if case .damaged = error { part.shard.maintenance.corruption.examineAgain(part.table) }
                throw error
            }
        }
    }
}

extension ShardIngest {
    func ownRows(in ranges: TokenRanges) async throws(StorageError) -> ShardCapture {
        if outcome == .dropped { return ShardCapture(of: shard) }
        try await table.examineCorruptSSTables()
        return ShardCapture(own: table, ranges)
    }
}

extension ShardCapture {
    /// Whether merging a row into these SSTables would change nothing. False if they are too corrupt to tell.
    ///
    /// - Parameter clustering: nil for the static row.
    func supersedes(_ row: [UInt8], token: Token, key: [UInt8], clustering: [UInt8]?) async throws(StorageError) -> Bool
    {
        let command: ReadCommand = ReadCommand(
            partitions: .one(token: token, key: key), slices: clustering.map { [ClusteringSlice.row($0)] } ?? [])
        let sources: [any SourceCursor] = allFiles.filter { $0.mightContain(token) }.map {
            $0.makeCursor(command, cache: shard.cache, avoiding: avoided[$0.path])
        }
        if sources.isEmpty { return false }
        let cursor: ReadCursor = ReadCursor(sources: sources, isReversed: false)
        var (own, shadow): ([UInt8], Deletion) = ([], .none)
        do throws(StorageError) {
            while case let step = try cursor.step(), step != .end {
                if step == .blocked { try await cursor.load() }
                if step == .row { own = [UInt8](cursor.row) }
                guard step == .partition else { continue }
                shadow = cursor.partitionDeletion
                if let clustering {
                    shadow = shadow.merged(
                        with: clustering.withUnsafeBytes { cursor.ranges?.merged.covering($0) ?? .none })
                } else {
                    own = [UInt8](cursor.staticRow)
                }
            }
        } catch {
            // The comparison reports the corruption when it reads these rows.
            guard case .damaged = error else { throw error }
            return false
        }
        do throws(DecodingError) {
            return try ShardCapture.isUnchanged(own, by: row, shadow: shadow)
        } catch { throw .decoding(error) }
    }

    private static func isUnchanged(_ own: [UInt8], by row: [UInt8], shadow: Deletion) throws(DecodingError) -> Bool {
        var merged: ByteWriter = ByteWriter()
        if own.isEmpty { return try !RowMerge.apply(shadow, to: row.span.bytes, writer: &merged) }
        var alone: ByteWriter = ByteWriter()
        try RowMerge.apply(shadow, to: own.span.bytes, writer: &alone)
        try RowMerge.merge(own.span.bytes, row.span.bytes, shadow: shadow, to: &merged)
        return merged.array() == alone.array()
    }
}
