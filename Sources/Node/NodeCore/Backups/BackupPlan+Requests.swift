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
            request.isLatest = time?.lowercased() == "latest"
            if !request.isLatest { request.asOfMicroseconds = try time.map(Self.microseconds(at:)) }
            request.backup = try value(.backup, "an ID that SHOW BACKUPS lists") { UUID(text: $0) }
            request.overwrites = try flag(.overwrite) ?? false
            request.replication = try replication()
            request.datacenters = try datacenters()
            (request.isDryRun, request.salvages) = (try flag(.dryRun) ?? false, try flag(.salvage) ?? false)
            request.isSuccessor = try flag(.successor) ?? false
            if request.isSuccessor, target != nil {
                throw BackupError.invalid("A successor restores under the original names. Leave out AS or successor.")
            }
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
        try apply(to: &schedule)
        return schedule
    }

    /// Sets the options that the statement has.
    func apply(to schedule: inout BackupSchedule) throws {
        func text(_ option: BackupStatement.Option) throws -> String? {
            try value(option, "a text") { $0.lowercased() }
        }
        if statement.options.isEmpty { throw BackupError.invalid("Name the options to change after WITH.") }
        schedule.intervalMicroseconds = try microseconds(.every) ?? schedule.intervalMicroseconds
        if let given = try text(.retention) {
            schedule.retentionMicroseconds = given == "none" ? nil : try microseconds(.retention)
        }
        if let given = try text(.timeOfDay) {
            schedule.minuteOfDay =
                given == "none" ? nil : try value(.timeOfDay, "a time in UTC such as '02:30'", Self.minuteOfDay)
        }
        if try text(.throttle) != nil { schedule.bytesPerSecond = try bytesPerSecond() }
        schedule.isContinuous = try flag(.continuous) ?? schedule.isContinuous
        schedule.verifies = try flag(.verify) ?? schedule.verifies
        if let interval = try microseconds(.archiveInterval) {
            guard schedule.isContinuous else {
                throw BackupError.invalid("The option archive_interval requires continuous = true.")
            }
            schedule.archiveIntervalMicroseconds = interval
        }
    }

    private static func minuteOfDay(_ text: String) -> Int? {
        let parts: [UInt8?] = text.split(separator: ":", omittingEmptySubsequences: false).map { UInt8($0) }
        guard parts.count == 2, let hour = parts[0], let minute = parts[1], hour < 24, minute < 60 else { return nil }
        return Int(hour) * 60 + Int(minute)
    }

    private func datacenters() throws -> [String: String] {
        guard let option = statement.options.first(where: { $0.name == BackupStatement.Option.datacenters.rawValue })
        else { return [:] }
        guard let entries = option.entries else {
            throw BackupError.invalid("The option datacenters must be a map such as {'east': 'west'}.")
        }
        return entries.reduce(into: [:]) { $0[$1.key] = $1.value }
    }

    static func id(_ text: String) throws -> UUID {
        if let id = UUID(text: text) { return id }
        throw BackupError.invalid("The ID must be a UUID, as SHOW BACKUPS and SHOW BACKUP JOBS list them.")
    }

    private static func microseconds(at time: String) throws -> Int64 {
        guard let milliseconds = try? TimestampText.milliseconds(time), (0...Int64.max / 1_000).contains(milliseconds)
        else { throw BackupError.invalid("AS OF requires a timestamp such as '2026-12-01 10:15:00Z', or 'latest'.") }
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
