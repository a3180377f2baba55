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
        let allowed: [(url: BackupURL, options: [String: String])] = try NodeConfiguration.backupDestinations(
            configuration[.backupDestinations])
        let service: BackupService = BackupService(
            BackupContext(
                metadata: membership.metadata, engine: streams.engine, coordination: data.coordination,
                consensus: data.consensus,
                watermarks: repair.watermarks, streams: streams.receiver,
                destinations: BackupDestinations(
                    allowed: allowed.map(\.url), s3Settings: s3,
                    options: Dictionary(allowed.map { ($0.url, $0.options) }) { $1 }, host: host,
                    clusterID: membership.metadata.current?.clusterID),
                staging: staging, features: configuration.restorableFeatures, log: logs.logger("backup"),
                annotated: logs.addresses.annotated),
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
    static func backupDestinations(_ text: String) throws(ConfigurationError) -> [(
        url: BackupURL, options: [String: String]
    )] {
        try text.split(separator: ",").map { (entry) throws(ConfigurationError) in
            do throws(BackupError) {
                let url: BackupURL = try BackupURL(trimmed(entry.prefix { $0 != "?" }))
                return (url, try destinationOptions(trimmed(entry.drop { $0 != "?" }.dropFirst()), of: url))
            } catch { throw .permanent("The setting backup_destinations is invalid. \(error)") }
        }
    }

    /// Keys are not among them, because the setting is shown in virtual tables.
    private static func destinationOptions(_ query: String, of url: BackupURL) throws(BackupError) -> [String: String] {
        let names: [String] = Settings.s3.map { String($0.name.dropFirst("backup_s3_".count)) }.filter {
            !BackupDestinations.keySettings.contains($0)
        }
        var (options, trial): ([String: String], NodeConfiguration) = ([:], NodeConfiguration())
        for pair in query.split(separator: "&") {
            let (name, value): (String, String) = (
                String(pair.prefix { $0 != "=" }), String(pair.drop { $0 != "=" }.dropFirst())
            )
            guard url.description.hasPrefix("s3:"), names.contains(name) else {
                throw .invalid("Only S3 destinations have options: \(names.joined(separator: ", ")).")
            }
            do { try trial.set("backup_s3_" + name, value) } catch { throw .invalid("\(error)") }
            options[name] = value
        }
        return options
    }
}
