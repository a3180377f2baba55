package import DataModel
import Environment
package import Primitives

/// Data of one table that comes from elsewhere, in files that nobody sees until all of them are made live.
///
///     rows, by shard ─▶ RowIngest ─┐
///     imported files ─▶ hard links ┤
///     whole files ────▶ FileIngest ┴─▶ files that no manifest lists ─▶ commit: one manifest edit for each shard
///
/// Whoever began it ends it with `commit` or `abort`. A process that dies in between leaves files that the next start
/// removes. Data that is here already may come again: reads merge it.
package final class TableIngest: Sendable {
    /// What came of it.
    package enum Outcome: Sendable, Equatable {
        case live
        /// The table was emptied here after the ingest had begun: what was fetched is, in part at least, from before.
        case truncated
        /// The table is not there any more.
        case gone
    }

    package let tableID: UUID
    private let origin: FileOrigin
    let host: Host
    package let slices: ShardSlices
    let shards: [ShardIngest]

    private init(_ tableID: UUID, _ origin: FileOrigin, _ slices: ShardSlices, _ shards: [ShardIngest], host: Host) {
        self.origin = origin
        self.tableID = tableID
        self.slices = slices
        self.shards = shards
        self.host = host
    }

    /// Begins; nil when there is no such table. What is fetched has to be read where it comes from after this.
    ///
    /// - Parameter fileByteCountLimit: of the files that rows are written to.
    package static func begin(
        _ tableID: UUID, in engine: StorageEngine, origin: FileOrigin = .stream, fileByteCountLimit: Int = 1 << 30
    ) async throws(StorageError) -> TableIngest? {
        var shards: [ShardIngest] = []
        for shard in engine.shards {
            let call = LoopCall<ShardIngest?>("begin an ingest", on: shard.loop, of: engine.host) {
                () throws(StorageError) in
                guard let table = shard.table(tableID), !table.isOrphan, !table.isDropped else { return nil }
                return ShardIngest(shard, table, fileByteCountLimit: fileByteCountLimit)
            }
            guard let found = try await call.value() else { return nil }
            shards.append(found)
        }
        return TableIngest(tableID, origin, engine.slices, shards, host: engine.host)
    }

    // MARK: Rows

    /// Says that rows of some ranges come for a shard, in order. Once for a shard and session; rows of a former session
    /// of the same shard must have been ended with `interruptRows`.
    ///
    /// - Parameter expectedPartitionCount: sizes filters.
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

    /// Writes a chunk that `CapturedRows` has made.
    ///
    /// - Returns: how far the rows have come, whether this was the last chunk, and how many rows it had.
    package func addRows(
        _ chunk: [UInt8], on shard: Int
    ) async throws(StorageError) -> (position: StreamPosition?, isLast: Bool, rowCount: Int) {
        try await on(shard) { (part) throws(StorageError) in
            guard let rows = part.rows else { throw .closed }
            let before: Int = rows.rowCount
            let isLast: Bool = try await rows.add(chunk)
            return (rows.position, isLast, rows.rowCount - before)
        }
    }

    /// Ends the rows of a shard, wherever they are.
    package func endRows(on shard: Int) async throws(StorageError) {
        try await on(shard) { (part) throws(StorageError) in try await part.endRows() }
    }

    // MARK: Files

    /// Begins to take a whole file.
    ///
    /// - Throws: `.decoding` when it cannot be a file of an SSTable.
    package func beginFile(_ offer: OfferedFile) async throws(StorageError) -> FileIngest {
        guard offer.byteCount > 0, offer.byteCount < 1 << 46 else {
            throw .decoding(.invalid(offset: 0, what: "an impossible size of a file"))
        }
        return try await FileIngest.begin(self, offer)
    }

    /// Notes the source's deletion summaries, as `StreamCapture.deletions` lists them for the offered files.
    package func inherit(_ deletions: [DeletionSummary], of offers: [OfferedFile]) async throws(StorageError) {
        let keys: [UUID?] = offers.map { $0.fingerprint } + [nil]
        for index in shards.indices {
            try await on(index) { (part) throws(StorageError) in
                part.deletions.merge(zip(keys, deletions)) { $0.merged(with: $1) }
            }
        }
    }

    /// Links imported files into every shard that has some of their tokens.
    func link(_ files: [ImportedFiles.File]) async throws(StorageError) {
        for index in shards.indices {
            try await on(index) { (part) throws(StorageError) in try await part.link(files) }
        }
    }

    /// Discards all rows received so far, and all whole files except those with these fingerprints.
    package func discardAll(except fingerprints: Set<UUID>) async throws(StorageError) {
        for index in shards.indices {
            try await on(index) { (part) throws(StorageError) in await part.discardAll(except: fingerprints) }
        }
    }

    // MARK: The end

    /// What a commit would return now: `.live` unless the table was truncated or dropped after the ingest began.
    package func check() async throws(StorageError) -> Outcome {
        for index in shards.indices {
            let outcome: Outcome = try await on(index) { (part) throws(StorageError) in part.outcome }
            if outcome != .live { return outcome }
        }
        return .live
    }

    /// Makes everything live. On each shard in one step; a crash may leave it live on some shards only, and then all of
    /// it is fetched again.
    package func commit() async throws(StorageError) -> Outcome {
        // An ingest that began during a truncation may be valid on some shards only.
        var outcome: Outcome = try await check()
        guard outcome == .live else {
            await abort()
            return outcome
        }
        var failure: StorageError?
        let origin: FileOrigin = origin
        for index in shards.indices {
            do throws(StorageError) {
                let found: Outcome = try await on(index) { (part) throws(StorageError) in try await part.commit(origin)
                }
                if found != .live { outcome = found }
            } catch { failure = failure ?? error }
        }
        if let failure { throw failure }
        return outcome
    }

    /// Gives everything up.
    package func abort() async {
        for index in shards.indices {
            do throws(StorageError) {
                try await on(index) { (part) throws(StorageError) in await part.discardAll(except: []) }
            } catch {
                // Nothing above fails.
            }
        }
    }

    func on<Value>(
        _ shard: Int, _ body: @escaping @Sendable (ShardIngest) async throws(StorageError) -> Value
    ) async throws(StorageError) -> Value {
        guard shards.indices.contains(shard) else { throw .closed }
        let part: ShardIngest = shards[shard]
        let call = LoopCall<Value>("ingest", on: part.shard.loop, of: host) { () throws(StorageError) in
            try await body(part)
        }
        return try await call.value()
    }
}

/// One shard's part of an ingest. Confined to the loop of the shard; `Sendable` is unchecked for that reason.
final class ShardIngest: @unchecked Sendable {
    let shard: ShardStore
    let table: TableStore
    let fileByteCountLimit: Int
    private let truncationCount: Int
    var rows: RowIngest?
    /// Finished, and not live.
    var files: [LiveSSTable] = []
    /// The fingerprints of those among them that were streamed whole, by generation.
    var fingerprints: [UInt64: UUID] = [:]
    /// The source's deletion summaries by fingerprint; the key nil is for the rows.
    var deletions: [UUID?: DeletionSummary] = [:]

    init(_ shard: ShardStore, _ table: TableStore, fileByteCountLimit: Int) {
        self.shard = shard
        self.table = table
        self.fileByteCountLimit = fileByteCountLimit
        self.truncationCount = table.truncationCount
    }

    func endRows() async throws(StorageError) {
        guard let rows else { return }
        try await rows.interrupt()
        files += rows.files
        self.rows = nil
    }

    /// Whether the table is still the one that the ingest began with. A recreated table has another store.
    var outcome: TableIngest.Outcome {
        guard shard.table(table.id) === table, !table.isDropped else { return .gone }
        return table.truncationCount == truncationCount ? .live : .truncated
    }

    func commit(_ origin: FileOrigin) async throws(StorageError) -> TableIngest.Outcome {
        try await endRows()
        let finished: [LiveSSTable] = files.map {
            $0.inheriting(deletions[fingerprints[$0.generation]] ?? DeletionSummary.none)
        }
        // They are not given up when the edit fails: the disk may have taken it all the same.
        files = []
        let outcome: TableIngest.Outcome = try await shard.addFiles(finished, of: self, origin: origin)
        if outcome != .live { await shard.directory.discardIngested(finished) }
        return outcome
    }

    func discardAll(except kept: Set<UUID>) async {
        await rows?.abort()
        rows = nil
        fingerprints = fingerprints.filter { kept.contains($0.value) }
        let discarded: [LiveSSTable] = files.filter { fingerprints[$0.generation] == nil }
        files.removeAll { fingerprints[$0.generation] == nil }
        await shard.directory.discardIngested(discarded)
    }

    /// Links files into the shard's folder, as far as they have tokens of this shard.
    func link(_ imported: [ImportedFiles.File]) async throws(StorageError) {
        try await shard.directory.ensureManifest()
        for wanted in imported where wanted.tokens.overlaps(shard.tokens) {
            let generation: UInt64 = shard.directory.takeGeneration()
            let file: SSTable
            do throws(StorageError) {
                file = try await open(wanted, as: generation)
            } catch {
                await shard.directory.removeUnlisted(generation)
                throw error
            }
            guard let own: ClosedRange<Token> = file.tokens else {
                await file.close()
                await shard.directory.removeUnlisted(generation)
                continue
            }
            let entry = ShardManifest.File(generation: generation, byteCount: UInt64(file.byteCount), tokens: own)
            files.append(LiveSSTable(file, entry: entry))
        }
    }

    private func open(_ wanted: ImportedFiles.File, as generation: UInt64) async throws(StorageError) -> SSTable {
        let path: String = shard.directory.folder + "/" + SSTableName.file(generation)
        do throws(DiskError) {
            try await shard.host.disk.link(wanted.path, to: path)
            try await shard.host.disk.syncDirectory(shard.directory.folder)
        } catch { throw StorageError(error) }
        return try await SSTable.open(path: path, disk: shard.host.disk, clip: wanted.tokens.clamped(to: shard.tokens))
    }
}
