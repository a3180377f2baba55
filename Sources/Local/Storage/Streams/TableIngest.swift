package import DataModel
import Environment
package import Primitives

/// Stages streamed or imported data for one table in SSTables that stay invisible until all are committed.
///
///     rows, by shard ─▶ RowIngest ─┐
///     imported files ─▶ hard links ┤
///     blocks ─────────▶ Extraction ┤
///     entire files ───▶ FileIngest ┴─▶ files that no manifest lists ─▶ commit: one manifest edit for each shard
///
/// The creator must call `commit` or `abort`. Files left by a crash in between are deleted at the next startup. Data
/// that the node already has may be ingested again, because reads merge it.
package final class TableIngest: Sendable {
    /// The result of an ingest.
    package enum Outcome: Sendable, Equatable {
        case live
        /// The table was truncated after the ingest started, so at least some of the data predates the truncation.
        case truncated
        /// The table was dropped.
        case dropped
    }

    package let tableID: UUID
    private let origin: FileOrigin
    let host: Host
    package let slices: ShardSlices
    let tokens: TokenRanges
    /// The shards that have some of the tokens.
    let shards: [ShardIngest]
    package var shardIndices: [Int] { shards.map(\.shard.index) }
    /// Whether the formats allow an `Extraction`.
    package var copiesBlocks: Bool { shards.allSatisfy(\.copiesBlocks) }
    let reservation: DiskReservation

    private init(
        _ tableID: UUID, _ tokens: TokenRanges, _ origin: FileOrigin, _ slices: ShardSlices, _ shards: [ShardIngest],
        host: Host
    ) {
        self.reservation = shards[0].shard.ledger.reserve(0, for: .ingest, table: shards[0].tableName)
        self.tokens = tokens
        self.origin = origin
        self.tableID = tableID
        self.slices = slices
        self.shards = shards
        self.host = host
    }

    /// Starts an ingest, or returns nil if the table does not exist. The source must read its data after this call.
    ///
    /// - Parameter fileByteCountLimit: the size limit for SSTables written from rows.
    package static func begin(
        _ tableID: UUID, in engine: StorageEngine, tokens: TokenRanges = .all, stripe: TokenStripe = .all,
        origin: FileOrigin = .stream,
        fileByteCountLimit: Int = 1 << 30
    ) async throws(StorageError) -> TableIngest? {
        var shards: [ShardIngest] = []
        for shard in engine.shards(with: tokens, in: stripe) {
            let call = LoopCall<ShardIngest?>("begin an ingest", on: shard.loop, of: engine.host) {
                () throws(StorageError) in
                guard let table = shard.table(tableID), !table.isOrphan, !table.isDropped else { return nil }
                return ShardIngest(shard, table, fileByteCountLimit: fileByteCountLimit)
            }
            guard let found = try await call.value() else { return nil }
            shards.append(found)
        }
        return TableIngest(tableID, tokens, origin, engine.slices, shards, host: engine.host)
    }

    // MARK: Rows

    /// Starts receiving a shard's rows in `ranges`, in order. Call it once per shard and session. It finishes the rows
    /// of the shard's previous session.
    ///
    /// - Parameter expectedPartitionCount: sizes the Bloom filters.
    package func beginRows(
        on shard: Int, in ranges: TokenRanges, expectedPartitionCount: Int
    ) async throws(StorageError) {
        try await on(shard) { (part) throws(StorageError) in
            try await part.endRows()
            part.rows = RowIngest(
                part.shard, part.table, ranges, expectedPartitionCount: expectedPartitionCount,
                fileByteCountLimit: part.fileByteCountLimit)
        }
    }

    /// Writes a chunk produced by `CapturedRows`.
    ///
    /// - Parameter omitsSuperseded: whether to leave out the rows that would change nothing in this node's SSTables.
    /// - Returns: the position reached, whether this was the last chunk, and how many rows it has stored.
    package func addRows(
        _ chunk: [UInt8], on shard: Int, omitsSuperseded: Bool = false
    ) async throws(StorageError) -> (position: StreamPosition?, isLast: Bool, rowCount: Int) {
        try await on(shard) { [self] (part) throws(StorageError) in
            guard let rows = part.rows else { throw .closed }
            let before: Int = rows.rowCount
            let storedBefore: Int = rows.storedByteCount
            let own: ShardCapture? = omitsSuperseded ? try await part.ownRows(in: rows.ranges) : nil
            let isLast: Bool = try await rows.add(chunk, omittingRowsSupersededBy: own)
            try await consume(rows.storedByteCount - storedBefore, on: part.shard)
            return (rows.position, isLast, rows.rowCount - before)
        }
    }

    /// Finishes a shard's rows at their current position.
    package func endRows(on shard: Int) async throws(StorageError) {
        try await on(shard) { (part) throws(StorageError) in try await part.endRows() }
    }

    // MARK: Files

    /// Starts receiving an entire SSTable.
    ///
    /// - Throws: `.decoding` if the offered size is impossible for an SSTable.
    package func beginFile(_ offer: OfferedFile) async throws(StorageError) -> FileIngest {
        guard offer.byteCount > 0, offer.byteCount < 1 << 46 else {
            throw .decoding(.invalid(offset: 0, what: "an impossible size of a file"))
        }
        return try await FileIngest.begin(self, offer)
    }

    /// Records the source's deletion summaries, as `StreamCapture.deletions` lists them for the offered files.
    package func inherit(_ deletions: [DeletionSummary], of offers: [OfferedFile]) async throws(StorageError) {
        let keys: [UUID?] = offers.map { $0.fingerprint } + [nil]
        for index in shardIndices {
            try await on(index) { (part) throws(StorageError) in
                part.deletions.merge(zip(keys, deletions)) { $0.merged(with: $1) }
            }
        }
    }

    /// Discards all rows received so far, and all entire SSTables except those with these fingerprints.
    package func discardAll(except fingerprints: Set<UUID>) async throws(StorageError) {
        for index in shardIndices {
            try await on(index) { (part) throws(StorageError) in await part.discardAll(except: fingerprints) }
        }
    }

    // MARK: Commit and abort

    /// Returns what a commit would return now: `.live` unless the table was truncated or dropped during the ingest.
    package func check() async throws(StorageError) -> Outcome {
        for index in shardIndices {
            let outcome: Outcome = try await on(index) { (part) throws(StorageError) in part.outcome }
            if outcome != .live { return outcome }
        }
        return .live
    }

    /// Makes all ingested SSTables live, atomically per shard. A crash may leave them live on only some shards, in
    /// which case all the data is fetched again.
    package func commit() async throws(StorageError) -> Outcome {
        defer { reservation.release() }
        // An ingest that started during a truncation may be valid on only some shards.
        var outcome: Outcome = try await check()
        guard outcome == .live else {
            await abort()
            return outcome
        }
        var failure: StorageError?
        let origin: FileOrigin = origin
        let calls: [LoopCall<Outcome>] = shards.map { part in
            LoopCall<Outcome>("commit an ingest", on: part.shard.loop, of: host) { () throws(StorageError) in
                try await part.commit(origin)
            }
        }
        for call in calls {
            do throws(StorageError) {
                let found: Outcome = try await call.value()
                if found != .live { outcome = found }
            } catch { failure = failure ?? error }
        }
        if let failure { throw failure }
        return outcome
    }

    /// Discards all ingested data.
    package func abort() async {
        reservation.release()
        for index in shardIndices {
            // The closure never throws.
            try? await on(index) { (part) throws(StorageError) in await part.discardAll(except: []) }
        }
    }

    func part(_ shard: Int) throws(StorageError) -> ShardIngest {
        guard let part = shards.first(where: { $0.shard.index == shard }) else { throw .closed }
        return part
    }

    func on<Value>(
        _ shard: Int, _ body: @escaping @Sendable (ShardIngest) async throws(StorageError) -> Value
    ) async throws(StorageError) -> Value {
        let part: ShardIngest = try part(shard)
        let call = LoopCall<Value>("ingest", on: part.shard.loop, of: host) { () throws(StorageError) in
            try await body(part)
        }
        return try await call.value()
    }
}

/// One shard's part of an ingest. `Sendable` is unchecked because it is confined to the shard's event loop.
final class ShardIngest: @unchecked Sendable {
    let shard: ShardStore
    let table: TableStore
    let fileByteCountLimit: Int
    let copiesBlocks: Bool
    let tableName: String
    private let truncationCount: Int
    var rows: RowIngest?
    /// The SSTables that a comparison reads instead of the current ones.
    var pinned: ShardCapture?
    /// The finished SSTables, which are not live yet.
    var files: [LiveSSTable] = []
    /// The fingerprints of the SSTables that were streamed as entire files, by generation.
    var fingerprints: [UInt64: UUID] = [:]
    /// The source's deletion summaries by fingerprint. The nil key is for data streamed as rows.
    var deletions: [UUID?: DeletionSummary] = [:]

    init(_ shard: ShardStore, _ table: TableStore, fileByteCountLimit: Int) {
        self.shard = shard
        self.table = table
        self.fileByteCountLimit = fileByteCountLimit
        self.tableName = table.displayName
        self.copiesBlocks = shard.directory.copiesBlocks
        self.truncationCount = table.counters.truncationCount
    }

    func endRows() async throws(StorageError) {
        guard let rows else { return }
        try await rows.interrupt()
        files += rows.files
        self.rows = nil
    }

    /// Whether the table is still the one that the ingest started with. A recreated table has a different store.
    var outcome: TableIngest.Outcome {
        guard shard.table(table.id) === table, !table.isDropped else { return .dropped }
        return table.counters.truncationCount == truncationCount ? .live : .truncated
    }

    func commit(_ origin: FileOrigin) async throws(StorageError) -> TableIngest.Outcome {
        try await endRows()
        let finished: [LiveSSTable] = files.map {
            $0.inheriting(deletions[fingerprints[$0.generation]] ?? DeletionSummary.none)
        }
        // Do not discard the SSTables if the manifest edit fails, because it may be on disk anyway.
        files = []
        let outcome: TableIngest.Outcome = try await shard.addFiles(finished, of: self, origin: origin)
        if outcome != .live { await shard.directory.discard(finished, of: table) }
        return outcome
    }

    func discardAll(except kept: Set<UUID>) async {
        await rows?.abort()
        rows = nil
        fingerprints = fingerprints.filter { kept.contains($0.value) }
        let discarded: [LiveSSTable] = files.filter { fingerprints[$0.generation] == nil }
        files.removeAll { fingerprints[$0.generation] == nil }
        await shard.directory.discard(discarded, of: table)
    }

    /// Links the imported files that overlap this shard's tokens into its directory.
    func link(_ imported: [ImportedFiles.File]) async throws(StorageError) {
        try await shard.directory.ensureManifest()
        for source in imported where source.tokens.overlaps(shard.tokens) {
            let generation: UInt64 = shard.directory.allocateGeneration()
            let file: SSTable
            do throws(StorageError) {
                file = try await open(source, as: generation)
            } catch {
                await shard.directory.removeUnlisted(generation)
                throw error
            }
            guard let visibleTokens: ClosedRange<Token> = file.tokens else {
                await file.close()
                await shard.directory.removeUnlisted(generation)
                continue
            }
            let entry = ShardManifest.File(
                generation: generation, byteCount: UInt64(file.byteCount), tokens: visibleTokens, stripe: shard.stripe)
            files.append(LiveSSTable(file, entry: entry))
        }
    }

    private func open(_ source: ImportedFiles.File, as generation: UInt64) async throws(StorageError) -> SSTable {
        let path: String = shard.directory.folder + "/" + SSTableName.file(generation)
        do throws(DiskError) {
            try await shard.host.disk.link(source.path, to: path)
            try await shard.host.disk.syncDirectory(shard.directory.folder)
        } catch { throw StorageError(error) }
        return try await SSTable.open(path: path, disk: shard.host.disk, clip: source.tokens.clamped(to: shard.tokens))
    }
}
