package import DataModel
import Environment
package import Primitives

/// Operator commands and queries on SSTables.
extension StorageEngine {
    // MARK: Compaction

    /// Returns the running compactions, ordered by shard.
    package func compactions() async throws(StorageError) -> [CompactionProgress] {
        try await fromEachShard("list compactions") { (shard: ShardStore) in shard.maintenance.compactor.compactions }
            .flatMap { $0 }
    }

    /// Returns the number of pending compactions by table.
    package func pendingCompactions() async throws(StorageError) -> [UUID: Int] {
        let perShard: [[UUID: Int]] = try await fromEachShard("count compactions") { (shard: ShardStore) in
            var counts: [UUID: Int] = [:]
            for table in shard.maintenance.scheduler.compactionQueue {
                counts[table.id, default: 0] += table.backlog.compactionCount
            }
            return counts
        }
        return perShard.reduce(into: [:]) { sum, part in sum.merge(part, uniquingKeysWith: +) }
    }

    /// Cancels running compactions. Only unfinished output is discarded.
    ///
    /// - Parameters:
    ///   - kind: the kind to cancel, or nil for all kinds.
    ///   - id: the compaction to cancel, or nil for all.
    package func stopCompactions(kind: CompactionKind?, id: UUID?) async throws(StorageError) -> Int {
        let counts: [Int] = try await fromEachShard("stop compactions") { (shard: ShardStore) in
            shard.maintenance.compactor.stopCompactions { (kind ?? $0.kind) == $0.kind && (id ?? $0.id) == $0.id }
        }
        return counts.reduce(0, +)
    }

    /// On each shard, compacts together the table's SSTables that have partitions in a token range.
    package func compact(table id: UUID, tokens: ClosedRange<Token>) async throws(StorageError) {
        try await checkSnapshotCopies(of: [id], merges: true) { (table) throws(StorageError) in
            try await table.sstables(withPartitionsIn: tokens)
        }
        try await onEachShard("compact a range") { (shard) throws(StorageError) in
            guard let table = shard.table(id) else { return }
            try await shard.maintenance.flusher.flush(table)
            // An SSTable that another compaction writes meanwhile may have the partitions too.
            let examined: Set<UInt64> = Set(table.sstables.map(\.generation))
            let others: Set<UInt64> = examined.subtracting(
                try await table.sstables(withPartitionsIn: tokens).map(\.generation))
            try await shard.maintenance.compactor.compact(table, .compaction) { files in
                files.filter { !others.contains($0.generation) && $0.table.tokens?.overlaps(tokens) == true }
            }
        }
    }

    /// Compacts the SSTables at the given paths, grouped by table and shard.
    ///
    /// - Returns: the paths that are not live SSTables. If there are any, nothing is compacted.
    package func compact(files paths: [String]) async throws(StorageError) -> [String] {
        let known: [[String]] = try await fromEachShard("find files") { (shard: ShardStore) in
            shard.tableIDs.flatMap { shard.table($0)?.sstables.map(\.table.path) ?? [] }.filter { paths.contains($0) }
        }
        let found: Set<String> = Set(known.flatMap { $0 })
        let missing: [String] = paths.filter { !found.contains($0) }
        guard missing.isEmpty else { return missing }
        try await onEachShard("compact files") { (shard) throws(StorageError) in
            for id in shard.tableIDs {
                guard let table = shard.table(id), table.sstables.contains(where: { paths.contains($0.table.path) })
                else { continue }
                try await shard.maintenance.compactor.compact(table, .compaction) {
                    $0.filter { paths.contains($0.table.path) }
                }
            }
        }
        return []
    }

    /// Compacts all SSTables of a table, removing overwritten and deleted data. Time windows stay apart.
    package func collectGarbage(table id: UUID) async throws(StorageError) {
        try await checkRewriteFits(tables: [id], merges: true)
        try await onEachShard("collect garbage") { (shard) throws(StorageError) in
            if let table = shard.table(id) { try await shard.maintenance.compactor.collectGarbage(of: table) }
        }
    }

    /// Rewrites the SSTables of a table individually.
    ///
    /// - Parameters:
    ///   - onlyOlderFormats: whether to skip SSTables that are in the current format.
    ///   - kind: how the compactions are reported.
    /// - Returns: the number of SSTables rewritten.
    package func rewrite(
        table id: UUID, onlyOlderFormats: Bool, as kind: CompactionKind
    ) async throws(StorageError) -> Int {
        try await checkRewriteFits(tables: [id], merges: false, onlyOlderFormats: onlyOlderFormats)
        let counts: [Int] = try await fromEachShardAsync("rewrite files") { (shard) throws(StorageError) in
            guard let table = shard.table(id) else { return 0 }
            try await shard.maintenance.flusher.flush(table)
            // A running compaction has allocated a lower generation, and may still write it with the earlier settings.
            let limit: UInt64 = shard.directory.allocateGeneration()
            var attempted: Set<UInt64> = []
            func isDue(_ file: LiveSSTable) -> Bool {
                table.compaction.origin(of: file.generation) < limit && !attempted.contains(file.generation)
                    && (!onlyOlderFormats || file.table.isOlder(than: shard.directory.sstableFormat))
            }
            while let generation = table.sstables.first(where: isDue)?.generation {
                attempted.insert(generation)
                try await shard.maintenance.compactor.compact(table, kind, followsRewrites: false) {
                    $0.filter { $0.generation == generation }
                }
            }
            for generation in attempted.sorted() { try table.checkIsNotHealing(generation) }
            return attempted.count
        }
        return counts.reduce(0, +)
    }

    /// Sets the format of newly written SSTables.
    package func setSSTableFormat(_ format: SSTableFormat) async throws(StorageError) {
        try await onEachShard("change the form of files") { (shard) throws(StorageError) in
            shard.directory.sstableFormat = format
        }
    }

    /// Reads all SSTables of a table and verifies their integrity.
    ///
    /// - Parameter path: the single SSTable to verify, or nil for all.
    /// - Returns: the number of SSTables, and one error for each corrupt one.
    package func verify(
        table id: UUID, only path: String? = nil
    ) async throws(StorageError) -> (fileCount: Int, corruptions: [StorageError]) {
        let perShard: [[StorageError?]] = try await fromEachShardAsync("verify files") { (shard) throws(StorageError) in
            var outcomes: [StorageError?] = []
            for file in shard.table(id)?.rangeState.lostFiles ?? [] { outcomes.append(file.reason) }
            if let report = shard.table(id)?.incompleteRangeReport { outcomes.append(report.reason) }
            for file in shard.table(id)?.sstables ?? [] where path == nil || file.table.path == path {
                do throws(StorageError) {
                    // Reopen it, because the parts that are read at open may have been corrupted since.
                    await (try await SSTable.open(path: file.table.path, disk: shard.host.disk)).close()
                    try await file.table.verify()
                    outcomes.append(nil)
                } catch .disk(.notFound(let path)) {
                    outcomes.append(
                        .damaged(
                            file: path, offset: 0,
                            reason:
                                "it is missing, and readable only until this process exits: rewrite it with nodetool compact"
                        )
                    )
                } catch {
                    if case .damaged = error, let table = shard.table(id) {
                        shard.maintenance.corruption.corruptionFound(in: file.generation, of: table, error)
                    }
                    outcomes.append(error)
                }
            }
            return outcomes
        }
        let all: [StorageError?] = perShard.flatMap { $0 }
        return (all.count, all.compactMap { $0 })
    }

    /// Sets the compaction throughput in bytes written per second; 0 for no limit.
    package func setCompactionThroughput(_ bytesPerSecond: Int) {
        rates.setCompactionRate(bytesPerSecond)
    }

    package func setAutoCompactionEnabled(_ isEnabled: Bool, tables: [UUID]) async throws(StorageError) {
        try await onEachShard("switch compaction") { (shard) throws(StorageError) in
            for id in tables {
                guard let table = shard.table(id) else { continue }
                table.compaction.isAutoCompactionEnabled = isEnabled
                if isEnabled { shard.maintenance.scheduler.requestCompaction(table) }
            }
        }
    }

    package func tablesWithAutoCompaction(_ tables: [UUID]) async throws(StorageError) -> [UUID] {
        let shard: ShardStore = shards[0]
        return try await LoopCall("look at compaction", on: shard.loop, of: host) {
            tables.filter { shard.table($0)?.compaction.isAutoCompactionEnabled ?? false }
        }.value()
    }

    /// Registers `observer` to be called after every successful compaction, on the shard's event loop.
    package func observeCompactions(
        _ observer: @escaping @Sendable (CompactionRecord) -> Void
    ) async throws(StorageError) {
        try await onEachShard("watch compactions") { (shard) throws(StorageError) in
            shard.maintenance.compactor.onCompacted = observer
        }
    }

    // MARK: Files

    /// Returns the paths of a table's SSTables that may contain a partition.
    package func files(of id: UUID, holding token: Token) async throws(StorageError) -> [String] {
        let shard: ShardStore = shard(of: token)
        return try await LoopCall("find files", on: shard.loop, of: host) {
            shard.table(id)?.sstables.filter { $0.table.mightContain(token, shard.cache) }.map(\.table.path) ?? []
        }.value()
    }

    /// Imports SSTables into a table, for example from a snapshot. The source files stay in place.
    ///
    /// - Parameters:
    ///   - tokens: the token range to import from each file. By default it is derived from the file name.
    ///   - verifies: whether to verify each file in full first.
    /// - Returns: `.live`, or why the files were rejected: the table was truncated or dropped during the import.
    /// - Throws: `.damaged` if a file is corrupt or belongs to another table. Nothing is imported in that case.
    @discardableResult
    package func importFiles(
        _ paths: [String], tokens: [ClosedRange<Token>]? = nil, stripes: [TokenStripe]? = nil, into id: UUID,
        verifies: Bool, mayCommit: () -> Bool = { true }
    ) async throws(StorageError) -> TableIngest.Outcome {
        let ingest: TableIngest? = try await TableIngest.begin(id, in: self, origin: .import)
        for path in paths { try await check(path, of: id, verifies) }
        guard let ingest else { return .dropped }
        let name = "\(id)-\(host.time.monotonicNanoseconds)"
        let files: ImportedFiles = try await .gather(paths, for: name, in: options.dataDirectory, on: host.disk)
        do throws(StorageError) {
            for (index, file) in files.files.enumerated() {
                try await ingest.add(
                    ImportedFiles.File(
                        path: file.path, tokens: tokens?[index] ?? file.tokens, stripe: stripes?[index] ?? file.stripe))
            }
            guard mayCommit() else { throw .cancelled }
            let outcome: TableIngest.Outcome = try await ingest.commit()
            await files.remove()
            return outcome
        } catch {
            await ingest.abort()
            await files.remove()
            throw error
        }
    }

    private func check(_ path: String, of id: UUID, _ verifies: Bool) async throws(StorageError) {
        let file: SSTable = try await SSTable.open(path: path, disk: host.disk)
        var failure: StorageError?
        if file.statistics.tableID != id {
            // Without a file name, the error does not call the SSTable corrupt.
            failure = .damaged(
                file: "", offset: 0, reason: "\(path) belongs to table id \(file.statistics.tableID), not \(id)")
        } else if verifies {
            let shard: ShardStore = shards[0]
            do throws(StorageError) {
                try await LoopCall("verify a file", on: shard.loop, of: host) { () throws(StorageError) in
                    try await file.verify()
                }.value()
            } catch { failure = error }
        }
        await file.close()
        if let failure { throw failure }
    }

    /// Makes a table's data in a token range survive a power failure, regardless of the commit log's sync mode and the
    /// keyspace's `durable_writes`.
    package func makeDurable(table id: UUID, tokens: ClosedRange<Token>) async throws(StorageError) {
        try await onEachShard("flush unlogged writes") { (shard) throws(StorageError) in
            guard let table = shard.table(id), table.logging != .always, table.hasUnflushed(tokens) else { return }
            try await shard.maintenance.flusher.flush(table)
        }
        try await commitLog.sync()
    }

    // MARK: Statistics

    /// Returns the read and write metrics of a table, summed over all shards.
    package func meters(of id: UUID) async throws(StorageError) -> TableMeters {
        let perShard: [TableMeters] = try await fromEachShard("measure a table") { (shard: ShardStore) in
            shard.table(id)?.meters ?? TableMeters()
        }
        return perShard.reduce(into: TableMeters()) { $0.add($1) }
    }

    /// Returns the statistics and metrics of tables, in the order of `ids`, visiting each shard once.
    ///
    /// - Parameter withPartitions: whether to include the partition size statistics.
    package func tableMetrics(
        of ids: [UUID], withPartitions: Bool = true
    ) async throws(StorageError) -> (statistics: [TableStatistics], meters: [TableMeters]) {
        typealias TableTotals = (statistics: [TableStatistics], meters: [TableMeters])
        let perShard: [TableTotals] = try await fromEachShard("measure tables") { (shard: ShardStore) in
            var totals: TableTotals = ([], [])
            totals.statistics.reserveCapacity(ids.count)
            totals.meters.reserveCapacity(ids.count)
            for id in ids {
                let table: TableStore? = shard.table(id)
                totals.statistics.append(table?.statistics(withPartitions: withPartitions) ?? TableStatistics())
                totals.meters.append(table?.meters ?? TableMeters())
            }
            return totals
        }
        guard var sums: TableTotals = perShard.first else { return ([], []) }
        for part in perShard.dropFirst() {
            for index in ids.indices {
                sums.statistics[index].add(part.statistics[index])
                sums.meters[index].add(part.meters[index])
            }
        }
        return sums
    }

    /// Returns the first and last tokens of the tables' SSTables, ascending.
    package func boundaryTokens(of ids: [UUID]) async throws(StorageError) -> [Int64] {
        let perShard: [[Int64]] = try await fromEachShard("sample tokens") { (shard: ShardStore) in
            ids.flatMap { shard.table($0)?.sstables ?? [] }.compactMap(\.table.tokens).flatMap {
                [$0.lowerBound.value, $0.upperBound.value]
            }
        }
        return Set(perShard.flatMap { $0 }).sorted()
    }

    /// Starts counting requests by partition on all shards.
    package func beginSampling(tables: Set<UUID>, capacity: Int) async throws(StorageError) {
        try await onEachShard("begin to sample") { (shard) throws(StorageError) in
            shard.sampler = PartitionSampler(tables: tables, capacity: capacity)
        }
    }

    /// Stops sampling and returns the counts by kind.
    package func endSampling() async throws(StorageError) -> [PartitionSampler.Counts] {
        let perShard: [[PartitionSampler.Counts]] = try await fromEachShard("end sampling") { (shard: ShardStore) in
            defer { shard.sampler = nil }
            return shard.sampler?.counts ?? []
        }
        var sums: [PartitionSampler.Counts] = PartitionSampler.Kind.allCases.map { _ in PartitionSampler.Counts() }
        for part in perShard {
            for (index, counts) in part.enumerated() { sums[index].add(counts) }
        }
        return sums
    }

    package func work() async throws(StorageError) -> [ShardWork] {
        try await fromEachShard("count work") { (shard: ShardStore) in
            ShardWork(
                isFlushing: shard.maintenance.flusher.isFlushing,
                flushQueueCount: shard.maintenance.flusher.flushQueue.count,
                compactionCount: shard.maintenance.compactor.compactions.count,
                compactionQueueCount: shard.maintenance.scheduler.compactionQueue.count,
                compactionBacklog: shard.maintenance.scheduler.backlog,
                waitingWrites: shard.backpressure.waitingCount,
                allTimeWaitingWrites: shard.backpressure.allTimeWaitingCount,
                areWritesThrottled: shard.budget.compactionBackpressure.bytesPerSecond != nil,
                activeByteCount: shard.budget.activeByteCount,
                frozenByteCount: shard.budget.frozenByteCount, cacheByteLimit: shard.cache.byteLimit,
                cacheByteCount: shard.cache.byteCount, cacheEntryCount: shard.cache.count,
                cache: shard.cache.statistics)
        }
    }

    // MARK: Each shard

    /// Runs `body` on every shard and returns the results in shard order.
    package func fromEachShard<Value: Sendable>(
        _ name: StaticString, _ body: @escaping @Sendable (ShardStore) -> Value
    ) async throws(StorageError) -> [Value] {
        try await fromEachShardAsync(name) { (shard) throws(StorageError) in body(shard) }
    }

    func fromEachShardAsync<Value: Sendable>(
        _ name: StaticString, among chosen: [ShardStore]? = nil,
        _ body: @escaping @Sendable (ShardStore) async throws(StorageError) -> Value
    ) async throws(StorageError) -> [Value] {
        let calls: [LoopCall<Value>] = (chosen ?? shards).map { shard in
            LoopCall<Value>(name, on: shard.loop, of: host) { () throws(StorageError) in try await body(shard) }
        }
        var values: [Value] = []
        var failure: StorageError?
        for call in calls {
            do throws(StorageError) {
                values.append(try await call.value())
            } catch {
                failure = failure ?? error
            }
        }
        if let failure { throw failure }
        return values
    }
}

/// A shard's background work and memory usage.
package struct ShardWork: Sendable {
    package let isFlushing: Bool
    package let flushQueueCount: Int
    package let compactionCount: Int
    package let compactionQueueCount: Int
    /// The pending compactions of the queued tables.
    package let compactionBacklog: CompactionBacklog
    /// The number of writes in the backpressure queue: currently, and since startup.
    package let waitingWrites: Int
    package let allTimeWaitingWrites: Int
    /// Whether writes are throttled because compaction is behind.
    package let areWritesThrottled: Bool
    /// The memory of active memtables, and of memtables that are being flushed.
    package let activeByteCount: Int
    package let frozenByteCount: Int
    package let cacheByteLimit: Int
    package let cacheByteCount: Int
    package let cacheEntryCount: Int
    package let cache: BlockCacheStatistics
}

/// Pending compactions, with their SSTable count and size.
package struct CompactionBacklog: Sendable {
    package var compactionCount = 0
    package var fileCount = 0
    package var byteCount = 0
}

extension TableStore {
    /// The shards own stripes of the ring, so the SSTables of every shard span nearly all tokens.
    fileprivate func sstables(withPartitionsIn tokens: ClosedRange<Token>) async throws(StorageError) -> [LiveSSTable] {
        var found: [LiveSSTable] = []
        for file in sstables where try await shard.mayHavePartitions(file, in: TokenRanges([tokens])) {
            found.append(file)
        }
        return found
    }
}
