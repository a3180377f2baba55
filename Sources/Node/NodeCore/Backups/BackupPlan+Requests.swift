import Backup
import CQL
import DataModel
import Primitives
import Query

/// Converts the values of a statement into requests for `BackupService`.
extension BackupPlan {
    func request() throws -> BackupRequest {
        var request: BackupRequest
        switch statement.action {
        case .backup(let scope, let url):
            request = BackupRequest(.backup, try BackupURL(url), scope: BackupScope(scope))
            request.isIncremental = try flag(.incremental) ?? true
        case .restore(let source, let url, let target, let time):
            request = BackupRequest(.restore, try BackupURL(url), scope: BackupScope(source))
            request.target = target.map { BackupScope($0) }
            request.asOfMicroseconds = try time.map(Self.microseconds(at:))
            request.backup = try value(.backup, "an ID that SHOW BACKUPS lists") { UUID(text: $0) }
            request.overwrites = try flag(.overwrite) ?? false
            request.replication = try replication()
        case .verify(let id, let url):
            request = BackupRequest(.verify, try BackupURL(url))
            request.backup = try id.map(Self.id)
        case .drop(let id, let url):
            request = BackupRequest(.expire, try BackupURL(url))
            request.backup = try Self.id(id)
        default: throw BackupError.invalid("The statement does not start a job.")
        }
        request.bytesPerSecond = try bytesPerSecond()
        return request
    }

    func schedule(_ name: String, _ scope: BackupStatement.Scope, _ url: String) throws -> BackupSchedule {
        guard let every = try microseconds(.every) else {
            throw BackupError.invalid("A schedule requires the option every, with a duration such as '24h'.")
        }
        var schedule: BackupSchedule = BackupSchedule(
            name: name, scope: BackupScope(scope), destination: try BackupURL(url), intervalMicroseconds: every)
        schedule.retentionMicroseconds = try microseconds(.retention)
        schedule.bytesPerSecond = try bytesPerSecond()
        schedule.isContinuous = try flag(.continuous) ?? false
        if let interval = try microseconds(.archiveInterval) {
            guard schedule.isContinuous else {
                throw BackupError.invalid("The option archive_interval requires continuous = true.")
            }
            schedule.archiveIntervalMicroseconds = interval
        }
        return schedule
    }

    static func id(_ text: String) throws -> UUID {
        if let id = UUID(text: text) { return id }
        throw BackupError.invalid("The ID must be a UUID, as SHOW BACKUPS and SHOW BACKUP JOBS list them.")
    }

    private static func microseconds(at time: String) throws -> Int64 {
        guard let milliseconds = try? TimestampText.milliseconds(time), (0...Int64.max / 1_000).contains(milliseconds)
        else { throw BackupError.invalid("AS OF requires a timestamp such as '2026-12-01 10:15:00Z'.") }
        return milliseconds * 1_000
    }

    private func microseconds(_ option: BackupStatement.Option) throws -> Int64? {
        try value(option, "a duration such as '10s', '24h' or '7d'", SettingText.duration).map { $0 / 1_000 }
    }

    private func bytesPerSecond() throws -> Int {
        Int(try value(.throttle, "a rate such as '50MiB/s'", SettingText.rate) ?? 0)
    }

    private func replication() throws -> [String: String]? {
        let name: String = BackupStatement.Option.replication.rawValue
        guard let option = statement.options.first(where: { $0.name == name }) else { return nil }
        guard let entries = option.entries, entries.allSatisfy({ $0.key == "class" || Int($0.value) != nil }) else {
            throw BackupError.invalid("The option replication must be a map with a class and replication factors.")
        }
        return entries.reduce(into: [String: String]()) { $0[$1.key] = $1.value }
    }
}

extension BackupScope {
    fileprivate init(_ written: BackupStatement.Scope) {
        switch written {
        case .cluster: self = .cluster
        case .keyspace(let name): self = .keyspace(name)
        case .table(let table): self = .table(keyspace: table.keyspace ?? "", name: table.name)
        }
    }

    /// The scope as a statement expresses it.
    var written: BackupStatement.Scope {
        switch self {
        case .cluster: .cluster
        case .keyspace(let name): .keyspace(name)
        case .table(let keyspace, let name): .table(QualifiedName(keyspace: keyspace, name: name))
        }
    }
}
