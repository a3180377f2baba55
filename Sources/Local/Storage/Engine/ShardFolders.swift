import DataModel
import Environment
import Primitives

/// The directories of a node's shards. They are created at the first start, resharded when the shard count changes, and
/// cleared of files left by crashes.
///
///     data/layout                      which directories are current
///     data/shards-1/0/manifest         what is live in shard 0
///     data/shards-1/0/17.sst
struct ShardFolders {
    let disk: any Disk
    let dataDirectory: String
    /// Is notified of corrupt files that were restored from their backup copy.
    let health: StorageHealth
    var manifestFormat: ShardManifest.Format = .first
    /// If non-nil, every shard has had a manifest.
    var origin: DataOrigin?
    /// Corrects the manifest of a shard that has lost its directory.
    var loss: ShardLoss?

    /// Called before the layout of an empty data directory is created.
    var willCreate: () async throws(StorageError) -> Void = {}

    private var layoutFile: ManifestFile {
        ManifestFile(
            path: dataDirectory + "/" + ShardLayout.fileName, magic: ShardLayout.magic, disk: disk, hasCopy: true)
    }

    func folder(of shard: Int, in layout: ShardLayout) -> String {
        dataDirectory + "/" + layout.shardFolder(shard)
    }

    private func manifestFile(_ folder: String) -> ManifestFile {
        ManifestFile(path: folder + "/manifest", magic: ShardManifest.magic, disk: disk, hasCopy: true)
    }

    // MARK: Opening

    /// Prepares the directories for `shardCount` shards and reads their manifests.
    func open(shardCount: Int) async throws(StorageError) -> (layout: ShardLayout, manifests: [ShardManifest]) {
        var layout: ShardLayout
        if let known = try await readLayout() {
            layout = known
        } else {
            layout = try await makeFirstLayout(shardCount)
        }
        try await removeOtherLayouts(than: layout)
        var manifests: [ShardManifest] = []
        for shard in 0..<layout.shardCount {
            manifests.append(try await openFolder(of: shard, in: layout))
        }
        if layout.shardCount != shardCount {
            (layout, manifests) = try await reshard(layout, manifests, shardCount: shardCount)
            try await removeOtherLayouts(than: layout)
        }
        return (layout, manifests)
    }

    private func readLayout() async throws(StorageError) -> ShardLayout? {
        guard let bytes = try await layoutFile.read({ health.report(.restoredFromCopy($0)) }) else { return nil }
        do throws(DecodingError) {
            return try ShardLayout(decoding: bytes)
        } catch {
            throw .corrupt(manifest: layoutFile.path, error)
        }
    }

    private func makeFirstLayout(_ shardCount: Int) async throws(StorageError) -> ShardLayout {
        for name in try await layoutFolders() {
            let folder: String = dataDirectory + "/" + name
            if try await containsSSTables(folder) {
                throw .damaged(
                    file: layoutFile.path, offset: 0, reason: "it is missing, and there are SSTables below \(folder)")
            }
            try await removeTree(folder)
        }
        try await willCreate()
        let layout = ShardLayout(number: 1, shardCount: shardCount)
        try await makeFolders(of: layout)
        try await layoutFile.write(layout.encoded())
        return layout
    }

    private func makeFolders(of layout: ShardLayout) async throws(StorageError) {
        do throws(DiskError) {
            for shard in 0..<layout.shardCount { try await disk.createDirectory(folder(of: shard, in: layout)) }
            try await disk.syncDirectory(dataDirectory + "/" + layout.folderName)
            try await disk.syncDirectory(dataDirectory)
        } catch {
            throw StorageError(error)
        }
    }

    private func makeFolder(_ folder: String, of layout: ShardLayout) async throws(DiskError) {
        try await disk.createDirectory(folder)
        try await disk.syncDirectory(dataDirectory + "/" + layout.folderName)
        try await disk.syncDirectory(dataDirectory)
    }

    /// Reads a shard's manifest and removes the files that it does not list.
    private func openFolder(of shard: Int, in layout: ShardLayout) async throws(StorageError) -> ShardManifest {
        let folder: String = folder(of: shard, in: layout)
        let isMissing: Bool
        do throws(DiskError) {
            // Directories are made durable before the layout lists them, so a missing one was lost.
            isMissing = try await disk.kind(of: folder) == nil
            if isMissing { try await makeFolder(folder, of: layout) }
        } catch {
            throw StorageError(error)
        }
        guard let manifest = try await readManifest(folder) else {
            if try await containsSSTables(folder) {
                throw .damaged(
                    file: folder + "/manifest", offset: 0, reason: "it is missing, and there are SSTables beside it")
            }
            guard isMissing || origin != nil else { return ShardManifest(shard: shard) }
            return try await recordLoss(ShardManifest(shard: shard), in: layout)
        }
        var listed: Set<UInt64> = []
        for table in manifest.tables { listed.formUnion(table.files.map(\.generation)) }
        var kept: [String] = ["manifest", "manifest" + ManifestFile.copySuffix, ScrubCycle.fileName]
        if let hashes = manifest.hashSave { kept.append(HashTreeFile.name(hashes.number)) }
        do throws(DiskError) {
            for name in try await disk.list(folder) where !kept.contains(name) {
                let generation: UInt64? = SSTableName.generation(of: name) ?? IndexFileName.parts(of: name)?.generation
                if let generation, listed.contains(generation) { continue }
                try await disk.remove(folder + "/" + name)
            }
        } catch {
            throw StorageError(error)
        }
        guard origin?.supersedes(manifest, in: layout) == true else { return manifest }
        _ = try await recordLoss(manifest, in: layout)
        // Removes the files that the new manifest no longer lists.
        return try await openFolder(of: shard, in: layout)
    }

    private func recordLoss(
        _ manifest: ShardManifest, in layout: ShardLayout
    ) async throws(StorageError) -> ShardManifest {
        var marked: ShardManifest = manifest
        // Skip far beyond any generation of the lost directory, so that it is recognized if it reappears.
        marked.nextGeneration = max(marked.nextGeneration, origin?.nextGenerations.max() ?? 0) + 1 << 32
        if let loss {
            marked = try await loss.mark(
                marked, in: folder(of: manifest.shard, in: layout),
                tokens: ShardSlices(count: layout.shardCount).tokens(of: manifest.shard))
        }
        try await manifestFile(folder(of: manifest.shard, in: layout)).write(marked.encoded(manifestFormat))
        return marked
    }

    /// Returns nil if the shard has never had an SSTable. The manifest is created before the first one.
    private func readManifest(_ folder: String) async throws(StorageError) -> ShardManifest? {
        guard let bytes = try await manifestFile(folder).read({ health.report(.restoredFromCopy($0)) }) else {
            return nil
        }
        do throws(DecodingError) {
            return try ShardManifest(decoding: bytes)
        } catch {
            throw .corrupt(manifest: folder + "/manifest", error)
        }
    }

    // MARK: Resharding

    /// Hard-links the SSTables of the old layout into the directories of a new one, and makes it current.
    ///
    /// An SSTable is linked into every shard that owns some of its tokens, and each shard sees only its own. Replacing
    /// the layout file is the commit point, so a crash before or after it is harmless.
    private func reshard(
        _ old: ShardLayout, _ manifests: [ShardManifest], shardCount: Int
    ) async throws(StorageError) -> (layout: ShardLayout, manifests: [ShardManifest]) {
        let layout = ShardLayout(
            number: old.number &+ 1, shardCount: shardCount, inherited: old.inherited(adding: manifests))
        try await makeFolders(of: layout)
        let slices = ShardSlices(count: shardCount)
        var next: [ShardManifest] = (0..<shardCount).map { ShardManifest(shard: $0) }
        // Incremental backups are named by shard and generation, so generations must not be reused.
        for shard in next.indices {
            next[shard].nextGeneration = manifests.map(\.nextGeneration).max() ?? 1
            next[shard].appliedEpoch = manifests.map(\.appliedEpoch).min() ?? 0
        }
        for manifest in manifests {
            let source: String = folder(of: manifest.shard, in: old)
            for table in manifest.tables {
                for shard in next.indices {
                    next[shard].change(table.id) { entry in
                        entry.isDropped = entry.isDropped || table.isDropped
                        for run in table.states.runs where run.value != .complete {
                            entry.states.update(TokenRanges([run.tokens]).clamped(to: slices.tokens(of: shard))) {
                                $0 = run.value
                            }
                        }
                        // A shard that has not recorded the incarnation yet may hold the rows of a predecessor.
                        entry.incarnation = manifests.map { $0.table(table.id)?.incarnation ?? 0 }.min() ?? 0
                        // Each old counter ID has stale counts for some of the new shard's tokens.
                        if table.counterSalt != 0 {
                            entry.counterSalt = max(entry.counterSalt, table.counterSalt &+ 1)
                        }
                    }
                }
                for file in table.files {
                    try await link(file, of: table.id, from: source, into: &next, layout, slices)
                }
            }
        }
        for shard in next.indices {
            // Writing the manifest syncs its directory, which also makes the links durable.
            try await manifestFile(folder(of: shard, in: layout)).write(next[shard].encoded(manifestFormat))
        }
        try await layoutFile.write(layout.encoded())
        return (layout, next)
    }

    private func link(
        _ file: ShardManifest.File, of table: UUID, from source: String, into manifests: inout [ShardManifest],
        _ layout: ShardLayout, _ slices: ShardSlices
    ) async throws(StorageError) {
        guard let tokens = try await tokens(of: file, of: table, in: source) else { return }
        for shard in slices.shard(of: tokens.lowerBound)...slices.shard(of: tokens.upperBound) {
            let slice: ClosedRange<Token> = slices.tokens(of: shard)
            guard slice.overlaps(tokens) else { continue }
            let generation: UInt64 = manifests[shard].nextGeneration
            manifests[shard].nextGeneration += 1
            var entry: ShardManifest.File = file
            entry.generation = generation
            entry.tokens = slice.clamped(to: file.tokens)
            do throws(DiskError) {
                try await disk.link(
                    source + "/" + SSTableName.file(file.generation),
                    to: folder(of: shard, in: layout) + "/" + SSTableName.file(generation))
            } catch .notFound {
                // Keep the manifest entry, so that the new shards know that the file is missing.
            } catch {
                throw StorageError(error)
            }
            manifests[shard].change(table) { $0.files.append(entry) }
        }
    }

    /// Returns the token range of an SSTable's data, nil if it has none, or the manifest's if it cannot be opened.
    private func tokens(
        of file: ShardManifest.File, of table: UUID, in folder: String
    ) async throws(StorageError) -> ClosedRange<Token>? {
        do throws(StorageError) {
            let opened: LiveSSTable = try await LiveSSTable.open(file, folder: folder, disk: disk, of: table)
            await opened.table.close()
            return opened.table.tokens
        } catch .damaged {
            return file.tokens
        }
    }

    // MARK: Crash leftovers

    private func removeOtherLayouts(than layout: ShardLayout) async throws(StorageError) {
        for name in try await layoutFolders() where name != layout.folderName {
            try await removeTree(dataDirectory + "/" + name)
        }
    }

    private func layoutFolders() async throws(StorageError) -> [String] {
        do throws(DiskError) {
            return try await disk.list(dataDirectory).filter { $0.hasPrefix(ShardLayout.folderPrefix) }
        } catch {
            throw StorageError(error)
        }
    }

    /// Whether a directory or one of its subdirectories contains a finished SSTable.
    private func containsSSTables(_ path: String) async throws(StorageError) -> Bool {
        do throws(DiskError) {
            for name in try await disk.list(path) {
                if SSTableName.generation(of: name) != nil { return true }
                let isDirectory: Bool = try await disk.kind(of: path + "/" + name) == .directory
                if isDirectory,
                    try await disk.list(path + "/" + name).contains(where: {
                        SSTableName.generation(of: $0) != nil
                    })
                {
                    return true
                }
            }
            return false
        } catch {
            throw StorageError(error)
        }
    }

    private func removeTree(_ path: String) async throws(StorageError) {
        do throws(DiskError) {
            for name in try await disk.list(path) {
                let child: String = path + "/" + name
                if try await disk.kind(of: child) == .directory {
                    for file in try await disk.list(child) { try await disk.remove(child + "/" + file) }
                }
                try await disk.remove(child)
            }
            try await disk.remove(path)
        } catch {
            throw StorageError(error)
        }
    }
}
