import Environment
import Primitives

/// Saves the hash trees of one shard to a `HashTreeFile`, and loads them at startup.
///
/// `Sendable` is unchecked because it is used only on the shard's event loop.
final class HashTreeSaver: @unchecked Sendable {
    /// The delay before saving new hashes, so that more can accumulate.
    private static let saveDelaySeconds = 30
    /// The maximum average write rate of saves.
    private static let savedBytesPerSecond = 64 << 10

    private unowned let shard: ShardStore
    /// Serializes saves.
    private let hashGate = SerialGate()
    /// The number of the hash file that the manifest refers to; 0 before the first save.
    private var hashSaveNumber: UInt64 = 0
    private var savedHashByteCount = 0
    private var work: (any BackgroundWork)?

    init(_ shard: ShardStore) {
        self.shard = shard
    }

    private func hashFile(_ number: UInt64) -> ManifestFile {
        ManifestFile(
            path: shard.directory.folder + "/" + HashTreeFile.name(number), magic: HashTreeFile.magic,
            disk: shard.host.disk)
    }

    /// The state of the saved leaves, to be recorded in the manifest.
    var hashSave: ShardManifest.HashSave? {
        var tables: [ShardManifest.HashSave.Table] = []
        for id in shard.tableIDs {
            guard let tree = shard.table(id)?.hashCache.tree, tree.isSaved else { continue }
            tables.append(ShardManifest.HashSave.Table(id: id, stale: tree.stale))
        }
        return tables.isEmpty ? nil : ShardManifest.HashSave(number: hashSaveNumber, tables: tables)
    }

    /// Identifies a table's hashes in the file. Dropping a column outdates them without an edit of the manifest.
    private static func key(of table: TableStore) -> UUID {
        UUID(high: table.id.high, low: table.id.low ^ UInt64(table.droppedCells?.columnCount ?? 0))
    }

    /// Loads the hashes saved by the previous process. Called only by the task that opens the engine.
    func loadHashes() async {
        guard let save = shard.directory.manifest.hashSave else { return }
        hashSaveNumber = save.number
        do {
            guard let body = try await hashFile(save.number).read() else { return }
            let trees: [UUID: HashTree] = Dictionary(try HashTreeFile.decode(body).map { ($0.table, $0.tree) }) { $1 }
            for saved in save.tables {
                guard let table = shard.table(saved.id), let tree = trees[HashTreeSaver.key(of: table)] else {
                    continue
                }
                table.hashCache.tree = tree.restored(without: saved.stale)
            }
        } catch {
            // The hashes will be recomputed from the tables.
        }
    }

    /// Saves the current hashes for the next process.
    func saveHashes() async {
        await hashGate.enter()
        defer { hashGate.leave() }
        guard shard.tableIDs.contains(where: { shard.table($0)?.hashCache.tree.hasUnsaved == true }) else { return }
        let previousNumber: UInt64 = hashSaveNumber
        var body = ByteWriter()
        do throws(StorageError) {
            // Edit the manifest first, so that later changes are recorded against the file about to be written. A crash
            // in between leaves a manifest without its file, which only loses the hashes.
            try await shard.directory.editManifest { [self] _ in
                hashSaveNumber = previousNumber &+ 1
                for id in shard.tableIDs {
                    guard let table = shard.table(id), !table.hashCache.tree.isEmpty else { continue }
                    body.write(HashTreeSaver.key(of: table).bytes)
                    table.hashCache.tree.save(to: &body)
                }
            }
            let bytes: [UInt8] = body.array()
            savedHashByteCount = bytes.count
            try await hashFile(previousNumber &+ 1).write(bytes)
        } catch {
            for id in shard.tableIDs { shard.table(id)?.hashCache.tree.saveFailed() }
            return
        }
        do throws(DiskError) {
            let path: String = shard.directory.folder + "/" + HashTreeFile.name(previousNumber)
            if try await shard.host.disk.kind(of: path) != nil { try await shard.host.disk.remove(path) }
        } catch {
            // The next start removes it.
        }
    }

    /// Schedules a delayed save.
    func saveHashesSoon() {
        guard work == nil, !shard.isClosed else { return }
        let seconds: Int = max(HashTreeSaver.saveDelaySeconds, savedHashByteCount / HashTreeSaver.savedBytesPerSecond)
        work = shard.host.background.run("save hashes", on: shard.loop) { [self, shard] in
            guard await shard.host.time.tick(.seconds(seconds)) else { return }
            work = nil
            await saveHashes()
        }
    }

    /// Cancels a pending save and saves immediately.
    func stop() async {
        work?.cancel()
        await work?.wait()
        await saveHashes()
    }
}
