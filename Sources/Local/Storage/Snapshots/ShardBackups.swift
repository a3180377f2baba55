import DataModel
import Environment
import Primitives

/// Creates hard links to the SSTables of one shard, for incremental backups, snapshots and safety snapshots.
///
/// A failed incremental backup is reported rather than thrown, because the data is safe without the backup.
///
/// `Sendable` is unchecked because it is only used on its shard's event loop, except for `tableText`, which has a lock.
final class ShardBackups: @unchecked Sendable {
    private let index: Int
    private let host: Host
    private let options: StorageOptions
    private let health: StorageHealth
    /// Serializes a shard's compactions, flushes and streams, which would otherwise write the same temporary files.
    private let writeGate: SerialGate = SerialGate()
    /// The directory for incremental backups, or nil if they are disabled.
    var backupFolder: String?
    /// Formats a table definition as CQL, for snapshots.
    let tableText = Hook<@Sendable (TableDefinition) -> String>()

    init(shard index: Int, host: Host, options: StorageOptions, health: StorageHealth) {
        self.index = index
        self.host = host
        self.options = options
        self.health = health
        self.backupFolder = options.hasIncrementalBackups ? options.dataDirectory + "/backups" : nil
    }

    // MARK: Incremental backups

    /// Links SSTables that were just flushed, streamed or imported, if backups are enabled.
    ///
    /// It runs before the manifest lists them. After a crash in between, their rows are replayed or fetched again, so
    /// the backup may contain them twice but never misses them.
    func backUp(_ files: [LiveSSTable], of table: TableStore) async {
        guard let directory = backupDirectory(of: table), !files.isEmpty else { return }
        do throws(DiskError) {
            try await host.disk.createDirectory(directory)
            for file in files { try await link(file, into: directory) }
            try await writeSchema(of: table, into: directory)
            for path in [directory, backupFolder ?? directory, options.dataDirectory] {
                try await host.disk.syncDirectory(path)
            }
        } catch {
            health.report(.backupFailed(table: table.displayName, StorageError(error)))
        }
    }

    /// Adds `schema.cql` to a table's existing backup. Commit log replay links SSTables before tables can be described.
    func describeBackup(of table: TableStore) async {
        guard let directory = backupDirectory(of: table) else { return }
        do throws(DiskError) {
            guard try await host.disk.kind(of: directory) == .directory else { return }
            try await writeSchema(of: table, into: directory)
            try await host.disk.syncDirectory(directory)
        } catch {
            health.report(.backupFailed(table: table.displayName, StorageError(error)))
        }
    }

    private func backupDirectory(of table: TableStore) -> String? {
        guard let backupFolder, !table.isOrphan, !table.definition.isChangeLog else { return nil }
        return "\(backupFolder)/\(Snapshot.folderName(table.definition))"
    }

    /// A generation that no manifest has recorded is reused after a crash, so its name may already exist.
    private func link(_ file: LiveSSTable, into directory: String) async throws(DiskError) {
        let name: String = SnapshotFileName.of(file, shard: index)
        var target: String = "\(directory)/\(name)"
        var count = 0
        while try await host.disk.kind(of: target) != nil {
            count += 1
            target = "\(directory)/\(count)-\(name)"
        }
        try await host.disk.link(file.table.path, to: target)
    }

    private func writeSchema(of table: TableStore, into directory: String) async throws(DiskError) {
        guard let text = tableText.function?(table.definition) else { return }
        await writeGate.enter()
        defer { writeGate.leave() }
        try await host.disk.replace(SnapshotManifest.schemaName, with: text + "\n", in: directory, shard: index)
    }

    // MARK: Snapshots

    /// Hard-links every live SSTable of a table into `directory`, which must exist. After a flush, this covers all
    /// data.
    ///
    /// - Parameter linksPerSecond: returns the current maximum of links per second, or nil for no limit.
    func linkFiles(of table: TableStore, into directory: String, linksPerSecond: @Sendable () -> Int?)
        async throws(StorageError)
    {
        // This list retains the SSTables, so that compaction cannot delete one before it is linked.
        let files: [LiveSSTable] = table.sstables
        let unneeded: TokenRanges = table.rangeState.states.tokens { !$0.isNeeded }
        for (fileIndex, file) in files.enumerated() {
            if fileIndex > 0, let limit = linksPerSecond(), await !host.time.tick(.seconds(1) / limit) {
                throw .cancelled
            }
            let name: String = SnapshotFileName.of(file, shard: index)
            var stale: TokenRanges = file.entry.discarded
            // An unreadable index must not prevent the snapshot.
            if !unneeded.isEmpty, (try? await table.shard.mayHavePartitions(file, in: unneeded)) != false {
                stale = stale.union(unneeded)
            }
            do throws(DiskError) {
                if !stale.isEmpty {
                    try await host.disk.replace(
                        name + StaleTokensFile.suffix, with: StaleTokensFile.text(of: stale), in: directory,
                        shard: index)
                }
                try await host.disk.link(file.table.path, to: "\(directory)/\(name)")
            } catch {
                throw StorageError(error)
            }
        }
        for file in table.rangeState.lostFiles {
            do throws(DiskError) {
                let name: String = "\(index)-\(SSTableName.file(file.entry.generation))"
                if !file.entry.discarded.isEmpty {
                    try await host.disk.replace(
                        name + StaleTokensFile.suffix, with: StaleTokensFile.text(of: file.entry.discarded),
                        in: directory, shard: index)
                }
                try await host.disk.link(file.path, to: "\(directory)/\(name)")
            } catch {
                // A missing file cannot be linked.
            }
        }
    }

    // MARK: Safety snapshots

    private var safetySnapshots: SafetySnapshots {
        SafetySnapshots(disk: host.disk, dataDirectory: options.dataDirectory)
    }

    /// Links SSTables into a safety snapshot before rows are removed from them. On a full disk it reports the failure
    /// and returns normally, because removing the rows is what frees space.
    func keepRecoverable(
        _ files: [LiveSSTable], of table: TableStore, for reason: SafetySnapshots.Reason
    ) async throws(StorageError) {
        try await keepLinks(
            files.map {
                SafetySnapshots.File(
                    path: $0.table.path, name: SnapshotFileName.of($0, shard: index), stale: $0.entry.discarded)
            }, of: table, for: reason)
    }

    /// Links an SSTable that could not be opened into a safety snapshot, if it exists.
    func keepRecoverable(unopened file: CorruptSSTable, of table: TableStore) async throws(StorageError) {
        // A file that the disk cannot even look up must not block self-healing.
        guard case .file? = try? await host.disk.kind(of: file.path) else { return }
        let name: String = SnapshotFileName.of(
            generation: file.entry.generation, shard: index, tokens: file.entry.tokens, stripe: file.entry.stripe)
        try await keepLinks(
            [SafetySnapshots.File(path: file.path, name: name, stale: file.entry.discarded)], of: table, for: .corrupt)
    }

    private func keepLinks(
        _ files: [SafetySnapshots.File], of table: TableStore, for reason: SafetySnapshots.Reason
    ) async throws(StorageError) {
        if files.isEmpty { return }
        await writeGate.enter()
        defer { writeGate.leave() }
        do throws(DiskError) {
            try await safetySnapshots.keep(
                files, of: table.definition, schema: tableText.function?(table.definition), for: reason, shard: index,
                nowMilliseconds: host.time.wallMicroseconds / 1_000)
        } catch {
            guard case .outOfSpace = error else { throw StorageError(error) }
            health.report(.backupFailed(table: table.displayName, StorageError(error)))
        }
    }

    /// Removes safety snapshots until `byteCount` bytes are free, in addition to the space that flushes need.
    func reclaimDiskSpace(for byteCount: Int = 0) async {
        do throws(DiskError) {
            let names: [String] = try await safetySnapshots.evict(until: byteCount + options.memtableByteCount)
            if !names.isEmpty { health.report(.snapshotsEvicted(names)) }
        } catch {
            // Either another shard is removing the same snapshot, or the disk failed and the caller's next write
            // reports it.
        }
    }
}
