package import AdminProtocol
package import DataModel
import Primitives

/// A schedule by which the cluster takes and expires backups automatically.
package struct BackupSchedule {
    package let name: String
    package let scope: BackupScope
    package let destination: BackupURL
    package var intervalMicroseconds: Int64
    /// When a period begins, in UTC; nil for the time of the schedule's creation.
    package var minuteOfDay: Int?
    package var verifies: Bool = false
    /// Nil keeps its backups forever.
    package var retentionMicroseconds: Int64?
    package var bytesPerSecond: Int = 0
    /// Whether writes are archived between its backups.
    package var isContinuous: Bool = false
    package var archiveIntervalMicroseconds: Int64 = 10_000_000
    package internal(set) var createdMicroseconds: Int64 = 0
    package internal(set) var nextMicroseconds: Int64 = 0
    /// When its last successful backup was started.
    package internal(set) var lastSuccessMicroseconds: Int64?
    /// Why its last job failed; nil if it did not.
    package internal(set) var lastFailure: String?
    /// The last backup that failed its verification.
    var corruptBackup: UUID?
    /// Whether its destination has the cluster's `BackupLayout.marker`.
    var hasMarker: Bool = false

    /// The delay before a failed backup is retried.
    static let retryMicroseconds: Int64 = 300_000_000
    private static let dayMicroseconds: Int64 = 86_400_000_000
    /// From a second to a century.
    private static let validMicroseconds: ClosedRange<Int64> = 1_000_000...36_525 * 86_400_000_000

    package init(name: String, scope: BackupScope, destination: BackupURL, intervalMicroseconds: Int64) {
        self.name = name
        self.scope = scope
        self.destination = destination
        self.intervalMicroseconds = intervalMicroseconds
    }

    func validate() throws(BackupError) {
        guard (1...48).contains(name.count),
            name.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") })
        else { throw .invalid("The name of a schedule consists of 1 to 48 letters, digits and underscores.") }
        let given: [Int64?] = [intervalMicroseconds, retentionMicroseconds, archiveIntervalMicroseconds]
        guard given.compactMap(\.self).allSatisfy(BackupSchedule.validMicroseconds.contains) else {
            throw .invalid("The options every, retention and archive_interval must be between a second and 100 years.")
        }
        let day: Int64 = BackupSchedule.dayMicroseconds
        guard minuteOfDay == nil || day.isMultiple(of: intervalMicroseconds) || intervalMicroseconds.isMultiple(of: day)
        else {
            throw .invalid("With time_of_day, the option every must be whole days, or divide a day evenly.")
        }
    }

    /// A time that is more than two periods ahead was set by a wrong clock.
    func isDue(at now: Int64) -> Bool { now >= nextMicroseconds || nextMicroseconds - now > 2 * intervalMicroseconds }

    /// Advances to the next multiple of the period since creation, so that the time of day does not drift.
    mutating func advance(past now: Int64) {
        let midnight: Int64 = createdMicroseconds - createdMicroseconds % BackupSchedule.dayMicroseconds
        let elapsed: Int64 =
            minuteOfDay.map { now - midnight - Int64($0) * 60_000_000 } ?? max(0, now - createdMicroseconds)
        nextMicroseconds =
            now + intervalMicroseconds - (elapsed % intervalMicroseconds + intervalMicroseconds) % intervalMicroseconds
    }

    func request(_ kind: BackupRequest.Kind) -> BackupRequest {
        var request: BackupRequest = BackupRequest(kind, destination, scope: scope)
        request.schedule = name
        request.scheduleCreatedMicroseconds = createdMicroseconds
        request.bytesPerSecond = bytesPerSecond
        return request
    }

    /// Whether a job belongs to this schedule, and not to an earlier one with the same name.
    func owns(_ request: BackupRequest) -> Bool {
        request.schedule == name && request.scope == scope && request.destination == destination
            && request.scheduleCreatedMicroseconds ?? createdMicroseconds == createdMicroseconds
    }

    func owns(_ backup: BackupManifest) -> Bool {
        backup.belongs(to: name, scope, created: createdMicroseconds)
    }

    /// Returns this schedule's backups that are past their retention. It excludes the newest backup, the backups of a
    /// dropped schedule with the same name and, with continuous archiving, the base backup for the oldest retained
    /// time.
    func expired(among backups: [BackupManifest], now: Int64) -> [BackupManifest] {
        guard let retentionMicroseconds else { return [] }
        let ownBackups: [BackupManifest] = backups.filter(owns).sorted(by: BackupManifest.precedes)
        // The older backups may be the only complete ones.
        if ownBackups.last?.unstreamedWarnings.isEmpty == false { return [] }
        let old: [BackupManifest] = ownBackups.filter { $0.endedMicroseconds < now - retentionMicroseconds }
        return old.dropLast(isContinuous ? 1 : 0).filter { $0.id != ownBackups.last?.id }
    }
}

extension BackupSchedule: Report {
    package var json: JSONValue {
        .record([
            "name": .string(name), "scope": scope.json, "destination": .string(destination.description),
            "every_microseconds": .time(intervalMicroseconds), "retention_microseconds": .time(retentionMicroseconds),
            "bytes_per_second": .integer(bytesPerSecond), "is_continuous": .boolean(isContinuous),
            "archive_interval_microseconds": .time(archiveIntervalMicroseconds),
            "created_microseconds": .time(createdMicroseconds), "next_microseconds": .time(nextMicroseconds),
            "last_success_microseconds": .time(lastSuccessMicroseconds), "last_failure": .optional(lastFailure),
            "minute_of_day": .optional(minuteOfDay), "verifies": .boolean(verifies),
            "corrupt_backup": .id(corruptBackup), "has_marker": .boolean(hasMarker),
        ])
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        name = try record.text("name")
        scope = try record.report("scope")
        destination = try record.url("destination")
        intervalMicroseconds = try record.time("every_microseconds")
        retentionMicroseconds = try record.optionalTime("retention_microseconds")
        bytesPerSecond = try record.integer("bytes_per_second")
        isContinuous = try record.boolean("is_continuous")
        archiveIntervalMicroseconds = try record.time("archive_interval_microseconds")
        createdMicroseconds = try record.time("created_microseconds")
        nextMicroseconds = try record.time("next_microseconds")
        lastSuccessMicroseconds = try record.optionalTime("last_success_microseconds")
        lastFailure = try record.optionalText("last_failure")
        minuteOfDay = try record.optionalInteger("minute_of_day").map { min(max(0, $0), 1_439) }
        corruptBackup = try record.optionalID("corrupt_backup")
        (verifies, hasMarker) = (json["verifies"].isTrue, json["has_marker"].isTrue)
    }
}
