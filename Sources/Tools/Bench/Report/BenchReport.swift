import CQL
import DataModel
import Environment
package import Histogram
package import LoadGeneration

/// The time and resources that a phase used.
package struct ResourceUsage: Sendable, Equatable {
    package var elapsedNanoseconds: UInt64
    /// CPU time; nil if unknown.
    package var serverNanoseconds: UInt64?
    package var clientNanoseconds: UInt64?
    /// The busiest devices of the load generator's machine; nil if unknown.
    package var disk: DeviceUse?
    package var network: DeviceUse?

    package init(elapsedNanoseconds: UInt64, serverNanoseconds: UInt64? = nil, clientNanoseconds: UInt64? = nil) {
        self.elapsedNanoseconds = elapsedNanoseconds
        self.serverNanoseconds = serverNanoseconds
        self.clientNanoseconds = clientNanoseconds
    }
}

/// What a benchmark measured.
package struct BenchReport: Sendable, Equatable {
    /// Latencies in microseconds.
    package struct Latencies: Sendable, Equatable {
        package var mean: Double
        package var percentile50: Double
        package var percentile90: Double
        package var percentile99: Double
        package var percentile999: Double
        package var longest: Double

        package init(
            mean: Double, percentile50: Double, percentile90: Double, percentile99: Double, percentile999: Double,
            longest: Double
        ) {
            self.mean = mean
            self.percentile50 = percentile50
            self.percentile90 = percentile90
            self.percentile99 = percentile99
            self.percentile999 = percentile999
            self.longest = longest
        }
    }

    /// An error message and its number of occurrences.
    package struct Failure: Sendable, Equatable {
        package let message: String
        package let count: Int

        package init(message: String, count: Int) {
            self.message = message
            self.count = count
        }
    }

    /// The measurements of one second of a run. Latencies are in microseconds.
    package struct Sample: Sendable, Equatable {
        /// The time from the start of the run to the end of this interval.
        package var seconds: Double
        package var requestsPerSecond: Double
        package var errorsPerSecond: Double
        package var latencies: Latencies
        /// The number of CPUs that the server and the client used; nil if unknown.
        package var serverCPUs: Double?
        package var clientCPUs: Double?

        package init(
            seconds: Double, requestsPerSecond: Double, errorsPerSecond: Double, latencies: Latencies,
            serverCPUs: Double? = nil, clientCPUs: Double? = nil
        ) {
            self.seconds = seconds
            self.requestsPerSecond = requestsPerSecond
            self.errorsPerSecond = errorsPerSecond
            self.latencies = latencies
            self.serverCPUs = serverCPUs
            self.clientCPUs = clientCPUs
        }
    }

    /// The measurements of one operation.
    package struct Part: Sendable, Equatable {
        package var name: String
        package var requestCount: Int
        package var latencies: Latencies

        package init(name: String, requestCount: Int, latencies: Latencies) {
            self.name = name
            self.requestCount = requestCount
            self.latencies = latencies
        }
    }

    /// Where and when a run took place.
    package struct RunEnvironment: Sendable, Equatable {
        package var startedMilliseconds: Int64
        package var target: String
        /// A description of the load generator's machine.
        package var machine: String
        package var cpuCount: Int
        package var threadCount: Int

        package init(
            startedMilliseconds: Int64, target: String, machine: String, cpuCount: Int, threadCount: Int
        ) {
            self.startedMilliseconds = startedMilliseconds
            self.target = target
            self.machine = machine
            self.cpuCount = cpuCount
            self.threadCount = threadCount
        }
    }

    package var workload: String
    /// The name and value of each setting, in display order.
    package var settings: [(name: String, value: String)]
    package var requestCount: Int
    /// The rows written or read, and the partitions that contain them.
    package var rowCount = 0
    package var partitionCount = 0
    package var errorCount: Int
    package var missingCount: Int
    /// Requests of an open loop that were due and never sent.
    package var backlog: Int
    /// Conditional statements whose condition did not hold.
    package var notAppliedCount = 0
    package var failures: [Failure]
    package var latencies: Latencies
    /// One for each operation.
    package var parts: [Part] = []
    package var used: ResourceUsage
    /// The verification results; nil without verification.
    package var verified: VerificationCounts?
    /// Set for the bank workload.
    var total: BankAudit?
    /// All latencies, in nanoseconds.
    package var histogram: Histogram<UInt64>?
    package var wasStopped = false
    var hasFailedDrop: Bool = false
    /// Whether the run timed out and errors are not ignored, or was interrupted before it had sent all its requests.
    package var isIncomplete: Bool = false
    /// The lines of an HdrHistogram log, if requested.
    package var histogramLog: [HistogramLog.Line] = []
    /// One sample per second.
    package var series: [Sample] = []
    /// The latency at each displayed percentile.
    package var percentiles: [(percentile: Double, microseconds: Double)] = []
    package var environment: RunEnvironment?
    /// What distinguishes the run in a comparison; empty otherwise.
    package var name: String = ""
    package var setup: BenchSetup?
    /// Failed requests by `FailureKind`.
    package var errorsByKind: [Failure] = []
    package var warnings: [String] = []

    package init(
        workload: String, settings: [(name: String, value: String)], requestCount: Int, errorCount: Int,
        missingCount: Int, backlog: Int, failures: [Failure], latencies: Latencies, used: ResourceUsage
    ) {
        self.workload = workload
        self.settings = settings
        self.requestCount = requestCount
        self.errorCount = errorCount
        self.missingCount = missingCount
        self.backlog = backlog
        self.failures = failures
        self.latencies = latencies
        self.used = used
    }

    package static func == (left: BenchReport, right: BenchReport) -> Bool {
        left.json == right.json
    }

    /// Whether every request got the expected response, and the table was dropped if requested.
    package var isClean: Bool {
        errorCount == 0 && !hasFailedDrop && !isIncomplete && verified?.isClean ?? true && total?.isClean ?? true
    }

    /// False for a run of a comparison that ended before the run's first turn.
    var wasMeasured: Bool { !wasStopped || used.elapsedNanoseconds > 0 }

    /// Returns the latency at a percentile, in microseconds.
    package func latency(at percentile: Double) -> Double {
        histogram.map { Double($0.valueAtPercentile(percentile)) / 1e3 } ?? 0
    }

    /// The requests that fall due in the last moment are never sent, so a small backlog does not count.
    var missedRate: Bool { backlog > max(10, (requestCount + errorCount) / 1_000) }

    package var seconds: Double { Double(used.elapsedNanoseconds) / 1e9 }
    package var requestsPerSecond: Double { seconds > 0 ? Double(requestCount) / seconds : 0 }
    package var serverMicroseconds: Double? { perRequest(used.serverNanoseconds) }
    package var clientMicroseconds: Double? { perRequest(used.clientNanoseconds) }

    private func perRequest(_ nanoseconds: UInt64?) -> Double? {
        guard let nanoseconds, requestCount > 0 else { return nil }
        return Double(nanoseconds) / 1e3 / Double(requestCount)
    }

    // MARK: Output formats

    /// The human-readable report, with one newline-terminated line for each figure.
    package var text: String {
        var lines: [(String, String)] = []
        lines.append((workload, settings.map { "\($0.name) \($0.value)" }.joined(separator: ", ")))
        lines.append(("requests", "\(requestCount) in \(DecimalText.of(seconds, places: 2)) s"))
        let rowsPerSecond: Double = seconds > 0 ? Double(rowCount) / seconds : 0
        let rows: String = rowCount > requestCount ? ", \(DecimalText.of(rowsPerSecond, places: 0)) rows/s" : ""
        lines.append(
            (
                "throughput",
                !wasMeasured ? "not measured" : "\(DecimalText.of(requestsPerSecond, places: 0)) requests/s\(rows)"
            ))
        lines.append(("errors", "\(errorCount)"))
        for failure in failures { lines.append(("", "\(failure.count) × \(failure.message)")) }
        if missingCount > 0 { lines.append(("missing", "\(missingCount) reads found no row")) }
        if notAppliedCount > 0 { lines.append(("conditions", "\(notAppliedCount) not applied")) }
        if let verified { lines.append(("verified", verified.text)) }
        if let total { lines.append(("total", total.text)) }
        if missedRate {
            lines.append(("backlog", "\(backlog) requests were due and not sent: the rate was not reached"))
        }
        if requestCount > 0 { lines.append(("latency µs", latencies.text)) }
        for part in parts where parts.count > 1 && part.requestCount > 0 {
            lines.append(("  " + part.name, "\(part.latencies.text)  of \(part.requestCount)"))
        }
        if let serverMicroseconds {
            lines.append(("server CPU", "\(DecimalText.of(serverMicroseconds, places: 2)) µs/request"))
        }
        if let clientMicroseconds {
            lines.append(("client CPU", "\(DecimalText.of(clientMicroseconds, places: 2)) µs/request"))
        }
        return BenchReport.aligned(lines + contextLines)
    }

    /// Only the errors by kind, the setup and the warnings.
    package var contextText: String { BenchReport.aligned(contextLines) }

    private var contextLines: [(String, String)] {
        let kinds: [(String, String)] = errorsByKind.map { ("error kind", "\($0.message) \($0.count)") }
        return kinds + (setup?.lines ?? []) + warnings.map { ("warning", $0) }
    }

    private static func aligned(_ lines: [(String, String)]) -> String {
        let width: Int = max(12, 1 + (lines.map(\.0.count).max() ?? 0))
        return lines.map { name, value in
            name + String(repeating: " ", count: max(1, width - name.count)) + value + "\n"
        }.joined()
    }

    /// The machine-readable report: one JSON object on one line.
    package var json: String {
        var fields: [String] = []
        fields.append("\"workload\":\(JSONText.string(workload))")
        for setting in settings {
            let isNumber: Bool = Double(setting.value) != nil
            fields.append(
                "\(JSONText.string(setting.name)):\(isNumber ? setting.value : JSONText.string(setting.value))")
        }
        fields.append("\"requests\":\(requestCount)")
        if rowCount > requestCount { fields.append("\"row_count\":\(rowCount)") }
        fields.append("\"seconds\":\(DecimalText.of(seconds, places: 3))")
        fields.append("\"requests_per_second\":\(wasMeasured ? DecimalText.of(requestsPerSecond, places: 1) : "null")")
        fields.append("\"errors\":\(errorCount)")
        fields.append("\"missing\":\(missingCount)")
        fields.append("\"backlog\":\(backlog)")
        let kinds: [String] = failures.map { "\(JSONText.string($0.message)):\($0.count)" }
        fields.append("\"failures\":{\(kinds.joined(separator: ","))}")
        if notAppliedCount > 0 { fields.append("\"conditions_refused\":\(notAppliedCount)") }
        if let verified { fields.append("\"verified\":\(verified.json)") }
        if let total { fields.append("\"total\":\(total.json)") }
        fields.append("\"latency_us\":\(latencies.json)")
        if parts.count > 1 {
            let operationFields: [String] = parts.map { part in
                "\(JSONText.string(part.name)):{\"requests\":\(part.requestCount),\"latency_us\":\(part.latencies.json)}"
            }
            fields.append("\"operations\":{\(operationFields.joined(separator: ","))}")
        }
        fields.append("\"server_cpu_us\":\(serverMicroseconds.map { DecimalText.of($0, places: 3) } ?? "null")")
        fields.append("\"client_cpu_us\":\(clientMicroseconds.map { DecimalText.of($0, places: 3) } ?? "null")")
        for case (let name, let device?) in [("disk", used.disk), ("network", used.network)] {
            fields.append(
                "\"\(name)\":{\"name\":\(JSONText.string(device.name)),\"share\":\(DecimalText.of(device.share, places: 2))}"
            )
        }
        if let setup {
            fields.append("\"errors_by_kind\":" + JSONText.object(errorsByKind.map { ($0.message, "\($0.count)") }))
            fields += ["\"setup\":\(setup.json)", "\"warnings\":\(JSONText.strings(warnings))"]
        }
        if let environment { fields += environment.fields }
        if !series.isEmpty { fields.append("\"series\":[\(series.map(\.json).joined(separator: ","))]") }
        if !percentiles.isEmpty {
            let pairs: [String] = percentiles.map { pair in
                "[\(DecimalText.of(pair.percentile, places: 4)),\(DecimalText.of(pair.microseconds, places: 1))]"
            }
            fields.append("\"percentiles\":[\(pairs.joined(separator: ","))]")
        }
        return "{\(fields.joined(separator: ","))}"
    }
}

extension BenchReport.Latencies {
    private var namedValues: [(name: String, value: Double)] {
        [
            ("p50", percentile50), ("p90", percentile90), ("p99", percentile99), ("p99.9", percentile999),
            ("max", longest), ("mean", mean),
        ]
    }

    fileprivate var text: String {
        namedValues.map { "\($0.name) \(DecimalText.of($0.value, places: 1))" }.joined(separator: "  ")
    }

    fileprivate var json: String {
        let fields: [String] = namedValues.map { "\(JSONText.string($0.name)):\(DecimalText.of($0.value, places: 3))" }
        return "{\(fields.joined(separator: ","))}"
    }
}

extension VerificationCounts {
    fileprivate var text: String {
        let violations: [(Int, String)] = [
            (wrongCount, "values that were never written"), (staleCount, "stale values"),
            (lostCount, "acknowledged rows not found"), (unreadCount, "rows that could not be read at the end"),
        ]
        let descriptions: [String] = violations.filter { $0.0 > 0 }.map { "\($0.0) \($0.1)" }
        if checkedCount == 0, descriptions.isEmpty { return "0 rows" }
        return "\(checkedCount) rows"
            + (descriptions.isEmpty ? ", all correct" : ": " + descriptions.joined(separator: ", "))
    }

    fileprivate var json: String {
        "{\"rows\":\(checkedCount),\"wrong\":\(wrongCount),\"old\":\(staleCount),\"lost\":\(lostCount),"
            + "\"unread\":\(unreadCount)}"
    }
}

extension BenchReport.Sample {
    /// An array of seconds, requests/s, errors/s, p50, p99, p99.9, maximum, server CPUs and client CPUs.
    fileprivate var json: String {
        let metrics: [Double] = [
            seconds, requestsPerSecond, errorsPerSecond, latencies.percentile50, latencies.percentile99,
            latencies.percentile999, latencies.longest,
        ]
        let parts: [String] = metrics.map { DecimalText.of($0, places: 1) }
        let shares: [String] = [serverCPUs, clientCPUs].map { share in
            share.map { DecimalText.of($0, places: 2) } ?? "null"
        }
        return "[\((parts + shares).joined(separator: ","))]"
    }
}

extension BenchReport.RunEnvironment {
    fileprivate var fields: [String] {
        [
            "\"started_ms\":\(startedMilliseconds)", "\"target\":\(JSONText.string(target))",
            "\"machine\":\(JSONText.string(machine))", "\"processors\":\(cpuCount)",
            "\"threads\":\(threadCount)",
        ]
    }
}

extension BenchReport {
    /// Spaced logarithmically toward the tail.
    private static let shownPercentiles: [Double] = [
        0, 10, 25, 50, 75, 90, 95, 97.5, 99, 99.5, 99.75, 99.9, 99.95, 99.975, 99.99, 99.995, 99.999, 100,
    ]

    private static func settings(_ site: LoadSite, _ plan: BenchPlan, rate: Double?) -> [(name: String, value: String)]
    {
        var settings: [(name: String, value: String)] = [
            ("connections", "\(site.group.connectionCount)"), ("in_flight", "\(plan.inFlight)"),
        ]
        if let concurrency = plan.concurrency { settings.insert(("concurrency", "\(concurrency)"), at: 0) }
        if let population = plan.population {
            settings.append(("population", population.text))
        } else if plan.workload == .user, !site.workload.shape.isSingle {
            settings.append(("partitions", "\(site.partitionCount(plan))"))
        } else if plan.workload != .query {
            let unit: Int = plan.usesPartitionRows ? plan.partitionRows : 1
            settings.append(("rows", "\(site.partitionCount(plan) * unit)"))
        }
        if !plan.isCustom {
            settings += [("columns", "\(plan.columnCount)"), ("value_size", "\(plan.valueSize)")]
        } else if let table = plan.profiles.first?.standardTable, !table.isCounter {
            settings += [("columns", "\(table.columns.count)"), ("value_size", table.valueSize.rangeText)]
        }
        settings += [("consistency", plan.consistency.name), ("protocol_version", "\(site.version.rawValue)")]
        if let rate { settings.append(("rate", DecimalText.of(rate, places: rate < 1 ? 6 : 1))) }
        if let last = plan.lastRate { settings.append(("last_rate", DecimalText.of(last, places: last < 1 ? 6 : 1))) }
        if let objective = plan.objective { settings.append(("objective", objective.description)) }
        if plan.usesReadPercent {
            settings.append(("read_percent", "\(plan.readShare)"))
        }
        if plan.rowDistribution != .uniform { settings.append(("distribution", plan.rowDistribution.rawValue)) }
        if site.isTokenAware { settings.append(("token_aware", "yes")) }
        if plan.workload == .batch { settings.append(("batch_size", "\(plan.batchSize)")) }
        if plan.usesPartitionRows { settings.append(("partition_rows", "\(plan.partitionRows)")) }
        if plan.compression != .none { settings.append(("compression", "\(plan.compression)")) }
        if plan.security != nil { settings.append(("tls", "yes")) }
        if plan.isCustom, !plan.operations.isEmpty {
            settings.append(("ops", plan.operations.map { "\($0.name)=\($0.weight)" }.joined(separator: ",")))
        }
        return settings
    }

    private static func setup(_ site: LoadSite, _ plan: BenchPlan, _ counts: LoadCounts) -> BenchSetup {
        var setup: BenchSetup = site.setup
        setup.targets = plan.targetNames
        // A node may be listed twice.
        var sent: [String: Int] = [:]
        for (index, target) in site.targets.enumerated() {
            sent[target.address.description, default: 0] +=
                index < counts.sentCounts.count ? counts.sentCounts[index] : 0
        }
        setup.coordinators = sent.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
        return setup
    }

    init(_ site: LoadSite, _ plan: BenchPlan, rate: Double?, _ counts: LoadCounts, _ used: ResourceUsage, backlog: Int)
    {
        let failures: [Failure] = counts.errorMessages.map { Failure(message: $0.key, count: $0.value) }
            .sorted { ($1.count, $0.message) < ($0.count, $1.message) }
        let all: Histogram<UInt64> = counts.allLatencies
        self.init(
            workload: site.workload.name, settings: Self.settings(site, plan, rate: rate),
            requestCount: counts.completedCount,
            errorCount: counts.errorCount, missingCount: counts.missingCount, backlog: backlog, failures: failures,
            latencies: Latencies(all), used: used)
        setup = Self.setup(site, plan, counts)
        errorsByKind = counts.errorsByKind.map { Failure(message: $0.key.rawValue, count: $0.value) }.sorted {
            $0.message < $1.message
        }
        rowCount = counts.rowCount
        partitionCount = counts.partitionCount
        notAppliedCount = counts.notAppliedCount
        histogram = all
        if plan.isVerified { verified = counts.findings }
        guard counts.completedCount > 0 else { return }
        percentiles = BenchReport.shownPercentiles.map { ($0, latency(at: $0)) }
        parts = zip(site.workload.operations, counts.latencies).map { operation, latencies in
            Part(name: operation.name, requestCount: Int(latencies.totalCount), latencies: Latencies(latencies))
        }
    }
}

extension BenchReport.Latencies {
    /// - Parameter latencies: in nanoseconds.
    init(_ latencies: Histogram<UInt64>) {
        let summary: (mean: Double, values: [UInt64]) = latencies.summary(at: [50, 90, 99, 99.9, 100])
        let microseconds: [Double] = summary.values.map { Double($0) / 1e3 }
        self.init(
            mean: summary.mean / 1e3, percentile50: microseconds[0], percentile90: microseconds[1],
            percentile99: microseconds[2], percentile999: microseconds[3], longest: microseconds[4])
    }
}
