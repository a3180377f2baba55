import DataModel
import Environment

/// Finds the SSTables whose removal frees no space, because a snapshot, a backup or an operator has another hard link to them.
///
/// It goes by the links and not by names, which change when a snapshot is imported or the number of shards changes.
struct KeptFiles {
    let table: TableStore

    private var disk: any Disk { table.shard.host.disk }
    private var dataDirectory: String { table.shard.options.dataDirectory }

    /// Returns the generations of those that are kept. A safety snapshot does not count, because it gives way.
    func generations(among files: [LiveSSTable]) async throws(StorageError) -> Set<UInt64> {
        do throws(DiskError) {
            var linked: [(file: LiveSSTable, identity: FileIdentity)] = []
            for file in files {
                if let identity = try await disk.identity(of: file.table.path), identity.linkCount > 1 {
                    linked.append((file, identity))
                }
            }
            if linked.isEmpty { return [] }
            let safety: [String] = try await safetyFolders()
            let evictable: [UInt64: [String]] = try await links(in: safety)
            // After a change of the shards, the other shards have links too.
            let lasting: [UInt64: [String]] =
                linked.contains { table.shard.shares($0.file) } ? try await links(in: folders(except: safety)) : [:]
            return Set(
                linked.filter { file, identity in
                    let own: Int = table.shard.shares(file) ? table.shard.slices.count : 1
                    return identity.linkCount > own + (evictable[identity.inode]?.count ?? 0)
                        || lasting[identity.inode] != nil
                }.map(\.file.generation))
        } catch {
            throw StorageError(error)
        }
    }

    func contains(_ file: LiveSSTable) async throws(StorageError) -> Bool {
        try await !generations(among: [file]).isEmpty
    }

    /// Names what keeps an SSTable, for an error message. It may examine every file of the table's snapshots.
    func keeper(of file: LiveSSTable) async throws(StorageError) -> String {
        do throws(DiskError) {
            if let inode = try await disk.identity(of: file.table.path)?.inode {
                for folder in try await folders(except: safetyFolders())
                where try await links(in: [folder])[inode] != nil {
                    return folder
                }
            }
            return "another hard link to \(file.table.path)"
        } catch {
            throw StorageError(error)
        }
    }

    private func safetyFolders() async throws(DiskError) -> [String] {
        try await SafetySnapshots(disk: disk, dataDirectory: dataDirectory).folders(of: table.definition)
    }

    private func folders(except omitted: [String]) async throws(DiskError) -> [String] {
        try await (["backups"] + disk.namesIfPresent(in: dataDirectory + "/snapshots").map { "snapshots/" + $0 })
            .map { "\(dataDirectory)/\($0)/\(Snapshot.folderName(table.definition))" }
            .filter { !omitted.contains($0) }
    }

    /// Returns the folder of each link to an SSTable, by inode.
    private func links(in folders: [String]) async throws(DiskError) -> [UInt64: [String]] {
        var found: [UInt64: [String]] = [:]
        for folder in folders {
            for name in try await disk.namesIfPresent(in: folder) where name.hasSuffix(".sst") {
                guard let identity = try await disk.identity(of: "\(folder)/\(name)") else { continue }
                found[identity.inode, default: []].append(folder)
            }
        }
        return found
    }
}

extension ShardStore {
    /// Whether other shards may have parts of an SSTable, which then stays on the disk until all of them have replaced it.
    func shares(_ file: LiveSSTable) -> Bool {
        file.isShared || !tokens.contains(file.table.statistics.firstToken)
            || !tokens.contains(file.table.statistics.lastToken)
    }
}
