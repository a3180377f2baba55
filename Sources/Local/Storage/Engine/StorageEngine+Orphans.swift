import Environment
package import Primitives
import Synchronization

/// Data of tables that were dropped while the node was down.
extension StorageEngine {
    /// Drops the tables that have data on this node but are not in the schema that the engine was opened with.
    ///
    /// If the data directory is recorded as this cluster's, the tables were dropped and get the usual automatic
    /// snapshot. Otherwise the schema may have been lost instead, so they always get a snapshot that does not expire.
    /// Nothing is dropped if the schema is older than the data.
    ///
    /// - Returns: the tables, and whether they are known to have been dropped.
    package func dropOrphans(
        cluster: UUID, schemaEpoch: UInt64
    ) async throws(StorageError) -> (tables: [UUID], isProven: Bool) {
        let recordedOrigin: DataOrigin? = ownOrigin(of: cluster)
        guard schemaEpoch >= recordedOrigin?.schemaEpoch ?? 0 else { return ([], false) }
        let orphans: [UUID] = try await orphanTables()
        let name: String = "orphan-\(host.time.wallMicroseconds / 1_000)"
        for id in orphans {
            if recordedOrigin == nil { try await snapshot(named: name, tables: [id]) }
            try await drop(id, snapshots: recordedOrigin != nil)
        }
        return (orphans, recordedOrigin != nil)
    }

    /// Records that the data directory is this cluster's, and that every shard has a manifest.
    package func recordOrigin(cluster: UUID, schemaEpoch: UInt64) async throws(StorageError) {
        try await onEachShard("write manifests") { (shard) throws(StorageError) in
            try await shard.directory.ensureManifest()
        }
        let isReplayPending: Bool = try await fromEachShard("look at the replay") { $0.keepsReplayed }.contains(true)
        let generations: [UInt64] = try await fromEachShard("list generations") { $0.directory.manifest.nextGeneration }
        let recordedOrigin: DataOrigin? = ownOrigin(of: cluster)
        try await record(
            DataOrigin(
                cluster: cluster,
                openedSeconds: isReplayPending ? recordedOrigin?.openedSeconds ?? .min : openedSeconds,
                schemaEpoch: max(schemaEpoch, recordedOrigin?.schemaEpoch ?? 0), layout: layoutNumber,
                nextGenerations: generations
            ))
    }

    /// Records that tables of a schema epoch are about to be created.
    package func recordSchemaEpoch(_ epoch: UInt64) async throws(StorageError) {
        guard var next = origin.withLock({ $0 }), next.schemaEpoch < epoch else { return }
        next.schemaEpoch = epoch
        try await record(next)
    }

    private func ownOrigin(of cluster: UUID) -> DataOrigin? {
        origin.withLock { $0?.cluster == cluster ? $0 : nil }
    }

    private func record(_ next: DataOrigin) async throws(StorageError) {
        try await next.write(in: options.dataDirectory, host.disk)
        origin.withLock { $0 = next }
    }
}
