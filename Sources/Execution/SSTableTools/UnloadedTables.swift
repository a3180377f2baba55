import CassandraFiles
package import Environment

/// SSTables in `KEYSPACE/TABLE-ID` below a data directory. Cassandra would load them at startup, and Martlet does not.
package struct UnloadedTables: Sendable {
    /// Keyspace directories into which Medusa has restored a backup of Martlet.
    package private(set) var restored: [String] = []
    /// Keyspace directories with any other SSTables, such as Cassandra's.
    package private(set) var others: [String] = []
    /// Why directories could not be searched.
    package private(set) var failures: [DiskError] = []

    package init(in dataDirectory: String, on disk: any Disk) async {
        for keyspace in await entries(of: dataDirectory, disk) where UnloadedTables.isKeyspace(keyspace) {
            let path: String = "\(dataDirectory)/\(keyspace)"
            var files: [String] = []
            for table in await entries(of: path, disk) where CassandraFolderName(table) != nil {
                files += await entries(of: "\(path)/\(table)", disk)
            }
            if files.contains(where: LinkedSnapshot.isManifest) {
                restored.append(path)
            } else if files.contains(where: { $0.hasSuffix(".sst") || $0.hasSuffix("-" + CassandraFileName.data) }) {
                others.append(path)
            }
        }
    }

    private static func isKeyspace(_ name: String) -> Bool {
        name.hasSuffix(SnapshotLinks.suffix)
            || !FolderSearch.isSystem(name) && name.allSatisfy { $0.isLetter || $0.isNumber || $0 == "_" }
    }

    private mutating func entries(of path: String, _ disk: any Disk) async -> [String] {
        do throws(DiskError) { return try await disk.entries(of: path) } catch {
            failures.append(error)
            return []
        }
    }
}
