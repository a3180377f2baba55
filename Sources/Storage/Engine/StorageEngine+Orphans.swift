import DataModel
import Environment
package import Primitives

/// Data of tables that were dropped while the node was down.
extension StorageEngine {
    /// Drops the tables that have data here and are not in the schema that the engine was opened with.
    ///
    /// If the data directory is recorded as this cluster's, they were dropped, and get the usual automatic snapshot.
    /// Otherwise the schema may have been lost instead, so they always get a snapshot, which does not expire.
    ///
    /// - Returns: the tables, and whether they are known to have been dropped.
    package func dropOrphans(cluster: UUID) async throws(StorageError) -> (tables: [UUID], isProven: Bool) {
        let orphans: [UUID] = try await orphanTables()
        let isProven: Bool = origin?.cluster == cluster
        for id in orphans {
            if !isProven { try await snapshot(named: "orphan-\(host.time.wallMicroseconds / 1_000)", tables: [id]) }
            try await drop(id, snapshots: isProven)
        }
        return (orphans, isProven)
    }

    /// Records that the data directory is this cluster's, and that every shard has a manifest.
    package func recordOrigin(cluster: UUID) async throws(StorageError) {
        let isReplayed: [Bool] = try await fromEachShardAsync("write manifests") { (shard) throws(StorageError) in
            try await shard.ensureManifest()
            return !shard.keepsReplayed
        }
        let seconds: Int64 = isReplayed.contains(false) ? origin?.openedSeconds ?? .min : openedSeconds
        try await DataOrigin(cluster: cluster, openedSeconds: seconds).write(in: options.dataDirectory, host.disk)
    }
}
