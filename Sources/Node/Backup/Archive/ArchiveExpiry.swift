import Environment
import Primitives

/// Finds the archive objects of a cluster that are older than the oldest backup of their schedule.
struct ArchiveExpiry {
    private let objects: [StoredObject]
    private let index: ArchiveIndex
    private let url: BackupURL

    init(_ repository: BackupRepository, cluster: UUID) async throws {
        url = repository.url
        objects =
            try await repository.list("\(ArchiveKeys.logs)\(cluster)/")
            + repository.list("\(ArchiveKeys.data)\(cluster)/")
        index = try await ArchiveIndex(repository, below: [cluster])
    }

    /// - Parameter schedules: must be read after this value was created, or a new schedule would count as dropped.
    func unused(by backups: [BackupManifest], _ schedules: [BackupSchedule]) -> [StoredObject] {
        var needed: Set<UUID> = Set(schedules.map(\.archiveID))
        // A log that is missing from the listing may still exist, in a directory that is unmounted.
        for backup in backups {
            guard let name = backup.schedule, let created = backup.scheduleCreatedMicroseconds else { continue }
            needed.insert(BackupSchedule.archiveID(name, created: created, backup.scope, url))
        }
        // A backup written by release 1.10 does not identify its archive, so it may need any whose logs are not listed.
        if backups.contains(where: { $0.schedule != nil && $0.scheduleCreatedMicroseconds == nil }) {
            let all: Set<UUID> = Set(objects.compactMap { ArchiveKeys($0.key)?.archive })
            needed.formUnion(all.subtracting(index.histories.map(\.id)))
        }
        var horizons: [UUID: Int64] = [:]
        var ends: [ArchiveKeys: Int64] = [:]
        // A later release may be able to read these.
        let unknown: [ArchiveKeys] = index.unreadable.compactMap { ArchiveKeys($0.key) }
        for keys in unknown { (horizons[keys.archive], ends[keys]) = (.min, .max) }
        for history in index.histories {
            horizons[history.id] = history.horizon(among: backups).map { $0 - ArchiveLog.leadMicroseconds }
            // A node may extend its log with the next upload, and does not store its definitions again.
            for log in history.logs { ends[log.keys] = log.end + history.maximumLagMicroseconds }
        }
        return objects.filter { object in
            guard let keys = ArchiveKeys(object.key) else { return false }
            guard let horizon = horizons[keys.archive] else { return !needed.contains(keys.archive) }
            return ArchiveKeys.span(ofSegment: object.key)?.upperBound ?? ends[keys] ?? keys.start < horizon
        }
    }
}
