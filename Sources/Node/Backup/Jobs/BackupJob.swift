package import AdminProtocol
package import Cluster
package import DataModel
package import Primitives

/// A cluster-wide job, as stored in the metadata log. A backup has the ID of its job.
package struct BackupJob {
    package enum State: String, Sendable {
        case queued, running, succeeded, failed, cancelled
    }

    /// The result of a job.
    package struct Outcome {
        package var message: String = ""
        /// The backup that the job created or read.
        package var backup: UUID?
        package var byteCount: Int = 0
        package var transferredByteCount: Int = 0
        package var warnings: [String] = []
        /// Set if the job failed.
        package var failure: BackupError?
        /// What a dry run has found.
        package var plan: [RestoreStep] = []
    }

    package let id: UUID
    package let request: BackupRequest
    package let createdMicroseconds: Int64
    /// The node that coordinates the job.
    package var driver: NodeID
    /// Incremented each time a node claims the job. Only the driver of the latest term may change it.
    var term: Int = 0
    /// The epoch in which the job was submitted or, later, finished.
    var epoch: UInt64 = 0
    package var state: State = .queued
    /// The state that the next driver needs in order to resume.
    var checkpoint: JSONValue = .null
    /// Whether it is too late to cancel the job.
    var isCommitting: Bool = false
    /// Whether an expiry has removed its manifests, so that it deletes only objects which no backup uses.
    var isSweeping: Bool = false
    package var endedMicroseconds: Int64?
    package var outcome: Outcome = Outcome()

    package var hasEnded: Bool { state != .queued && state != .running }
}

/// The progress of a job, or of one node's task.
package struct BackupProgress {
    package var doneByteCount: Int = 0
    package var totalByteCount: Int = 0
    /// What it is doing or waiting for.
    package var note: String = ""
    /// Whether a task has done work that a retry keeps.
    var hasAdvanced: Bool = false
}

extension BackupJob.Outcome: Report {
    package var json: JSONValue {
        .record([
            "message": .string(message), "backup": .id(backup), "byte_count": .integer(byteCount),
            "transferred_byte_count": .integer(transferredByteCount), "warnings": .texts(warnings),
            "failure": failure?.json ?? .null, "plan": plan.isEmpty ? .null : .reports(plan),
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
        if record["plan"] != nil { plan = try record.reports("plan", of: RestoreStep.self) }
    }
}

extension BackupJob: Report {
    package var json: JSONValue {
        .record([
            "id": .id(id), "request": request.json, "created_microseconds": .time(createdMicroseconds),
            "driver": .id(driver.uuid), "term": .integer(term), "epoch": .integer(Int(clamping: epoch)),
            "state": .string(state.rawValue), "checkpoint": checkpoint, "is_committing": .boolean(isCommitting),
            "ended_microseconds": .time(endedMicroseconds), "outcome": outcome.json,
            "is_sweeping": .boolean(isSweeping),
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
        isSweeping = json["is_sweeping"].isTrue
    }
}

extension BackupProgress: Report {
    package var json: JSONValue {
        .record([
            "done_byte_count": .integer(doneByteCount), "total_byte_count": .integer(totalByteCount),
            "note": .string(note), "has_advanced": .boolean(hasAdvanced),
        ])
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        doneByteCount = try record.integer("done_byte_count")
        totalByteCount = try record.integer("total_byte_count")
        note = try record.text("note")
        hasAdvanced = json["has_advanced"].isTrue
    }
}
