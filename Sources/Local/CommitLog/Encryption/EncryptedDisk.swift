package import Environment

/// Encrypts the new SSTables, indexes and metadata of a data directory, and decrypts such files wherever they are. Sizes are those
/// of the plaintext. The commit log and hints use a `RecordSealer` instead.
package final class EncryptedDisk: Disk {
    package enum Content: String, Sendable {
        case sstables, indexes, metadata
    }

    package let keys: KeyRing
    package let plain: any Disk
    private let directory: String

    package init(_ plain: any Disk, keys: KeyRing, dataDirectory: String) {
        (self.plain, self.keys, directory) = (plain, keys, dataDirectory)
    }

    /// Returns nil for a file that is never encrypted.
    package static func content(of path: String, in directory: String) -> Content? {
        if path.hasPrefix(directory + "/metadata/") { return .metadata }
        let name: Substring = path.dropLast(
            path.hasSuffix(FileSuffix.temporary) ? FileSuffix.temporary.count : 0)
        return name.hasSuffix(FileSuffix.sstable)
            ? .sstables
            : name.hasSuffix(FileSuffix.index) || name.hasSuffix(FileSuffix.vectorIndex) ? .indexes : nil
    }

    /// Returns the key of a file; nil if it is not encrypted.
    package static func key(of path: String, on disk: any Disk) async throws(DiskError) -> KeyID? {
        do {
            return EncryptedFile.keyID(
                inHeader: try await ((disk as? EncryptedDisk)?.plain ?? disk).contents(
                    of: path, EncryptedFile.headerByteCount))
        } catch {
            if error.isUnreadable { return nil }
            throw error
        }
    }

    package func open(_ path: String, _ mode: DiskOpenMode) async throws(DiskError) -> any DiskFile {
        let file: any DiskFile = try await plain.open(path, mode)
        guard EncryptedDisk.content(of: path, in: directory) != nil else { return file }
        if file.byteCount == 0 {
            return keys.coverage == .all && path.hasPrefix(directory + "/")
                ? EncryptedFile(creating: file, path: path, keys: keys) : file
        }
        do {
            let header: [UInt8] = try await file.readZeroingUnreadable(EncryptedFile.headerByteCount, at: 0)
            guard let id = EncryptedFile.keyID(inHeader: header) else {
                return await openBySecondPage(file, path) ?? file
            }
            await findKey(id, above: path)
            return try EncryptedFile(file, path: path, header: header, id: id, keys: keys)
        } catch {
            await file.close()
            throw error
        }
    }

    /// For a corrupt first page. A plain file can have any bytes here, so the page must also pass authentication.
    private func openBySecondPage(_ file: any DiskFile, _ path: String) async -> EncryptedFile? {
        guard file.byteCount > EncryptedFile.pageByteCount,
            let header = try? await file.read(EncryptedFile.headerByteCount, at: EncryptedFile.pageByteCount),
            let id = EncryptedFile.keyID(inHeader: header),
            let opened = try? EncryptedFile(file, path: path, header: header, id: id, keys: keys),
            (try? await opened.read(1, at: EncryptedFile.byteCount(ofStored: EncryptedFile.pageByteCount)))?.count == 1
        else { return nil }
        return opened
    }

    /// Whether a file with this key may become a live SSTable as it is. Only keys that the node has used survive a rotation.
    package func adopts(_ key: KeyID?) async throws(DiskError) -> Bool {
        guard let key, keys.coverage == .all else { return key == keys.localKey }
        return try await KeyFolder(in: directory, on: plain).load(into: nil).contains(key)
    }

    /// A file from another data directory may need one of that directory's wrapped keys.
    private func findKey(_ id: KeyID, above path: String) async {
        var folder: Substring = (path.hasPrefix("/") ? path : "./" + path)[...]
        while !keys.has(id), let slash = folder.lastIndex(of: "/") {
            folder = folder[..<slash]
            // A folder that cannot be read leaves the key missing, which the caller reports.
            _ = try? await KeyFolder(in: String(folder), on: plain).load(into: keys)
        }
    }

    package func kind(of path: String) async throws(DiskError) -> DiskEntryKind? {
        let kind: DiskEntryKind? = try await plain.kind(of: path)
        guard case .file(let stored) = kind, EncryptedDisk.content(of: path, in: directory) != nil else { return kind }
        do {
            return try await EncryptedDisk.key(of: path, on: plain) == nil
                ? kind : .file(byteCount: EncryptedFile.byteCount(ofStored: stored))
        } catch {
            if case .notFound = error { return nil }
            throw error
        }
    }

    package func identity(of path: String) async throws(DiskError) -> FileIdentity? {
        try await plain.identity(of: path)
    }

    /// Rewrites the metadata files that do not have the current form. Nothing else may use them meanwhile.
    package func convertMetadata() async throws(DiskError) {
        let folder: String = directory + "/metadata"
        guard try await kind(of: folder) != nil else { return }
        for path in try await list(folder).map({ "\(folder)/\($0)" }) {
            guard case .file(let byteCount) = try await plain.kind(of: path), byteCount > 0,
                try await EncryptedDisk.key(of: path, on: plain) != keys.localKey
            else { continue }
            do {
                if path.hasSuffix(".new") {
                    try await remove(path)
                } else {
                    try await replaceSecret(path, with: contents(of: path, byteCount))
                }
            } catch {
                // The owner of a corrupt file restores it from its copy.
                if !error.isUnreadable { throw error }
            }
        }
        try await syncDirectory(folder)
    }

    package func createDirectory(_ path: String) async throws(DiskError) { try await plain.createDirectory(path) }
    package func list(_ path: String) async throws(DiskError) -> [String] { try await plain.list(path) }
    package func remove(_ path: String) async throws(DiskError) { try await plain.remove(path) }
    package func rename(_ source: String, to target: String) async throws(DiskError) {
        try await plain.rename(source, to: target)
    }
    package func link(_ source: String, to target: String) async throws(DiskError) {
        try await plain.link(source, to: target)
    }
    package func syncDirectory(_ path: String) async throws(DiskError) { try await plain.syncDirectory(path) }
    package func freeByteCount(_ path: String) async throws(DiskError) -> Int { try await plain.freeByteCount(path) }
    package func openLog(_ path: String, byteCount: Int, access: LogAccess) async throws(DiskError) -> any LogFile {
        try await plain.openLog(path, byteCount: byteCount, access: access)
    }
    package func lockDirectory(_ path: String) async throws(DiskError) { try await plain.lockDirectory(path) }
    package func unlockDirectory(_ path: String) async { await plain.unlockDirectory(path) }
}
