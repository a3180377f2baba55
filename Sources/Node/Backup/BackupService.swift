import Cluster
import Coordination
import DataModel
import Environment
package import Primitives
package import Storage

/// The entry point for backup and restore on one node, used by statements and admin routes. Safe to use from any loop.
///
///     request ─▶ job in the metadata log ─▶ its driver (JobRun) ─▶ a task on each node (NodeTasks) ─▶ destination
///
/// Callers check permissions, and classify errors with `BackupError.init(_:)`.
package final class BackupService: Sendable {
    private let context: BackupContext
    private let supervisor: JobSupervisor
    private let visibility: RestoreVisibility
    package let archiver: Archiver
    package let restorable: RestorableTimes = RestorableTimes()
    private let tasks: TaskSet

    private static let maximumScheduleCount: Int = 100

    /// - Parameter directory: the node's metadata directory.
    package init(_ context: BackupContext, directory: String) {
        self.archiver = Archiver(context, directory: directory)
        (self.context, self.tasks) = (context, TaskSet(context.host))
        self.supervisor = JobSupervisor(context)
        self.visibility = RestoreVisibility(context: context)
    }

    package var staging: RestoreStaging { context.staging }

    package func start() {
        let (host, supervisor): (Host, JobSupervisor) = (context.host, supervisor)
        context.messenger.handle(.backupTask) {
            try await supervisor.tasks.answer(try TaskRequest(bytes: $0.body), from: $0.sender).bytes
        }
        context.messenger.handle(.backupProgress) { [visibility, restorable] message in
            if message.body.isEmpty { return restorable.bytes }
            let body: [UInt8] = Array(message.body.prefix(16))
            guard let id = UUID(body.span.bytes) else { throw Refusal(code: 1, reason: "the job ID is malformed") }
            try await visibility.answer(Array(message.body.dropFirst(16)), message.sender)
            return supervisor.progress(of: id).bytes
        }
        tasks.start("watch the archives") { [self] in
            await archiver.beginUploads()
            await ArchiveGapWatch.run(context, restorable)
        }
        tasks.start("supervise backup jobs") { [context] in
            while await host.time.tick(.seconds(1)) {
                await supervisor.round()
                await context.staging.cleanUp(context)
            }
            await supervisor.stop()
        }
    }

    /// Leaves this node's jobs to be resumed by other nodes, or after its restart.
    package func stop() async { await tasks.stop() }

    // MARK: Jobs

    /// Records a job, and returns its ID.
    package func submit(_ request: BackupRequest) async throws -> UUID {
        try context.destinations.require(request.destination)
        // A record that cannot be read back would block all jobs.
        guard (try? BackupRequest(bytes: request.bytes)) == request else {
            throw BackupError.invalid("A time or an option of the request is out of range.")
        }
        let id: UUID = context.newID()
        try await context.change(isRequested: true) { metadata in
            if request.kind == .backup { try BackupCatalog(of: metadata, scope: request.scope).require(request.scope) }
            if request.needsRecoveryFormats { try metadata.requireRecoveryFormats() }
            try metadata.submit(request, id: id, driver: context.local, now: context.now)
        }
        wake()
        return id
    }

    private func wake() {
        context.host.background.run("start a backup job", on: context.host.loops[0]) { await self.supervisor.round() }
    }

    package func job(_ id: UUID) throws -> BackupJob { try BackupService.job(id, in: try context.current()) }

    private static func job(_ id: UUID, in metadata: ClusterMetadata) throws -> BackupJob {
        guard let job = try metadata.job(id) else {
            throw BackupError.invalid("There is no backup job \(id). SHOW BACKUP JOBS lists the recent ones.")
        }
        return job
    }

    /// Returns the recently finished jobs, followed by the open ones.
    package func jobs() throws -> [BackupJob] {
        let metadata: ClusterMetadata = try context.current()
        return try metadata.endedJobs() + metadata.openJobs()
    }

    /// The jobs as clients see them: a restore has not succeeded until all live nodes serve its tables.
    package func listedJobs() async throws -> [BackupJob] { try await visibility.listed(jobs()) }

    /// Returns once a job has finished in any state and this node has applied the result; for a restore, once all live
    /// nodes have.
    ///
    /// - Parameter check: called several times a second. An error from it ends the wait, but not the job.
    package func wait(for id: UUID, check: () async throws -> Void = {}) async throws -> BackupJob {
        while true {
            var job: BackupJob = try self.job(id)
            if job.hasEnded, context.coordination.services.applied.epoch > job.epoch {
                let warnings: [String] = try await visibility.wait(for: job)
                job.outcome.warnings += warnings
                return job
            }
            guard tasks.count > 0, !tasks.isClosed else {
                throw BackupError.unavailable("The node is stopping. Job \(id) goes on; see SHOW BACKUP JOBS.")
            }
            try await check()
            try await context.host.time.sleep(for: .milliseconds(100))
        }
    }

    /// Gives the views of restored tables up to 30 seconds to be built, so that small ones are complete when RESTORE returns.
    package func waitForViews(of job: BackupJob) async throws {
        guard job.request.kind == .restore, !job.request.isDryRun else { return }
        let (metadata, store): (ClusterMetadata, ShardStore) = (try context.current(), context.engine.shards[0])
        // A build needs all replicas.
        guard metadata.members.allSatisfy({ $0.state == .left || context.liveness.isAlive($0.id) }) else { return }
        let views: [UUID] = metadata.schema.sortedKeyspaces.flatMap { keyspace in
            keyspace.sortedTables.filter((job.request.target ?? job.request.scope).contains).flatMap(
                keyspace.views(of:)
            ).map(\.id)
        }
        try await context.host.time.poll(every: .milliseconds(100), within: .seconds(30)) {
            await store.loop.value { !views.contains { store.table($0)?.isUnbuiltView == true } }
        }
    }

    package func progress(of job: BackupJob) async -> BackupProgress {
        // A published restore has its outcome while it is still listed as running.
        if job.hasEnded || job.outcome.backup != nil {
            let count: Int = job.outcome.transferredByteCount
            return BackupProgress(doneByteCount: count, totalByteCount: count, note: job.outcome.message)
        }
        do {
            if let other = try context.current().blockingJob(of: job) {
                return BackupProgress(note: "waiting for job \(other.id), which uses the same destination")
            }
            return try BackupProgress(
                bytes: try await context.messenger.request(
                    .backupProgress, job.id.bytes, to: job.driver, timeout: .seconds(1)))
        } catch {
            return BackupProgress(
                note: "node \(context.name(of: job.driver)) does not answer; if it is down, another one takes over")
        }
    }

    package func cancel(_ id: UUID) async throws {
        try await context.change(isRequested: true) { metadata in
            let job: BackupJob = try BackupService.job(id, in: metadata)
            if job.state == .cancelled { return }
            if job.hasEnded { throw BackupError.invalid("Job \(id) has already \(job.state.rawValue).") }
            if job.isCommitting { throw BackupError.invalid("Job \(id) is finishing and cannot be cancelled.") }
            try metadata.end(id, as: .cancelled, BackupJob.Outcome(message: "The job was cancelled."), now: context.now)
        }
        wake()
    }

    package func totals() throws -> BackupTotals { try context.current().backupTotals() }

    package func keyUsage(in destination: BackupURL) async throws -> KeyUsage {
        try await context.destinations.open(destination).keyUsage()
    }

    package func list(_ destination: BackupURL) async throws -> BackupListing {
        let repository: BackupRepository = try await context.destinations.open(destination)
        var listing: BackupListing = try await repository.listing()
        let now: Int64 = context.now
        let index: ArchiveIndex = try await ArchiveIndex(repository)
        listing.spans = index.spans(among: listing.backups, now: now)
        for index in listing.spans.indices {
            listing.spans[index].gap = listing.spans[index].gap.map(context.annotated)
        }
        listing.unreadable += index.unreadable
        listing.locked += index.locked.values.sorted()
        return listing
    }

    /// Whether a backup of this cluster, possibly still running, has the scope CLUSTER or a scope that cannot be read.
    package func mayBeClusterBackup(_ id: UUID, in destination: BackupURL) async throws -> Bool {
        // Read the latest metadata first, so that a backup cannot finish unseen between the two reads.
        let metadata: ClusterMetadata = try await context.change { _ in }
        if let request = try metadata.job(id)?.request, request.kind == .backup { return request.scope == .cluster }
        let listing: BackupListing = try await context.destinations.open(destination)
            .listing(in: BackupLayout(cluster: metadata.clusterID).manifests, of: id)
        if let manifest = listing.backups.first { return manifest.scope == .cluster }
        // A missing manifest may still exist, in a directory that is unmounted.
        return !listing.unreadable.isEmpty || !metadata.discardedBackups.contains(id)
    }

    /// Returns this node's progress with each continuous schedule.
    package func archiveStatuses() async -> [ArchiveStatus] { await archiver.statuses() }

    // MARK: Schedules

    package func schedules() throws -> [BackupSchedule] { try context.current().schedules() }

    /// Creates a schedule. Its first backup starts immediately.
    package func create(_ requested: BackupSchedule, ifNotExists: Bool) async throws {
        try requested.validate()
        try context.destinations.require(requested.destination)
        try await context.change(isRequested: true) { metadata in
            guard try metadata.schedule(requested.name) == nil else {
                if ifNotExists { return }
                throw BackupError.invalid("The backup schedule \(requested.name) exists already.")
            }
            guard try metadata.schedules().count < BackupService.maximumScheduleCount else {
                throw BackupError.invalid(
                    "A cluster has at most \(BackupService.maximumScheduleCount) backup schedules.")
            }
            try BackupCatalog(of: metadata, scope: requested.scope).require(requested.scope)
            if requested.verifies || requested.minuteOfDay != nil { try metadata.requireRecoveryFormats() }
            var schedule: BackupSchedule = requested
            schedule.createdMicroseconds = context.now
            schedule.nextMicroseconds = schedule.createdMicroseconds
            metadata.store(schedule)
        }
    }

    /// Changes a schedule, which keeps its backups and its archive.
    package func alterSchedule(_ name: String, _ body: @Sendable (inout BackupSchedule) throws -> Void) async throws {
        try await context.change(isRequested: true) { metadata in
            try metadata.requireRecoveryFormats()
            guard let former = try metadata.schedule(name) else {
                throw BackupError.invalid("There is no backup schedule \(name). SHOW BACKUP SCHEDULES lists them.")
            }
            var schedule: BackupSchedule = former
            try body(&schedule)
            try schedule.validate()
            if schedule.intervalMicroseconds != former.intervalMicroseconds
                || schedule.minuteOfDay != former.minuteOfDay
            {
                schedule.advance(past: context.now)
                // A first backup or a retry is not put off.
                if former.lastSuccessMicroseconds == nil || former.lastFailure != nil {
                    schedule.nextMicroseconds = min(schedule.nextMicroseconds, former.nextMicroseconds)
                }
            }
            // An archive needs a base.
            if schedule.isContinuous, !former.isContinuous {
                (schedule.nextMicroseconds, schedule.hasMarker) = (context.now, false)
            }
            metadata.store(schedule)
        }
    }

    /// Drops a schedule. Its backups are kept, and no longer expire.
    ///
    /// - Parameter authorize: may reject the schedule that has the name at the time the change commits.
    package func dropSchedule(
        _ name: String, ifExists: Bool, authorize: @Sendable (BackupSchedule) throws -> Void = { _ in }
    ) async throws {
        try await context.change(isRequested: true) { metadata in
            if let schedule = try metadata.schedule(name) { try authorize(schedule) }
            guard try ifExists || metadata.schedule(name) != nil else {
                throw BackupError.invalid("There is no backup schedule \(name). SHOW BACKUP SCHEDULES lists them.")
            }
            metadata.removeSchedule(name)
        }
    }
}
