import Environment

/// A machine's disk as one process sees it. After the process has ended, no call returns.
///
/// An operation becomes visible when it starts and durable when it completes. If a crash happens in between, it may be
/// kept, lost or torn.
///
/// `Sendable` is unchecked because a world and everything in it is used by one thread at a time.
final class MountedDisk: Disk, @unchecked Sendable {
    let disk: SimulatedDisk
    let process: ProcessLifetime
    unowned let world: SimulatedWorld

    init(disk: SimulatedDisk, process: ProcessLifetime, world: SimulatedWorld) {
        self.disk = disk
        self.process = process
        self.world = world
    }

    /// Starts an operation, waits for its latency, and completes it.
    ///
    /// - Parameters:
    ///   - effect: runs when the operation starts.
    ///   - failure: runs instead of `effect` if the operation fails, to apply a partial effect.
    ///   - finish: runs on successful completion, to make the effect durable.
    func perform<Value>(
        _ name: StaticString, _ path: String, _ effect: () throws(DiskError) -> Value,
        failure: () -> Void = {}, finish: (Value) -> Void = { _ in }
    ) async throws(DiskError) -> Value {
        if process.hasEnded { await neverReturn() }
        let outcome: Result<Value, DiskError>
        switch disk.begin(name, path) {
        case .proceeds:
            outcome = Result(catching: effect)
        case .fails:
            failure()
            outcome = .failure(disk.faults.failsAsFull ? .outOfSpace(path: path) : .inputOutput(path))
        case .crashes:
            _ = Result(catching: effect)
            disk.stopMachine()
            await neverReturn()
        }
        await world.sleep(nanoseconds: disk.latencyNanoseconds(), on: process.diskLane)
        while disk.faults.isHung { await world.sleep(nanoseconds: 50_000_000, on: process.diskLane) }
        let value: Value = try outcome.get()
        finish(value)
        return value
    }

    func createDirectory(_ path: String) async throws(DiskError) {
        try await perform("createDirectory", path) { () throws(DiskError) in
            var directory: StoredDirectory = disk.root
            for part in SimulatedDisk.parts(path) {
                switch directory.names[part] {
                case .directory(let next): directory = next
                case .file: throw .alreadyExists(path: path)
                case nil:
                    let next = StoredDirectory()
                    disk.changeNames(.add(directory, part, .directory(next)))
                    directory = next
                }
            }
        }
    }

    func list(_ path: String) async throws(DiskError) -> [String] {
        try await perform("list", path) { () throws(DiskError) in try disk.directory(at: path).sortedNames }
    }

    func kind(of path: String) async throws(DiskError) -> DiskEntryKind? {
        try await perform("kind", path) { () throws(DiskError) in
            switch disk.entry(at: path) {
            case .file(let file): .file(byteCount: file.content.byteCount)
            case .directory: .directory
            case nil: nil
            }
        }
    }

    func identity(of path: String) async throws(DiskError) -> FileIdentity? {
        try await perform("identity", path) { () throws(DiskError) in
            guard case .file(let file)? = disk.entry(at: path) else { return nil }
            return FileIdentity(
                inode: UInt64(UInt(bitPattern: ObjectIdentifier(file))), linkCount: disk.root.linkCount(of: file))
        }
    }

    func remove(_ path: String) async throws(DiskError) {
        try await perform("remove", path) { () throws(DiskError) in
            let location = try disk.parentAndName(of: path)
            guard let entry = location.directory.names[location.name] else { throw .notFound(path: path) }
            if case .directory(let directory) = entry, !directory.names.isEmpty {
                throw .failed(path: path, code: SystemErrorNumber.directoryNotEmpty, reason: "Directory not empty")
            }
            disk.changeNames(.remove(location.directory, location.name, entry))
        }
    }

    func rename(_ source: String, to target: String) async throws(DiskError) {
        try await perform("rename", source) { () throws(DiskError) in
            let from = try disk.parentAndName(of: source)
            guard let entry = from.directory.names[from.name] else { throw .notFound(path: source) }
            let to = try disk.parentAndName(of: target)
            switch (entry, to.directory.names[to.name]) {
            case (.file, .directory):
                throw .failed(path: target, code: SystemErrorNumber.isADirectory, reason: "Is a directory")
            case (.directory, .file):
                throw .failed(path: target, code: SystemErrorNumber.notADirectory, reason: "Not a directory")
            case (.directory, .directory(let existing)) where !existing.names.isEmpty:
                throw .failed(path: target, code: SystemErrorNumber.directoryNotEmpty, reason: "Directory not empty")
            case (_, let existing):
                // Renaming between two links to the same file does nothing (rename(2)).
                if entry.isSame(as: existing) { return }
            }
            disk.changeNames(.move(from.directory, from.name, to: to.directory, to.name, entry))
        }
    }

    func link(_ source: String, to target: String) async throws(DiskError) {
        try await perform("link", target) { () throws(DiskError) in
            let file: StoredFile = try disk.file(at: source)
            if let foreign = disk.faults.crossDeviceDirectory, source.hasPrefix(foreign) != target.hasPrefix(foreign) {
                throw .failed(path: source, code: SystemErrorNumber.crossDevice, reason: "Invalid cross-device link")
            }
            let to = try disk.parentAndName(of: target)
            guard to.directory.names[to.name] == nil else { throw .alreadyExists(path: target) }
            disk.changeNames(.add(to.directory, to.name, .file(file)))
        }
    }

    func syncDirectory(_ path: String) async throws(DiskError) {
        _ = try await perform("syncDirectory", path) { () throws(DiskError) in
            (directory: try disk.directory(at: path), through: disk.lastChange)
        } finish: { synced in
            disk.makeNamesDurable(of: synced.directory, through: synced.through)
        }
    }

    func freeByteCount(_ path: String) async throws(DiskError) -> Int {
        try await perform("freeByteCount", path) { () throws(DiskError) in
            guard disk.entry(at: path) != nil else { throw .notFound(path: path) }
            return disk.freeByteCount
        }
    }

    func open(_ path: String, _ mode: DiskOpenMode) async throws(DiskError) -> any DiskFile {
        let file: StoredFile = try await perform("open", path) { () throws(DiskError) in
            if mode == .read || mode == .readFromMedium { return try disk.file(at: path) }
            let location = try disk.parentAndName(of: path)
            switch location.directory.names[location.name] {
            case .directory:
                throw .failed(path: path, code: SystemErrorNumber.isADirectory, reason: "Is a directory")
            case .file(let file):
                switch mode {
                case .create, .createSecret: throw .alreadyExists(path: path)
                case .read, .readFromMedium, .update: return file
                }
            case nil:
                let file = StoredFile()
                disk.changeNames(.add(location.directory, location.name, .file(file)))
                return file
            }
        }
        let isWritable: Bool = mode != .read && mode != .readFromMedium
        return SimulatedFile(path: path, file: file, isWritable: isWritable, mount: self)
    }

    func openLog(_ path: String, byteCount: Int, access: LogAccess) async throws(DiskError) -> any LogFile {
        let opened: (file: StoredFile, through: UInt64) = try await perform("openLog", path) { () throws(DiskError) in
            guard byteCount > 0 else { throw .invalid(path) }
            let location = try disk.parentAndName(of: path)
            switch location.directory.names[location.name] {
            case .directory:
                throw .failed(path: path, code: SystemErrorNumber.isADirectory, reason: "Is a directory")
            case .file(let file):
                guard byteCount - file.content.byteCount <= disk.freeByteCount else { throw .outOfSpace(path: path) }
                let sequence: UInt64 = disk.nextChange()
                if file.content.byteCount != byteCount { file.resize(to: byteCount, sequence: sequence) }
                return (file, sequence)
            case nil:
                guard byteCount <= disk.freeByteCount else { throw .outOfSpace(path: path) }
                let file = StoredFile()
                disk.changeNames(.add(location.directory, location.name, .file(file)))
                let sequence: UInt64 = disk.nextChange()
                file.resize(to: byteCount, sequence: sequence)
                return (file, sequence)
            }
        } finish: { opened in
            // Only the size becomes durable. Earlier stores remain pending until the next sync.
            opened.file.makeDurable(only: opened.through)
        }
        return SimulatedLogFile(path: path, file: opened.file, byteCount: byteCount, access: access, mount: self)
    }

    func lockDirectory(_ path: String) async throws(DiskError) {
        try await perform("lockDirectory", path) { () throws(DiskError) in
            let directory: StoredDirectory = try disk.directory(at: path)
            if disk.lockedDirectories.contains(where: { $0 === directory }) { throw .locked(path: path) }
            disk.lockedDirectories.append(directory)
        }
    }

    func unlockDirectory(_ path: String) async {
        guard let directory = try? disk.directory(at: path) else { return }
        disk.lockedDirectories.removeAll { $0 === directory }
    }
}
