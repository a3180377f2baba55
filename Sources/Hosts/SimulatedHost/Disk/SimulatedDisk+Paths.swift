import Environment
import Primitives

/// Path resolution, and inspection for tests.
extension SimulatedDisk {
    /// Splits a path, dropping `.` and empty components. Relative paths therefore start at the root.
    static func parts(_ path: String) -> [String] {
        path.split(separator: "/").filter { $0 != "." }.map(String.init)
    }

    func entry(at path: String) -> DiskEntry? {
        var entry: DiskEntry = .directory(root)
        for part in SimulatedDisk.parts(path) {
            guard case .directory(let directory) = entry, let next = directory.names[part] else { return nil }
            entry = next
        }
        return entry
    }

    func directory(at path: String) throws(DiskError) -> StoredDirectory {
        switch entry(at: path) {
        case .directory(let directory): return directory
        case .file:
            throw .failed(path: path, code: SystemErrorNumber.notADirectory, reason: "Not a directory")
        case nil: throw .notFound(path: path)
        }
    }

    func file(at path: String) throws(DiskError) -> StoredFile {
        switch entry(at: path) {
        case .file(let file): return file
        case .directory:
            throw .failed(path: path, code: SystemErrorNumber.isADirectory, reason: "Is a directory")
        case nil: throw .notFound(path: path)
        }
    }

    func parentAndName(of path: String) throws(DiskError) -> (directory: StoredDirectory, name: String) {
        var parts: [String] = SimulatedDisk.parts(path)
        guard let name = parts.popLast() else { throw .invalid(path) }
        var directory: StoredDirectory = root
        for part in parts {
            guard case .directory(let next) = directory.names[part] else { throw .notFound(path: path) }
            directory = next
        }
        return (directory, name)
    }

    // MARK: For tests

    /// Returns the paths of all files, sorted by directory and name.
    package func files(under path: String = "/") -> [String] {
        guard case .directory(let start) = entry(at: path) else { return [] }
        let parts: [String] = SimulatedDisk.parts(path)
        var found: [String] = []
        forEachFile(below: start, path: parts.isEmpty ? "" : "/" + parts.joined(separator: "/")) { path, _ in
            found.append(path)
        }
        return found
    }

    /// Returns a file's contents as processes see them, or nil if it does not exist.
    package func contents(of path: String) -> [UInt8]? {
        guard case .file(let file) = entry(at: path) else { return nil }
        return file.content.allBytes
    }

    /// Returns the contents that are certain to survive a power failure, provided that the file's name is durable.
    package func durableContents(of path: String) -> [UInt8]? {
        guard case .file(let file) = entry(at: path) else { return nil }
        return file.durable.allBytes
    }

    /// Durably creates a file and its directories, without a disk operation.
    package func putFile(_ bytes: [UInt8], at path: String) {
        var parts: [String] = SimulatedDisk.parts(path)
        guard let name = parts.popLast() else { return }
        var directory: StoredDirectory = root
        for part in parts {
            let next: StoredDirectory
            if case .directory(let existing) = directory.names[part] {
                next = existing
            } else {
                next = StoredDirectory()
            }
            directory.names[part] = .directory(next)
            directory.durableNames[part] = .directory(next)
            directory = next
        }
        if case .file(let file) = directory.names[name] { return file.replaceContents(bytes) }
        let file = StoredFile()
        file.replaceContents(bytes)
        directory.names[name] = .file(file)
        directory.durableNames[name] = .file(file)
    }

    /// Durably removes a file, without a disk operation.
    package func deleteFile(_ path: String) {
        var parts: [String] = SimulatedDisk.parts(path)
        guard let name = parts.popLast(), case .directory(let directory) = entry(at: parts.joined(separator: "/"))
        else {
            return
        }
        directory.names[name] = nil
        directory.durableNames[name] = nil
    }

    /// Returns the size of a file, or 0 if it does not exist.
    package func size(of path: String) -> Int {
        guard case .file(let file) = entry(at: path) else { return 0 }
        return file.content.byteCount
    }

    /// Inverts one bit of a file. Does nothing if the byte does not exist.
    package func flipBit(_ bit: Int, ofByte offset: Int, in path: String) {
        guard case .file(let file) = entry(at: path) else { return }
        file.flipBit(bit, ofByte: offset)
    }

    /// Makes all reads of a byte range fail, like a bad sector.
    package func markUnreadable(_ bytes: Range<Int>, in path: String) {
        if case .file(let file) = entry(at: path) { file.unreadable = bytes }
    }

    /// Inverts a random bit of a file. Returns the byte offset, or nil if the file is empty or missing.
    @discardableResult
    package func flipRandomBit(in path: String) -> Int? {
        guard case .file(let file) = entry(at: path), file.content.byteCount > 0 else { return nil }
        let offset: Int = generator.below(file.content.byteCount)
        file.flipBit(generator.below(8), ofByte: offset)
        return offset
    }

    /// Inverts a bit of a random file under a directory, and returns the file's path.
    @discardableResult
    package func flipRandomBit(under path: String) -> String? {
        let candidates: [String] = files(under: path).filter { size(of: $0) > 0 }
        guard !candidates.isEmpty else { return nil }
        let chosen: String = candidates[generator.below(candidates.count)]
        flipRandomBit(in: chosen)
        return chosen
    }

    /// The paths of the handles that are open, in the order in which they were opened.
    package var openHandles: [String] { openPaths.map { $0.path } }
}
