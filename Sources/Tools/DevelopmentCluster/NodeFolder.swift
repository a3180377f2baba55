import Environment

/// The directory of one node: `martlet.pid`, `martlet.log` and `data/`.
struct NodeFolder: Sendable {
    let path: String
    private let disk: any Disk

    init(_ path: String, _ disk: any Disk) {
        self.path = path
        self.disk = disk
    }

    var dataDirectory: String { path + NodeFolder.dataName }
    var log: String { path + "/martlet.log" }
    private var processFile: String { path + "/martlet.pid" }

    private static let dataName = "/data"
    private static let maximumLogTail = 64 << 10

    func create() async throws(ClusterFailure) {
        try await SmallFile.attempt { () async throws(DiskError) in try await disk.createDirectory(path) }
    }

    func recordedProcessID() async -> Int32? {
        guard let bytes = try? await SmallFile.read(processFile, disk) else { return nil }
        let text = String(decoding: bytes, as: UTF8.self).filter { !$0.isWhitespace }
        guard let number = Int32(text), number > 0 else { return nil }
        return number
    }

    func recordProcessID(_ process: Int32) async throws(ClusterFailure) {
        let bytes = Array("\(process)\n".utf8)
        try await SmallFile.attempt { () async throws(DiskError) in
            try await SmallFile.write(bytes, to: processFile, disk)
        }
    }

    func removeProcessFile() async {
        // A stale PID file is harmless, because the process is verified before it is trusted.
        try? await disk.remove(processFile)
    }

    /// Whether a path leads to this node's data directory.
    ///
    /// Creates a marker file here and looks for it there. This lets the system resolve links and `..`, and
    /// distinguishes the directory from a copy of it.
    ///
    /// - Parameter mark: a number that no other process is using.
    func hasData(at other: String, mark: UInt64) async throws(ClusterFailure) -> Bool {
        if other == dataDirectory { return true }
        guard other.hasSuffix(NodeFolder.dataName) else { return false }
        let name = "/martlet.mark-\(mark)"
        return try await SmallFile.attempt { () async throws(DiskError) in
            try await disk.open(path + name, .create).close()
            // An inaccessible path cannot be this directory.
            let found: DiskEntryKind? = try? await disk.kind(of: other.dropLast(NodeFolder.dataName.count) + name)
            try await disk.remove(path + name)
            return found != nil
        }
    }

    /// Whether the data directory is locked. A node holds the lock from startup to exit.
    func isInUse() async throws(ClusterFailure) -> Bool {
        try await SmallFile.attempt { () async throws(DiskError) in
            guard try await disk.kind(of: dataDirectory) == .directory else { return false }
            do throws(DiskError) {
                try await disk.lockDirectory(dataDirectory)
            } catch {
                if case .locked = error { return true }
                throw error
            }
            await disk.unlockDirectory(dataDirectory)
            return false
        }
    }

    func logByteCount() async -> Int {
        guard case .file(let byteCount)? = try? await disk.kind(of: log) else { return 0 }
        return byteCount
    }

    /// Returns the last lines of the log that follow an offset.
    func logTail(after offset: Int, lineCount: Int) async -> String {
        let byteCount: Int = await logByteCount()
        let start: Int = max(offset, byteCount - NodeFolder.maximumLogTail)
        guard start < byteCount, let file = try? await disk.open(log, .read) else { return "" }
        let bytes: [UInt8] = (try? await file.read(byteCount - start, at: start)) ?? []
        await file.close()
        let lines: [Substring] = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
        return lines.suffix(lineCount).map { $0 + "\n" }.joined()
    }

    func remove() async throws(ClusterFailure) {
        try await SmallFile.attempt { () async throws(DiskError) in try await SmallFile.removeTree(path, disk) }
    }
}

/// Reads, writes and removes whole files and directories on a `Disk`.
enum SmallFile {
    private static let maximumByteCount = 1 << 20

    static func attempt<Value>(_ work: () async throws(DiskError) -> Value) async throws(ClusterFailure) -> Value {
        do throws(DiskError) {
            return try await work()
        } catch {
            throw ClusterFailure(message(error))
        }
    }

    static func read(_ path: String, _ disk: any Disk) async throws(DiskError) -> [UInt8] {
        let file: any DiskFile = try await disk.open(path, .read)
        let result: Result<[UInt8], DiskError>
        do throws(DiskError) {
            result = .success(try await file.read(min(file.byteCount, maximumByteCount), at: 0))
        } catch { result = .failure(error) }
        await file.close()
        return try result.get()
    }

    /// Replaces a file atomically.
    static func write(_ bytes: [UInt8], to path: String, _ disk: any Disk) async throws(DiskError) {
        let temporaryPath: String = path + ".new"
        let file: any DiskFile = try await disk.open(temporaryPath, .update)
        do throws(DiskError) {
            try await file.truncate(to: 0)
            try await file.write(bytes, at: 0)
        } catch {
            await file.close()
            throw error
        }
        await file.close()
        try await disk.rename(temporaryPath, to: path)
    }

    /// Removes a directory recursively. Does nothing if it does not exist.
    static func removeTree(_ path: String, _ disk: any Disk) async throws(DiskError) {
        switch try await disk.kind(of: path) {
        case nil: return
        case .file: break
        case .directory:
            for name in try await disk.list(path) { try await removeTree(path + "/" + name, disk) }
        }
        try await disk.remove(path)
    }

    static func message(_ error: DiskError) -> String {
        switch error {
        case .notFound(let path): "There is no \(path)."
        case .alreadyExists(let path): "\(path) is a file, not a directory: choose another path."
        case .outOfSpace(let path): "There is no disk space for \(path)."
        case .locked(let path): "Another command is using \(path)."
        case .closed(let path): "\(path) is closed."
        case .failed(let path, _, let reason): "\(path): \(reason)."
        }
    }
}
