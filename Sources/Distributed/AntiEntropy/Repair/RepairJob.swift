package import Cluster
package import Coordination
package import DataModel
package import Environment
package import Primitives
import Synchronization

/// The progress or the result of a repair.
package struct RepairReport: Sendable, Hashable {
    package enum State: String, Sendable {
        case running
        case completed
        case failed
        case cancelled
    }

    package var id: UUID
    package var options: RepairOptions
    package var coordinator: NodeID
    package var state = State.running
    package var startedAtMicroseconds: Int64
    package var durationMilliseconds: Int64 = 0
    package var rangeCount: Int
    package var doneRangeCount = 0
    package var failedRangeCount = 0
    /// The finished ranges whose watermark did not rise, so that their tombstones are kept.
    package var unverifiedRangeCount = 0
    /// The completed fraction of all ranges, from 0 to 1.
    package var doneShare: Double = 0
    package var counts = RepairCounts()
    /// One line per range that was not repaired, with its table and the reason. At most `failureLimit`.
    package var failures: [String] = []
    /// The failures, grouped by reason.
    package var failureGroups: [RepairFailureGroup] = []
    /// The finished ranges that were repaired before the repair was resumed.
    package var resumedRangeCount: Int = 0
    package var omissions: [RepairOmission] = []
    /// Empty unless this is a preview.
    package var findings: RepairFindings = RepairFindings()

    package static let failureLimit = 100

    /// The estimated remaining time at the current rate, or nil if it is too early to estimate.
    package var remainingMilliseconds: Int64? {
        let ownShare: Double = doneShare - Double(resumedRangeCount) / Double(max(1, rangeCount))
        guard state == .running, ownShare > 0.001 else { return nil }
        return Int64(Double(durationMilliseconds) * (1 - doneShare) / ownShare)
    }
}

/// What a repair needs to continue after an interruption or a ring change.
package struct RepairContinuation: Sendable {
    let earlier: RepairProgress
    let epoch: @Sendable () -> UInt64?
    let plan: @Sendable () -> RepairPlan?

    /// - Parameters:
    ///   - earlier: the progress before the interruption.
    ///   - epoch: returns the current metadata epoch.
    ///   - plan: returns the plan for the current ring and schema, or nil to keep the last one.
    package init(
        after earlier: RepairProgress, epoch: @escaping @Sendable () -> UInt64?,
        plan: @escaping @Sendable () -> RepairPlan?
    ) {
        self.earlier = earlier
        self.epoch = epoch
        self.plan = plan
    }
}

/// One repair that an operator or the node has requested. It divides its ranges among sessions.
package final class RepairJob: Sendable {
    private struct State {
        var report: RepairReport
        var plan: RepairPlan
        var progress: RepairProgress
        /// Released at the end, because it refers to the node that keeps this job.
        var continuation: RepairContinuation?
        /// The ranges of the plan that were not done when it was adopted.
        var targets: [RepairTarget] = []
        /// The completed fraction of each target that has begun, and the sum of all.
        var shares: [Int: Double] = [:]
        var doneSum: Double = 0
        /// The indexes of the targets that no session has, with the next one last.
        var waiting: [Int] = []
        /// The metadata epoch in which the plan was last checked.
        var epoch: UInt64?
        var planCount: Int = 0
        var sessionCount: Int = 0

        /// Starts on the remainder of a plan. Ranges that have failed get another attempt.
        mutating func adopt(_ plan: RepairPlan, earlier: RepairProgress) {
            let finished: [RepairTarget] = plan.targets.filter { progress.contains($0) }
            self.plan = plan
            planCount += 1
            targets = plan.remainder(after: progress).targets
            (shares, doneSum, waiting) = ([:], 0, targets.indices.reversed())
            report.rangeCount = plan.targets.count
            report.omissions = plan.omissions
            report.doneRangeCount = finished.count
            report.resumedRangeCount = finished.count { earlier.contains($0) }
            report.unverifiedRangeCount = finished.count { [progress] in !progress.isVerified($0) }
            (report.failedRangeCount, report.failures, report.failureGroups) = (0, [], [])
        }

        mutating func advance(_ index: Int, to share: Double) {
            let gain: Double = max(0, min(1, share) - shares[index, default: 0])
            shares[index, default: 0] += gain
            doneSum += gain
        }
    }

    /// After this many plans, the last one is kept, and ranges whose replicas change fail.
    private static let planLimit: Int = 256

    package let id: UUID
    private let strategy: RepairStrategy
    private let state: Mutex<State>
    private let cancellation = Cancellation()
    private let cuts = RepairFlushTimes()
    private let services: RepairCoordinator.Services
    private let startedAtNanoseconds: UInt64
    /// Called with the ranges that have finished.
    private let ended: @Sendable ([RepairedRange]) async -> Void

    init(
        _ id: UUID, _ options: RepairOptions, _ plan: RepairPlan, _ services: RepairCoordinator.Services,
        continuation: RepairContinuation?,
        ended: @escaping @Sendable ([RepairedRange]) async -> Void
    ) {
        self.id = id
        self.strategy = options.repairStrategy
        self.services = services
        self.ended = ended
        self.startedAtNanoseconds = services.host.time.monotonicNanoseconds
        let report = RepairReport(
            id: id, options: options, coordinator: services.local,
            startedAtMicroseconds: services.host.time.wallMicroseconds,
            rangeCount: plan.targets.count)
        let earlier: RepairProgress = continuation?.earlier ?? RepairProgress()
        var state: State = State(report: report, plan: plan, progress: earlier, continuation: continuation)
        state.adopt(plan, earlier: earlier)
        self.state = Mutex(state)
    }

    private var continuation: RepairContinuation? { state.withLock { $0.continuation } }

    /// The ranges that are done. Empty for a repair without a continuation.
    package var progress: RepairProgress { state.withLock { $0.progress } }

    package var report: RepairReport {
        let now: UInt64 = services.host.time.monotonicNanoseconds
        return state.withLock { state in
            var report: RepairReport = state.report
            guard report.state == .running else { return report }
            report.durationMilliseconds = Int64((now &- startedAtNanoseconds) / 1_000_000)
            let done: Double = Double(report.rangeCount - state.targets.count) + state.doneSum
            report.doneShare = report.rangeCount == 0 ? 1 : done / Double(report.rangeCount)
            return report
        }
    }

    /// Cancels the repair, without waiting for its replicas. Ranges that were repaired stay repaired.
    package func cancel() {
        cancellation.cancel()
    }

    /// Repairs all ranges. Must be called on loop 0.
    func run() async {
        repeat {
            await repairUntilEpochChanges()
        } while !cancellation.isCancelled && followMetadata()
        finish()
    }

    /// Plans again if the metadata has changed, and returns whether ranges are left. No range is running meanwhile.
    private func followMetadata() -> Bool {
        guard let continuation else { return false }
        let epoch: UInt64? = continuation.epoch()
        let isStale: Bool = state.withLock { $0.epoch != epoch && $0.planCount < RepairJob.planLimit }
        let plan: RepairPlan? = isStale ? continuation.plan() : nil
        return state.withLock { state in
            state.epoch = epoch
            if let plan, plan != state.plan { state.adopt(plan, earlier: continuation.earlier) }
            return !state.waiting.isEmpty
        }
    }

    private func repairUntilEpochChanges() async {
        let targetCount: Int = state.withLock { $0.targets.count }
        let count: Int = min(max(1, state.withLock { $0.report.options.jobCount }), RepairOptions.jobLimit)
        let workers: [LoopWork<Void, any Error>] = (0..<min(count, max(1, targetCount))).map { _ in
            LoopWork("repair ranges", on: services.host.loops[0], of: services.host) { [self] in
                await work(asOneOf: count)
            }
        }
        for worker in workers {
            do { try await worker.value() } catch {
                // The work itself does not throw, so the node is stopping.
                cancellation.cancel()
            }
        }
    }

    private func work(asOneOf workerCount: Int) async {
        var size = RepairSessionSize()
        while true {
            while isPaused, !cancellation.isCancelled { if await !services.host.time.tick(.seconds(1)) { cancel() } }
            guard let indexes = claim(size.rangeCount(over: services.messenger), asOneOf: workerCount) else {
                // Another session may hand ranges back.
                guard state.withLock({ $0.sessionCount > 0 }), await services.host.time.tick(.milliseconds(50)) else {
                    return
                }
                continue
            }
            let left: [Int] = await repair(indexes)
            size.note(begunCount: indexes.count, leftCount: left.count)
            state.withLock { state in
                state.waiting += left.reversed()
                state.sessionCount -= 1
            }
        }
    }

    /// Whether the pause of the whole cluster holds this repair. An operator who repairs one node means to do so now.
    package var isPaused: Bool { state.withLock { !$0.waiting.isEmpty } && isHeld }

    private var isHeld: Bool { state.withLock { $0.report.options.isClusterWide } && services.isPaused() }

    private func claim(_ limit: Int, asOneOf workerCount: Int) -> [Int]? {
        if cancellation.isCancelled { return nil }
        let epoch: UInt64? = continuation?.epoch()
        return state.withLock { state in
            guard state.epoch == epoch, !state.waiting.isEmpty else { return nil }
            let idleCount: Int = max(1, workerCount - state.sessionCount)
            let count: Int = min(limit, (state.waiting.count + idleCount - 1) / idleCount)
            let claimed: [Int] = state.waiting.suffix(count).reversed()
            state.sessionCount += 1
            state.waiting.removeLast(claimed.count)
            return claimed
        }
    }

    /// Returns the ranges that were left for a later session.
    private func repair(_ claimed: [Int]) async -> [Int] {
        let all: [RepairTarget] = state.withLock { $0.targets }
        let startedAtMicroseconds: Int64 = services.host.time.wallMicroseconds
        var (indexes, blocked): ([Int], [(index: Int, outcome: RepairSession.Outcome)]) = ([], [])
        for index in claimed {
            let down: [NodeID] = all[index].replicas.filter { !services.liveness.isAlive($0) }.sorted()
            if down.isEmpty { indexes.append(index) } else { blocked.append((index, .failure(.down(down)))) }
        }
        await end(blocked, of: all, startedAtMicroseconds: startedAtMicroseconds)
        let session = RepairSession(
            indexes.map { all[$0] }, strategy, messenger: services.messenger, host: services.host, cuts: cuts,
            cancellation: cancellation)
        session.progress = { [self, indexes] position, counts, share in
            state.withLock { state in
                state.report.counts.add(counts)
                state.advance(indexes[position], to: share)
            }
        }
        // A preview would count the differences of a range again.
        session.isPaused = { [self] in isHeld && !strategy.isPreview }
        var differing: Set<Int> = []
        session.foundDifferences = { [self, indexes] position, differences in
            guard strategy.isPreview else { return }
            let isFirst: Bool = differing.insert(position).inserted
            state.withLock { $0.report.findings.add(differences, in: all[indexes[position]], isFirst: isFirst) }
        }
        let left: [Int] = await session.run { outcomes in
            await end(
                outcomes.map { (indexes[$0.index], $0.outcome) }, of: all, startedAtMicroseconds: startedAtMicroseconds)
        }
        return left.map { indexes[$0] }
    }

    private func end(
        _ outcomes: [(index: Int, outcome: RepairSession.Outcome)], of targets: [RepairTarget],
        startedAtMicroseconds: Int64
    ) async {
        var ranges: [RepairedRange] = []
        for (index, outcome) in outcomes {
            var failure: RepairFailure?
            do throws(RepairFailure) { noteRepaired(targets[index], cut: try outcome.get()) } catch { failure = error }
            note(index, failure)
            // A cancelled session may have thousands of ranges that it never reached.
            if failure == .cancelled, !ranges.isEmpty { continue }
            ranges.append(
                RepairedRange(
                    job: id, target: targets[index], failure: failure, startedAtMicroseconds: startedAtMicroseconds,
                    endedAtMicroseconds: services.host.time.wallMicroseconds))
            // This loop also serves clients.
            if ranges.count % 128 == 0 { await Task.yield() }
        }
        if !ranges.isEmpty { await ended(ranges) }
    }

    private func noteRepaired(_ target: RepairTarget, cut: Int64?) {
        if continuation != nil { state.withLock { $0.progress.insert(target, isVerified: cut != nil) } }
        if let cut, let tokens = target.range.tokens {
            services.missed?.clear(target.table.id, tokens, cutAtSeconds: cut)
            services.didVerify(target.table, tokens, cut)
        } else if !strategy.isPreview {
            state.withLock { $0.report.unverifiedRangeCount += 1 }
        }
    }

    private func note(_ index: Int, _ failure: RepairFailure?) {
        let target: RepairTarget = state.withLock { $0.targets[index] }
        state.withLock { state in
            state.advance(index, to: 1)
            state.shares[index] = nil
            guard let failure else {
                state.report.doneRangeCount += 1
                return
            }
            if failure == .cancelled { return }
            state.report.failedRangeCount += 1
            let message: String = failure.message(services.name)
            state.report.failureGroups.note(failure, message)
            if state.report.failures.count < RepairReport.failureLimit {
                state.report.failures.append(
                    "\(target.table.keyspace).\(target.table.name) \(target.range): \(message)")
            }
        }
    }

    private func finish() {
        let now: UInt64 = services.host.time.monotonicNanoseconds
        state.withLock { state in
            state.report.durationMilliseconds = Int64((now &- startedAtNanoseconds) / 1_000_000)
            state.report.doneShare = 1
            state.continuation = nil
            if state.report.doneRangeCount + state.report.failedRangeCount < state.report.rangeCount {
                state.report.state = .cancelled
            } else {
                state.report.state = state.report.failedRangeCount > 0 ? .failed : .completed
            }
        }
    }
}

/// Starts repairs on this node. Each is the detail of its operator's `Job`, so the job list remembers it.
package final class RepairCoordinator: Sendable {
    /// The dependencies of repairs.
    package struct Services: Sendable {
        package var host: Host
        package var local: NodeID
        package var messenger: any Messenger
        package var liveness: Liveness
        /// The ranges in which this node knows that writes were missed.
        package var missed: MissedWrites?
        /// Returns the display name of a node.
        package var name: @Sendable (NodeID) -> String
        /// Called with the cut of each range that a manual repair has verified.
        var didVerify: @Sendable (RepairTable, ClosedRange<Token>, Int64) -> Void
        var isPaused: @Sendable () -> Bool

        package init(
            host: Host, local: NodeID, messenger: any Messenger, liveness: Liveness,
            missed: MissedWrites? = nil, name: @escaping @Sendable (NodeID) -> String = { $0.description },
            isPaused: @escaping @Sendable () -> Bool = { false },
            didVerify: @escaping @Sendable (RepairTable, ClosedRange<Token>, Int64) -> Void = { _, _, _ in }
        ) {
            self.didVerify = didVerify
            self.isPaused = isPaused
            self.host = host
            self.local = local
            self.messenger = messenger
            self.liveness = liveness
            self.missed = missed
            self.name = name
        }
    }

    package let services: Services
    /// Makes counting the running repairs and adding one atomic.
    private let admission = Mutex(())

    package static let runningLimit = 8

    package init(_ services: Services) {
        self.services = services
    }

    /// Starts a repair of `plan` in the background.
    ///
    /// - Parameters:
    ///   - continuation: nil for a repair that keeps its plan and cannot be resumed.
    ///   - ended: called with the ranges that have finished.
    ///   - finished: called when all ranges have finished.
    package func start(
        _ options: RepairOptions, _ plan: RepairPlan, for operation: Job, continuation: RepairContinuation? = nil,
        ended: @escaping @Sendable ([RepairedRange]) async -> Void = { _ in },
        finished: @escaping @Sendable (RepairReport) async -> Void = { _ in }
    ) throws(RepairRefusal) -> RepairJob {
        let job = RepairJob(services.host.makeID(), options, plan, services, continuation: continuation, ended: ended)
        try admission.withLock { _ throws(RepairRefusal) in
            // A node runs only one resumable repair, whose checkpoint has replaced the previous one by now.
            guard
                continuation != nil || reports().count(where: { $0.state == .running }) < RepairCoordinator.runningLimit
            else {
                throw .tooManyJobs(limit: RepairCoordinator.runningLimit)
            }
            operation.note(detail: job)
        }
        operation.whenStopped { job.cancel() }
        if operation.isStopRequested { job.cancel() }
        services.host.background.run("repair", on: services.host.loops[0]) {
            await job.run()
            await finished(job.report)
        }
        return job
    }

    private var jobs: [RepairJob] { services.host.jobs.all.compactMap { $0.status.detail as? RepairJob } }

    /// Returns the reports of the running and the recent repairs, oldest first (`repair_admin list`).
    package func reports() -> [RepairReport] { jobs.map(\.report) }

    /// Cancels a repair. Returns false if no such repair is running.
    package func cancel(_ id: UUID) -> Bool {
        jobs.first { $0.id == id && $0.report.state == .running }?.cancel() != nil
    }

    /// Cancels all repairs, at shutdown.
    package func stop() {
        for job in jobs { job.cancel() }
    }
}
