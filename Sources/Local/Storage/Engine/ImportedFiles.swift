import DataModel
import Environment

/// The SSTables of an import, at paths from which they can be hard-linked.
///
/// A hard link is free and leaves the source in place, but cannot cross file systems. A file on another file system
/// (such as a mounted backup), owned by another user or encrypted differently is first copied into the data directory,
/// once for all shards.
struct ImportedFiles {
    static let folderName: String = "/import"
    private static let partByteCount = 1 << 20

    struct File: Sendable {
        let path: String
        /// The token range to import from the file.
        let tokens: ClosedRange<Token>
        var stripe: TokenStripe = .all
    }

    /// In the order in which they were given.
    private(set) var files: [File] = []
    private let folder: String
    private let disk: any Disk

    private init(folder: String, disk: any Disk) {
        self.folder = folder
        self.disk = disk
    }

    /// - Throws: if there is no space for the copies. No partial copies remain in that case.
    static func gather(
        _ paths: [String], for name: String, in dataDirectory: String, on disk: any Disk
    ) async throws(StorageError) -> ImportedFiles {
        var gathered = ImportedFiles(folder: dataDirectory + folderName + "/" + name, disk: disk)
        do throws(DiskError) {
            try await disk.createDirectory(gathered.folder)
            for (index, path) in paths.enumerated() {
                let linkablePath: String = try await gathered.linkable(path, as: gathered.folder + "/\(index).sst")
                gathered.files.append(
                    File(
                        path: linkablePath, tokens: SnapshotFileName.tokens(of: path),
                        stripe: SnapshotFileName.stripe(of: path)))
            }
        } catch {
            await gathered.remove()
            throw StorageError(error)
        }
        return gathered
    }

    /// Removes the copies.
    func remove() async {
        await ImportedFiles.remove(folder, disk)
    }

    /// Removes the files of imports that an earlier process left behind.
    static func removeAll(in dataDirectory: String, on disk: any Disk) async {
        let folder: String = dataDirectory + folderName
        for name in (try? await disk.list(folder)) ?? [] { await remove(folder + "/" + name, disk) }
    }

    private static func remove(_ folder: String, _ disk: any Disk) async {
        // If a removal fails, the next start retries it.
        for name in (try? await disk.list(folder)) ?? [] { try? await disk.remove(folder + "/" + name) }
        try? await disk.remove(folder)
    }

    private func linkable(_ path: String, as copy: String) async throws(DiskError) -> String {
        let key: KeyID? = try await EncryptedDisk.key(of: path, on: disk)
        if !(disk is EncryptedDisk), let key { throw MissingKey(key).failure(of: path) }
        do throws(DiskError) {
            if try await (disk as? EncryptedDisk)?.adopts(key) ?? true {
                try await disk.link(path, to: copy)
                try await disk.remove(copy)
                return path
            }
        } catch {
            guard case .failed = error else { throw error }
        }
        let source: any DiskFile = try await disk.open(path, .read)
        do throws(DiskError) {
            try await write(source, to: copy)
        } catch {
            await source.close()
            throw error
        }
        await source.close()
        return copy
    }

    private func write(_ source: any DiskFile, to path: String) async throws(DiskError) {
        let target: any DiskFile = try await disk.open(path, .create)
        do throws(DiskError) {
            var offset = 0
            while offset < source.byteCount {
                let part: [UInt8] = try await source.read(ImportedFiles.partByteCount, at: offset)
                if part.isEmpty { break }
                try await target.write(part, at: offset)
                offset += part.count
            }
            try await target.sync()
        } catch {
            await target.close()
            throw error
        }
        await target.close()
    }
}
