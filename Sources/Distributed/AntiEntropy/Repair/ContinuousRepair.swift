package import Cluster
package import Coordination
import DataModel
package import Environment
import Primitives
import Synchronization

/// Repairs all ranges continuously in the background. Each node repairs the ranges of which it is the first live
/// replica, and tells the other nodes of writes that it knows were missed in theirs.
///
///     tick ─▶ RepairQueue ─▶ RepairSession ─▶ watermarks raised, missed-write marks cleared
///
/// It runs one session at a time. Data that is unchanged since the last repair is not read again.
///
/// `Sendable` is unchecked because all state outside `shared` is confined to loop 0.
package final class ContinuousRepair: @unchecked Sendable {
    package struct Options: Sendable, Hashable {
        /// `continuous_repair`.
        package var isEnabled = true
        /// The period within which every range is verified once (`continuous_repair_window`).
        package var window: Duration = .seconds(24 * 3_600)
        /// The interval between checks for work.
        package var tick: Duration = .seconds(5)

        package init() {}
    }

    /// The dependencies of continuous repair.
    package struct Services: Sendable {
        package var host: Host
        package var local: NodeID
        package var messenger: any Messenger
        package var liveness: Liveness
        package var watermarks: RepairWatermarks
        package var missed: MissedWrites
        /// Returns the tables of the current schema that must be verified.
        package var tables: @Sendable () -> [RepairTable]
        /// Returns the current topology, or nil before the node has one.
        package var topology: @Sendable () -> Topology?
        package var policy: @Sendable () -> RepairPolicy = { RepairPolicy() }

        package init(
            host: Host, local: NodeID, messenger: any Messenger, liveness: Liveness, watermarks: RepairWatermarks,
            missed: MissedWrites, tables: @escaping @Sendable () -> [RepairTable],
            topology: @escaping @Sendable () -> Topology?
        ) {
            self.host = host
            self.local = local
            self.messenger = messenger
            self.liveness = liveness
            self.watermarks = watermarks
            self.missed = missed
            self.tables = tables
            self.topology = topology
        }

        func isPossible(_ target: RepairTarget) -> Bool { target.replicas.allSatisfy(liveness.isAlive) }

        func isMissed(_ target: RepairTarget) -> Bool {
            target.range.tokens.map { missed.contains(target.table.id, $0) } ?? false
        }
    }

    /// Totals since startup.
    package struct Counters: Sendable, Hashable {
        package var rangesVerified = 0
        package var rangesFailed = 0
        /// How many ranges were looked at to choose those to verify.
        package var rangesExamined: Int = 0
        package var counts = RepairCounts()
        package var lastFailure: String?

        package init() {}
    }

    private struct Shared {
        var isEnabled: Bool
        var counters = Counters()
        var running: [UUID: [RingRange]] = [:]
        var cancellation: Cancellation?
    }

    /// The response to a report of missed writes if this node would not repair them.
    package static let notRunning = Refusal(code: RepairReplica.failureCode, reason: "Continuous repair is off there")
    /// The ranges that are due within this time share a session.
    private static let sessionSeconds: Double = 60
    /// The pause after a session, and for each of its missed ranges. It keeps empty tables from taking a whole core.
    private static let sessionPause: Duration = .milliseconds(50)
    private static let rangePause: Duration = .milliseconds(2)

    let services: Services
    let startedAtSeconds: Int64
    package let windowSeconds: Int64
    private let tick: Duration
    private let shared: Mutex<Shared>
    private let tasks: TaskSet
    private let cuts = RepairFlushTimes()
    private let attempts = RepairAttempts()
    private let reports: MissedReports
    private var lastQueue: RepairQueue?
    private var size = RepairSessionSize(limit: RepairQueue.limit)
    /// When the last scheduled session ended, and how many ranges it had.
    private var lastScheduled: (nanoseconds: UInt64, rangeCount: Int) = (0, 0)

    package init(_ services: Services, _ options: Options = Options()) {
        (self.services, self.tasks) = (services, TaskSet(services.host))
        self.startedAtSeconds = services.host.time.wallSeconds
        self.windowSeconds = max(1, options.window.components.seconds)
        self.tick = options.tick
        self.reports = MissedReports(services)
        self.shared = Mutex(Shared(isEnabled: options.isEnabled))
    }

    // MARK: Lifecycle and settings

    /// Starts the background tasks. Called once, after the node has loaded its schema.
    package func start() {
        tasks.periodically("report missed writes", every: tick * 0.8) { await self.report() }
        tasks.start("continuous repair") { await self.run() }
    }

    /// Stops the tasks without waiting for outstanding requests, because slow peers must not delay the shutdown.
    package func stop() async {
        setEnabled(false)
        tasks.close()
        await save()
    }

    package func setEnabled(_ isEnabled: Bool) {
        shared.withLock { shared in
            shared.isEnabled = isEnabled
            if !isEnabled { shared.cancellation?.cancel() }
        }
    }

    package var isEnabled: Bool { shared.withLock(\.isEnabled) }
    package var counters: Counters { shared.withLock(\.counters) }
    var running: [UUID: [RingRange]] { shared.withLock(\.running) }

    /// Nil while there is no topology. Reading it keeps the watermarks in step with the ring, also while repair is off.
    private var queue: RepairQueue? {
        guard let topology = services.topology() else { return nil }
        if lastQueue?.ring.topology !== topology { lastQueue = RepairQueue(topology, services, attempts) }
        return lastQueue
    }

    /// Handles another node's report of missed writes. On loop 0.
    package func receiveMissed(_ body: [UInt8]) async throws -> [UInt8] {
        guard let queue else { throw ContinuousRepair.notRunning }
        let verified: [UInt8] = try await reports.receive(body, queue.ring)
        // A manual repair clears the sender's marks too. The refusal follows with its next report.
        if !isEnabled, verified.isEmpty { throw ContinuousRepair.notRunning }
        return verified
    }

    /// Reports also while repair is off or paused, so that marks outlive this node and end with a manual repair.
    private func report() async {
        if services.policy().isPaused { shared.withLock { $0.cancellation?.cancel() } }
        if let queue, !services.missed.isEmpty { await reports.send(queue.ring) }
    }

    /// Returns false if the task is canceled. A report ends a long wait, so that reporting and repairing together take no
    /// more than one tick.
    private func rest(_ duration: Duration) async -> Bool {
        let (time, end): (any TimeSource, Deadline) = (services.host.time, Deadline(duration, services.host.time))
        repeat {
            guard await time.tick(min(tick / 5, end.remaining(time))) else { return false }
        } while !end.hasPassed(time) && !(reports.hasNewMarks && duration == tick)
        reports.hasNewMarks = false
        return true
    }

    private func run() async {
        let time: any TimeSource = services.host.time
        // The jitter keeps nodes that started together from repairing at the same time.
        var wait: Duration = tick * (0.5 + Double(services.host.entropy.next() >> 11) * 0x1p-53)
        var nextSave = Deadline(.zero, time)
        while await rest(wait) {
            wait = tick
            if nextSave.hasPassed(time) {
                nextSave = Deadline(tick, time)
                for table in services.tables() {
                    services.watermarks.forgetFuture(of: table.id, nowSeconds: time.wallSeconds)
                    await Task.yield()
                }
                await save(isPeriodic: true)
                lastQueue?.reviewMissed()
            }
            guard let queue, isEnabled, !services.policy().isPaused else { continue }
            // Missed ranges may never run out, so scheduled ranges get a turn after each session.
            let missed: [RepairTarget] = await queue.takeMissed(rangeCount, isOwn: reports.standsIn)
            if !missed.isEmpty {
                wait = ContinuousRepair.sessionPause + ContinuousRepair.rangePause * (await verify(missed, cuts))
            }
            if let pause = await verifyScheduled(queue) { wait = min(wait, pause) }
            shared.withLock { $0.counters.rangesExamined += exchange(&queue.examinedCount, with: 0) }
        }
    }

    private var rangeCount: Int { size.rangeCount(over: services.messenger) }

    /// Returns the time until the next scheduled session, or nil if no range is due.
    private func verifyScheduled(_ queue: RepairQueue) async -> Duration? {
        let time: any TimeSource = services.host.time
        let schedule = RepairSchedule(
            windowSeconds: windowSeconds, hours: services.policy().hours, nowSeconds: time.wallSeconds)
        do { try await queue.refillDue(schedule, startedAtSeconds: startedAtSeconds) } catch { return nil }
        let gap: Double = schedule.gapSeconds(candidateCount: queue.ownCount)
        let elapsed = Double(time.monotonicNanoseconds &- lastScheduled.nanoseconds) / 1e9
        guard self.queue === queue, isEnabled, !services.policy().isPaused else { return nil }
        let remaining: Double = gap * Double(lastScheduled.rangeCount) - elapsed
        if remaining > 0.001 { return .seconds(remaining) }
        let share: Double = min(ContinuousRepair.sessionSeconds, Double(windowSeconds) / 16) / gap
        let targets: [RepairTarget] = queue.takeDue(max(1, Int(min(Double(rangeCount), share))), schedule)
        if targets.isEmpty { return nil }
        let count: Int = await verify(targets, targets.count > 1 ? cuts : nil)
        lastScheduled = (time.monotonicNanoseconds, count)
        return max(ContinuousRepair.sessionPause, .seconds(gap * Double(count)))
    }

    /// Persists the watermarks and missed-write marks.
    private func save(isPeriodic: Bool = false) async {
        services.missed.spread(over: services.tables().map(\.id))
        do throws(MetadataError) {
            if isPeriodic {
                try await services.watermarks.savePeriodically()
            } else {
                try await services.watermarks.save()
            }
            try await services.missed.save()
        } catch {
            // Retry at the next tick. Until then, a restart only means that tombstones are kept longer.
        }
    }

    // MARK: Verifying

    /// Returns how many ranges the session has ended. The others return with the next refill of the queue.
    ///
    /// - Parameter cuts: lets ranges that are repaired in quick succession share a flush.
    private func verify(_ targets: [RepairTarget], _ cuts: RepairFlushTimes?) async -> Int {
        let names: Set<String> = Set(targets.map { "\($0.table.keyspace).\($0.table.name)" })
        let subject: String = names.count == 1 ? names.joined() : "\(names.count) tables"
        let job: Job = services.host.startJob("continuous repair", of: subject) { [self] job in
            job.end(.done, result: await verify(targets, cuts, job))
        }
        await job.wait()
        return job.status.result as? Int ?? 0
    }

    private func verify(_ targets: [RepairTarget], _ cuts: RepairFlushTimes?, _ job: Job) async -> Int {
        let cancellation = Cancellation()
        guard isEnabled else { return 0 }
        job.note(done: 0, of: targets.count, unit: "ranges")
        shared.withLock { shared in
            shared.running = Dictionary(grouping: targets, by: \.table.id).mapValues { $0.map(\.range) }
            shared.cancellation = cancellation
        }
        let session = RepairSession(
            targets, RepairStrategy(), messenger: services.messenger, host: services.host, cuts: cuts,
            cancellation: cancellation)
        session.progress = { [self] _, counts, _ in shared.withLock { $0.counters.counts.add(counts) } }
        let left: [Int] = await session.run { outcomes in
            for (position, (index, outcome)) in outcomes.enumerated() {
                note(outcome, of: targets[index])
                job.note(done: job.status.done + 1, of: targets.count, unit: "ranges")
                if case .failure(let failure) = outcome { job.note(error: failure.description) }
                // This loop also serves clients.
                if position % 128 == 127 { await Task.yield() }
            }
        }
        shared.withLock { ($0.running, $0.cancellation) = ([:], nil) }
        size.note(begunCount: targets.count, leftCount: left.count)
        return targets.count - left.count
    }

    private func note(_ outcome: RepairSession.Outcome, of target: RepairTarget) {
        var isVerified: Bool = false
        switch outcome {
        case .failure(.cancelled): return
        case .failure(let failure):
            shared.withLock { shared in
                shared.counters.rangesFailed += 1
                shared.counters.lastFailure = failure.description
            }
        case .success(let cut):
            shared.withLock { $0.counters.rangesVerified += 1 }
            // No cut means that the range's owners are changing, so its watermark is unchanged.
            guard let cut, let tokens = target.range.tokens else { break }
            services.missed.clear(target.table.id, tokens, cutAtSeconds: cut)
            isVerified = true
        }
        // A write that was marked a moment ago may have been missed after the cut.
        attempts.note(
            target, isVerified: isVerified, isStillMissed: services.isMissed(target),
            atSeconds: services.host.time.wallSeconds)
    }
}
