package import DataModel
import Environment
package import Primitives

/// Adds parts of SSTables as compressed blocks, divided among the shards. Calls may run concurrently.
extension TableIngest {
    /// An index file of the source.
    package typealias SourceIndex = (id: UInt64, file: RangedFile)

    private static let indexChunkByteCount: Int = 1 << 20

    /// Adds the wanted partitions of an SSTable that is somewhere else, and reads only their blocks.
    ///
    /// - Parameters:
    ///   - owner: the table that the SSTable must belong to.
    ///   - indexes: are copied if that is cheaper than building them.
    /// - Returns: the approximate number of rows, or nil if the SSTable's format needs all of it.
    /// - Throws: the file's own errors, and `StorageError.damaged` with its name. Nothing is added then.
    package func extract(
        _ wanted: TokenRanges, _ stripe: TokenStripe, from file: RangedFile, of owner: UUID, fingerprint: UUID? = nil,
        indexes: [SourceIndex] = []
    ) async throws -> Int? {
        do throws(StorageError) {
            let source: SSTable = try await SSTable.open(
                path: file.name, file: file, clip: .minimum ... .maximum, of: nil)
            guard source.statistics.tableID == owner else {
                throw .damaged(file: file.name, offset: 0, reason: "it belongs to another table")
            }
            guard source.isExtractable else { return nil }
            source.restrict(to: stripe)
            return try await extract(wanted, from: source, fingerprint: fingerprint, indexes: indexes)
        } catch { throw file.failure ?? error }
    }

    @discardableResult
    func extract(_ wanted: TokenRanges, from source: SSTable, fingerprint: UUID? = nil, indexes: [SourceIndex] = [])
        async throws(StorageError) -> Int
    {
        guard let tokens = source.tokens else { return 0 }
        let ranges: TokenRanges = wanted.clamped(to: tokens)
        let targets: [ShardStore] = shards.map(\.shard).filter {
            $0.hasTokens(in: ranges) && source.visiblePart(of: $0.stripe) != nil
        }
        if targets.isEmpty { return 0 }
        var rowCount: Int = 0
        for case (let shard, let output?) in zip(targets, try await write(ranges, of: source, for: targets)) {
            rowCount &+= output.statistics.rowCount
            // Searches limit an index file to one token range, and its other entries cost space until a compaction.
            let takesIndexes: Bool =
                ranges.runs.count == 1 && output.statistics.stripe == source.statistics.stripe
                && output.byteCount >= source.byteCount / 2
            try await on(shard.index) { (part) throws(StorageError) in
                part.files.append(
                    try await shard.directory.open(
                        output, tokens: output.statistics.firstToken...output.statistics.lastToken))
                part.fingerprints[output.generation] = fingerprint
                for index in indexes where takesIndexes {
                    await TableIngest.copy(index, for: output.generation, of: part.table)
                }
            }
        }
        return rowCount
    }

    private func write(_ ranges: TokenRanges, of source: SSTable, for targets: [ShardStore]) async throws(StorageError)
        -> [SSTableDescription?]
    {
        var options: [SSTableWriter.Options] = []
        for shard in targets {
            options.append(
                try await on(shard.index) { (part) throws(StorageError) in try await part.table.extractOptions() })
        }
        let worker: ShardStore = targets[Int(options[0].generation % UInt64(targets.count))]
        return try await on(worker.index) { [self, options] (_) throws(StorageError) in
            let outputs: [ExtractWriter] = zip(targets, options).map { shard, options in
                ExtractWriter(
                    ranges.clamped(to: shard.tokens), shard.stripe, of: source, in: shard.directory.folder,
                    disk: host.disk, options: options)
            }
            return try await Extraction(source: source, outputs: outputs, host: host, loop: worker.loop).run {
                (byteCount) throws(StorageError) in
                if worker.isClosed { throw .closed }
                try await consume(byteCount, on: worker)
            }
        }
    }

    /// Runs on the loop of the table's shard.
    private static func copy(_ source: SourceIndex, for generation: UInt64, of table: TableStore) async {
        guard let index = table.indexes.first(where: { $0.id == source.id }) else { return }
        let (disk, path): (any Disk, String) = (
            table.shard.host.disk, table.shard.directory.folder + "/" + index.fileName(generation)
        )
        var file: (any DiskFile)?
        do {
            file = try await disk.open(path, .create)
            for offset in stride(from: 0, to: source.file.byteCount, by: indexChunkByteCount) {
                try await file?.write(try await source.file.read(indexChunkByteCount, at: offset), at: offset)
            }
            try await file?.sync()
            await file?.close()
            index.add(try await SSTable.open(path: path, disk: disk), for: generation)
            if !table.indexes.contains(where: { $0 === index }) {
                table.shard.directory.retire(index.remove([generation]))
            }
        } catch {
            // The index file is built instead, as it is if a search finds it corrupt.
            await file?.close()
            try? await disk.remove(path)
        }
    }
}
