import AdminProtocol
import Cluster
import Coordination
import DataModel
import Environment
import Primitives

/// One node's work for a job. It may be rerun from the start, and is cancelled when its job ends or changes drivers.
struct NodeTask: Sendable {
    let context: BackupContext
    let job: BackupJob
    let input: JSONValue
    let repository: BackupRepository
    let throttle: ByteThrottle
    let progress: TransferProgress
    /// Set for a backup.
    let hold: BackupHold?

    let backup: NodeBackup.State?

    /// The error for an object that the driver sees and this node does not.
    var unsharedDestination: BackupError {
        .invalid(
            "It does not see the same objects in \(repository.url) as node \(context.name(of: job.driver)). All nodes "
                + "must share the destination: mount the same file system, or use the same S3 endpoint.")
    }
}

/// Starts a task, or polls its progress.
struct TaskRequest {
    let job: UUID
    let term: Int
    /// The sequence number of the task within its term.
    let serial: Int
    /// The metadata epoch that the node must have applied.
    let epoch: UInt64
    /// Null once the node is known to have the task.
    var input: JSONValue
}

struct TaskStatus {
    var progress: BackupProgress = BackupProgress()
    var hasEnded: Bool = false
    var result: JSONValue = .null
    var failure: BackupError?
}

/// The tasks that this node runs, at most one for each job. Confined to loop 0; `Sendable` is unchecked for that reason.
final class NodeTasks: @unchecked Sendable {
    private struct Entry {
        let request: TaskRequest
        let progress: TransferProgress
        let work: any BackgroundWork
        let hold: BackupHold?
        let backup: NodeBackup.State?
        var status: TaskStatus

        /// Releases the hold immediately, since the work may be blocked in a system call.
        func cancel() {
            work.cancel()
            hold?.release()
        }
    }

    private let context: BackupContext
    private var entries: [Entry] = []
    private var isStopped: Bool = false

    init(_ context: BackupContext) {
        self.context = context
    }

    func answer(_ request: TaskRequest, from sender: NodeID) async throws -> TaskStatus {
        context.metadata.observed(epoch: request.epoch, at: sender)
        let applied: AppliedEpoch = context.coordination.services.applied
        guard await applied.wait(for: request.epoch, within: .seconds(2), on: context.host.loops[0]), !isStopped,
            let job = try context.current().job(request.job), !job.hasEnded, job.term == request.term
        else { throw Refusal(code: 1, reason: "the node is stopping or has not applied the job's metadata") }
        let previous: Entry? = entries.last { $0.request.job == job.id }
        if var known = previous, known.request.term == request.term, known.request.serial >= request.serial {
            guard known.request.serial == request.serial else { throw Refusal(code: 1, reason: "the task is outdated") }
            known.status.progress = known.progress.current
            return known.status
        }
        let hasLostHold: Bool =
            request.input["follows_hold"] == .boolean(true) && previous?.request.input != BackupHold.input
            && !continues(previous, with: request)
        guard request.input != .null, !hasLostHold else {
            return TaskStatus(hasEnded: true, failure: .unavailable("The node has restarted."))
        }
        return try start(request, of: job, after: previous)
    }

    /// Whether a task is a later stage of a backup, whose previous stage has succeeded here.
    private func continues(_ previous: Entry?, with request: TaskRequest) -> Bool {
        guard let previous, NodeBackup.Stage(request.input) ?? .record != .record else { return false }
        return previous.request.term == request.term && previous.request.serial + 1 == request.serial
            && previous.status.hasEnded && previous.status.failure == nil
    }

    private func start(_ request: TaskRequest, of job: BackupJob, after previous: Entry?) throws -> TaskStatus {
        let host: Host = context.host
        let throttle: ByteThrottle = ByteThrottle(
            bytesPerSecond: job.request.bytesPerSecond, pacing: .bursty, time: host.time)
        let progress: TransferProgress = TransferProgress(of: throttle)
        let hold: BackupHold? = job.request.kind == .backup ? try BackupHold(job.request.scope, context) : nil
        let initial: TaskStatus = TaskStatus(hasEnded: request.input == BackupHold.input)
        let backup: NodeBackup.State? =
            continues(previous, with: request) ? previous?.backup : hold.map { _ in NodeBackup.State(context) }
        if previous?.backup !== backup { previous?.backup?.discard() }
        previous?.cancel()
        let work: any BackgroundWork = host.background.run("backup task", on: host.loops[0]) { [self] in
            await previous?.work.wait()
            if initial.hasEnded { return }
            var status: TaskStatus = TaskStatus(hasEnded: true)
            do {
                let repository: BackupRepository = try await context.destinations.open(job.request.destination)
                status.result = try await job.request.kind.perform(
                    NodeTask(
                        context: context, job: job, input: request.input, repository: repository, throttle: throttle,
                        progress: progress,
                        hold: hold, backup: backup))
            } catch {
                status.failure = BackupError(error)
                hold?.release()
                backup?.discard()
            }
            if let index = entries.firstIndex(where: { $0.progress === progress }) { entries[index].status = status }
        }
        entries.append(
            Entry(request: request, progress: progress, work: work, hold: hold, backup: backup, status: initial))
        return initial
    }

    /// Cancels the tasks of finished jobs and of superseded terms.
    func follow(_ open: [BackupJob]) {
        entries.removeAll { entry in
            if open.contains(where: { $0.id == entry.request.job && $0.term == entry.request.term }) { return false }
            entry.cancel()
            entry.backup?.discard()
            return entry.status.hasEnded
        }
    }

    func stop() async {
        isStopped = true
        let tails: [BackupTail] = entries.compactMap { $0.backup?.tail }
        follow([])
        for tail in tails { await tail.waitForUploads() }
        for entry in entries { await entry.work.wait() }
    }
}

extension TaskRequest: Report {
    var json: JSONValue {
        .record([
            "job": .id(job), "term": .integer(term), "serial": .integer(serial),
            "epoch": .integer(Int(clamping: epoch)), "input": input,
        ])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        job = try record.id("job")
        term = try record.integer("term")
        serial = try record.integer("serial")
        epoch = UInt64(clamping: try record.integer("epoch"))
        input = json["input"]
    }
}

extension TaskStatus: Report {
    var json: JSONValue {
        .record([
            "progress": progress.json, "has_ended": .boolean(hasEnded), "result": result,
            "failure": failure?.json ?? .null,
        ])
    }

    init(json: JSONValue) throws(MalformedReport) {
        let record: JSONRecord = try JSONRecord(json)
        progress = try record.report("progress")
        hasEnded = try record.boolean("has_ended")
        result = json["result"]
        failure = try record.optionalReport("failure")
    }
}
