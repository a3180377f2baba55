import Backup
import CQL
package import DataModel
import Primitives
import Query

/// Jobs, backups or schedules, with the same columns in CQL and in JSON.
package struct BackupRows: Sendable {
    private let columns: KeyValuePairs<String, CQLType>
    private var rows: [[String: VirtualTableValue?]] = []
    var warnings: [String] = []

    init(_ jobs: [(BackupJob, BackupProgress)]) {
        columns = [
            "id": .uuid, "kind": .text, "scope": .text, "destination": .text, "state": .text, "started": .timestamp,
            "ended": .timestamp, "backup": .uuid, "transferred_bytes": .bigint, "total_bytes": .bigint,
            "message": .text,
        ]
        for (job, progress) in jobs {
            let request: BackupRequest = job.request
            let hasScope: Bool = request.kind == .backup || request.kind == .restore || request.schedule != nil
            let scope: String = request.scope.description + (request.target.map { " as \($0)" } ?? "")
            let notes: [String] =
                [job.outcome.failure?.description ?? progress.note] + job.outcome.plan.map(\.detail)
                + job.outcome.warnings
            rows.append([
                "id": .uuid(job.id), "kind": .text(request.kind.rawValue), "scope": hasScope ? .text(scope) : nil,
                "destination": .text(request.destination.description), "state": .text(job.state.rawValue),
                "started": Self.time(job.createdMicroseconds), "ended": Self.time(job.endedMicroseconds),
                "backup": job.outcome.backup.map(VirtualTableValue.uuid),
                "transferred_bytes": .bigint(progress.doneByteCount),
                "total_bytes": .bigint(job.hasEnded ? job.outcome.byteCount : progress.totalByteCount),
                "message": .text(notes.joined(separator: " ")),
            ])
        }
    }

    /// The plan of a dry run.
    init(_ outcome: BackupJob.Outcome) {
        columns = ["subject": .text, "detail": .text]
        rows = outcome.plan.map { ["subject": .text($0.subject), "detail": .text($0.detail)] }
        rows.append(["subject": .text("result"), "detail": .text(outcome.message)])
    }

    init(_ listing: BackupListing) {
        columns = [
            "id": .uuid, "kind": .text, "cluster": .text, "scope": .text, "schedule": .text, "started": .timestamp,
            "ended": .timestamp, "transferred_bytes": .bigint, "total_bytes": .bigint, "message": .text,
        ]
        let hasSeveralClusters: Bool = Set(listing.backups.map(\.clusterID)).count > 1
        for backup in listing.backups {
            let origin: [String] = hasSeveralClusters ? ["Taken by cluster \(backup.clusterID)."] : []
            rows.append([
                "id": .uuid(backup.id), "kind": .text("backup"), "cluster": .text(backup.clusterName),
                "scope": .text(backup.scope.description), "schedule": backup.schedule.map(VirtualTableValue.text),
                "started": Self.time(backup.startedMicroseconds), "ended": Self.time(backup.endedMicroseconds),
                "transferred_bytes": .bigint(backup.sentByteCount), "total_bytes": .bigint(backup.byteCount),
                "message": .text((origin + backup.warnings).joined(separator: " ")),
            ])
        }
        for span in listing.spans {
            let cluster: String? = listing.backups.first { $0.clusterID == span.clusterID }?.clusterName
            rows.append([
                "kind": .text(span.gap == nil ? "restorable" : "gap"), "cluster": cluster.map(VirtualTableValue.text),
                "scope": .text(span.scope.description), "schedule": .text(span.schedule),
                "started": Self.time(span.fromMicroseconds), "ended": Self.time(span.toMicroseconds),
                "message": .text(span.gap ?? ""),
            ])
        }
        for reason in listing.locked { rows.append(["kind": .text("locked"), "message": .text(reason)]) }
        for (_, reason) in listing.unreadable { rows.append(["kind": .text("corrupt"), "message": .text(reason)]) }
    }

    init(_ schedules: [BackupSchedule]) {
        columns = [
            "name": .text, "scope": .text, "destination": .text, "every": .text, "retention": .text,
            "continuous": .boolean, "archive_interval": .text, "bytes_per_second": .bigint, "last_success": .timestamp,
            "next_backup": .timestamp, "last_failure": .text, "time_of_day": .text, "verify": .boolean,
        ]
        for schedule in schedules {
            rows.append([
                "name": .text(schedule.name), "scope": .text(schedule.scope.description),
                "destination": .text(schedule.destination.description),
                "every": Self.duration(schedule.intervalMicroseconds),
                "retention": schedule.retentionMicroseconds.map(Self.duration),
                "continuous": .boolean(schedule.isContinuous),
                "archive_interval": schedule.isContinuous ? Self.duration(schedule.archiveIntervalMicroseconds) : nil,
                "bytes_per_second": schedule.bytesPerSecond > 0 ? .bigint(schedule.bytesPerSecond) : nil,
                "last_success": Self.time(schedule.lastSuccessMicroseconds),
                "next_backup": Self.time(schedule.nextMicroseconds),
                "last_failure": schedule.lastFailure.map(VirtualTableValue.text),
                "time_of_day": schedule.minuteOfDay.map {
                    .text("\($0 / 600)\($0 / 60 % 10):\($0 % 60 / 10)\($0 % 10)")
                },
                "verify": .boolean(schedule.verifies),
            ])
        }
    }

    var result: QueryResult {
        let specifications: [ColumnSpecification] = columns.map {
            ColumnSpecification(keyspace: "system", table: "backups", name: $0.key, type: $0.value)
        }
        let values: [[[UInt8]?]] = rows.map { row in columns.map { row[$0.key]??.bytes } }
        return QueryResult(.rows(QueryRows(columns: specifications, rows: values)), warnings: warnings)
    }

    /// An array with an object for each row.
    package var json: JSONValue {
        .array(
            rows.map { row in
                .object(columns.map { JSONValue.Member(name: $0.key, value: Self.json(row[$0.key] ?? nil)) })
            })
    }

    private static func json(_ value: VirtualTableValue?) -> JSONValue {
        switch value {
        case .text(let text)?: .string(text)
        case .uuid(let id)?: .string(id.description)
        case .bigint(let number)?: .integer(number)
        case .boolean(let flag)?: .boolean(flag)
        case .timestamp(let milliseconds)?: .string(TimestampText.text(milliseconds))
        default: .null
        }
    }

    private static func time(_ microseconds: Int64?) -> VirtualTableValue? {
        microseconds.map { .timestamp($0 / 1_000) }
    }

    /// Formats a duration in the largest unit that represents it exactly.
    private static func duration(_ microseconds: Int64) -> VirtualTableValue {
        for unit in ["d", "h", "m", "s", "ms"] {
            guard let size = SettingText.duration("1" + unit), microseconds.isMultiple(of: size / 1_000) else {
                continue
            }
            return .text("\(microseconds / (size / 1_000))\(unit)")
        }
        return .text("\(microseconds)us")
    }
}
