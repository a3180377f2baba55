import AdminProtocol
import Cluster
import DataModel
import Environment
import Primitives

/// Removes backups of this cluster and its predecessors, and then the objects that none of their remaining backups uses.
///
/// Only restores use the destination meanwhile. A driver may keep deleting after it has been replaced, so it confirms
/// its term after it has chosen the objects. Those are never used again: a backup shares only the objects of existing
/// backups, and new keys have a new generation (`BackupTotals`).
///
/// A missing manifest does not prove that a backup is gone, since its folder may be unmounted. The metadata must
/// confirm it.
struct BackupExpiry {
    private struct Sweep {
        var unused: [StoredObject] = []
        /// The backups that have parts but no manifest, and are known to have failed or been dropped.
        var discarded: Set<UUID> = []
        /// The other backups without a manifest, whose objects are kept.
        var unexplained: [(id: UUID, key: String)] = []
    }

    let run: JobRun
    let repository: BackupRepository

    func drive() async throws {
        let (job, metadata): (BackupJob, ClusterMetadata) = try await run.change()
        var (layouts, warnings): ([BackupLayout], [String]) = ([BackupLayout(cluster: metadata.clusterID)], [])
        for cluster in metadata.predecessors {
            do { try await repository.requireKeys(of: cluster) } catch let error as LockedObject {
                warnings.append("The backups of the cluster \(cluster) were kept. \(error)")
                continue
            }
            guard try await Succession.isActive(cluster, after: metadata.successionTime, repository) else {
                layouts.append(BackupLayout(cluster: cluster))
                continue
            }
            warnings.append(
                "The cluster \(cluster) has used \(repository.url) after this one succeeded it, so its backups were kept."
            )
        }
        let expired: [String] =
            job.checkpoint == .null
            ? try await expiredManifests(metadata, layouts) : job.checkpoint.elements.map(\.plainText)
        let dropped: [UUID] = run.request.backup.map { [$0] } ?? expired.compactMap(BackupLayout.backup)
        try await run.change { job, metadata in
            (job.checkpoint, job.isCommitting) = (.texts(expired), true)
            metadata.discard(dropped)
        }
        run.note("removing")
        for key in expired { try await repository.delete(key) }
        try await run.change { job, _ in job.isSweeping = true }
        var sweep: Sweep = Sweep()
        do { for layout in layouts { try await plan(&sweep, layout) } } catch  where BackupError(error).kind == .corrupt
        {
            throw BackupError.corrupt(
                "Backups removed: \(expired.count). Their files were kept, because another backup cannot be read and may "
                    + "need them; remove that one with DROP BACKUP. \(error)")
        }
        try await run.change()
        let unused: [StoredObject] = sweep.unused
        _ = try await run.context.host.map(unused, width: 16) { [repository] in try await repository.delete($0.key) }
        warnings += sweep.unexplained.map {
            "The manifest \($0.key) is missing, so the files of that backup and all archives were kept. "
                + "Check that all of \(repository.url) is mounted. If the backup is not needed, use DROP BACKUP '\($0.id)'."
        }
        let outcome: BackupJob.Outcome = BackupJob.Outcome(
            message: "Backups removed: \(expired.count). Unused objects removed: \(unused.count).",
            backup: run.request.backup, byteCount: unused.reduce(0) { $0 &+ $1.byteCount }, warnings: warnings)
        try await run.succeed(outcome) { [sweep] in $0.discardedBackups.removeAll(where: sweep.discarded.contains) }
    }

    private func expiredManifests(_ metadata: ClusterMetadata, _ layouts: [BackupLayout]) async throws -> [String] {
        if let id = run.request.backup {
            for layout in layouts {
                let key: String = layout.manifest(id)
                if try await repository.list(layout.manifests).contains(where: { $0.key == key }) { return [key] }
                // A backup that failed or was cancelled has left objects, but no manifest.
                if try await !repository.list("\(layout.parts)\(id)/").isEmpty { return [] }
            }
            throw BackupError.invalid(
                "\(repository.url) has no backup \(id) of this cluster. Only the cluster that took a backup can drop it, or its successor."
            )
        }
        guard let schedule = try metadata.schedules().first(where: { $0.owns(run.request) }) else { return [] }
        var backups: [BackupManifest] = []
        for layout in layouts { backups += try await repository.listing(of: layout.cluster).backups }
        // A predecessor may have raised the retention after its last backup, so its backups age from the succession on.
        let isKept: Bool = run.context.now - metadata.successionTime < schedule.retentionMicroseconds ?? 0
        return schedule.expired(among: backups, now: run.context.now).filter {
            !isKept || $0.clusterID == metadata.clusterID
        }.map(
            \.key)
    }

    private func plan(_ sweep: inout Sweep, _ layout: BackupLayout) async throws {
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
            for entry in manifest.parts { keep(try await repository.part(entry.object)) }
        }
        let archive: ArchiveExpiry = try await ArchiveExpiry(repository, cluster: layout.cluster)
        let metadata: ClusterMetadata = try await run.change().metadata
        // Earlier releases do not record their failed and cancelled backups as discarded.
        let gone: Set<UUID> = Set(
            try metadata.discardedBackups + metadata.endedJobs().filter { $0.state != .succeeded }.map(\.id))
        let listed: Set<UUID> = Set(remaining.backups.map(\.id))
        var unexplained: [UUID] = []
        for object in objects where object.key.hasPrefix(layout.parts) {
            guard let id = BackupLayout.backup(of: object.key), !listed.contains(id) else { continue }
            if gone.contains(id) {
                sweep.discarded.insert(id)
                continue
            }
            if unexplained.last != id { unexplained.append(id) }
            used.insert(object.key)
            if object.key.hasSuffix(".json") { keep(try await repository.withFiles(repository.document(object))) }
        }
        let schedules: [BackupSchedule] = layout.cluster == metadata.clusterID ? try metadata.schedules() : []
        sweep.unused += objects.filter { !used.contains($0.key) }
        sweep.unexplained += unexplained.map { ($0, layout.manifest($0)) }
        if unexplained.isEmpty { sweep.unused += archive.unused(by: remaining.backups, schedules) }
        if repository.url.bucket == nil, !schedules.contains(where: { $0.destination == repository.url }) {
            sweep.unused += try await repository.list(BackupLayout.markers).filter { $0.key == layout.marker }
        }
    }
}
