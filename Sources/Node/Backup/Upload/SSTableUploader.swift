import Cluster
import Environment
import Primitives
import Storage

/// Stores this node's SSTables in a destination, unless they are there already.
struct SSTableUploader: Sendable {
    struct Upload: Sendable {
        let file: BackupPart.File
        let sentByteCount: Int
    }

    let layout: BackupLayout
    private let task: NodeTask
    private let generation: UUID
    /// The sizes of this node's objects that are not known to be corrupt.
    private var stored: [String: Int] = [:]
    /// The objects that are corrupt, or from before encryption was switched on or off.
    private var unusable: Set<String> = []
    /// The stored objects that an existing backup uses, by fingerprint.
    private var shared: [UUID: BackupObject] = [:]

    /// The size of one read. It is much smaller than an upload part, so that the throttle spreads the work evenly and
    /// the allocator keeps no large buffer for each disk thread.
    private static let readByteCount: Int = 128 << 10

    init(_ task: NodeTask, earlier: [BackupObject]) async throws {
        let metadata: ClusterMetadata = try task.context.current()
        let isIncremental: Bool = task.job.request.isIncremental
        self.task = task
        self.layout = BackupLayout(cluster: metadata.clusterID)
        self.generation = isIncremental ? try metadata.backupTotals().generation : task.job.id
        let folder: String = layout.data(of: task.context.local)
        for mark in try await task.repository.list(BackupLayout.corruptMarks + folder) {
            unusable.insert(String(mark.key.dropFirst(BackupLayout.corruptMarks.count)))
        }
        for (object, hasCurrentForm) in try await task.repository.entries(folder) where !unusable.contains(object.key) {
            if hasCurrentForm { stored[object.key] = object.byteCount } else { unusable.insert(object.key) }
        }
        for object in earlier.reversed() where isIncremental {
            do {
                let part: BackupPart = try await task.repository.part(object)
                for file in part.files where stored[file.object.key] == file.object.byteCount {
                    shared[file.fingerprint] = file.object
                }
            } catch {
                // The SSTables of a corrupt part are uploaded again.
                guard BackupError(error).kind == .corrupt else { throw error }
            }
        }
    }

    func expect(_ file: BackupCapture.File) {
        if shared[file.captured.fingerprint] == nil { task.progress.expect(file.captured.byteCount) }
    }

    /// Returns nil if the local SSTable is corrupt.
    func store(_ file: BackupCapture.File) async throws -> Upload? {
        let (fingerprint, byteCount): (UUID, Int) = (file.captured.fingerprint, file.captured.byteCount)
        func entry(_ object: BackupObject) -> BackupPart.File {
            BackupPart.File(
                object: object, tokens: file.tokens, fingerprint: fingerprint, stripe: file.captured.stripe,
                hidden: file.hidden)
        }
        if let object = shared[fingerprint] { return Upload(file: entry(object), sentByteCount: 0) }
        var key: String = layout.file(of: task.context.local, generation: generation, fingerprint: fingerprint)
        if unusable.contains(key) {
            key = layout.file(of: task.context.local, generation: task.job.id, fingerprint: fingerprint)
        }
        // An unfinished backup may have uploaded it already; then only its checksum must be computed.
        let isStored: Bool = stored[key] == byteCount
        do {
            let checksum: UInt32 =
                isStored
                ? try await read(file, into: nil) : try await task.repository.retrying { try await send(file, as: key) }
            return Upload(
                file: entry(BackupObject(key: key, byteCount: byteCount, crc32c: checksum)),
                sentByteCount: isStored ? 0 : byteCount)
        } catch StorageError.damaged {
            return nil
        }
    }

    private func send(_ file: BackupCapture.File, as key: String) async throws -> UInt32 {
        let upload: any ObjectUpload = try await task.repository.beginUpload(key, byteCount: file.captured.byteCount)
        do {
            let checksum: UInt32 = try await read(file, into: upload)
            try await upload.finish()
            return checksum
        } catch {
            await upload.abort()
            throw error
        }
    }

    private func read(_ file: BackupCapture.File, into upload: (any ObjectUpload)?) async throws -> UInt32 {
        var reader: CheckedFileReader = CheckedFileReader(file)
        var checksum: UInt32 = 0
        let partByteCount: Int = upload?.partByteCount ?? SSTableUploader.readByteCount
        var part: [UInt8] = []
        part.reserveCapacity(min(partByteCount, file.captured.byteCount))
        while let bytes = try await reader.next(min(SSTableUploader.readByteCount, partByteCount - part.count)) {
            checksum = Checksum.crc32c(bytes.span.bytes, seed: checksum)
            part += bytes
            try await task.throttle.acquire(bytes.count)
            guard part.count == partByteCount else { continue }
            try await upload?.append(part)
            part.removeAll(keepingCapacity: true)
        }
        if !part.isEmpty { try await upload?.append(part) }
        return checksum
    }
}
