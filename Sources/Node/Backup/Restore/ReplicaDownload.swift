import DataModel
import Environment
import Primitives
import Storage
import Synchronization

/// Loads some tokens of one backed-up node's SSTables into a staging table.
///
/// Nothing is added unless all of them are intact: a lost SSTable may have held the tombstones for rows of the others.
struct ReplicaDownload: Sendable {
    struct CorruptObject: Error {
        let key: String
        let reason: String
    }

    let task: NodeTask
    let table: UUID
    /// The table in the backup.
    let copy: BackupPart.Table
    let neededTokens: TokenRanges
    private var space: DiskLedger { task.context.engine.ledger }

    /// The number of concurrent SSTable downloads.
    private static let width: Int = 3

    private var disk: any Disk { task.context.host.disk }
    private var folder: String { task.context.engine.scratchFolder("restore") }

    /// Runs on loop 0.
    func load(_ files: [BackupPart.File]) async throws {
        let context: BackupContext = task.context
        try await disk.createDirectory(folder)
        guard let ingest = try await TableIngest.begin(table, in: context.engine, origin: .import) else {
            throw CancellationError()
        }
        do {
            _ = try await context.host.map(files, width: ReplicaDownload.width) { try await add($0, to: ingest) }
            try await context.staging.whileStaged(task.job.id) {
                guard try await ingest.commit() == .live else { throw CancellationError() }
            }
        } catch {
            await ingest.abort()
            throw error
        }
    }

    private func add(_ file: BackupPart.File, to ingest: TableIngest) async throws {
        let (path, key): (String, String) = ("\(folder)/\(task.context.newID()).sst", file.object.key)
        let wanted: TokenRanges = neededTokens.subtracting(file.hidden)
        guard wanted.intersects(file.tokens) else { return }

        do {
            if try await extract(wanted, of: file, into: ingest) { return }
            try await download(file.object, to: path)
            try await ingest.restore(path, visible: file.tokens, stripe: file.stripe, wanted: wanted)
        } catch {
            // Report the original error. The next startup removes any leftover file.
            try? await disk.remove(path)
            if case StorageError.damaged(path, _, let reason) = error {
                throw CorruptObject(key: key, reason: "The object \(key) is a corrupt SSTable: \(reason).")
            }
            throw BackupError(error).kind == .corrupt ? CorruptObject(key: key, reason: "\(error)") : error
        }
        try await disk.remove(path)
    }

    /// Reads only the needed blocks of an SSTable. Returns false if all of it has to be downloaded.
    private func extract(_ wanted: TokenRanges, of file: BackupPart.File, into ingest: TableIngest) async throws -> Bool
    {
        // A whole download that has to be divided among the shards takes twice its size.
        let isTight: Bool = try await space.available() < 2 * ReplicaDownload.width * file.object.byteCount
        guard ingest.copiesBlocks, isTight || !wanted.contains(file.tokens) || file.stripe != .all else { return false }
        let (key, host): (String, Host) = (file.object.key, task.context.host)
        return try await task.repository.reading(file.object) {
            // The reads run in tasks of their own.
            let isCancelled: Atomic<Bool> = Atomic(false)
            let source: RangedFile = RangedFile(name: key, byteCount: file.object.byteCount) { count, offset in
                if isCancelled.load(ordering: .relaxed) { throw CancellationError() }
                try await task.throttle.acquire(count)
                return try await LoopWork("read a backup", on: host.loops[0], of: host) {
                    try await space.require(count)
                    return try await task.repository.get(key, count, at: offset)
                }.value()
            }
            do {
                return try await withTaskCancellationHandler {
                    try await ingest.extract(
                        wanted.clamped(to: file.tokens), file.stripe, from: source, of: copy.id) != nil
                } onCancel: {
                    isCancelled.store(true, ordering: .relaxed)
                }
            } catch StorageError.damaged(key, _, let reason) {
                throw BackupError.corrupt("The object \(key) is a corrupt SSTable: \(reason).")
            }
        }
    }

    private func download(_ object: BackupObject, to path: String) async throws {
        try await space.require(2 * object.byteCount)
        let file: any DiskFile = try await disk.open(path, .create)
        do {
            try await task.repository.download(object, throttle: task.throttle) {
                try await space.require($0.count)
                try await file.write($0, at: $1)
            }
        } catch {
            await file.close()
            throw error
        }
        await file.close()
    }
}
