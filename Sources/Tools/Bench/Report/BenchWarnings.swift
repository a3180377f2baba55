import DataModel
import LoadGeneration

/// Produces warnings about conditions that may make a result misleading.
package enum BenchWarnings {
    /// The utilization above which a CPU or a device limits the throughput.
    private static let cpuLimit: Double = 0.9
    private static let deviceLimit: Double = 0.8
    /// How much longer than its schedule a counted run may take, because it waits for its last responses.
    private static let lateSecondsLimit: Double = 0.5
    private static let lateShareLimit: Double = 0.01

    /// Returns the warnings that are known before the first request.
    package static func ofSetup(_ setup: BenchSetup, _ plan: BenchPlan) -> [String] {
        guard !setup.factors.isEmpty else { return [] }
        var warnings: [String] = []
        let actual: String =
            "the keyspace \(setup.keyspace) has replication factor \(BenchSetup.text(of: setup.factors))"
        let requested: [String: Int] =
            plan.replicationFactor.map { [BenchSetup.anyDataCenter: $0] } ?? plan.profiles.first?.requestedFactors
            ?? [:]
        let isApplied: Bool = Set(requested.keys).union(setup.factors.keys).allSatisfy { name in
            if name == BenchSetup.anyDataCenter, setup.factors[name] == nil { return true }
            return setup.factors[name, default: 0] == requested[name] ?? requested[BenchSetup.anyDataCenter, default: 0]
        }
        if !requested.isEmpty, !isApplied {
            warnings.append(
                "Replication factor \(BenchSetup.text(of: requested)) was not applied: \(actual). "
                    + "Drop the keyspace or use another.")
        }
        if setup.nodeCount > 0, setup.replicaCount > setup.nodeCount {
            warnings.append("There are fewer nodes (\(setup.nodeCount)) than replicas: \(actual).")
        }
        let quorums: [Consistency] = plan.levels.filter { [.quorum, .localQuorum, .eachQuorum, .all].contains($0) }
        let single: [String] = quorums.filter { setup.requiredReplicas($0) == 1 }.map(\.name)
        if !single.isEmpty {
            warnings.append(
                "At \(single.joined(separator: " and ")) a request waits for one replica, as at ONE: \(actual). "
                    + "Use a keyspace with replication factor 3.")
        } else if setup.replicaCount == 2, quorums.count > 1 {
            warnings.append(
                "\(quorums.map(\.name).joined(separator: " and ")) wait for the same two replicas: \(actual).")
        }
        return warnings
    }

    /// The options that were given and that the run does not use.
    static func ignoredOptions(_ plan: BenchPlan) -> [String] {
        let defaults: BenchPlan = BenchPlan(plan.workload)
        let options: [(name: String, isIgnored: Bool)] = [
            ("--columns", plan.columns != nil && (plan.isCustom || plan.columns != plan.columnCount)),
            (
                "--value-size",
                plan.valueByteCount != nil && (plan.isCustom || [.counter, .bank].contains(plan.workload))
            ),
            ("--read-percent", plan.readPercent != nil && !plan.usesReadPercent),
            ("--batch-size", plan.batchSize != defaults.batchSize && plan.workload != .batch),
            ("--partition-rows", plan.partitionRows != defaults.partitionRows && !plan.usesPartitionRows),
            ("--row-layout", plan.rowLayout != defaults.rowLayout && plan.workload != .user),
            ("--generator", plan.generator != defaults.generator && plan.workload != .user),
            ("--ops", !plan.operations.isEmpty && !plan.isCustom),
            ("--query", !plan.statements.isEmpty && plan.workload != .query),
        ]
        return options.filter(\.isIgnored).map { "\($0.name) has no effect on the \(plan.workload.rawValue) workload." }
            + (plan.dataCenter != nil && !plan.isTokenAware
                ? ["The datacenter has no effect without token-aware routing."] : [])
            + (plan.workload == .user && plan.generator == .martlet && plan.rowLayout != .auto
                ? ["The row layout option has no effect with the martlet generator."] : [])
    }

    /// Returns warnings about differences between the compared clusters.
    package static func differences(_ setups: [BenchSetup]) -> [String] {
        let facts: [(name: String, values: [String])] = [
            ("node count", setups.map { "\($0.nodeCount)" }),
            ("replication factor", setups.map { "\($0.replicaCount)" }),
            ("durability", setups.map(\.durability)),
        ]
        return facts.filter { Set($0.values).count > 1 }.map { name, values in
            "The clusters differ in \(name): \(values.joined(separator: " against "))."
        }
    }

    /// Returns the warnings that follow from the measurement.
    package static func ofResult(_ report: BenchReport, _ plan: BenchPlan) -> [String] {
        var warnings: [String] = []
        if report.wasStopped {
            warnings.append("The run ended early: it was interrupted, or no request succeeded for too long.")
        }
        if report.missingCount > 0 {
            let advice: String =
                plan.showsStressLines
                ? "Use the -pop range of the write. If an earlier martlet stress or ScyllaDB's cassandra-stress wrote "
                    + "the table, add -pop generator=martlet or generator=scylla."
                    + (plan.profiles.contains { $0.standardTable == nil }
                        ? " For release 1.8, add -pop layout=legacy." : "")
                : "Such reads are cheaper than real ones. Check that the table holds the rows."
            warnings.append("\(report.missingCount) reads found no row. \(advice)")
        }
        if report.missedRate {
            warnings.append("The rate was not reached: \(report.backlog) requests were due and never sent.")
        } else if let rate = plan.rate, case .requests = plan.extent {
            // A counted run sends every request, however late, so it has no backlog.
            let scheduled: Double = Double(report.requestCount + report.errorCount) / rate
            if report.seconds - scheduled > max(lateSecondsLimit, scheduled * lateShareLimit) {
                warnings.append(
                    "The rate was not reached: the requests took \(DecimalText.of(report.seconds, places: 1)) s "
                        + "instead of \(DecimalText.of(scheduled, places: 1)) s.")
            }
        }
        if let unread = report.verified?.unreadCount, unread > 0 {
            warnings.append("Verification is incomplete: \(unread) rows could not be read at the end.")
        }
        guard let setup = report.setup else { return warnings }
        let idle: [String] = setup.coordinators.filter { $0.requestCount == 0 }.map(\.address)
        if !idle.isEmpty, report.wasMeasured, !plan.connectsToAllNodes, plan.connections < setup.coordinators.count {
            warnings.append(
                "No request went to \(idle.joined(separator: ", ")): there are fewer connections than nodes.")
        }
        if let verified = report.verified, verified.staleCount + verified.lostCount > 0,
            setup.requiredReplicas(plan.consistency) <= setup.eligibleReplicas(plan.consistency) / 2
        {
            warnings.append(
                "Stale reads are expected at \(plan.consistency.name): reads and writes need not share a replica.")
        }
        return warnings
    }

    /// The saturated resources of the load generator's machine.
    package static func bottlenecks(_ used: ResourceUsage, threadCount: Int, cpuCount: Int) -> [String] {
        func percent(_ share: Double) -> String { DecimalText.of(min(1, share) * 100, places: 0) + "%" }
        let elapsed: Double = Double(max(1, used.elapsedNanoseconds))
        let client: Double = Double(used.clientNanoseconds ?? 0) / elapsed
        let machine: Double = (client + Double(used.serverNanoseconds ?? 0) / elapsed) / Double(cpuCount)
        var warnings: [String] = []
        if client > cpuLimit * Double(threadCount) {
            warnings.append(
                "The client was saturated: its threads were \(percent(client / Double(threadCount))) busy. "
                    + "The server may be faster: use martlet bench with more --threads.")
        }
        if machine > cpuLimit {
            warnings.append(
                "The CPUs were saturated: server and client together used \(percent(machine)) of this machine.")
        }
        for case (let kind, let device?) in [("disk", used.disk), ("network", used.network)]
        where device.share > deviceLimit {
            warnings.append(
                "The \(kind) may have been the bottleneck: \(device.name) was \(percent(device.share)) busy.")
        }
        return warnings
    }
}
