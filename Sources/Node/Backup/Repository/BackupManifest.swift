package import AdminProtocol
import Cluster
package import DataModel
package import Primitives

/// A reference to an object in a repository, with its expected size and checksum.
struct BackupObject: Hashable {
    let key: String
    let byteCount: Int
    let crc32c: UInt32
}

/// Describes a backup. It is written last: a backup exists once it has a manifest.
package struct BackupManifest {
    /// The location of a node's `BackupPart`.
    struct Part {
        let node: NodeID
        let object: BackupObject
    }

    package let id: UUID
    package let clusterID: UUID
    package let clusterName: String
    package let scope: BackupScope
    package let schedule: String?
    /// Distinguishes the schedule from others with the same name. Absent in data written by release 1.10.
    var scheduleCreatedMicroseconds: Int64?
    /// The metadata epoch of its schema and placement.
    let epoch: UInt64
    /// The backup has every write that was acknowledged at QUORUM before this time.
    package let startedMicroseconds: Int64
    /// The backup has nothing that arrived after this time.
    package let capturedMicroseconds: Int64
    package let endedMicroseconds: Int64
    package let byteCount: Int
    /// The bytes that the destination did not have yet.
    package let sentByteCount: Int
    package let warnings: [String]
    /// The scopes of its keyspaces and tables.
    package let contents: [BackupScope]
    /// Identical copies of the `BackupCatalog`.
    let catalogs: [BackupObject]
    let coverage: [BackupCoverage]
    let parts: [Part]
    /// The lost clusters whose backups its cluster had taken over, oldest first.
    var predecessors: [UUID] = []
    /// The schedules within its scope.
    var schedules: [BackupSchedule] = []

    /// Orders the backups of a cluster and its predecessors. Epochs are in order even if a clock was wrong.
    static func precedes(_ left: BackupManifest, _ right: BackupManifest) -> Bool {
        (left.predecessors.count, left.epoch) < (right.predecessors.count, right.epoch)
    }

    var key: String { BackupLayout(cluster: clusterID).manifest(id) }

    /// The warnings that the backup may lack QUORUM writes. Only release 1.10 writes such backups, with this wording.
    var unstreamedWarnings: [String] { warnings.filter { $0.contains("changed owners without streaming") } }

    /// The warnings that a verification or a restore repeats.
    var lastingWarnings: [String] { unstreamedWarnings + warnings.filter { $0.hasPrefix(BackupTail.warningPrefix) } }

    /// Whether a scope can be restored from it.
    func holds(_ requested: BackupScope) -> Bool {
        scope.contains(requested) && (requested == .cluster || contents.contains(requested))
    }

    func coverage(of keyspace: String) throws(BackupError) -> BackupCoverage {
        guard let found = coverage.first(where: { $0.keyspace == keyspace }) else {
            throw .corrupt("The manifest \(key) lacks the keyspace \(keyspace).")
        }
        return found
    }
}

extension BackupObject: Report {
    var json: JSONValue {
        .record([
            "key": .string(key), "byte_count": .integer(byteCount), "crc32c": .integer(Int(crc32c)),
        ])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        key = try record.text("key")
        byteCount = try record.size("byte_count")
        crc32c = UInt32(clamping: try record.integer("crc32c"))
    }
}

extension BackupManifest.Part: Report {
    var json: JSONValue {
        .record([
            "node": .id(node.uuid), "object": object.json,
        ])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        node = NodeID(try record.id("node"))
        object = try record.report("object")
    }
}

extension BackupManifest: Report {
    package var json: JSONValue {
        .record([
            "id": .id(id), "cluster_id": .id(clusterID), "cluster_name": .string(clusterName), "scope": scope.json,
            "schedule": .optional(schedule), "epoch": .integer(Int(clamping: epoch)),
            "began_microseconds": .time(startedMicroseconds), "captured_microseconds": .time(capturedMicroseconds),
            "ended_microseconds": .time(endedMicroseconds), "byte_count": .integer(byteCount),
            "sent_byte_count": .integer(sentByteCount), "warnings": .texts(warnings), "contents": .reports(contents),
            "catalogs": .reports(catalogs), "coverage": .reports(coverage), "parts": .reports(parts),
            "schedule_created_microseconds": .time(scheduleCreatedMicroseconds),
            "predecessors": .texts(predecessors.map(\.description)), "schedules": .reports(schedules),
        ])
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        id = try record.id("id")
        clusterID = try record.id("cluster_id")
        clusterName = try record.text("cluster_name")
        scope = try record.report("scope")
        schedule = try record.optionalText("schedule")
        scheduleCreatedMicroseconds = try record.optionalTime("schedule_created_microseconds")
        epoch = UInt64(clamping: try record.integer("epoch"))
        startedMicroseconds = try record.time("began_microseconds")
        capturedMicroseconds = try record.time("captured_microseconds")
        endedMicroseconds = try record.time("ended_microseconds")
        byteCount = try record.integer("byte_count")
        sentByteCount = try record.integer("sent_byte_count")
        warnings = try record.texts("warnings")
        contents = try record.reports("contents", of: BackupScope.self)
        catalogs = try record.reports("catalogs", of: BackupObject.self)
        coverage = try record.reports("coverage", of: BackupCoverage.self)
        parts = try record.reports("parts", of: Part.self)
        predecessors = json["predecessors"].elements.compactMap { UUID(text: $0.plainText) }
        if record["schedules"] != nil { schedules = try record.reports("schedules", of: BackupSchedule.self) }
    }
}
