import DataModel
import Environment
import Primitives

/// Rewrites the SSTables that interleaved shards share after a change of the layout, so that each has its own.
///
/// A shared file frees its space only when the last shard is done with it. All shards therefore take the same small
/// batch of files at a time. The manifests are the only record of progress.
struct StripeConversion: Sendable {
    private struct SharedFile: Hashable {
        let table: UUID
        /// The same in all shards.
        let generation: UInt64
        /// Files of different time windows are not merged.
        let window: Int64
        let firstToken: Token
        /// What the shards have yet to write, with the indexes.
        var byteCount: Int = 0
    }

    private static let retryDelay: Duration = .seconds(30)
    private static let fileLimit: Int = 32
    private static let shardByteLimit: Int = 256 << 20

    let engine: StorageEngine

    /// Returns when no shared SSTable is left, or the engine is closed.
    func run() async {
        var hasBegun: Bool = false
        while let files = try? await sharedFiles(), !Task.isCancelled {
            if hasBegun == files.isEmpty {
                engine.health.report(.convertingShards(byteCount: files.reduce(0) { $0 + $1.byteCount }))
            }
            if files.isEmpty { return }
            hasBegun = true
            var (waiting, hasAdvanced): (ArraySlice<SharedFile>, Bool) = (files[...], false)
            while let first = waiting.first, let balance = try? await balance(needing: first.byteCount) {
                let batch: ArraySlice<SharedFile> = StripeConversion.batch(
                    of: waiting,
                    byteLimit: min(
                        balance.sharedRewriteLimit / 2, StripeConversion.shardByteLimit * engine.shards.count))
                waiting = waiting.dropFirst(batch.count)
                if await convert(Array(batch), at: balance) { hasAdvanced = true }
            }
            if hasAdvanced { continue }
            guard await engine.host.time.tick(StripeConversion.retryDelay) else { return }
        }
    }

    private func balance(needing byteCount: Int) async throws(StorageError) -> DiskBalance {
        let shard: ShardStore = engine.shards[0]
        return try await LoopCall<DiskBalance>("find the free space", on: shard.loop, of: engine.host) {
            () throws(StorageError) in try await shard.balance(needing: byteCount, of: \.rewriteLimit)
        }.value()
    }

    private func sharedFiles() async throws(StorageError) -> [SharedFile] {
        let found: [[(SharedFile, Int)]] = try await engine.fromEachShard("find shared SSTables") {
            (shard) -> [(SharedFile, Int)] in
            if shard.isClosed { return [] }
            return shard.tables.values.flatMap { (table: TableStore) -> [(SharedFile, Int)] in
                table.sstables.filter(\.isShared).map { file in
                    let shared: SharedFile = SharedFile(
                        table: table.id, generation: file.generation, window: table.window(of: file),
                        firstToken: file.table.statistics.firstToken)
                    return (shared, file.table.scale(table.byteCountWithIndexes(of: file)))
                }
            }
        }
        let files: [SharedFile] = Dictionary(found.joined(), uniquingKeysWith: +).map { file, byteCount in
            var file: SharedFile = file
            file.byteCount = byteCount
            return file
        }
        return files.sorted {
            ($0.table.high, $0.table.low, $0.window, $0.firstToken, $0.generation) < (
                $1.table.high, $1.table.low, $1.window, $1.firstToken, $1.generation
            )
        }
    }

    private static func batch(of files: ArraySlice<SharedFile>, byteLimit: Int) -> ArraySlice<SharedFile> {
        var byteCount: Int = 0
        return files.prefix(fileLimit).prefix { (file: SharedFile) -> Bool in
            byteCount += file.byteCount
            return file == files.first
                || file.table == files.first?.table && file.window == files.first?.window && byteCount <= byteLimit
        }
    }

    /// Returns whether any shard has replaced one of the files.
    private func convert(_ batch: [SharedFile], at balance: DiskBalance) async -> Bool {
        let (id, generations): (UUID, Set<UInt64>) = (batch[0].table, Set(batch.map(\.generation)))
        let needed: Int = batch.reduce(0) { $0 + $1.byteCount }
        let results: [Bool]? = try? await engine.fromEachShardAsync("convert SSTables") {
            (shard) throws(StorageError) -> Bool in
            func chosen(_ files: [LiveSSTable]) -> [LiveSSTable] {
                files.filter { $0.isShared && generations.contains($0.generation) }
            }
            guard let table = shard.table(id), table.compaction.isAutoCompactionEnabled, !shard.isClosed,
                case let count = chosen(table.sstables).count, count > 0
            else { return false }
            do throws(StorageError) {
                guard needed <= balance.rewriteLimit else {
                    throw .outOfSpace(
                        "\(shard.options.dataDirectory): the conversion of shards needs \(needed) bytes, "
                            + "but only \(balance.rewriteLimit) are available"
                    )
                }
                if balance.duplicableByteCount < 0 {
                    try await SnapshotCopies(table: table).refuseAny(
                        of: chosen(table.sstables), available: balance.duplicableByteCount)
                }
                try await shard.maintenance.compactor.compact(
                    table, .compaction, followsRewrites: false, choosing: chosen)
            } catch {
                if error != .cancelled, !shard.isClosed {
                    shard.health.report(.compactionFailed(table: table.displayName, error))
                }
            }
            return chosen(table.sstables).count < count
        }
        return results?.contains(true) ?? false
    }
}
