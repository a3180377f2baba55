package import DataModel
import Environment

/// Adds local SSTables: imported ones, and those from a backup of a table with the same columns but another ID.
extension TableIngest {
    private static let chunkByteCount: Int = 256 << 10

    /// Adds an SSTable's partitions within `wanted`. The SSTable is linked if the shards can use it as it is. Calls may
    /// run concurrently.
    ///
    /// - Parameters:
    ///   - path: a private copy in `StorageEngine.scratchFolder`, which this method may modify and the caller removes.
    ///   - visible, stripe: the tokens that the backed-up node served from it.
    /// - Throws: `.damaged` for `path` if the SSTable is corrupt. The ingest must be aborted after any error.
    package func restore(
        _ path: String, visible: ClosedRange<Token>, stripe: TokenStripe = .all, wanted: TokenRanges
    ) async throws(StorageError) {
        try await add(ImportedFiles.File(path: path, tokens: visible, stripe: stripe), wanted: wanted, isRestored: true)
    }

    func add(_ source: ImportedFiles.File, wanted: TokenRanges = .all, isRestored: Bool = false)
        async throws(StorageError)
    {
        let file: SSTable = try await SSTable.open(path: source.path, disk: host.disk, clip: source.tokens)
        file.restrict(to: source.stripe)
        do throws(StorageError) {
            if isRestored { try await file.verifyChecksums() }
            let owners: [ShardIngest] = shards.filter { $0.shard.stripe.contains(file.statistics.stripe) }
            // After a rollback, the previous release must be able to read it.
            let isReadable: Bool = try await on(shards[0].shard.index) {
                file.format <= max(.packed, $0.shard.directory.sstableFormat)
            }
            if let tokens = file.tokens, wanted.contains(tokens), file.restriction == nil, !owners.isEmpty, isReadable {
                if isRestored {
                    try await SSTable.relabel(source.path, as: tableID, on: host.disk)
                    reservation.consume(file.byteCount)
                }
                for owner in owners {
                    try await on(owner.shard.index) { (part) throws(StorageError) in try await part.link([source]) }
                }
            } else if copiesBlocks, file.isExtractable, isReadable {
                try await extract(wanted, from: file)
            } else if let tokens = file.tokens {
                for part in shards { try await rewrite(file, wanted.clamped(to: tokens), on: part.shard) }
            }
        } catch {
            await file.close()
            throw error
        }
        await file.close()
    }

    private func rewrite(_ file: SSTable, _ wanted: TokenRanges, on shard: ShardStore) async throws(StorageError) {
        let ranges: TokenRanges = wanted.clamped(to: shard.tokens)
        if ranges.isEmpty { return }
        var part: ShardCapture = ShardCapture(of: shard)
        part.rowSources = [file]
        let capture: StreamCapture = StreamCapture(tableID, ranges, [part], host: host)
        let rows: CapturedRows = capture.rows(in: ranges, stripe: shard.stripe)
        let count: Int = capture.estimatedRowStreamSize(in: ranges).partitionCount
        let writer: RowIngest = try await on(shard.index) {
            RowIngest(shard, $0.table, ranges, expectedPartitionCount: count, fileByteCountLimit: $0.fileByteCountLimit)
        }
        do throws(StorageError) {
            while !rows.isAtEnd {
                if Task.isCancelled { throw .cancelled }
                let chunk: [UInt8] = try await rows.next(byteCount: TableIngest.chunkByteCount)
                try await on(shard.index) { [self] (_) throws(StorageError) in
                    let before: Int = writer.storedByteCount
                    _ = try await writer.add(chunk)
                    try await consume(writer.storedByteCount - before, on: shard)
                }
            }
            try await on(shard.index) { (part) throws(StorageError) in
                try await writer.interrupt()
                part.files += writer.files
            }
        } catch {
            try await on(shard.index) { _ in await writer.abort() }
            throw error
        }
    }
}

extension StorageEngine {
    /// A directory for files that are to be linked into tables. It is deleted at the next startup.
    package func scratchFolder(_ name: String) -> String {
        options.dataDirectory + ImportedFiles.folderName + "/" + name
    }
}
