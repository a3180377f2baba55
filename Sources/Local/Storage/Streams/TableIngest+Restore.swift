package import DataModel
import Environment

/// Restores SSTables from a backup of a table with the same columns but another ID.
extension TableIngest {
    private static let chunkByteCount: Int = 256 << 10

    /// Adds an SSTable's partitions within `wanted`. The SSTable is linked if all its visible tokens are wanted, and
    /// rewritten otherwise. Calls may run concurrently.
    ///
    /// - Parameters:
    ///   - path: a private copy in `StorageEngine.scratchFolder`, which this method may modify and the caller removes.
    ///   - visible: the tokens that the backed-up node served from it.
    /// - Throws: `.damaged` for `path` if the SSTable is corrupt. The ingest must be aborted after any error.
    package func restore(
        _ path: String, visible: ClosedRange<Token>, wanted: TokenRanges
    ) async throws(StorageError) {
        let file: SSTable = try await SSTable.open(path: path, disk: host.disk, clip: visible)
        do throws(StorageError) {
            // Verify before a rewrite too, so that all replicas reject the same SSTables.
            try await file.verifyChecksums()
            if let tokens = file.tokens, wanted.contains(tokens) {
                try await SSTable.relabel(path, as: tableID, on: host.disk)
                try await link([ImportedFiles.File(path: path, tokens: tokens)])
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
        let rows: CapturedRows = capture.rows(in: ranges)
        let count: Int = capture.estimatedRowStreamSize(in: ranges).partitionCount
        let writer: RowIngest = try await on(shard.index) {
            RowIngest(shard, $0.table, ranges, expectedPartitionCount: count, fileByteCountLimit: $0.fileByteCountLimit)
        }
        do throws(StorageError) {
            while !rows.isAtEnd {
                if Task.isCancelled { throw .cancelled }
                let chunk: [UInt8] = try await rows.next(byteCount: TableIngest.chunkByteCount)
                _ = try await on(shard.index) { (_) throws(StorageError) in try await writer.add(chunk) }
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
