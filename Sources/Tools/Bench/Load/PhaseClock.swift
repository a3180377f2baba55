import Environment
import LoadGeneration

/// Sources of the server's and the client's CPU time in nanoseconds, where available.
package struct CPUClocks: Sendable {
    /// Nil if the server is not a process on this machine.
    package var server: (@Sendable () -> UInt64?)?
    /// The processes that `server` counts at the start.
    package var serverProcesses: [Int32] = []
    /// Warnings about nodes that may be local but whose CPU time is not measured.
    package var warnings: [String] = []
    /// The CPU time of this process.
    package var client: (@Sendable () -> UInt64)?
    /// The disk and network counters of this machine.
    package var devices: (@Sendable () -> DeviceCounters)?

    package init(server: (@Sendable () -> UInt64?)? = nil, client: (@Sendable () -> UInt64)? = nil) {
        self.server = server
        self.client = client
    }
}

/// The clock readings at the start of a phase.
struct PhaseClock {
    let startNanoseconds: UInt64
    let startWallMicroseconds: Int64
    /// Nil while the phase runs.
    var endNanoseconds: UInt64?
    private let time: any TimeSource
    private let clocks: CPUClocks
    private let serverStartNanoseconds: UInt64?
    private let clientStartNanoseconds: UInt64?
    private let devices: DeviceCounters?

    init(_ time: any TimeSource, _ clocks: CPUClocks) {
        self.time = time
        self.clocks = clocks
        self.serverStartNanoseconds = clocks.server?()
        self.clientStartNanoseconds = clocks.client?()
        self.devices = clocks.devices?()
        self.startNanoseconds = time.monotonicNanoseconds
        self.startWallMicroseconds = time.wallMicroseconds
    }

    var cpuTimes: (server: UInt64?, client: UInt64?) { (clocks.server?(), clocks.client?()) }
    var now: UInt64 { endNanoseconds ?? time.monotonicNanoseconds }

    var elapsed: Duration { .nanoseconds(Int64(clamping: time.monotonicNanoseconds &- startNanoseconds)) }

    func resourceUsage() -> ResourceUsage {
        let elapsed: UInt64 = now &- startNanoseconds
        var used = ResourceUsage(
            elapsedNanoseconds: elapsed,
            serverNanoseconds: PhaseClock.difference(serverStartNanoseconds, clocks.server?()),
            clientNanoseconds: PhaseClock.difference(clientStartNanoseconds, clocks.client?()))
        if let devices, let now = clocks.devices?() {
            (used.disk, used.network) = now.use(since: devices, seconds: Double(elapsed) / 1e9)
        }
        return used
    }

    static func difference(_ before: UInt64?, _ after: UInt64?) -> UInt64? {
        guard let before, let after, after >= before else { return nil }
        return after - before
    }
}

/// The clock readings at the start of a one-second sampling interval.
struct SampleClock {
    private(set) var startNanoseconds: UInt64
    private var cpuTimes: (server: UInt64?, client: UInt64?)
    /// How long the run was measured before this phase.
    private let offsetSeconds: Double

    init(_ clock: PhaseClock, offsetSeconds: Double) {
        self.offsetSeconds = offsetSeconds
        self.startNanoseconds = clock.startNanoseconds
        self.cpuTimes = clock.cpuTimes
    }

    /// Returns the current interval so far. Its start is in seconds since 1970.
    func interval(_ clock: PhaseClock) -> (start: Double, length: Double) {
        (
            Double(clock.startWallMicroseconds) / 1e6 + Double(startNanoseconds &- clock.startNanoseconds) / 1e9,
            Double(clock.now &- startNanoseconds) / 1e9
        )
    }

    /// Returns the sample for the current interval and starts the next one.
    mutating func end(_ counts: LoadCounts, _ clock: PhaseClock) -> BenchReport.Sample {
        let now: UInt64 = clock.now
        let used: (server: UInt64?, client: UInt64?) = clock.cpuTimes
        let length = Double(max(1, now &- startNanoseconds))
        func coresUsed(_ before: UInt64?, _ after: UInt64?) -> Double? {
            PhaseClock.difference(before, after).map { Double($0) / length }
        }
        defer { (startNanoseconds, cpuTimes) = (now, used) }
        return BenchReport.Sample(
            seconds: offsetSeconds + Double(now &- clock.startNanoseconds) / 1e9,
            requestsPerSecond: Double(counts.completedCount) * 1e9 / length,
            errorsPerSecond: Double(counts.errorCount) * 1e9 / length,
            latencies: BenchReport.Latencies(counts.allLatencies),
            serverCPUs: coresUsed(cpuTimes.server, used.server),
            clientCPUs: coresUsed(cpuTimes.client, used.client))
    }
}
