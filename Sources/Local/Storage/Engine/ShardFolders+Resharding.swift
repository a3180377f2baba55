import DataModel
import Environment
import Primitives

extension ShardFolders {
    /// Hard-links the SSTables of the old layout into the directories of a new one, and makes it current.
    ///
    /// An SSTable is linked into every shard that owns some of its tokens, and each shard sees only its own. Replacing
    /// the layout file is the commit point, so a crash before or after it is harmless.
    func reshard(_ old: ShardLayout, _ manifests: [ShardManifest], to slices: ShardSlices) async throws(StorageError)
        -> (layout: ShardLayout, manifests: [ShardManifest])
    {
        var layout: ShardLayout = ShardLayout(
            number: old.number &+ 1, shardCount: slices.count, inherited: old.inherited(adding: manifests))
        layout.isInterleaved = slices.isInterleaved
        try await makeFolders(of: layout)
        var next: [ShardManifest] = (0..<slices.count).map {
            ShardManifest(shard: $0, of: slices, succeeding: manifests, of: old.slices)
        }
        // Incremental backups are named by shard and generation, so generations must not be reused.
        var generation: UInt64 = manifests.map(\.nextGeneration).max() ?? 1
        for manifest in manifests {
            let source: String = folder(of: manifest.shard, in: old)
            // Index queries must go on while a node converts, and those of interleaved shards tolerate duplicates.
            let indexes: [UInt64?: [String]] = slices.isInterleaved ? try await indexFiles(in: source) : [:]
            for table in manifest.tables {
                for file in table.files {
                    for (shard, entry) in try await parts(of: file, of: table.id, in: source, slices, as: generation) {
                        let names: [String] = [SSTableName.file(file.generation)] + (indexes[file.generation] ?? [])
                        try await link(names, from: source, to: folder(of: shard, in: layout), as: generation)
                        next[shard].change(table.id) { $0.files.append(entry) }
                    }
                    generation += 1
                }
            }
        }
        let format: ShardManifest.Format = old.isInterleaved || layout.isInterleaved ? .rangeStates : manifestFormat
        for shard in next.indices {
            next[shard].nextGeneration = generation
            // Writing the manifest syncs its directory, which also makes the links durable.
            try await manifestFile(folder(of: shard, in: layout)).write(next[shard].encoded(format))
        }
        try await layoutFile.write(layout.encoded())
        return (layout, next)
    }

    private func indexFiles(in folder: String) async throws(StorageError) -> [UInt64?: [String]] {
        do throws(DiskError) {
            return Dictionary(grouping: try await disk.list(folder)) { IndexFileName.parts(of: $0)?.generation }
        } catch { throw StorageError(error) }
    }

    /// Returns the entries of the shards that may have partitions in an SSTable. All have the same generation.
    private func parts(
        of file: ShardManifest.File, of table: UUID, in folder: String, _ slices: ShardSlices, as generation: UInt64
    ) async throws(StorageError) -> [(shard: Int, entry: ShardManifest.File)] {
        var (tokens, stripe): (ClosedRange<Token>?, TokenStripe?) = (file.tokens, file.stripe)
        do throws(StorageError) {
            let opened: SSTable = try await LiveSSTable.open(file, folder: folder, disk: disk, of: table).table
            await opened.close()
            (tokens, stripe) = (opened.tokens, opened.visiblePart(of: file.stripe))
        } catch .damaged {
            // Every shard that may lack its rows must know.
        }
        guard let tokens, let stripe else { return [] }
        return slices.shards(in: tokens).compactMap { (shard: Int) -> (Int, ShardManifest.File)? in
            guard let own = slices.stripe(of: shard).intersection(file.stripe), own.intersection(stripe) != nil else {
                return nil
            }
            var entry: ShardManifest.File = file
            (entry.generation, entry.tokens, entry.stripe) = (
                generation, slices.tokens(of: shard).clamped(to: file.tokens), own
            )
            return (shard, entry)
        }
    }

    private func link(_ names: [String], from source: String, to target: String, as generation: UInt64)
        async throws(StorageError)
    {
        for name in names {
            do throws(DiskError) {
                try await disk.link("\(source)/\(name)", to: "\(target)/\(generation)\(name.drop(while: \.isNumber))")
            } catch .notFound {
                // The manifest entry stays, so that the new shards know that the file is missing.
            } catch { throw StorageError(error) }
        }
    }
}

extension ShardManifest {
    /// Creates the manifest of a new layout, without its files.
    fileprivate init(shard: Int, of slices: ShardSlices, succeeding manifests: [ShardManifest], of old: ShardSlices) {
        self.init(shard: shard)
        appliedEpoch = manifests.map(\.appliedEpoch).min() ?? 0
        let foreign: TokenRanges = TokenRanges.all.subtracting(TokenRanges([slices.tokens(of: shard)]))
        for id in Set(manifests.flatMap(\.tables).map(\.id)) {
            let tables: [Table] = manifests.map { $0.table(id) ?? Table(id: id) }
            change(id) { entry in
                entry.isDropped = tables.contains(where: \.isDropped)
                // A shard that has not recorded the incarnation yet may hold the rows of a predecessor.
                entry.incarnation = tables.map(\.incarnation).min() ?? 0
                // Each old counter ID has stale counts for some of the new shard's tokens.
                entry.counterSalt = tables.map(\.counterSalt).filter { $0 != 0 }.map { $0 &+ 1 }.max() ?? 0
                for (index, table) in tables.enumerated()
                where old.stripe(of: index).intersection(slices.stripe(of: shard)) != nil {
                    entry.states = entry.states.combined(with: table.states) { $0.merged(with: $1) }
                }
                entry.states.update(foreign) { $0 = .complete }
            }
        }
    }
}
