import AdminProtocol
import Cluster
import DataModel
import Environment
import Primitives

/// Makes this cluster the successor of a lost one: it continues its schedules, and expires its backups.
struct Succession: Sendable {
    /// The lost cluster's newest backup of the restored scope.
    let newest: BackupManifest
    let request: BackupRequest

    private var schedules: [BackupSchedule] { newest.schedules.filter { request.scope.contains($0.scope) } }

    /// Whether a cluster has taken a backup or archived after a time.
    static func isActive(_ cluster: UUID, after time: Int64, _ repository: BackupRepository) async throws -> Bool {
        if try await repository.listing(of: cluster).backups.contains(where: { $0.endedMicroseconds > time }) {
            return true
        }
        return try await ArchiveIndex(repository, below: [cluster], since: time).histories.flatMap(\.logs).contains {
            $0.end > time
        }
    }

    /// Throws if the cluster is still archiving, as in a rehearsal. That can take one interval to tell.
    func requireLoss(_ repository: BackupRepository, _ context: BackupContext) async throws {
        guard request.isSuccessor, try newest.clusterID != context.current().clusterID else { return }
        for history in try await ArchiveIndex(repository, below: [newest.clusterID], since: context.now).histories {
            guard let end = history.logs.map(\.end).max(),
                case let wait = end + history.maximumLagMicroseconds - context.now, wait > 0
            else { continue }
            try await context.host.time.sleep(for: min(.microseconds(wait), .seconds(120)))
            guard
                try await ArchiveIndex(repository, below: [history.cluster, history.id], since: end).histories.flatMap(
                    \.logs
                ).contains(where: { $0.end > end })
            else { continue }
            throw BackupError.invalid(
                "The cluster \(newest.clusterName) (\(newest.clusterID)) is still archiving. "
                    + "Stop all its nodes, or leave out successor = true."
            )
        }
    }

    /// Returns warnings about the schedules that do not continue.
    func apply(to metadata: inout ClusterMetadata, _ context: BackupContext) throws -> [String] {
        let isForeign: Bool =
            newest.clusterID != metadata.clusterID && !metadata.predecessors.contains(newest.clusterID)
        // The backups since the succession lack what is restored now.
        for var schedule in try metadata.schedules()
        where metadata.predecessors.contains(newest.clusterID) && request.target == nil
            && (schedule.scope.contains(request.scope) || request.scope.contains(schedule.scope))
        {
            schedule.nextMicroseconds = context.now
            metadata.store(schedule)
        }
        guard request.isSuccessor else {
            guard isForeign, request.scope == .cluster, !schedules.isEmpty || newest.schedule != nil else { return [] }
            return [
                "The backup schedules were not restored; that takes successor = true. Create a schedule for this cluster."
            ]
        }
        if isForeign {
            metadata.predecessors += (newest.predecessors + [newest.clusterID]).filter {
                $0 != metadata.clusterID && !metadata.predecessors.contains($0)
            }
            metadata.backupRecords["succeeded"] = Array("\(context.now)".utf8)
        }
        var warnings: [String] =
            schedules.isEmpty ? ["The backup has no schedule of the \(request.scope). Create one."] : []
        warnings += schedules.filter { $0.destination != request.destination }.map {
            "\($0.destination) may have later writes to the \($0.scope). Check SHOW BACKUPS there, and restore them "
                + "AS OF 'latest' with the option backup of the lost cluster."
        }
        for var schedule in schedules where try metadata.schedule(schedule.name)?.archiveID != schedule.archiveID {
            do {
                guard try metadata.schedule(schedule.name) == nil else {
                    throw BackupError.invalid("Another schedule has its name.")
                }
                try schedule.validate()
                try context.destinations.require(schedule.destination)
                (schedule.nextMicroseconds, schedule.hasMarker, schedule.lastFailure) = (context.now, false, nil)
                metadata.store(schedule)
                if let retention = schedule.retentionMicroseconds {
                    warnings.append(
                        "The backup schedule \(schedule.name) continues as it was at the last backup, and removes the lost cluster's "
                            + "backups at \(ArchiveLog.text(context.now &+ retention)). If it was altered or dropped later, do that again."
                    )
                }
            } catch { warnings.append("The backup schedule \(schedule.name) was not restored. \(error)") }
        }
        return warnings
    }
}

extension ClusterMetadata {
    /// When this cluster last succeeded another.
    var successionTime: Int64 { backupRecords["succeeded"].flatMap { Int64(String(decoding: $0, as: UTF8.self)) } ?? 0 }
}

extension BackupRequest {
    /// Whether the backups that this cluster has taken during its recovery cannot be what a restore asks for.
    func isForLostCluster(among backups: [BackupManifest], _ metadata: ClusterMetadata) -> Bool {
        guard backups.contains(where: { $0.clusterID != metadata.clusterID && $0.holds(scope) }) else { return false }
        if isSuccessor { return true }
        let own: [BackupManifest] = backups.filter { $0.clusterID == metadata.clusterID }
        // In a shared destination, a time before the first backup must not restore another cluster's rows.
        if own.contains(where: { $0.holds(scope) }) { return false }
        if let time = asOfMicroseconds { return own.allSatisfy { $0.capturedMicroseconds > time } }
        return backups.contains { metadata.predecessors.contains($0.clusterID) && $0.holds(scope) }
            && !BackupCatalog(of: metadata, scope: scope).contents.contains(scope)
    }
}
