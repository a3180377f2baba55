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
    var interleavesShards: Bool = false
    /// If non-nil, every shard has had a manifest.
    var origin: DataOrigin?
    /// Corrects the manifest of a shard that has lost its directory.
    var loss: ShardLoss?

    /// Called before the layout of an empty data directory is created.
    var willCreate: () async throws(StorageError) -> Void = {}

    var layoutFile: ManifestFile {
        ManifestFile(
            path: dataDirectory + "/" + ShardLayout.fileName, magic: ShardLayout.magic, disk: disk, hasCopy: true)
    }

    func folder(of shard: Int, in layout: ShardLayout) -> String {
        dataDirectory + "/" + layout.shardFolder(shard)
    }

    func manifestFile(_ folder: String) -> ManifestFile {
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
        let slices: ShardSlices = ShardSlices(
            count: shardCount, isInterleaved: interleavesShards || layout.isInterleaved)
        if layout.slices != slices {
            (layout, manifests) = try await reshard(layout, manifests, to: slices)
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
        var layout = ShardLayout(number: 1, shardCount: shardCount)
        layout.isInterleaved = interleavesShards && shardCount > 1
        try await makeFolders(of: layout)
        try await layoutFile.write(layout.encoded())
        return layout
    }

    func makeFolders(of layout: ShardLayout) async throws(StorageError) {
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
                tokens: layout.slices.tokens(of: manifest.shard))
        }
        try await manifestFile(folder(of: manifest.shard, in: layout)).write(
            marked.encoded(layout.isInterleaved ? .rangeStates : manifestFormat))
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
