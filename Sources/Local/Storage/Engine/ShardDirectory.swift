import DataModel
import Environment
import Primitives

/// The data directory of one shard: its manifest, the generations of its SSTables, and the removal of obsolete files.
///
/// `Sendable` is unchecked because every use is on the loop of its shard.
final class ShardDirectory: @unchecked Sendable {
    let host: Host
    private let loop: any Loop
    private let cache: BlockCache
    /// The tokens of the shard.
    private let tokens: ClosedRange<Token>
    /// Where the shard's files are.
    let folder: String
    /// What is on the disk, as the last edit left it.
    var manifest: ShardManifest
    private let manifestFile: ManifestFile
    /// One edit of the manifest at a time.
    let manifestGate = SerialGate()
    /// Whether the manifest is known to be on the disk.
    private var hasManifest = false
    private var nextGeneration: UInt64
    /// Whether the manifest may have what formats 5 add.
    private(set) var writesRecords: Bool
    /// Whether the manifest may list discarded tokens, which formats 7 add.
    var defersCleanup: Bool = false
    /// The form in which files are written from now on.
    var fileForm: SSTableForm
    /// Output of merges of which the disk may or may not have the manifest that lists it.
    private var strays: [UInt64] = []
    /// By path, the opened SSTables that are no longer live and may still be read. A file can have been opened several times.
    private var lingeringIDs: [String: Set<UInt64>] = [:]
    /// The paths of the SSTables that are no longer live and not removed yet.
    private var retired: Set<String> = []
    /// Returns the state of the saved hash trees, which every edit of the manifest records.
    var savedHashes: () -> ShardManifest.HashSave? = { nil }

    init(
        folder: String, manifest: ShardManifest, tokens: ClosedRange<Token>, options: StorageOptions, cache: BlockCache,
        host: Host, loop: any Loop
    ) {
        self.host = host
        self.loop = loop
        self.cache = cache
        self.tokens = tokens
        self.folder = folder
        self.manifest = manifest
        self.manifestFile = ManifestFile(
            path: folder + "/manifest", magic: ShardManifest.magic, disk: host.disk, hasCopy: true)
        self.nextGeneration = manifest.nextGeneration
        self.writesRecords = options.writesRecords
        self.fileForm = options.fileForm
    }

    // MARK: Manifest

    /// Changes the manifest, durably. When it throws, the shard goes on with the old one, and the disk has either.
    func editManifest(_ edit: (inout ShardManifest) -> Void) async throws(StorageError) {
        await manifestGate.enter()
        defer { manifestGate.leave() }
        var next: ShardManifest = manifest
        edit(&next)
        next.nextGeneration = nextGeneration
        // Which leaves have changed is durable with what has changed them.
        next.hashSave = savedHashes()
        if next == manifest { return }
        try await manifestFile.write(next.encoded(withRecords: writesRecords))
        manifest = next
        hasManifest = true
        await removeStrays()
    }

    /// Makes the manifest before the first file of the shard, so that files without one are a sign of damage.
    func ensureManifest() async throws(StorageError) {
        if hasManifest { return }
        await manifestGate.enter()
        defer { manifestGate.leave() }
        if hasManifest { return }
        try await manifestFile.write(manifest.encoded(withRecords: writesRecords))
        hasManifest = true
    }

    /// Says whether the manifest may have what formats 5 add, and writes what was only in memory so far.
    func setWritesRecords(_ isAllowed: Bool) async throws(StorageError) {
        await manifestGate.enter()
        defer { manifestGate.leave() }
        if isAllowed, !writesRecords { try await manifestFile.write(manifest.encoded(withRecords: true)) }
        writesRecords = isAllowed
    }

    /// The generation of the next file.
    func takeGeneration() -> UInt64 {
        nextGeneration += 1
        return nextGeneration - 1
    }

    // MARK: SSTables

    /// Opens a file that was just written, which no manifest lists yet.
    func open(
        _ description: SSTableDescription, tokens: ClosedRange<Token>? = nil, firstWriteSeconds: Int64 = .min
    ) async throws(StorageError) -> LiveSSTable {
        do throws(StorageError) {
            return try await LiveSSTable.open(
                description, tokens: tokens ?? self.tokens, firstWriteSeconds: firstWriteSeconds, folder: folder,
                disk: host.disk)
        } catch {
            // A disk that cannot open it does not remove it now either.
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
        for file in files {
            await file.table.close()
            await removeUnlisted(file.generation)
        }
    }

    /// Gives up files that were never live.
    func discardIngested(_ files: [LiveSSTable]) async {
        for file in files {
            await file.table.close()
            await removeUnlisted(file.generation)
        }
    }

    /// Closes files that go on under the same names but were opened anew, once nobody reads them as they were.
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
        guard retired.contains(path) else { return }
        defer { retired.remove(path) }
        do throws(DiskError) {
            try await host.disk.remove(path)
        } catch {
            // No manifest lists the file: it is removed at the next start.
        }
    }

    /// Whether disk space is about to return.
    var hasRetiredFiles: Bool { !retired.isEmpty }

    /// Removes files that are no longer live, once nobody reads them any more, also as they were opened earlier.
    func retire(_ files: [LiveSSTable]) {
        retired.formUnion(files.map(\.table.path))
        release(files)
    }

    /// Removes files of indexes once nobody reads them any more.
    ///
    /// - Parameter isReplaced: whether another takes its name, or will.
    func retire(_ files: [SSTable], isReplaced: Bool = false) {
        let (host, loop): (Host, any Loop) = (self.host, self.loop)
        for file in files {
            cache.removeFile(file.id)
            let handle: any DiskFile = file.file
            file.retire { path in
                host.background.run("remove a file of an index", on: loop) {
                    await handle.close()
                    if isReplaced { return }
                    do throws(DiskError) {
                        try await host.disk.remove(path)
                    } catch {
                        // The next start removes it.
                    }
                }
            }
        }
    }

    /// Removes a file that no manifest lists and that nobody has opened.
    func removeUnlisted(_ generation: UInt64) async {
        do throws(DiskError) {
            try await host.disk.remove(folder + "/" + SSTableName.file(generation))
        } catch {
            // Mostly it does not exist. One that stays is removed at the next start.
        }
    }

    /// Removes the output of merges that no manifest can list any more. The caller has just written the present one.
    private func removeStrays() async {
        let gone: [UInt64] = strays
        strays = []
        for generation in gone { await removeUnlisted(generation) }
    }
}
