package import DataModel
import Environment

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

    /// Returns the cached hashes of one shard's rows.
    package func ownSpans(in ranges: TokenRanges, on shard: Int) async throws(StorageError) -> [LeafSpan] {
        try await on(shard) { (part) throws(StorageError) in
            let own: ShardCapture = try await part.ownRows(in: ranges)
            return LeafSpan.joining(own.intact(ranges).runs.flatMap { part.table.hashCache.tree.validLeaves(in: $0) })
        }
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
    fileprivate func ownRows(in ranges: TokenRanges) async throws(StorageError) -> ShardCapture {
        if outcome == .dropped { return ShardCapture(of: shard) }
        try await table.examineCorruptSSTables()
        return ShardCapture(own: table, ranges)
    }
}
