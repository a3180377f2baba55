import DataModel
import Environment

/// Keeps SSTables for a day when the node is about to remove rows from them that no user deleted.
///
/// These are ordinary snapshots, named for the reason and the hour: `cleanup-1767225600000`. All shards add to the same
/// one. Unlike other snapshots they are removed early, oldest first, when disk space is low.
struct SafetySnapshots: Sendable {
    enum Reason: String {
        /// Rows of ranges that the node does not own.
        case cleanup
        /// Healthy SSTables in which self-healing replaces rows.
        case selfHealing = "self-healing"
        /// Corrupt SSTables. They are kept separately because an import rejects them.
        case corrupt
    }

    struct File {
        let path: String
        /// Its name in the snapshot.
        let name: String
        /// See `StaleTokensFile`.
        var stale: TokenRanges = .none
    }

    private static let hourMilliseconds: Int64 = 3_600_000
    /// Counted from the start of the hour, so that each SSTable stays for at least a day.
    private static let retentionMilliseconds: Int64 = 25 * hourMilliseconds

    let disk: any Disk
    let dataDirectory: String

    private var folder: String { dataDirectory + "/snapshots" }

    /// Durably links files into the snapshot for the current hour.
    ///
    /// - Parameters:
    ///   - schema: the statement that creates the table.
    ///   - shard: makes temporary file names unique per shard.
    func keep(
        _ files: [File], of table: TableDefinition, schema: String?, for reason: Reason,
        shard: Int, nowMilliseconds now: Int64
    ) async throws(DiskError) {
        let hour: Int64 = now - now % SafetySnapshots.hourMilliseconds
        let parent: String = "\(folder)/\(reason.rawValue)-\(hour)"
        let directory: String = "\(parent)/\(Snapshot.folderName(table))"
        var manifest = SnapshotManifest(
            files: try await sstables(in: directory), createdMilliseconds: now,
            expiresMilliseconds: hour + SafetySnapshots.retentionMilliseconds)
        manifest.isEvictable = true
        try await disk.createDirectory(directory)
        // Write the manifest first, so that a crash cannot leave links that never expire.
        try await disk.replace(SnapshotManifest.name, with: manifest.text, in: directory, shard: shard)
        for path in [directory, parent, folder, dataDirectory] { try await disk.syncDirectory(path) }
        for file in files { try await link(file, in: directory, shard: shard) }
        if let schema {
            try await disk.replace(SnapshotManifest.schemaName, with: schema + "\n", in: directory, shard: shard)
        }
        // Other shards add files concurrently. Repeating ensures that the last writer lists them all.
        repeat {
            manifest.files = try await sstables(in: directory)
            try await disk.replace(SnapshotManifest.name, with: manifest.text, in: directory, shard: shard)
        } while try await sstables(in: directory) != manifest.files
        try await disk.syncDirectory(directory)
    }

    /// Removes safety snapshots, oldest first, until `targetFreeByteCount` bytes are free.
    ///
    /// - Returns: the names of the removed snapshots.
    func evict(until targetFreeByteCount: Int) async throws(DiskError) -> [String] {
        guard try await disk.freeByteCount(dataDirectory) < targetFreeByteCount else { return [] }
        var removed: [String] = []
        for (name, directory) in try await all() {
            // Remove the manifest last, because without it the remaining files would never expire.
            let files: [String] = try await disk.list(directory).filter { $0 != SnapshotManifest.name }
            for file in files + [SnapshotManifest.name] { try await disk.remove("\(directory)/\(file)") }
            try await disk.remove(directory)
            if try await disk.list("\(folder)/\(name)").isEmpty { try await disk.remove("\(folder)/\(name)") }
            if !removed.contains(name) { removed.append(name) }
            if try await disk.freeByteCount(dataDirectory) >= targetFreeByteCount { break }
        }
        return removed
    }

    /// Returns a table's directories in the safety snapshots. An operator's snapshot may have a similar name.
    func folders(of table: TableDefinition) async throws(DiskError) -> [String] {
        var found: [String] = []
        for name in try await disk.namesIfPresent(in: folder)
        where Reason(rawValue: name.split(separator: "-").dropLast().joined(separator: "-")) != nil {
            let directory: String = "\(folder)/\(name)/\(Snapshot.folderName(table))"
            do throws(DiskError) {
                if try await manifest(in: directory)?.isEvictable == true { found.append(directory) }
            } catch .notFound {
                // It has just been removed.
            }
        }
        return found
    }

    /// Returns each table's directory in each safety snapshot, oldest first.
    private func all() async throws(DiskError) -> [(name: String, directory: String)] {
        var found: [(created: Int64, name: String, directory: String)] = []
        for name in try await disk.namesIfPresent(in: folder) {
            for table in try await disk.namesIfPresent(in: "\(folder)/\(name)") where Snapshot.parts(of: table) != nil {
                let directory: String = "\(folder)/\(name)/\(table)"
                guard let manifest = try await manifest(in: directory), manifest.isEvictable else { continue }
                found.append((manifest.createdMilliseconds, name, directory))
            }
        }
        return found.sorted { ($0.created, $0.directory) < ($1.created, $1.directory) }.map { ($0.name, $0.directory) }
    }

    private func manifest(in directory: String) async throws(DiskError) -> SnapshotManifest? {
        let path: String = "\(directory)/\(SnapshotManifest.name)"
        guard case .file(let byteCount)? = try await disk.kind(of: path) else { return nil }
        let bytes: [UInt8] = try await disk.contents(of: path, min(byteCount, 16 << 20))
        return SnapshotManifest(String(decoding: bytes, as: UTF8.self))
    }

    private func link(_ file: File, in directory: String, shard: Int) async throws(DiskError) {
        // A missing SSTable is still readable while it is open, but cannot be linked.
        guard let source = try await disk.kind(of: file.path) else { return }
        var name: String = file.name
        // Generations restart when the shard count changes.
        if case .file(let byteCount)? = try await disk.kind(of: "\(directory)/\(name)"),
            source != .file(byteCount: byteCount)
        {
            name = "\(byteCount)-\(name)"
        }
        guard try await disk.kind(of: "\(directory)/\(name)") == nil else { return }
        if !file.stale.isEmpty {
            try await disk.replace(
                name + StaleTokensFile.suffix, with: StaleTokensFile.text(of: file.stale), in: directory, shard: shard)
        }
        try await disk.link(file.path, to: "\(directory)/\(name)")
    }

    private func sstables(in directory: String) async throws(DiskError) -> [String] {
        try await disk.namesIfPresent(in: directory).filter { $0.hasSuffix(".sst") }.sorted()
    }
}

extension Disk {
    /// Lists a directory that may not exist, or may be removed at any time.
    func namesIfPresent(in directory: String) async throws(DiskError) -> [String] {
        do throws(DiskError) {
            return try await kind(of: directory) == .directory ? try await list(directory) : []
        } catch .notFound {
            return []
        }
    }

    /// Replaces a text file atomically. `shard` gives concurrent writers distinct temporary files.
    func replace(_ name: String, with text: String, in directory: String, shard: Int) async throws(DiskError) {
        let temporary: String = "\(directory)/\(name).\(shard).tmp"
        let file: any DiskFile = try await open(temporary, .update)
        do throws(DiskError) {
            try await file.truncate(to: 0)
            try await file.write(Array(text.utf8), at: 0)
            try await file.sync()
        } catch {
            await file.close()
            throw error
        }
        await file.close()
        try await rename(temporary, to: "\(directory)/\(name)")
    }
}

extension StorageEngine {
    /// Removes the snapshots created by cleanup and self-healing if disk space is low.
    package func reclaimDiskSpace(for byteCount: Int = 0) async throws(StorageError) {
        let shard: ShardStore = shards[0]
        try await LoopCall<Void>("make room", on: shard.loop, of: host) { () throws(StorageError) in
            await shard.backups.reclaimDiskSpace(for: byteCount)
        }.value()
    }
}
