package import AdminProtocol
import Cluster
package import DataModel
import Primitives

/// Cluster-wide backup state that outlives the list of recent jobs.
package struct BackupTotals {
    /// When the last successful backup was started.
    package var lastSuccessMicroseconds: Int64?
    package var failedJobCount: Int = 0
    /// The ID of the latest expiry job. The keys of new objects include it, so no expiry that has already started can
    /// have selected them for deletion.
    var generation: UUID = UUID(high: 0, low: 0)
}

extension BackupTotals: Report {
    package var json: JSONValue {
        .record([
            "last_success_microseconds": .time(lastSuccessMicroseconds), "failed_job_count": .integer(failedJobCount),
            "generation": .id(generation),
        ])
    }

    package init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        lastSuccessMicroseconds = try record.optionalTime("last_success_microseconds")
        failedJobCount = try record.integer("failed_job_count")
        generation = try record.id("generation")
    }
}

/// Jobs and schedules in the metadata, and the transitions of a job.
extension ClusterMetadata {
    private static let maximumOpenJobCount: Int = 100
    private static let keptJobCount: Int = 50
    private static let keptWarningCount: Int = 50
    /// Enough for a week of a schedule that keeps failing.
    static let keptDiscardedCount: Int = 2_000

    /// Returns the unfinished jobs, in order of submission.
    func openJobs() throws -> [BackupJob] { try records(in: "job/").sorted { $0.epoch < $1.epoch } }

    /// Returns the finished jobs, in order of completion.
    func endedJobs() throws -> [BackupJob] { try records(in: "ended/").sorted { $0.epoch < $1.epoch } }

    func job(_ id: UUID) throws -> BackupJob? { try record("job/\(id)") ?? record("ended/\(id)") }

    func schedules() throws -> [BackupSchedule] { try records(in: "schedule/") }

    func schedule(_ name: String) throws -> BackupSchedule? { try record("schedule/" + name) }

    func backupTotals() throws -> BackupTotals { try record("totals") ?? BackupTotals() }

    private func record<Value: Report>(_ name: String) throws -> Value? {
        try backupRecords[name].map { try Value(bytes: $0) }
    }

    private func records<Value: Report>(in folder: String) throws -> [Value] {
        try backupRecords.keys.filter { $0.hasPrefix(folder) }.sorted().compactMap { try record($0) }
    }

    mutating func store(_ job: BackupJob) {
        backupRecords["job/\(job.id)"] = job.hasEnded ? nil : job.bytes
        backupRecords["ended/\(job.id)"] = job.hasEnded ? job.bytes : nil
    }

    mutating func store(_ schedule: BackupSchedule) { backupRecords["schedule/" + schedule.name] = schedule.bytes }

    mutating func removeSchedule(_ name: String) { backupRecords["schedule/" + name] = nil }

    private mutating func changeTotals(_ body: (inout BackupTotals) -> Void) throws {
        var totals: BackupTotals = try backupTotals()
        body(&totals)
        backupRecords["totals"] = totals.bytes
    }

    /// The backups that failed, were cancelled or were dropped, and may still have objects; oldest first.
    var discardedBackups: [UUID] {
        get { self[ids: "discarded"] }
        set { self[ids: "discarded"] = newValue }
    }

    /// The lost clusters whose backups this one has taken over, oldest first.
    var predecessors: [UUID] {
        get { self[ids: "predecessors"] }
        set { self[ids: "predecessors"] = newValue }
    }

    private subscript(ids name: String) -> [UUID] {
        get {
            (backupRecords[name] ?? []).split(separator: UInt8(ascii: "\n")).compactMap {
                UUID(text: String(decoding: $0, as: UTF8.self))
            }
        }
        set { backupRecords[name] = newValue.isEmpty ? nil : newValue.flatMap { "\($0)\n".utf8 } }
    }

    func requireRecoveryFormats() throws(BackupError) {
        if formats >= .disasterRecovery { return }
        throw .invalid(
            "This statement or option needs formats \(FormatVersion.disasterRecovery), and the cluster "
                + "writes \(formats). See nodetool upgrade."
        )
    }

    mutating func discard(_ backups: [UUID]) {
        let added: Set<UUID> = Set(backups)
        let all: [UUID] = discardedBackups.filter { !added.contains($0) } + backups
        discardedBackups = all.suffix(max(backups.count, ClusterMetadata.keptDiscardedCount))
    }

    mutating func submit(_ request: BackupRequest, id: UUID, driver: NodeID, now: Int64) throws {
        guard try job(id) == nil else { return }
        guard try request.schedule != nil || openJobs().count < ClusterMetadata.maximumOpenJobCount else {
            throw BackupError.unavailable("Too many backup jobs are open. Wait for them, or use CANCEL BACKUP JOB.")
        }
        store(BackupJob(id: id, request: request, createdMicroseconds: now, driver: driver, epoch: epoch))
    }

    /// Returns the job that a queued job has to wait for.
    func blockingJob(of job: BackupJob) throws -> BackupJob? {
        guard job.state == .queued else { return nil }
        let others: [BackupJob] = try openJobs().filter { $0.request.destination == job.request.destination }
        let running: [BackupJob] = others.filter {
            $0.state == .running && !($0.isSweeping && job.request.kind == .restore)
        }
        if let conflict = running.first(where: { $0.request.conflicts(with: job.request) }) { return conflict }
        // An earlier expiry goes first, unless this job would then have to wait for a long job of another kind.
        guard job.request.kind != .restore, running.allSatisfy({ $0.request.kind == job.request.kind }) else {
            return nil
        }
        return others.first { $0.request.kind == .expire && $0.epoch < job.epoch }
    }

    /// Starts a new term of a job, unless the job has changed since it was read, or has to wait.
    mutating func claim(_ seen: BackupJob, for node: NodeID) throws {
        guard var job = try job(seen.id), !job.hasEnded, job.term == seen.term, try blockingJob(of: job) == nil else {
            return
        }
        (job.driver, job.term, job.state) = (node, job.term + 1, .running)
        store(job)
        // A later term must not restore this generation: other destinations may have expired its objects since.
        if job.request.kind == .expire, job.term == 1 { try changeTotals { $0.generation = seen.id } }
    }

    /// Finishes a job. Every job finishes here, whatever its outcome.
    mutating func end(_ id: UUID, as state: BackupJob.State, _ outcome: BackupJob.Outcome, now: Int64) throws {
        guard var job = try job(id), !job.hasEnded else { return }
        (job.state, job.outcome, job.endedMicroseconds, job.epoch, job.checkpoint) = (state, outcome, now, epoch, .null)
        if case let excess = outcome.warnings.count - ClusterMetadata.keptWarningCount, excess > 0 {
            job.outcome.warnings = outcome.warnings.dropLast(excess) + ["\(excess) more warnings are in the log."]
        }
        store(job)
        unstage(id)
        if job.request.kind == .backup, state != .succeeded { discard([id]) }
        for old in try endedJobs().dropLast(ClusterMetadata.keptJobCount) { backupRecords["ended/\(old.id)"] = nil }
        try changeTotals { totals in
            if state == .failed { totals.failedJobCount += 1 }
            if state == .succeeded, job.request.kind == .backup {
                totals.lastSuccessMicroseconds = job.createdMicroseconds
            }
        }
        try advanceSchedule(after: job, now: now)
    }

    private mutating func advanceSchedule(after job: BackupJob, now: Int64) throws {
        guard var schedule = try schedules().first(where: { $0.owns(job.request) }) else { return }
        schedule.lastFailure = job.outcome.failure?.description
        let kind: BackupRequest.Kind = job.request.kind
        if kind == .backup, job.state == .failed {
            schedule.nextMicroseconds = min(schedule.nextMicroseconds, now + BackupSchedule.retryMicroseconds)
        }
        if kind == .backup, job.state == .succeeded { schedule.lastSuccessMicroseconds = job.createdMicroseconds }
        store(schedule)
        guard kind != .expire, job.state == .succeeded else { return }
        // Older backups expire only once the new one is verified.
        var next: BackupRequest = schedule.request(kind == .backup && schedule.verifies ? .verify : .expire)
        if next.kind == .verify { next.backup = job.id } else if schedule.retentionMicroseconds == nil { return }
        if try hasOpenJob(next.kind, of: schedule) { return }
        try submit(
            next, id: .version4(high: job.id.low, low: job.id.high &+ (next.kind == .verify ? 1 : 0)),
            driver: job.driver, now: now)
    }

    func hasOpenJob(_ kind: BackupRequest.Kind, of schedule: BackupSchedule) throws -> Bool {
        try openJobs().contains { $0.request.kind == kind && schedule.owns($0.request) }
    }
}
