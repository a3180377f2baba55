import Cluster
import Environment
import Primitives

/// Finds the archive objects of a cluster that are older than the oldest backup of their schedule.
struct ArchiveExpiry {
    private let objects: [StoredObject]
    private let index: ArchiveIndex

    init(_ repository: BackupRepository, cluster: UUID) async throws {
        objects =
            try await repository.list("\(ArchiveKeys.logs)\(cluster)/")
            + repository.list("\(ArchiveKeys.data)\(cluster)/")
        index = try await ArchiveIndex(repository, below: [cluster])
    }

    /// - Parameter schedules: read after this value was made, or a new schedule would count as dropped.
    func unused(by backups: [BackupManifest], _ schedules: [BackupSchedule]) -> [StoredObject] {
        let running: Set<UUID> = Set(schedules.map(\.archiveID))
        var horizons: [UUID: Int64] = [:]
        var ends: [ArchiveKeys: Int64] = [:]
        // A later release may be able to read these.
        let unknown: [ArchiveKeys] = index.unreadable.compactMap { ArchiveKeys($0.key) }
        for keys in unknown { (horizons[keys.archive], ends[keys]) = (.min, .max) }
        for history in index.histories {
            horizons[history.id] = history.horizon(among: backups).map { $0 - ArchiveLog.leadMicroseconds }
            // A node may extend its log with the next upload, and does not store its definitions again.
            for log in history.logs { ends[log.keys] = log.end + history.patienceMicroseconds }
        }
        return objects.filter { object in
            guard let keys = ArchiveKeys(object.key) else { return false }
            let isRunning: Bool = running.contains(keys.archive)
            guard let horizon = horizons[keys.archive] else { return !isRunning }
            return ArchiveKeys.span(ofSegment: object.key)?.upperBound ?? ends[keys] ?? keys.start < horizon
        }
    }
}
