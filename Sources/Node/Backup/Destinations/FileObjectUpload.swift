import Environment
import Storage

/// Writes an object to `.upload-<seconds>-<random>` in its directory, and renames that file once it is durable.
struct FileObjectUpload: ObjectUpload {
    private static let prefix: String = ".upload-"
    private static let abandonedAfterSeconds: Int64 = 7 * 86_400
    private static let creationAttemptLimit: Int = 5
    /// Bounds the dirty pages of an upload, whose writeback would delay the commit log on a shared device.
    private static let syncIntervalByteCount: Int = 64 << 20

    let partByteCount: Int = 4 << 20
    private let path: String
    private let folder: String
    private let temporaryPath: String
    private let byteCount: Int
    private let file: any DiskFile
    private let disk: any Disk

    static func isTemporary(_ name: String) -> Bool {
        name.utf8.starts(with: prefix.utf8)
    }

    static func isAbandoned(_ temporaryName: String, atSeconds now: Int64) -> Bool {
        guard let createdSeconds = Int64(temporaryName.dropFirst(prefix.count).prefix { $0 != "-" }) else {
            return false
        }
        return createdSeconds < now - abandonedAfterSeconds
    }

    static func begin(
        _ path: String, in folder: String, byteCount: Int, host: Host
    ) async throws(DiskError) -> FileObjectUpload {
        let name: String = "\(prefix)\(host.time.wallSeconds)-\(String(host.entropy.next(), radix: 16))"
        let temporaryPath: String = folder.hasSuffix("/") ? folder + name : folder + "/" + name
        var attemptCount: Int = 0
        while true {
            do {
                try await host.disk.createDirectory(folder)
                return FileObjectUpload(
                    path: path, folder: folder, temporaryPath: temporaryPath, byteCount: byteCount,
                    file: try await host.disk.open(temporaryPath, .createSecret), disk: host.disk)
            } catch {
                // A concurrent delete may remove the directory while it is empty.
                attemptCount += 1
                switch error {
                case .notFound, .alreadyExists: if attemptCount == creationAttemptLimit { throw error }
                default: throw error
                }
            }
        }
    }

    func append(_ part: [UInt8]) async throws(ObjectStoreError) {
        try await FileObjectStore.onDisk { () throws(DiskError) in
            try await file.write(part, at: file.byteCount)
            if file.byteCount < byteCount, file.byteCount % Self.syncIntervalByteCount == 0 { try await file.sync() }
        }
    }

    func finish() async throws(ObjectStoreError) {
        guard file.byteCount == byteCount else {
            throw .refused("The upload of \(path) has \(file.byteCount) bytes instead of \(byteCount).")
        }
        try await FileObjectStore.onDisk { () throws(DiskError) in
            try await file.sync()
            await file.close()
            // Only now that the directory contains a file is it safe from being removed and recreated by another node.
            try await disk.createDurableDirectory(folder)
            try await disk.rename(temporaryPath, to: path)
            try await disk.syncDirectory(folder)
        }
    }

    func abort() async {
        await file.close()
        // If this fails, a later listing removes the file.
        try? await disk.remove(temporaryPath)
    }
}
