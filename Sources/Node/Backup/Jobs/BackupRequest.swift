package import AdminProtocol
package import DataModel
package import Primitives

/// The parameters of a job.
package struct BackupRequest {
    package enum Kind: String, Sendable {
        case backup, restore, verify
        /// Removes the backup `backup`, or those of `schedule` that are past their retention, and all unused objects.
        case expire
    }

    package var kind: Kind
    package var destination: BackupURL
    package var scope: BackupScope
    /// The backup to restore, verify or remove; nil for the newest.
    package var backup: UUID?
    /// The schedule that started the job.
    package var schedule: String?
    /// Distinguishes the schedule from others with the same name. Absent in data written by release 1.10.
    var scheduleCreatedMicroseconds: Int64?
    /// The limit for each node; 0 for none.
    package var bytesPerSecond: Int = 0
    /// Whether a backup reuses the objects that the destination already has.
    package var isIncremental: Bool = true
    /// The name to restore under; nil for the original one.
    package var target: BackupScope?
    package var asOfMicroseconds: Int64?
    /// Whether a restore may replace existing objects.
    package var overwrites: Bool = false
    /// Whether the role that asked for a restore may create and replace functions in its target keyspace.
    package var mayChangeFunctions: Bool = true
    /// The replication of keyspaces that a restore creates; nil for the original one.
    package var replication: [String: String]?

    /// Whether a restore goes up to the newest time that it can.
    package var isLatest: Bool = false
    package var isDryRun: Bool = false
    package var salvages: Bool = false
    /// Whether this cluster takes over the schedules and backups of the restored one.
    package var isSuccessor: Bool = false
    /// New names of datacenters; an empty one leaves its datacenter out.
    package var datacenters: [String: String] = [:]
    /// What else the role that asked for a restore may do in its target.
    package var mayRemoveMasks: Bool = true
    package var mayGrant: Bool = true

    /// Whether a node of release 1.20 would ignore some of its options.
    var needsRecoveryFormats: Bool { isLatest || isDryRun || salvages || isSuccessor || !datacenters.isEmpty }

    package init(_ kind: Kind, _ destination: BackupURL, scope: BackupScope = .cluster) {
        self.kind = kind
        self.destination = destination
        self.scope = scope
    }

    /// Whether two jobs must not run concurrently. An expiry could remove objects that another job is about to use, and
    /// a backup that waits for another one can share its objects.
    func conflicts(with other: BackupRequest) -> Bool {
        destination == other.destination
            && (kind == .expire || other.kind == .expire || (kind == .backup && other.kind == .backup))
    }
}

extension BackupRequest: Report {
    package var json: JSONValue {
        .record([
            "kind": .string(kind.rawValue), "destination": .string(destination.description), "scope": scope.json,
            "backup": .id(backup), "schedule": .optional(schedule), "bytes_per_second": .integer(bytesPerSecond),
            "is_incremental": .boolean(isIncremental), "target": target?.json ?? .null,
            "as_of_microseconds": .time(asOfMicroseconds), "overwrites": .boolean(overwrites),
            "replication": .options(replication), "may_change_functions": .boolean(mayChangeFunctions),
            "schedule_created_microseconds": .time(scheduleCreatedMicroseconds),
            "is_latest": .boolean(isLatest), "is_dry_run": .boolean(isDryRun), "salvages": .boolean(salvages),
            "is_successor": .boolean(isSuccessor), "datacenters": .options(datacenters),
            "may_remove_masks": .boolean(mayRemoveMasks), "may_grant": .boolean(mayGrant),
        ])
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        kind = try record.choice("kind")
        destination = try record.url("destination")
        scope = try record.report("scope")
        backup = try record.optionalID("backup")
        schedule = try record.optionalText("schedule")
        scheduleCreatedMicroseconds = try record.optionalTime("schedule_created_microseconds")
        bytesPerSecond = try record.integer("bytes_per_second")
        isIncremental = try record.boolean("is_incremental")
        target = try record.optionalReport("target")
        asOfMicroseconds = try record.optionalTime("as_of_microseconds")
        overwrites = try record.boolean("overwrites")
        mayChangeFunctions = json["may_change_functions"] != .boolean(false)
        replication = record.options("replication")
        datacenters = record.options("datacenters") ?? [:]
        (isLatest, isDryRun) = (json["is_latest"].isTrue, json["is_dry_run"].isTrue)
        (salvages, isSuccessor) = (json["salvages"].isTrue, json["is_successor"].isTrue)
        (mayRemoveMasks, mayGrant) = (
            json["may_remove_masks"].isTrue || scope == .cluster && record["may_remove_masks"] == nil,
            json["may_grant"].isTrue
        )
    }
}
