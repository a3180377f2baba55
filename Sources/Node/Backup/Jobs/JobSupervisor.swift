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
    private var runs: [(run: JobRun, work: any BackgroundWork)] = []
    /// Since when the driver of a job has been down, on the monotonic clock.
    private var orphanedSinceNanoseconds: [UUID: UInt64] = [:]
    private let gate: SerialGate = SerialGate()
    private var isStopped: Bool = false
    /// Why the last round could not start a job.
    private(set) var waitReason: String?

    init(_ context: BackupContext) {
        self.context = context
        self.tasks = NodeTasks(context)
    }

    func progress(of id: UUID) -> BackupProgress {
        runs.last { $0.run.id == id }?.run.progress ?? BackupProgress(note: waitReason ?? "starting")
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
            for (run, work) in runs where !open.contains(where: { $0.id == run.id && $0.term == run.term }) {
                work.cancel()
            }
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
        guard let rank = live.firstIndex(of: context.local), !runs.contains(where: { $0.run.id == job.id }) else {
            return false
        }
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
        let run: JobRun = JobRun(job, context)
        let work: any BackgroundWork = context.host.startJob(job.request.kind.rawValue, of: job.id.description) {
            shown in
            shown.measure { (run.progress.doneByteCount, run.progress.totalByteCount) }
            await run.drive(as: shown)
            self.runs.removeAll { $0.run === run }
        }
        runs.append((run, work))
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
        for (_, work) in runs { work.cancel() }
        await tasks.stop()
        for (_, work) in runs { await work.wait() }
    }
}
