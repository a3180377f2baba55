package import Administration
package import Cluster
package import DataModel
package import Primitives

/// A cluster-wide job, as the metadata log keeps it. A backup has the ID of its job.
package struct BackupJob {
    package enum State: String, Sendable {
        case queued, running, succeeded, failed, cancelled
    }

    /// What came of a job.
    package struct Outcome {
        package var message: String = ""
        /// The backup that it made or read.
        package var backup: UUID?
        package var byteCount: Int = 0
        package var transferredByteCount: Int = 0
        package var warnings: [String] = []
        /// Set if the job failed.
        package var failure: BackupError?
    }

    package let id: UUID
    package let request: BackupRequest
    package let createdMicroseconds: Int64
    /// The node that drives it.
    package var driver: NodeID
    /// Counts the times that a node has begun to drive it. Only the driver of the last term may change it.
    var term: Int = 0
    /// The epoch in which it was submitted or, later, ended.
    var epoch: UInt64 = 0
    package var state: State = .queued
    /// What the next driver needs in order to go on.
    var checkpoint: JSONValue = .null
    /// Whether it is too late to cancel it.
    var isCommitting: Bool = false
    package var endedMicroseconds: Int64?
    package var outcome: Outcome = Outcome()

    package var hasEnded: Bool { state != .queued && state != .running }
}

/// How far a job, or a node's task of it, has come.
package struct BackupProgress {
    package var doneByteCount: Int = 0
    package var totalByteCount: Int = 0
    /// What it does or waits for.
    package var note: String = ""
}

extension BackupJob.Outcome: Report {
    package var json: JSONValue {
        .record([
            "message": .string(message), "backup": .id(backup), "byte_count": .integer(byteCount),
            "transferred_byte_count": .integer(transferredByteCount), "warnings": .texts(warnings),
            "failure": failure?.json ?? .null,
        ])
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        message = try record.text("message")
        backup = try record.optionalID("backup")
        byteCount = try record.integer("byte_count")
        transferredByteCount = try record.integer("transferred_byte_count")
        warnings = try record.texts("warnings")
        failure = try record.optionalReport("failure")
    }
}

extension BackupJob: Report {
    package var json: JSONValue {
        .record([
            "id": .id(id), "request": request.json, "created_microseconds": .time(createdMicroseconds),
            "driver": .id(driver.uuid), "term": .integer(term), "epoch": .integer(Int(clamping: epoch)),
            "state": .string(state.rawValue), "checkpoint": checkpoint, "is_committing": .boolean(isCommitting),
            "ended_microseconds": .time(endedMicroseconds), "outcome": outcome.json,
        ])
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        id = try record.id("id")
        request = try record.report("request")
        createdMicroseconds = try record.time("created_microseconds")
        driver = NodeID(try record.id("driver"))
        term = try record.integer("term")
        epoch = UInt64(clamping: try record.integer("epoch"))
        state = try record.choice("state")
        checkpoint = json["checkpoint"]
        isCommitting = try record.boolean("is_committing")
        endedMicroseconds = try record.optionalTime("ended_microseconds")
        outcome = try record.report("outcome")
    }
}

extension BackupProgress: Report {
    package var json: JSONValue {
        .record([
            "done_byte_count": .integer(doneByteCount), "total_byte_count": .integer(totalByteCount),
            "note": .string(note),
        ])
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        doneByteCount = try record.integer("done_byte_count")
        totalByteCount = try record.integer("total_byte_count")
        note = try record.text("note")
    }
}
