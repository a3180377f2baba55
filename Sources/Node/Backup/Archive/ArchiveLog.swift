import AdminProtocol
import Archiving
import DataModel
import Primitives

/// Records that the destination has everything that one node applied in a time span. The node rewrites it after each
/// upload, and also while idle. Times are microseconds since the Unix epoch.
struct ArchiveLog {
    /// What preceded a log.
    enum Origin: String {
        /// Another log, which ends where this one starts.
        case continued
        /// The schedule was created.
        case scheduled
        /// The node was not a member yet.
        case joined
        case restarted
        case overflow
        case clock
    }

    /// The metadata that the node applied from a given time.
    struct Version {
        var microseconds: Int64
        let epoch: Int
        /// The digests of a `BackupCatalog` and of an `ArchivePlacement`.
        let catalog: UUID
        let placement: UUID
    }

    let keys: ArchiveKeys
    let schedule: String
    /// Distinguishes the schedule from others with the same name. Absent in data written by release 1.10.
    let scheduleCreatedMicroseconds: Int64?
    let scope: BackupScope
    let intervalMicroseconds: Int64
    let address: String
    let origin: Origin
    var end: Int64
    /// The log's segments are contiguous from its start up to this time.
    var segmentsEnd: Int64
    var versions: [Version] = []
    var events: [ArchiveEvent] = []

    /// How far apart in time the acknowledging replicas may apply a write: the longest default write timeout.
    static let writeSpreadMicroseconds: Int64 = 5_000_000
    /// How much of the archive before its base backup a restore may read.
    static let leadMicroseconds: Int64 = 2 * BackupPlan.truncationMicroseconds

    private static let longestMicroseconds: Int64 = 86_400_000_000
    private static let maximumEntryCount: Int = 128

    var isFull: Bool {
        end - keys.start >= ArchiveLog.longestMicroseconds
            || versions.count + events.count >= ArchiveLog.maximumEntryCount
    }

    /// Formats a time as AS OF accepts it, rounded down.
    static func text(_ microseconds: Int64) -> String { TimestampText.text(microseconds / 1_000, separator: " ") }
}

extension ArchiveLog.Version: Report {
    var json: JSONValue {
        .record([
            "microseconds": .time(microseconds), "epoch": .integer(epoch), "catalog": .id(catalog),
            "placement": .id(placement),
        ])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        microseconds = try record.time("microseconds")
        epoch = try record.integer("epoch")
        catalog = try record.id("catalog")
        placement = try record.id("placement")
    }
}

extension ArchiveLog: Report {
    var json: JSONValue {
        .record([
            "key": .string(keys.log), "schedule": .string(schedule), "scope": scope.json,
            "interval_microseconds": .time(intervalMicroseconds), "address": .string(address),
            "origin": .string(origin.rawValue), "end": .time(end), "segments_end": .time(segmentsEnd),
            "versions": .reports(versions), "events": .reports(events),
            "schedule_created_microseconds": .time(scheduleCreatedMicroseconds),
        ])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        keys = try record.archiveKeys("key")
        schedule = try record.text("schedule")
        scheduleCreatedMicroseconds = try record.optionalTime("schedule_created_microseconds")
        scope = try record.report("scope")
        intervalMicroseconds = try record.time("interval_microseconds")
        address = try record.text("address")
        origin = try record.choice("origin")
        end = try record.time("end")
        segmentsEnd = try record.time("segments_end")
        versions = try record.reports("versions", of: Version.self)
        events = try record.reports("events", of: ArchiveEvent.self)
    }
}
