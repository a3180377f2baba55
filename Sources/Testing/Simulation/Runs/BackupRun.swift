import Driver
import Primitives
import SimulatedHost

/// A run in which a cluster is backed up, archived and restored, while clients write and faults occur.
///
///     schedule ─▶ clients, jobs, faults and ring changes ─▶ all heal ─▶ audit ─▶ jobs without faults ─▶ another cluster
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class BackupRun: @unchecked Sendable {
    private let options: RunOptions
    private let plan: BackupRunPlan
    private let cluster: SimulatedCluster
    private let clock: HistoryClock
    private let supervisor: SimulatedNodeSupervisor
    private let driver: FaultDriver
    private let mover: RingMover?
    private let console: OperatorConsole
    private let workload: BackupWorkload
    private let recovery: RecoveryCluster
    private var generator: SeededGenerator
    private var trials: [RestoreTrial] = []
    private var copies: [SimulatedBucket] = []
    private var violations: [Violation] = []
    private var hasDroppedBackup: Bool = false
    private var areFaultsOver: Bool = false

    private static let clientCount: Int = 3
    /// Longer than a node's archive needs to become restorable again after a gap.
    private static let quietMilliseconds: Int = 12_000

    private var nowMilliseconds: Int64 { clock.wallMicroseconds / 1_000 }

    /// The options `workloads` and `clientCount` do not apply.
    package init(seed: UInt64, options: RunOptions = RunOptions()) throws {
        var generator: SeededGenerator = SeededGenerator(seed: seed ^ 0xBAC4_0B5E_ED00)
        self.options = options
        self.plan = BackupRunPlan(&generator, options)
        self.cluster = try SimulatedCluster(
            seed: seed, shape: plan.shape, shardCount: plan.shardCount, settings: BackupRun.settings(seed, options))
        for node in cluster.nodes { node.rotation = .drawn(from: seed, keepsKeys: true) }
        self.clock = HistoryClock(cluster.world, keepsLines: options.keepsLines)
        self.supervisor = SimulatedNodeSupervisor(cluster, clock)
        self.driver = FaultDriver(cluster, supervisor, clock)
        self.mover =
            plan.spareCount == 0
            ? nil : RingMover(cluster, plan.shape, clock, generator.split(), spareCount: plan.spareCount)
        self.console = OperatorConsole(cluster, driver, clock, generator.split(), hasFaults: false)
        self.workload = BackupWorkload(clock, hasOrderedTimestamps: plan.truncationMilliseconds != nil)
        self.recovery = try RecoveryCluster(seed: generator.next(), plan, workload, options)
        self.generator = generator
    }

    static func settings(_ seed: UInt64, _ options: RunOptions) -> [String: String] {
        let backupSettings: [String: String] = [
            "num_tokens": "4", "backup_destinations": "s3://\(BackupSession.bucket)",
        ]
        return SimulationRun.settings(seed).merging(backupSettings) { $1 }.merging(options.settings) { $1 }
    }

    /// Executes the run and returns its report.
    package func report() -> RunReport {
        let recoverySession: BackupSession = recovery.session
        do {
            let limit: Duration = .milliseconds(options.lengthMilliseconds) + .seconds(1_000)
            try cluster.run(timeLimit: limit) { [self] _ in try await run() }
            if violations.isEmpty {
                try recoverySession.cluster.run(timeLimit: limit * 2) { [self] _ in
                    try await recovery.run(copies, after: clock.nanoseconds)
                }
            }
        } catch { record(error) }
        let nodes: [SimulatedNode] = options.keepsLines ? cluster.nodes + recoverySession.cluster.nodes : []
        let nodeLines: [String] = nodes.flatMap { node in node.logLines.map { "\(node.machine.name): \($0)" } }
        var report: RunReport = RunReport(
            seed: cluster.world.seed, shape: plan.shape, work: [.rows, .counters], operationCount: clock.operationCount,
            plan: plan.faults, violations: violations, undecided: [],
            trace: cluster.world.traceHash ^ cluster.clients.record.hash ^ recoverySession.cluster.world.traceHash,
            lines: clock.lines + recoverySession.clock.lines + nodeLines, nanoseconds: clock.nanoseconds)
        let succeeded: [RestoreTrial] = (trials + recovery.trials).filter(\.hasSucceeded)
        report.restoreCounts = (succeeded.count { !$0.point.isTime }, succeeded.count { $0.point.isTime })
        report.journal = console.journal + recoverySession.console.journal
        return report
    }

    private func record(_ error: any Error) {
        violations.append(
            (error as? OperatorFailure)?.violation
                ?? Violation(.clusterRecovers, subject: "cluster", reason: "the run did not end: \(error)", history: [])
        )
    }

    private func run() async throws {
        for node in cluster.present { try await cluster.nodes[node].start() }
        cluster.world.objects.faults.delay = Duration.milliseconds(1)...plan.storeDelay
        try await console.execute("CREATE KEYSPACE sim WITH replication = \(plan.shape.replication)")
        for statement in BackupWorkload.schema { try await console.execute(statement, isNoted: false) }
        let rows: [Row] = try await console.read("SELECT id FROM system_schema.tables WHERE keyspace_name = 'sim'")
        driver.tables = try rows.compactMap { try $0[0, as: UUID.self] }
        let session: BackupSession = makeSession()
        await write(40, session.client)
        try await console.execute(plan.schedule)
        await withTaskGroup(of: Void.self) { group in
            group.addTask { [self] in await supervisor.run() }
            await workUnderFaults()
            do {
                if violations.isEmpty { try await finish(session) }
            } catch { record(error) }
            supervisor.stop()
        }
    }

    private func makeSession() -> BackupSession { BackupSession(cluster, console, clock, generator.split()) }

    // MARK: Under faults

    private func workUnderFaults() async {
        for event in plan.faults.events { console.note("fault in \(event)") }
        await withTaskGroup(of: Void.self) { group in
            // Record errors instead of throwing, because canceled tasks would no longer sleep.
            func start(_ body: @escaping @Sendable () async throws -> Void) {
                group.addTask { [self] in
                    do { try await body() } catch { record(error) }
                }
            }
            func repeating(_ body: @escaping @Sendable () async throws -> Void) {
                start { [self] in while !areFaultsOver, violations.isEmpty { try await body() } }
            }
            for number in 1...BackupRun.clientCount {
                let client: WorkloadClient = WorkloadClient(number, cluster, generator.split(), timeout: .seconds(3))
                repeating { [self] in await write(1, client) }
            }
            let (backups, restores): (BackupSession, BackupSession) = (makeSession(), makeSession())
            repeating { [self] in try await backUpOrDrop(backups) }
            repeating { [self] in try await runRandomRestore(restores) }
            repeating { [self] in
                await console.sleep(milliseconds: BackupRunPlan.copySeconds * 1_000)
                copyBucket()
            }
            start { [self] in await mover?.run { areFaultsOver } }
            start { [self] in
                guard let delay = plan.truncationMilliseconds else { return }
                await console.sleep(milliseconds: delay)
                try await workload.truncate(console)
            }
            let end: Int64 = nowMilliseconds + Int64(options.lengthMilliseconds)
            await driver.run(plan.faults)
            await console.sleep(milliseconds: Int(max(0, end - nowMilliseconds)))
            driver.heal()
            areFaultsOver = true
        }
    }

    private func write(_ count: Int, _ client: WorkloadClient) async {
        for _ in 0..<count {
            await workload.act(client)
            await client.sleep(60)
        }
    }

    private func backUpOrDrop(_ session: BackupSession) async throws {
        await session.client.sleep(4_000)
        if areFaultsOver { return }
        let lastCopyMilliseconds: Int64 = nowMilliseconds - Int64(BackupRunPlan.copySeconds * 1_000)
        if generator.oneIn(2),
            let id = try await session.listing().first(where: {
                $0.id != nil && $0.milliseconds.upperBound < lastCopyMilliseconds
            })?
            .id
        {
            hasDroppedBackup = true
            _ = try await session.submit("DROP BACKUP '\(id)' IN \(BackupSession.url)")
        } else {
            _ = try await backUp(session, isCancelled: generator.oneIn(5))
        }
    }

    /// - Returns: nil unless the backup is known to have succeeded.
    private func backUp(_ session: BackupSession, isCancelled: Bool = false) async throws -> RestorePoint? {
        let sentMilliseconds: Int64 = nowMilliseconds
        let statement: String =
            "BACKUP KEYSPACE sim TO \(BackupSession.url) WITH detached = true AND incremental = \(!generator.oneIn(4))"
        guard let id = try await session.submit(statement) else { return nil }
        if isCancelled {
            await session.client.sleep(300)
            _ = try await session.submit("CANCEL BACKUP JOB '\(id)'")
        }
        guard try await session.outcome(of: id)?.hasSucceeded == true else { return nil }
        // Restores are checked against the listed times, so these are checked against the client's.
        let observedPoint: RestorePoint = .backup(id, milliseconds: sentMilliseconds...nowMilliseconds)
        let listed: ClosedRange<Int64>? = try await session.listing().first { $0.id == id }?.milliseconds
        if listed == nil, plan.truncatesReads { return nil }
        guard let listed,
            [listed.lowerBound, listed.upperBound].allSatisfy({ observedPoint.microseconds.contains($0 * 1_000) })
        else {
            throw session.failure(.listedBackupIsIntact, "\(observedPoint)", "it is not listed, or with other times")
        }
        return .backup(id, milliseconds: listed)
    }

    private func runRandomRestore(_ session: BackupSession) async throws {
        await session.client.sleep(1_000)
        try await trials.last?.probe()
        let backups: [RestorePoint] = try await session.listing().compactMap { entry in
            entry.id.map { .backup($0, milliseconds: entry.milliseconds) }
        }
        if backups.isEmpty || areFaultsOver { return }
        let time: RestorePoint = .time(milliseconds: nowMilliseconds - Int64(generator.below(5_000)))
        var trial: RestoreTrial = RestoreTrial(
            generator.oneIn(2) ? time : generator.pick(backups), as: "restored\(trials.count + 1)",
            table: generator.oneIn(8) ? generator.pick(BackupWorkload.Table.allCases) : nil, session, workload)
        try await trial.run(isCancelled: generator.oneIn(8))
        trials.append(trial)
    }

    private func copyBucket() {
        let bucket: SimulatedBucket = cluster.world.objects[BackupSession.bucket]
        let copy: SimulatedBucket = cluster.world.objects["copy\(copies.count + 1)"]
        for key in bucket.keys { copy[key] = bucket[key] }
        copies.append(copy)
    }

    // MARK: After the faults

    private func finish(_ session: BackupSession) async throws {
        console.note("== without faults")
        try await console.wait(until: "ring changes end") { mover?.isSettled == false ? "the ring is changing" : nil }
        try await console.waitForStableRing()
        try await session.waitForJobs()
        await console.sleep(milliseconds: BackupRun.quietMilliseconds)
        for trial in trials { try await trial.audit() }
        guard let backup = try await backUp(session) else {
            throw session.failure(.backupJobsSucceed, "BACKUP", "it fails without faults")
        }
        await write(15, session.client)
        let milliseconds: Int64 = nowMilliseconds
        let time: RestorePoint = .time(milliseconds: milliseconds)
        await write(15, session.client)
        for point in [time, backup] {
            var trial: RestoreTrial = RestoreTrial(point, as: "restored\(trials.count + 1)", session, workload)
            try await trial.run()
            trials.append(trial)
            // If the schedule's only backup was dropped, the archive begins again with its replacement.
            let starts: [Int64] = try await session.listing().filter { $0.kind == "restorable" }.map(
                \.milliseconds.lowerBound)
            try trial.requireSuccess(mayRefuse: point.isTime && hasDroppedBackup && starts.min() ?? .min > milliseconds)
            try await console.waitForStableRing()
            try await trial.audit()
        }
        // The retries of a job outlast every fault.
        for job in try await session.jobs() where job.state == "failed" && !RestoreTrial.isRefusal(job.message) {
            if plan.truncatesReads, ["The object", "corrupt"].contains(where: { job.message.contains($0) }) {
                continue
            }
            // An abort during a split can leave writes on a former replica alone. Backups are refused until those are fetched.
            if mover?.hasAborted == true, job.kind == "backup", job.message.contains("changed owners without streaming")
            {
                continue
            }
            if plan.fillsDisk, job.kind == "restore", job.message.contains("Free disk space") { continue }
            throw session.failure(.backupJobsSucceed, job.kind, job.message)
        }
        copyBucket()
    }
}
