import DataModel
import Environment

/// The data directory of one shard: its manifest, the generations of its SSTables, and the removal of obsolete files.
///
/// `Sendable` is unchecked because it is used only on the shard's event loop.
final class ShardDirectory: @unchecked Sendable {
    let host: Host
    private let loop: any Loop
    private let cache: BlockCache
    private let ledger: DiskLedger
    private let tokens: ClosedRange<Token>
    private let stripe: TokenStripe
    /// The path of the shard's directory.
    let folder: String
    /// The manifest as of the last successful edit.
    var manifest: ShardManifest
    private let manifestFile: ManifestFile
    /// Serializes manifest edits.
    let manifestGate = SerialGate()
    /// Whether the manifest is known to exist on disk.
    private var hasManifest = false
    private var nextGeneration: UInt64
    private(set) var manifestFormat: ShardManifest.Format
    /// The format of newly written SSTables.
    var sstableFormat: SSTableFormat
    /// Compaction outputs whose manifest edit may or may not have reached the disk.
    private var strays: [UInt64] = []
    /// By path, the open SSTables that are no longer live but may still be read. A file can be open several times.
    private var lingeringIDs: [String: Set<UInt64>] = [:]
    /// By path, the sizes of the SSTables that are no longer live and not removed yet.
    private var retired: [String: Int] = [:]
    /// Returns the state of the saved hash trees, which every edit of the manifest records.
    var savedHashes: () -> ShardManifest.HashSave? = { nil }

    init(
        folder: String, manifest: ShardManifest, tokens: ClosedRange<Token>, stripe: TokenStripe,
        options: StorageOptions, cache: BlockCache,
        ledger: DiskLedger, host: Host, loop: any Loop
    ) {
        self.host = host
        self.loop = loop
        self.cache = cache
        self.ledger = ledger
        self.tokens = tokens
        self.stripe = stripe
        self.folder = folder
        self.manifest = manifest
        self.manifestFile = ManifestFile(
            path: folder + "/manifest", magic: ShardManifest.magic, disk: host.disk, hasCopy: true)
        self.nextGeneration = manifest.nextGeneration
        self.manifestFormat = stripe == .all ? options.manifestFormat : max(options.manifestFormat, .rangeStates)
        self.sstableFormat = options.sstableFormat
    }

    // MARK: Manifest

    /// Edits the manifest durably. If it throws, the shard keeps the old version, and the disk may have either.
    func editManifest(_ edit: (inout ShardManifest) -> Void) async throws(StorageError) {
        try await editManifestLazily { manifest in
            edit(&manifest)
            return true
        }
    }

    /// - Parameter edit: returns whether the edit must be durable now. Otherwise it is saved with the next one.
    func editManifestLazily(_ edit: (inout ShardManifest) -> Bool) async throws(StorageError) {
        await manifestGate.enter()
        defer { manifestGate.leave() }
        var next: ShardManifest = manifest
        guard edit(&next) else {
            manifest = next
            return
        }
        next.nextGeneration = nextGeneration
        // Persist the changed hash tree leaves atomically with the edit that changed them.
        next.hashSave = savedHashes()
        if next == manifest { return }
        try await manifestFile.write(next.encoded(manifestFormat))
        manifest = next
        hasManifest = true
        await removeStrays()
    }

    /// Creates the manifest before the shard's first SSTable, so that SSTables without a manifest indicate corruption.
    func ensureManifest() async throws(StorageError) {
        if hasManifest { return }
        await manifestGate.enter()
        defer { manifestGate.leave() }
        if hasManifest { return }
        try await manifestFile.write(manifest.encoded(manifestFormat))
        hasManifest = true
    }

    /// Sets the fields that the manifest may include, and persists any held only in memory.
    func setManifestFormat(_ format: ShardManifest.Format) async throws(StorageError) {
        await manifestGate.enter()
        defer { manifestGate.leave() }
        if format > manifestFormat { try await manifestFile.write(manifest.encoded(format)) }
        manifestFormat = stripe == .all ? format : max(format, .rangeStates)
    }

    /// Whether SSTables may be made by an `Extraction`. Earlier releases take their estimated counts for corruption.
    var copiesBlocks: Bool { manifestFormat >= .rangeStates && sstableFormat >= .packed }

    func allocateGeneration() -> UInt64 {
        nextGeneration += 1
        return nextGeneration - 1
    }

    // MARK: SSTables

    /// Opens a newly written SSTable that no manifest lists yet.
    func open(
        _ description: SSTableDescription, tokens: ClosedRange<Token>? = nil, firstWriteSeconds: Int64 = .min
    ) async throws(StorageError) -> LiveSSTable {
        do throws(StorageError) {
            return try await LiveSSTable.open(
                description, tokens: tokens ?? self.tokens, stripe: stripe, firstWriteSeconds: firstWriteSeconds,
                folder: folder,
                disk: host.disk)
        } catch {
            // Remove it later, because a disk that cannot open it probably cannot remove it now either.
            strays.append(description.generation)
            throw error
        }
    }

    /// Records a file that is to be removed after the next successful edit of the manifest.
    func addStray(_ generation: UInt64) {
        strays.append(generation)
    }

    func discard(_ files: [LiveSSTable], of table: TableStore) async {
        for index in table.indexes { retire(index.remove(files.map(\.generation))) }
        await closeAndRemove(files)
    }

    /// Closes and removes SSTables that were never live.
    func closeAndRemove(_ files: [LiveSSTable]) async {
        for file in files {
            await file.table.close()
            await removeUnlisted(file.generation)
        }
    }

    /// Closes SSTables once their readers finish. The files stay, because they have been reopened under the same names.
    func release(_ files: [LiveSSTable]) {
        for file in files {
            let (id, handle): (UInt64, any DiskFile) = (file.table.id, file.table.file)
            cache.removeFile(id)
            lingeringIDs[file.table.path, default: []].insert(id)
            file.table.retire { [self] path in
                host.background.run("close or remove a file", on: loop) { [self] in
                    await handle.close()
                    await noteClosed(id, at: path)
                }
            }
        }
    }

    private func noteClosed(_ id: UInt64, at path: String) async {
        lingeringIDs[path]?.remove(id)
        guard lingeringIDs[path]?.isEmpty == true else { return }
        lingeringIDs[path] = nil
        guard retired[path] != nil else { return }
        defer { ledger.addRetired(-(retired.removeValue(forKey: path) ?? 0)) }
        // If this fails, the next start removes the file, because no manifest lists it.
        try? await host.disk.remove(path)
    }

    /// Whether disk space is about to be freed.
    var hasRetiredFiles: Bool { !retired.isEmpty }

    /// Removes obsolete SSTables once all readers have finished, including those that opened the files earlier.
    func retire(_ files: [LiveSSTable]) {
        for file in files where retired[file.table.path] == nil {
            let byteCount: Int = file.table.scale(file.byteCount)
            retired[file.table.path] = byteCount
            ledger.addRetired(byteCount)
        }
        release(files)
    }

    /// Removes index files once their readers have finished.
    ///
    /// - Parameter isReplaced: whether another file takes, or will take, the same name. The file is then only closed.
    func retire(_ files: [SSTable], isReplaced: Bool = false) {
        let (host, loop): (Host, any Loop) = (self.host, self.loop)
        for file in files {
            cache.removeFile(file.id)
            let handle: any DiskFile = file.file
            file.retire { path in
                host.background.run("remove a file of an index", on: loop) {
                    await handle.close()
                    if isReplaced { return }
                    // If this fails, the next start removes the file.
                    try? await host.disk.remove(path)
                }
            }
        }
    }

    /// Removes an SSTable that is not in the manifest and not open.
    func removeUnlisted(_ generation: UInt64) async {
        // A failure usually means that the file does not exist. Otherwise the next start removes it.
        try? await host.disk.remove(folder + "/" + SSTableName.file(generation))
    }

    /// Removes compaction outputs that no manifest can list anymore. The caller has just written the current manifest.
    private func removeStrays() async {
        for generation in exchange(&strays, with: []) { await removeUnlisted(generation) }
    }
}
