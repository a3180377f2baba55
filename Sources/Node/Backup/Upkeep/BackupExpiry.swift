import AdminProtocol
import Cluster
import DataModel
import Environment
import Primitives

/// Removes backups of this cluster, and then the objects that none of its remaining backups uses.
///
/// No other job uses the destination meanwhile. A driver may keep deleting after it has been replaced, so it confirms
/// its term after it has chosen the objects. Those are never used again: a backup shares only the objects of existing
/// backups, and new keys have a new generation (`BackupTotals`).
///
/// A missing manifest does not prove that a backup is gone, since its folder may be unmounted. The metadata must
/// confirm it.
struct BackupExpiry {
    private struct Sweep {
        let unused: [StoredObject]
        /// The backups that have parts but no manifest, and are known to have failed or been dropped.
        let discarded: Set<UUID>
        /// The other backups without a manifest, whose objects are kept.
        let unexplained: [UUID]
    }

    let run: JobRun
    let repository: BackupRepository

    func drive() async throws {
        let (job, metadata): (BackupJob, ClusterMetadata) = try await run.change()
        let layout: BackupLayout = BackupLayout(cluster: metadata.clusterID)
        let expired: [String] =
            job.checkpoint == .null
            ? try await expiredManifests(metadata, layout) : job.checkpoint.elements.map(\.plainText)
        let dropped: [UUID] = run.request.backup.map { [$0] } ?? expired.compactMap(BackupLayout.backup)
        try await run.change { job, metadata in
            (job.checkpoint, job.isCommitting) = (.texts(expired), true)
            metadata.discard(dropped)
        }
        run.note("removing")
        for key in expired { try await repository.delete(key) }
        let sweep: Sweep
        do {
            sweep = try await planSweep(layout)
        } catch  where BackupError(error).kind == .corrupt {
            throw BackupError.corrupt(
                "Backups removed: \(expired.count). Their files were kept, because another backup cannot be read and may "
                    + "need them; remove that one with DROP BACKUP. \(error)")
        }
        try await run.change()
        let unused: [StoredObject] = sweep.unused
        _ = try await run.context.map(unused, width: 4) { [repository] in try await repository.delete($0.key) }
        let warnings: [String] = sweep.unexplained.map {
            "The manifest \(layout.manifest($0)) is missing, so the files of that backup and all archives were kept. "
                + "Check that all of \(repository.url) is mounted. If the backup is not needed, use DROP BACKUP '\($0)'."
        }
        let outcome: BackupJob.Outcome = BackupJob.Outcome(
            message: "Backups removed: \(expired.count). Unused objects removed: \(unused.count).",
            backup: run.request.backup, byteCount: unused.reduce(0) { $0 &+ $1.byteCount }, warnings: warnings)
        try await run.succeed(outcome) { $0.discardedBackups.removeAll(where: sweep.discarded.contains) }
    }

    private func expiredManifests(_ metadata: ClusterMetadata, _ layout: BackupLayout) async throws -> [String] {
        if let id = run.request.backup {
            let key: String = layout.manifest(id)
            if try await repository.list(layout.manifests).contains(where: { $0.key == key }) { return [key] }
            // A backup that failed or was cancelled has left objects, but no manifest.
            if try await !repository.list("\(layout.parts)\(id)/").isEmpty { return [] }
            throw BackupError.invalid(
                "\(repository.url) has no backup \(id) of this cluster. Only the cluster that took a backup can drop it."
            )
        }
        guard let schedule = try metadata.schedules().first(where: { $0.owns(run.request) }) else { return [] }
        let backups: [BackupManifest] = try await repository.listing(of: layout.cluster).backups
        return schedule.expired(among: backups, now: run.context.now).map(\.key)
    }

    private func planSweep(_ layout: BackupLayout) async throws -> Sweep {
        var objects: [StoredObject] = []
        for folder in [layout.data, layout.parts].flatMap({ [$0, BackupLayout.corruptMarks + $0] }) {
            objects += try await repository.list(folder).filter { BackupLayout.isOwn($0.key, below: folder) }
        }
        let remaining: BackupListing = try await repository.listing(of: layout.cluster)
        if let corrupt = remaining.unreadable.first { throw BackupError.corrupt(corrupt.reason) }
        var used: Set<String> = []
        func keep(_ part: BackupPart) {
            for object in part.objects { used.formUnion([object.key, BackupLayout.corruptMarks + object.key]) }
        }
        for manifest in remaining.backups {
            used.formUnion(manifest.catalogs.map(\.key) + manifest.parts.map(\.object.key))
            for entry in manifest.parts { keep(try await repository.document(entry.object)) }
        }
        let archive: ArchiveExpiry = try await ArchiveExpiry(repository, cluster: layout.cluster)
        let metadata: ClusterMetadata = try await run.change().metadata
        // Earlier releases do not record their failed and cancelled backups as discarded.
        let gone: Set<UUID> = Set(
            try metadata.discardedBackups + metadata.endedJobs().filter { $0.state != .succeeded }.map(\.id))
        let listed: Set<UUID> = Set(remaining.backups.map(\.id))
        var discarded: Set<UUID> = []
        var unexplained: [UUID] = []
        for object in objects where object.key.hasPrefix(layout.parts) {
            guard let id = BackupLayout.backup(of: object.key), !listed.contains(id) else { continue }
            if gone.contains(id) {
                discarded.insert(id)
                continue
            }
            if unexplained.last != id { unexplained.append(id) }
            used.insert(object.key)
            if object.key.hasSuffix(".json") { keep(try await repository.document(object)) }
        }
        var unused: [StoredObject] = objects.filter { !used.contains($0.key) }
        if unexplained.isEmpty { unused += archive.unused(by: remaining.backups, try metadata.schedules()) }
        return Sweep(unused: unused, discarded: discarded, unexplained: unexplained)
    }
}
