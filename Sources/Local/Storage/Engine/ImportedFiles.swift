import DataModel
import Environment

/// The files of an import where they can be linked from.
///
/// A link costs nothing and leaves the file where it is, but ends at the file system: what stands on another one, as a
/// mounted backup does, or belongs to somebody else is copied into a folder beside the data first, once for all shards.
struct ImportedFiles {
    static let folderName: String = "/import"
    private static let partByteCount = 1 << 20

    struct File: Sendable {
        let path: String
        /// Those that count of it.
        let tokens: ClosedRange<Token>
    }

    /// In the order in which they were given.
    private(set) var files: [File] = []
    private let folder: String
    private let disk: any Disk

    private init(folder: String, disk: any Disk) {
        self.folder = folder
        self.disk = disk
    }

    /// - Throws: when there is no room for what has to be copied; then nothing is left of it.
    static func gather(
        _ paths: [String], for name: String, in dataDirectory: String, on disk: any Disk
    ) async throws(StorageError) -> ImportedFiles {
        var gathered = ImportedFiles(folder: dataDirectory + folderName + "/" + name, disk: disk)
        do throws(DiskError) {
            try await disk.createDirectory(gathered.folder)
            for (index, path) in paths.enumerated() {
                let place: String = try await gathered.linkable(path, as: gathered.folder + "/\(index).sst")
                gathered.files.append(File(path: place, tokens: CopyName.tokens(of: path)))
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

    /// Removes what the end of a process has left of imports.
    static func removeAll(in dataDirectory: String, on disk: any Disk) async {
        let folder: String = dataDirectory + folderName
        for name in (try? await disk.list(folder)) ?? [] { await remove(folder + "/" + name, disk) }
    }

    private static func remove(_ folder: String, _ disk: any Disk) async {
        // What cannot be removed now is at the next start.
        for name in (try? await disk.list(folder)) ?? [] { try? await disk.remove(folder + "/" + name) }
        try? await disk.remove(folder)
    }

    private func linkable(_ path: String, as copy: String) async throws(DiskError) -> String {
        do throws(DiskError) {
            try await disk.link(path, to: copy)
            try await disk.remove(copy)
            return path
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
