import Cluster
import Environment
import Logging
import Primitives

/// Drives this node's jobs, takes over those of nodes that are down, and starts scheduled backups.
///
/// Confined to loop 0; `Sendable` is unchecked for that reason.
final class JobSupervisor: @unchecked Sendable {
    private let context: BackupContext
    let tasks: NodeTasks
    /// By the ID of the job.
    private let runs: TaskSet
    /// Since when the driver of a job has been down, on the monotonic clock.
    private var orphanedSinceNanoseconds: [UUID: UInt64] = [:]
    private let gate: SerialGate = SerialGate()
    private var isStopped: Bool = false
    /// Why the last round could not start a job.
    private(set) var waitReason: String?

    init(_ context: BackupContext) {
        self.context = context
        (self.tasks, self.runs) = (NodeTasks(context), TaskSet(context.host))
    }

    func progress(of id: UUID) -> BackupProgress {
        guard let status = runs.job("\(id)")?.status else { return BackupProgress(note: waitReason ?? "starting") }
        return BackupProgress(doneByteCount: status.done, totalByteCount: status.total, note: status.activity ?? "")
    }

    /// Does the work that the current metadata assigns to this node.
    func round() async {
        guard context.metadata.current?.backupRecords.isEmpty == false else { return }
        await gate.enter()
        defer { gate.leave() }
        if isStopped { return }
        do {
            let metadata: ClusterMetadata = try context.current()
            let open: [BackupJob] = try metadata.openJobs()
            tasks.follow(open)
            runs.cancel { id in !open.contains { "\($0.id)" == id && $0.driver == context.local } }
            orphanedSinceNanoseconds = orphanedSinceNanoseconds.filter { entry in open.contains { $0.id == entry.key } }
            let live: [NodeID] = context.liveMembers(in: metadata)
            for job in open where shouldClaim(job, live) { try await claim(job) }
            if context.runsSchedules(in: metadata) {
                for schedule in try metadata.schedules() { try await startIfDue(schedule) }
            }
            waitReason = nil
        } catch {
            if waitReason == nil, !Task.isCancelled {
                context.log.warning("Backup jobs cannot be started; retrying", metadata: ["reason": "\(error)"])
            }
            waitReason = context.annotated("\(error)")
        }
    }

    private func shouldClaim(_ job: BackupJob, _ live: [NodeID]) -> Bool {
        guard let rank = live.firstIndex(of: context.local), runs.job("\(job.id)") == nil else { return false }
        guard !live.contains(job.driver) else {
            orphanedSinceNanoseconds[job.id] = nil
            return job.driver == context.local
        }
        let now: UInt64 = context.host.time.monotonicNanoseconds
        let since: UInt64 = orphanedSinceNanoseconds[job.id] ?? now
        orphanedSinceNanoseconds[job.id] = since
        // The delay grows, so that two nodes which cannot see each other leave each other time to finish.
        return (now &- since) / 1_000_000_000 >= 2 * rank + 1 << min(job.term, 10)
    }

    private func claim(_ seen: BackupJob) async throws {
        guard try context.current().blockingJob(of: seen) == nil else { return }
        let committed: ClusterMetadata = try await context.change { try $0.claim(seen, for: context.local) }
        guard let job = try committed.job(seen.id), job.driver == context.local, job.term == seen.term + 1,
            !job.hasEnded, !isStopped
        else { return }
        orphanedSinceNanoseconds[job.id] = nil
        runs.startJob(job.request.kind.rawValue, of: "\(job.id)", key: "\(job.id)") { [context] shown in
            await JobRun(job, shownAs: shown, context).drive()
        }
    }

    private func startIfDue(_ seen: BackupSchedule) async throws {
        let now: Int64 = context.now
        guard seen.isDue(at: now),
            try ![.backup, .verify].contains(where: { try context.current().hasOpenJob($0, of: seen) })
        else { return }
        let id: UUID = context.newID()
        try await context.change { metadata in
            guard var schedule = try metadata.schedule(seen.name), schedule == seen else { return }
            schedule.advance(past: now)
            metadata.store(schedule)
            try metadata.submit(schedule.request(.backup), id: id, driver: context.local, now: now)
        }
    }

    func stop() async {
        isStopped = true
        runs.close()
        await tasks.stop()
        await runs.stop()
    }
}
