import Administration
import Cluster
import DataModel
import Environment
import Primitives

/// Removes backups of this cluster, and then the objects that none of its remaining backups uses.
///
/// No other job uses the destination meanwhile. A driver may still go on deleting after it has been replaced, so it
/// proves its term after it has chosen the objects. Those are never used again: a backup shares only the objects of
/// existing backups, and new keys have a new generation (`BackupTotals`).
struct BackupExpiry {
    let run: JobRun
    let repository: BackupRepository

    func drive() async throws {
        let (job, metadata): (BackupJob, ClusterMetadata) = try await run.change()
        let layout: BackupLayout = BackupLayout(cluster: metadata.clusterID)
        let expired: [String] =
            job.checkpoint == .null
            ? try await expiredManifests(metadata, layout) : job.checkpoint.elements.map(\.plainText)
        try await run.change { job, _ in (job.checkpoint, job.isCommitting) = (.texts(expired), true) }
        run.note("removing")
        for key in expired { try await repository.delete(key) }
        let unused: [StoredObject]
        do {
            unused = try await unusedObjects(layout)
        } catch  where BackupError(error).kind == .corrupt {
            throw BackupError.corrupt(
                "Backups removed: \(expired.count). Their files were kept, because another backup cannot be read and may "
                    + "need them; remove that one with DROP BACKUP. \(error)")
        }
        try await run.change()
        _ = try await run.context.map(unused, width: 4) { [repository] in try await repository.delete($0.key) }
        try await run.succeed(
            BackupJob.Outcome(
                message: "Backups removed: \(expired.count). Unused objects removed: \(unused.count).",
                backup: run.request.backup, byteCount: unused.reduce(0) { $0 &+ $1.byteCount }))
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

    private func unusedObjects(_ layout: BackupLayout) async throws -> [StoredObject] {
        var objects: [StoredObject] = []
        for folder in [layout.data, layout.parts, BackupLayout.corruptMarks + layout.data] {
            objects += try await repository.list(folder).filter { BackupLayout.isOwn($0.key, below: folder) }
        }
        let remaining: BackupListing = try await repository.listing(of: layout.cluster)
        if let corrupt = remaining.unreadable.first { throw BackupError.corrupt(corrupt.reason) }
        var used: Set<String> = []
        for manifest in remaining.backups {
            used.formUnion(manifest.catalogs.map(\.key))
            for entry in manifest.parts {
                let part: BackupPart = try await repository.document(entry.object)
                used.insert(entry.object.key)
                for file in part.files {
                    used.formUnion([file.object.key, BackupLayout.corruptMarks + file.object.key])
                }
            }
        }
        let archive: ArchiveExpiry = try await ArchiveExpiry(repository, cluster: layout.cluster)
        let schedules: [BackupSchedule] = try await run.change().metadata.schedules()
        return objects.filter { !used.contains($0.key) } + archive.unused(by: remaining.backups, schedules)
    }
}
