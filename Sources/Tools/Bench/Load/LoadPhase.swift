import Environment
import Histogram
import LoadGeneration
import Synchronization

/// Numbers the warm-ups and measured turns on a cluster, so that each gets different requests from one seed.
final class TurnCounter: Sendable {
    private let count: Atomic<UInt64> = Atomic(0)

    func next() -> UInt64 { count.wrappingAdd(1, ordering: .relaxed).newValue }
}

/// Runs the phases of a benchmark: preload, warm-up, measurement and read-back.
struct LoadPhase: Sendable {
    /// How long to wait for outstanding responses at the end.
    private static let drainTimeout: Duration = .seconds(10)
    private static let pollInterval: Duration = .milliseconds(20)
    /// A node that is silent this long is unlikely to return soon. What was measured until then is kept.
    private static let silenceLimitNanoseconds: UInt64 = 20_000_000_000
    /// The benchmark aborts if this many requests fail before any succeeds.
    private static let abortErrorCount = 1_000

    /// What distinguishes the run in a comparison; empty otherwise.
    let name: String
    let site: LoadSite
    let bound: BoundWorkload
    let plan: BenchPlan
    let host: Host
    let clocks: CPUClocks
    let stop: BenchStop
    let logProgress: @Sendable (String) -> Void
    let turns: TurnCounter

    private var workerCount: Int { site.group.workerCount }

    private var partitionCount: Int { site.partitionCount(plan) }

    /// Returns one checker for each worker, or none without verification.
    func makeCheckers() -> [RowChecker] {
        guard plan.isVerified else { return [] }
        return (0..<workerCount).map { index in
            RowChecker(
                rows: partitionCount, columns: site.workload.verifiedColumns, valueByteCount: plan.valueSize,
                turn: (index, workerCount),
                ignoresOtherRows: !site.workload.needsRows)
        }
    }

    // MARK: Preload and read-back

    /// Writes every row once.
    func preload(_ checkers: [RowChecker]) async throws {
        guard let preloadOperation = bound.preloadOperation else { return }
        logProgress("writing \(partitionCount) \(site.workload.shape.isSingle ? "rows" : "partitions")")
        let (count, workers): (Int, Int) = (partitionCount, workerCount)
        let progress = site.group.start { index in
            let load = WorkerLoad(
                operations: [preloadOperation],
                sequence: RequestSequence(
                    sequentialFrom: index, step: workers, seed: (plan.seed ?? 1) &+ UInt64(index)),
                inFlight: plan.inFlight, remainingCount: count / workers + (index < count % workers ? 1 : 0))
            load.isPreload = true
            load.routes = site.routes
            load.checker = checkers.isEmpty ? nil : checkers[index]
            return load
        }
        var counts: LoadCounts = LoadCounts(operationCount: 1)
        var checkedAt: UInt64 = host.time.monotonicNanoseconds
        while !progress.isDone {
            try await host.time.sleep(for: LoadPhase.pollInterval)
            if host.time.monotonicNanoseconds &- checkedAt >= LoadPhase.silenceLimitNanoseconds {
                let more: LoadCounts = await site.group.takeCounts()
                if more.completedCount == 0, more.sentCounts.isEmpty { site.group.abandon() }
                counts.add(more)
                checkedAt = host.time.monotonicNanoseconds
            }
            if stop.isRequested { throw BenchError("Stopped before anything was measured.") }
            // The rows that were in flight would be missing.
            if await !site.group.brokenTargets().isEmpty { site.group.stop() }
        }
        counts.add(await site.group.takeCounts())
        if let (message, occurrences) = counts.errorMessages.max(by: { $0.value < $1.value }) {
            throw BenchError(
                "\(counts.errorCount) rows could not be written, \(occurrences) of them because: \(message)")
        }
        if counts.completedCount < count { throw BenchError("The preload is incomplete: a connection was closed.") }
    }

    /// Reads back all acknowledged rows and checks that they exist.
    func readBack(_ checkers: [RowChecker], after earlier: VerificationCounts) async throws -> VerificationCounts {
        guard let read = bound.verifyOperation else { return earlier }
        logProgress("reading all rows back")
        var findings: VerificationCounts = VerificationCounts()
        let rowCount: Int = checkers.reduce(0) { $0 + $1.rowCount }
        await site.restoreConnections()
        let progress = site.group.start { index in
            let load = WorkerLoad(
                operations: [read],
                sequence: RequestSequence(sequentialFrom: index, step: workerCount, seed: 0),
                inFlight: plan.inFlight, remainingCount: checkers[index].rowCount)
            load.isReadBack = true
            load.routes = site.routes
            load.checker = checkers[index]
            return load
        }
        var answeredAt: UInt64 = host.time.monotonicNanoseconds
        while !progress.isDone {
            try await host.time.sleep(for: LoadPhase.pollInterval)
            let counts: LoadCounts = await site.group.takeCounts()
            findings.add(counts.findings)
            let now: UInt64 = host.time.monotonicNanoseconds
            if counts.completedCount > 0 { answeredAt = now }
            let cannotFinish: Bool = await site.group.hasStrandedWorker() && stop.isRequested
            if cannotFinish || now &- answeredAt >= LoadPhase.silenceLimitNanoseconds { site.group.abandon() }
            await site.restoreConnections()
        }
        findings.add(await site.group.takeCounts().findings)
        findings.unreadCount = rowCount - findings.checkedCount - findings.skippedCount
        findings.add(earlier)
        return findings
    }

    // MARK: Measuring

    /// Sends requests until the extent is reached, and returns the report.
    ///
    /// - Parameter rate: requests per second over all connections; nil for an unthrottled load.
    func run(
        _ extent: BenchPlan.Extent, rate: Double?, _ checkers: [RowChecker], isShown: Bool = false
    ) async throws -> BenchReport {
        var measured: LoadMeasurement = LoadMeasurement()
        try await measure(extent, rate: rate, checkers, isShown: isShown, into: &measured)
        return report(measured, rate: rate)
    }

    func report(_ measured: LoadMeasurement, rate: Double?) -> BenchReport {
        var report: BenchReport = BenchReport(
            site, plan, rate: rate, measured.counts, measured.used, backlog: measured.backlog)
        report.name = name
        report.warnings = measured.lostTargets.sorted().map {
            "\(site.targets[$0].address) was unreachable for all or part of the run."
        }
        report.series = measured.series
        report.histogramLog = measured.histogramLines
        report.wasStopped = stop.isRequested
        if stop.hasTimedOut {
            report.isIncomplete = !plan.ignoresErrors
        } else if stop.isRequested, case .requests(let count) = plan.extent,
            report.requestCount + report.errorCount < count
        {
            report.isIncomplete = true
        }
        report.setup?.serverProcesses = clocks.serverProcesses
        return report
    }

    /// Sends requests until the extent is reached, and adds the outcome to `measured`.
    func measure(
        _ extent: BenchPlan.Extent, rate: Double?, _ checkers: [RowChecker], isShown: Bool,
        into measured: inout LoadMeasurement
    ) async throws {
        await site.restoreConnections()
        measured.lostTargets.formUnion(await site.group.brokenTargets().keys)
        var clock: PhaseClock = PhaseClock(host.time, clocks)
        let seed: UInt64 = scattered(scattered(plan.seed ?? clock.startNanoseconds) &+ turns.next())
        let progress = site.group.start { index in
            load(
                index, extent, rate: rate, seed: seed, clock.startNanoseconds, checkers.isEmpty ? nil : checkers[index])
        }
        var sampleClock = SampleClock(clock, offsetSeconds: measured.seconds)
        var answeredAt: UInt64 = clock.startNanoseconds
        while !progress.isDone {
            try await host.time.sleep(for: LoadPhase.pollInterval)
            let elapsed: Duration = clock.elapsed
            var isOver: Bool = stop.isRequested
            if case .duration(let limit) = extent, elapsed >= limit { isOver = true }
            if case .steady(let error, let range) = extent {
                let series: [BenchReport.Sample] = measured.series
                isOver =
                    isOver || series.count >= range.upperBound
                    || series.count >= range.lowerBound && LoadPhase.standardError(series) < error
            }
            if isOver { break }
            let now: UInt64 = host.time.monotonicNanoseconds
            guard now &- sampleClock.startNanoseconds >= 1_000_000_000 else { continue }
            await site.restoreConnections()
            let counts: LoadCounts = await site.group.takeCounts()
            let expectsErrors: Bool = plan.ignoresErrors || !name.isEmpty
            if counts.hasProgress || expectsErrors && !counts.sentCounts.isEmpty { answeredAt = now }
            if now &- answeredAt >= LoadPhase.silenceLimitNanoseconds + requestInterval(rate, extent, after: elapsed) {
                stop.timeOut()
            }
            measured.counts.add(counts)
            measured.histogramLines += histogramLines(counts, sampleClock.interval(clock))
            measured.series.append(sampleClock.end(counts, clock))
            if isShown { show(counts, measured.counts, measured.series, plan.extent) }
            try abortIfAllFail(measured.counts)
        }
        let (rest, end): (LoadCounts, UInt64) = try await drain(progress, finishesBatches: isShown)
        if end > sampleClock.startNanoseconds { clock.endNanoseconds = end }
        measured.add(clock.resourceUsage())
        measured.backlog += progress.backlog
        let interval: (start: Double, length: Double) = sampleClock.interval(clock)
        measured.counts.add(rest)
        measured.histogramLines += histogramLines(rest, interval)
        // A short last interval is a poor sample, but its errors must appear in the time series.
        if sampleClock.startNanoseconds == clock.startNanoseconds || interval.length >= 0.5 || rest.errorCount > 0 {
            measured.series.append(sampleClock.end(rest, clock))
            if isShown, !name.isEmpty { show(rest, measured.counts, measured.series, plan.extent) }
        }
    }

    /// Returns the nanoseconds between requests at the current rate, during which no response is expected.
    private func requestInterval(_ rate: Double?, _ extent: BenchPlan.Extent, after elapsed: Duration) -> UInt64 {
        guard let rate else { return 0 }
        guard let last = plan.lastRate, case .duration(let length) = extent else { return UInt64(1e9 / rate) }
        let current: Double = max(min(rate, last), rate + (last - rate) * (elapsed / length))
        // The workers of a ramp may send together, and the mean rate since then is at least half the current one.
        return UInt64(2e9 * Double(workerCount) / current)
    }

    /// Stops sending and waits for the requests in flight.
    ///
    /// - Returns: the remaining counts, and the end of the measurement. The wait after the last success is not part
    ///   of it: no load was offered then, so one silent node would lower the throughput of all.
    private func drain(
        _ progress: LoadProgress, finishesBatches: Bool
    ) async throws -> (counts: LoadCounts, endNanoseconds: UInt64) {
        site.group.stop()
        var waitStart: UInt64 = host.time.monotonicNanoseconds
        var (rest, end): (LoadCounts, UInt64) = (LoadCounts(operationCount: 1), waitStart)
        var isDone: Bool = progress.isDone
        repeat {
            if !isDone { try await host.time.sleep(for: LoadPhase.pollInterval) }
            isDone = progress.isDone
            let counts: LoadCounts = await site.group.takeCounts()
            let now: UInt64 = host.time.monotonicNanoseconds
            if counts.completedCount > 0 { end = now }
            // The next part of a split batch has only just been sent.
            if finishesBatches, counts.batchPartCount > 0, !stop.isRequested { waitStart = now }
            rest.add(counts)
            if Duration.nanoseconds(now &- waitStart) >= LoadPhase.drainTimeout { site.group.abandon() }
        } while !isDone
        // The poll notices the end late, which would lower the throughput of a short run.
        return (rest, min(end, progress.endNanoseconds))
    }

    /// Prints the progress line for the last second.
    private func show(
        _ counts: LoadCounts, _ total: LoadCounts, _ series: [BenchReport.Sample], _ extent: BenchPlan.Extent
    ) {
        guard let last = series.last else { return }
        guard plan.showsStressLines else {
            let left: Double? = remainingSeconds(of: extent, total.completedCount, after: last.seconds)
            return logProgress(
                ProgressLine.text(last, errorCount: counts.errorCount, left: left) + (name.isEmpty ? "" : "  " + name))
        }
        if series.count == 1 { logProgress(StressText.header) }
        let before: Double = series.dropLast().last?.seconds ?? 0
        logProgress(
            StressText.progress(
                counts, total: total, seconds: last.seconds - before, elapsed: last.seconds,
                error: LoadPhase.standardError(series)))
    }

    /// Returns the standard error of the request rate, relative to its mean.
    private static func standardError(_ series: [BenchReport.Sample]) -> Double {
        let count = Double(series.count)
        let mean: Double = series.reduce(0) { $0 + $1.requestsPerSecond } / max(1, count)
        guard count > 1, mean > 0 else { return 0 }
        let squares: Double = series.reduce(0) { sum, sample in
            sum + (sample.requestsPerSecond - mean) * (sample.requestsPerSecond - mean)
        }
        return (squares / (count - 1) / count).squareRoot() / mean
    }

    private func histogramLines(_ counts: LoadCounts, _ interval: (start: Double, length: Double)) -> [HistogramLog
        .Line]
    {
        guard plan.keepsHistograms else { return [] }
        let operations: [OperationPlan] = site.workload.operations
        return zip(operations, counts.latencies).filter { $0.1.totalCount > 0 }.map { operation, latencies in
            let tag: [Substring] = "\(name) \(operations.count > 1 ? operation.name : "")".split(separator: " ")
            return HistogramLog.line(
                latencies, tag: tag.joined(separator: "/"), start: interval.start, length: interval.length)
        }
    }

    /// Estimates the seconds until the end of a phase, or returns nil if that is unknown.
    private func remainingSeconds(of extent: BenchPlan.Extent, _ doneCount: Int, after seconds: Double) -> Double? {
        switch extent {
        case .duration(let whole): max(0, whole / .seconds(1) - seconds)
        case .requests(let count): doneCount > 0 ? Double(count - doneCount) * seconds / Double(doneCount) : nil
        case .steady: nil
        }
    }

    private func load(
        _ index: Int, _ extent: BenchPlan.Extent, rate: Double?, seed: UInt64, _ start: UInt64, _ checker: RowChecker?
    ) -> WorkerLoad {
        let count: Int = workerCount
        var remaining = Int.max
        if case .requests(let all) = extent { remaining = all / count + (index < all % count ? 1 : 0) }
        let requestCount: Int = remaining
        let load = WorkerLoad(
            operations: bound.operations, sequence: sequence(index, seed &+ UInt64(index), &remaining),
            inFlight: plan.inFlight,
            remainingCount: remaining)
        load.concurrency = plan.concurrency
        if case .sequential(_, let wraps) = site.workload.population { load.wraps = wraps }
        if let distances = plan.lookback, let insert = plan.insertIndex, remaining > 0 {
            // Reads do not use up the rows of a sequence that does not wrap.
            load.lookback = ReadLookback(distances, insert: insert)
            load.lookback?.remainingWriteCount = remaining
            load.remainingCount = requestCount
        }
        if let rate {
            var last: (requestsPerSecond: Double, after: Duration)?
            if let end = plan.lastRate, case .duration(let length) = extent { last = (end / Double(count), length) }
            // Stagger the workers so that they do not all send at the same moment. The offset delays a worker's whole
            // ramp, so it is based on the highest rate.
            var offset: UInt64 = UInt64(Double(index) * 1e9 / max(rate, plan.lastRate ?? rate))
            // A counted run ends with its last response, so it would be one interval short and exceed its rate.
            if case .requests = extent { offset += UInt64(1e9 / rate) }
            load.schedule = RequestSchedule(
                startNanoseconds: start &+ offset, requestsPerSecond: rate / Double(count), last: last)
        }
        load.routes = site.routes
        load.checker = checker
        return load
    }

    /// - Parameter remaining: the number of requests to send; reduced if each row is visited only once.
    private func sequence(_ index: Int, _ seed: UInt64, _ remaining: inout Int) -> RequestSequence {
        let shares: [Double] = site.workload.operations.map(\.share)
        switch site.workload.population {
        case .drawn(let distribution): return RequestSequence(drawing: distribution, shares: shares, seed: seed)
        case .sequential(let range, let wraps):
            let (first, end): (Int, Int) = (Int(range.lowerBound), Int(range.upperBound) + 1)
            if !wraps { remaining = min(remaining, max(0, (end - first - index + workerCount - 1) / workerCount)) }
            return RequestSequence(
                sequentialFrom: first + index, step: workerCount, end: end, shares: shares, seed: seed)
        case nil:
            return RequestSequence(
                rows: partitionCount, shares: shares, distribution: plan.rowDistribution, turn: (index, workerCount),
                seed: seed)
        }
    }

    private func abortIfAllFail(_ counts: LoadCounts) throws(BenchError) {
        // In a comparison, a level that always fails is a result. Failed validations get their advice from the report.
        guard name.isEmpty, !plan.ignoresErrors, counts.errorsByKind[.validation] == nil, counts.completedCount == 0,
            counts.errorCount >= LoadPhase.abortErrorCount,
            let mostCommonError = counts.errorMessages.max(by: { $0.value < $1.value })?.key
        else { return }
        throw BenchError("Every request fails: \(mostCommonError)")
    }
}
