import Backup
import Cluster
import NodeRuntime
import Storage

extension NodeStart {
    /// Starts archiving, which must happen before the node accepts writes.
    func openBackups(
        _ membership: ClusterMembership, _ data: DataServices, _ streams: NodeStreams, _ repair: NodeRepair,
        _ staging: RestoreStaging
    ) async throws -> BackupService {
        let prefix: String = "backup_s3_"
        var s3: [String: String] = [:]
        for setting in Settings.s3 where !configuration.text(of: setting).isEmpty {
            s3[String(setting.name.dropFirst(prefix.count))] = configuration.text(of: setting)
        }
        let allowed: [BackupURL] = try NodeConfiguration.backupDestinations(configuration[.backupDestinations])
        let service: BackupService = BackupService(
            BackupContext(
                metadata: membership.metadata, engine: streams.engine, coordination: data.coordination,
                watermarks: repair.watermarks, streams: streams.receiver,
                destinations: BackupDestinations(
                    allowed: allowed, s3Settings: s3, host: host, clusterID: membership.metadata.current?.clusterID),
                staging: staging, features: configuration.restorableFeatures, log: logs.logger("backup")),
            directory: repair.directory)
        try await service.archiver.start()
        shutdownSequence.add(.archive) { await service.archiver.stop() }
        return service
    }

    /// Starts taking part in backup jobs, until the node stops.
    func startJobs(of service: BackupService) -> BackupService {
        service.start()
        shutdownSequence.add(.backups) { await service.stop() }
        return service
    }
}

extension NodeConfiguration {
    static func backupDestinations(_ text: String) throws(ConfigurationError) -> [BackupURL] {
        try text.split(separator: ",").map { (entry) throws(ConfigurationError) in
            do throws(BackupError) {
                return try BackupURL(trimmed(entry))
            } catch { throw .permanent("The setting backup_destinations is invalid. \(error)") }
        }
    }
}
