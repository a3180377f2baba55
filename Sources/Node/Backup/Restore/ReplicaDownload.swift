import DataModel
import Environment
import Primitives
import Storage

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
    let neededTokens: TokenRanges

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
            _ = try await context.map(files, width: ReplicaDownload.width) { try await add($0, to: ingest) }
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
        try await requireSpace(for: file.object)
        do {
            try await download(file.object, to: path)
            try await ingest.restore(path, visible: file.tokens, wanted: neededTokens)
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

    /// Fails the job before a full disk makes the node reject client writes. A rewrite needs twice the space.
    private func requireSpace(for object: BackupObject) async throws {
        let free: Int = try await disk.freeByteCount(folder)
        guard free / 2 < object.byteCount else { return }
        throw BackupError.invalid(
            "The data directory has \(free) bytes free, and the next SSTable needs \(2 * object.byteCount). Free disk "
                + "space, and run the restore again.")
    }

    private func download(_ object: BackupObject, to path: String) async throws {
        let file: any DiskFile = try await disk.open(path, .create)
        do {
            try await task.repository.download(object, throttle: task.throttle) { try await file.write($0, at: $1) }
        } catch {
            await file.close()
            throw error
        }
        await file.close()
    }
}
