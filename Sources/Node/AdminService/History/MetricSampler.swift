import Cluster
import Coordination
import Environment
import NodeCore
import NodeMetrics
import Primitives
import Query
import Storage

/// Returns the CPU time of the process, in nanoseconds.
package typealias CPUProbe = @Sendable () -> UInt64

/// Turns the node's counters into one sample per interval. It adds no work to requests.
struct MetricSampler: Sendable {
    private let statistics: NodeStatistics
    private let coverage: RepairCoverage
    private let memory: MemoryProbe?
    private let cpu: CPUProbe?
    /// The counters at the start of the interval.
    private var requests: RequestStatistics = RequestStatistics()
    private var cpuNanoseconds: UInt64 = 0
    private var startNanoseconds: UInt64 = 0
    private var repairedPermille: UInt64?
    private var coverageDueNanoseconds: UInt64 = 0

    private static let coverageIntervalNanoseconds: UInt64 = 30_000_000_000
    /// Computing repair coverage visits every range of every table. With a large schema, the delay until the next
    /// computation is this multiple of the time that the last one took.
    private static let coverageDelayFactor: UInt64 = 2_000
    private static let requestMetrics: [(RequestKind, HistoryMetric)] = [
        (.read, .reads), (.write, .writes), (.range, .scans), (.conditionalRead, .serialReads),
        (.conditionalWrite, .conditionalWrites),
    ]

    init(statistics: NodeStatistics, coverage: RepairCoverage, memory: MemoryProbe?, cpu: CPUProbe?) {
        self.statistics = statistics
        self.coverage = coverage
        self.memory = memory
        self.cpu = cpu
    }

    mutating func beginInterval(_ time: any TimeSource) {
        startNanoseconds = time.monotonicNanoseconds
        cpuNanoseconds = cpu?() ?? 0
    }

    /// Finishes the interval and starts the next. Returns nil if the request counters cannot be read.
    mutating func sample(_ services: Node.Services, _ failures: HistoryFailures) async -> MetricSample? {
        let time: any TimeSource = services.host.time
        let current: RequestStatistics? = await failures.attempt(.sample, services.log) {
            try await statistics.requests()
        }
        guard let current else { return nil }
        // The middle of the interval determines its timestamp, so the timer may fire early or late.
        var sample: MetricSample = MetricSample(
            seconds: UInt64(clamping: time.wallSeconds - Int64(MetricHistory.sampleSeconds / 2)))
        sample[.duration] = (time.monotonicNanoseconds &- startNanoseconds) / 1_000_000
        sample[.cpuTime] = cpu.map { ($0() &- cpuNanoseconds) / 1_000 }
        addRequests(current, to: &sample)
        requests = current
        beginInterval(time)

        sample[.connections] = UInt64(services.sessions.reduce(0) { $0 + $1.descriptions.count })
        // A node that is still joining the ring is not expected to serve clients.
        let isOwner: Bool = services.metadata.current?.member(NodeID(services.local.hostID))?.state.isOwner ?? false
        sample[.refusesClients] = await services.clientListener.isOpen || !isOwner ? 0 : 1
        sample[.memory] = memory.map { UInt64(clamping: $0().resident) }
        sample[.hints] = UInt64(clamping: await services.hints.backlog().reduce(0) { $0 + $1.byteCount })
        sample[.repairCoverage] = await repairCoverage(time)
        sample[.pendingCompactions] = await failures.attempt(.compactionBacklog, services.log) {
            UInt64(clamping: try await services.engine.pendingCompactions().values.reduce(0, +))
        }
        let directory: String = services.configuration.dataDirectory
        sample[.freeDisk] = await failures.attempt(.freeDisk(path: directory), services.log) {
            UInt64(clamping: try await services.host.disk.freeByteCount(directory))
        }
        return sample
    }

    private func addRequests(_ current: RequestStatistics, to sample: inout MetricSample) {
        sample[.failures] = current.shedCount &- requests.shedCount
        for (kind, metric) in Self.requestMetrics {
            let (now, before): (RequestCounts, RequestCounts) = (current[kind], requests[kind])
            sample[metric] = now.nanoseconds.count &- before.nanoseconds.count
            sample[.timeouts] = (sample[.timeouts] ?? 0) &+ now.timeouts &- before.timeouts
            sample[.unavailables] = (sample[.unavailables] ?? 0) &+ now.unavailables &- before.unavailables
            sample[.failures] = (sample[.failures] ?? 0) &+ now.failures &- before.failures
        }
        sample[.readLatency] = p99Microseconds(of: [.read, .range, .conditionalRead], current)
        sample[.writeLatency] = p99Microseconds(of: [.write, .conditionalWrite], current)
    }

    private func p99Microseconds(of kinds: [RequestKind], _ current: RequestStatistics) -> UInt64? {
        var interval: LogHistogram = LogHistogram()
        for kind in kinds where current[kind].nanoseconds.count > requests[kind].nanoseconds.count {
            interval.add(current[kind].nanoseconds, since: requests[kind].nanoseconds)
        }
        return interval.isEmpty ? nil : (interval.percentile(0.99) + 999) / 1_000
    }

    private mutating func repairCoverage(_ time: any TimeSource) async -> UInt64? {
        let nowNanoseconds: UInt64 = time.monotonicNanoseconds
        if nowNanoseconds >= coverageDueNanoseconds {
            repairedPermille = await coverage.repairedPercent().flatMap { UInt64(exactly: ($0 * 10).rounded(.down)) }
            let delayNanoseconds: UInt64 = (time.monotonicNanoseconds &- nowNanoseconds) &* Self.coverageDelayFactor
            let shortest: UInt64 = Self.coverageIntervalNanoseconds
            coverageDueNanoseconds = nowNanoseconds &+ min(max(shortest, delayNanoseconds), 20 * shortest)
        }
        return repairedPermille
    }
}
