package import DataModel
import Environment
package import Primitives

/// Snapshots: hard links to a table's SSTables, which are instant to create and are kept until removed.
///
///     snapshots/<name>/<keyspace>.<table>-<id>/     in the data directory
///         <shard>-<generation>.sst …                the SSTables (`SnapshotFileName`)
///         manifest.json                             their names, the creation time, the expiration time
///         schema.cql                                the statement that recreates the table
extension StorageEngine {
    /// Takes a snapshot of the given tables, or of all tables if nil.
    ///
    /// - Parameters:
    ///   - flushes: whether to flush first, so that the snapshot includes the memtables.
    ///   - milliseconds: the snapshot's TTL, or nil if it does not expire.
    package func snapshot(
        named name: String, tables: [UUID]? = nil, flushes: Bool = true, ttlMilliseconds milliseconds: Int64? = nil
    ) async throws(StorageError) {
        if flushes { try await flush(tables: tables) }
        let ids: [UUID] = try await snapshotIDs(tables)
        for id in ids { try await link(id, into: "\(snapshotsFolder)/\(name)", ttlMilliseconds: milliseconds) }
    }

    /// Takes the automatic snapshot before a drop or truncation, if enabled.
    func snapshotBefore(_ event: String, _ id: UUID, isThrottled: Bool = true) async throws(StorageError) {
        guard options.isAutoSnapshotEnabled else { return }
        guard let definition = try await definition(of: id), definition.options.allowAutoSnapshot else { return }
        guard try await statistics(of: id).isAnythingStored else { return }
        do throws(StorageError) {
            try await flush(tables: [id])
        } catch {
            // Proceed without the memtables, because a drop or truncation is how an operator frees a full disk.
            guard case .outOfSpace = error else { throw error }
            health.report(.backupFailed(table: "\(definition.keyspace).\(definition.name)", error))
        }
        let milliseconds: Int64 = host.time.wallMicroseconds / 1_000
        let folder: String = "\(snapshotsFolder)/\(event)-\(milliseconds)-\(definition.name)"
        do throws(StorageError) {
            try await link(
                id, into: folder, ttlMilliseconds: options.autoSnapshotMilliseconds, isThrottled: isThrottled)
        } catch {
            // A partial snapshot is useless and pins disk space. The next attempt creates its own directory.
            await removeSnapshot(folder)
            throw error
        }
    }

    private func removeSnapshot(_ folder: String) async {
        do throws(DiskError) {
            for table in try await host.disk.list(folder) {
                let directory: String = folder + "/" + table
                for name in try await host.disk.list(directory) { try await host.disk.remove(directory + "/" + name) }
                try await host.disk.remove(directory)
            }
            try await host.disk.remove(folder)
        } catch {
            // The caller reports the original error.
        }
    }

    /// Sets the function that renders a table as CQL for a snapshot's `schema.cql`.
    package func describeTables(_ describe: @escaping @Sendable (TableDefinition) -> String) {
        for shard in shards { shard.backups.tableText.set(describe) }
    }

    /// Returns all snapshots, sorted by name, keyspace and table.
    package func snapshots() async throws(StorageError) -> [Snapshot] {
        let live: Set<String> = Set(
            try await fromEachShard("list files") { (shard: ShardStore) in
                shard.tableIDs.flatMap { id in
                    shard.table(id)?.sstables.map { SnapshotFileName.of($0, shard: shard.index) } ?? []
                }
            }.flatMap { $0 })
        var found: [Snapshot] = []
        for name in try await names(in: snapshotsFolder) {
            for entry in try await names(in: "\(snapshotsFolder)/\(name)") {
                guard let parts = Snapshot.parts(of: entry) else { continue }
                let folder = "\(snapshotsFolder)/\(name)/\(entry)"
                var snapshot = Snapshot(
                    name: name, keyspace: parts.keyspace, table: parts.table, tableID: parts.id,
                    createdMilliseconds: 0, expiresMilliseconds: nil, byteCount: 0, exclusiveByteCount: 0,
                    folder: folder)
                try await measure(&snapshot, live)
                found.append(snapshot)
            }
        }
        return found.sorted { ($0.name, $0.keyspace, $0.table) < ($1.name, $1.keyspace, $1.table) }
    }

    /// Removes snapshots, and their parent directories once empty.
    package func remove(_ snapshots: [Snapshot]) async throws(StorageError) {
        do throws(DiskError) {
            for snapshot in snapshots {
                for name in try await host.disk.list(snapshot.folder) {
                    try await host.disk.remove("\(snapshot.folder)/\(name)")
                }
                try await host.disk.remove(snapshot.folder)
                let parent = "\(snapshotsFolder)/\(snapshot.name)"
                if try await host.disk.list(parent).isEmpty { try await host.disk.remove(parent) }
            }
            if !snapshots.isEmpty { try await host.disk.syncDirectory(snapshotsFolder) }
        } catch {
            throw StorageError(error)
        }
    }

    /// Removes what a crash has left of the snapshots of dropped tables, so that nobody restores a part of their rows. A table
    /// keeps its data until a snapshot is complete, so a later complete one has all rows of a partial one.
    package func removePartialSnapshots(ofDropped ids: [UUID]) async throws(StorageError) {
        if ids.isEmpty { return }
        let all: [Snapshot] = try await snapshots().filter { $0.name.hasPrefix("dropped-") && ids.contains($0.tableID) }
        let saved: Set<UUID> = Set(all.filter { $0.createdMilliseconds / 1_000 >= openedSeconds }.map(\.tableID))
        var partial: [Snapshot] = []
        for snapshot in all where saved.contains(snapshot.tableID) {
            let files: [String] = try await names(in: snapshot.folder)
            if !files.contains(SnapshotManifest.name), !files.contains(SnapshotManifest.schemaName) {
                partial.append(snapshot)
            }
        }
        try await remove(partial)
    }

    private var snapshotsFolder: String { options.dataDirectory + "/snapshots" }

    private func names(in folder: String) async throws(StorageError) -> [String] {
        do throws(DiskError) {
            guard try await host.disk.kind(of: folder) == .directory else { return [] }
            return try await host.disk.list(folder)
        } catch {
            throw StorageError(error)
        }
    }

    private func measure(_ snapshot: inout Snapshot, _ live: Set<String>) async throws(StorageError) {
        for name in try await names(in: snapshot.folder) {
            let path = "\(snapshot.folder)/\(name)"
            if name == SnapshotManifest.name, let text = try await text(of: path),
                let manifest = SnapshotManifest(text)
            {
                snapshot.createdMilliseconds = manifest.createdMilliseconds
                snapshot.expiresMilliseconds = manifest.expiresMilliseconds
            }
            do throws(DiskError) {
                guard case .file(let byteCount)? = try await host.disk.kind(of: path) else { continue }
                snapshot.byteCount += byteCount
                if !live.contains(name) { snapshot.exclusiveByteCount += byteCount }
            } catch {
                throw StorageError(error)
            }
        }
    }

    private func text(of path: String) async throws(StorageError) -> String? {
        do throws(DiskError) {
            let file: any DiskFile = try await host.disk.open(path, .read)
            let bytes: [UInt8] = try await file.read(min(file.byteCount, 16 << 20), at: 0)
            await file.close()
            return String(validating: bytes, as: UTF8.self)
        } catch {
            throw StorageError(error)
        }
    }

    private func snapshotIDs(_ tables: [UUID]?) async throws(StorageError) -> [UUID] {
        if let tables { return tables }
        let shard: ShardStore = shards[0]
        return try await LoopCall("list tables", on: shard.loop, of: host) { shard.tableIDs }.value()
    }

    private func definition(of id: UUID) async throws(StorageError) -> TableDefinition? {
        // An orphan table has a store only on the shards that have data for it.
        try await fromEachShard("find a table") { $0.table(id)?.definition }.compactMap(\.self).first
    }

    private func link(_ id: UUID, into folder: String, ttlMilliseconds: Int64?, isThrottled: Bool = true)
        async throws(StorageError)
    {
        guard let definition = try await definition(of: id) else { return }
        let directory: String = "\(folder)/\(Snapshot.folderName(definition))"
        do throws(DiskError) {
            try await host.disk.createDirectory(directory)
        } catch {
            throw StorageError(error)
        }
        let linksPerSecond: @Sendable () -> Int? = { [self] in
            isThrottled ? snapshotThrottle.linksPerSecond(shardCount: shards.count) : nil
        }
        try await onEachShard("snapshot a table") { (shard) throws(StorageError) in
            guard let table = shard.table(id) else { return }
            try await shard.backups.linkFiles(of: table, into: directory, linksPerSecond: linksPerSecond)
        }
        let now: Int64 = host.time.wallMicroseconds / 1_000
        let manifest = SnapshotManifest(
            files: try await names(in: directory).filter {
                $0.hasSuffix(".sst") || $0.hasSuffix(StaleTokensFile.suffix)
            }, createdMilliseconds: now,
            expiresMilliseconds: ttlMilliseconds.map { now + $0 })
        // The columns of a table that was dropped while the node was down are not known.
        let describe = definition.partitionKey.isEmpty ? nil : shards[0].backups.tableText.function
        do throws(DiskError) {
            if let describe {
                try await write(describe(definition) + "\n", to: "\(directory)/\(SnapshotManifest.schemaName)")
            }
            try await write(manifest.text, to: "\(directory)/\(SnapshotManifest.name)")
            var path: Substring = directory[...]
            for _ in 0..<4 {
                try await host.disk.syncDirectory(String(path))
                guard let slash = path.lastIndex(of: "/") else { return }
                path = path[..<slash]
            }
        } catch {
            throw StorageError(error)
        }
    }

    private func write(_ text: String, to path: String) async throws(DiskError) {
        let file: any DiskFile = try await host.disk.open(path, .update)
        try await file.truncate(to: 0)
        try await file.write(Array(text.utf8), at: 0)
        try await file.sync()
        await file.close()
    }
}

extension TableStatistics {
    var isAnythingStored: Bool { sstableCount > 0 || memtableByteCount > 0 }
}
