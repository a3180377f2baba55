import CQL
import DataModel
import Driver
package import Environment
import LoadGeneration

/// Runs a benchmark: creates the table, preloads it, warms up and measures, for each cluster and consistency level.
package struct BenchRun: Sendable {
    /// One cluster at one consistency level.
    private struct Variant {
        let phase: LoadPhase
        /// Each level has its own: a read at QUORUM need not see a write that was acknowledged at ONE.
        let checkers: [RowChecker]
        var warnings: [String]
    }

    private let plans: [BenchPlan]
    private let host: Host
    private let clocks: @Sendable ([SocketAddress]) -> CPUClocks
    private let logProgress: @Sendable (String) -> Void
    private let stop: BenchStop

    /// - Parameters:
    ///   - plans: one for each cluster; they differ only in their targets.
    ///   - clocks: returns the CPU clocks for the target nodes.
    ///   - stop: ends the measurement early.
    ///   - logProgress: receives progress lines.
    package init(
        _ plans: [BenchPlan], on host: Host, clocks: @escaping @Sendable ([SocketAddress]) -> CPUClocks,
        stop: BenchStop = BenchStop(), logProgress: @escaping @Sendable (String) -> Void
    ) {
        self.plans = plans
        self.host = host
        self.clocks = clocks
        self.stop = stop
        self.logProgress = logProgress
    }

    /// Returns a report for each cluster and level.
    ///
    /// - Throws: `BenchError`.
    package func run() async throws -> [BenchReport] {
        var (plans, sites): ([BenchPlan], [LoadSite]) = (self.plans, [])
        for plan in plans { try plan.validate(clusterCount: plans.count) }
        if let first = plans.first, first.workload == .large, first.rows == nil {
            let count: Int = try await explainingErrors(first) {
                try await LargeWorkload.rowCount(for: first, on: host)
            }
            logProgress(
                "ten times the memory budget: \(count) rows, \((count * first.columnCount * first.valueSize) >> 20) MiB of values"
            )
            for index in plans.indices { plans[index].rows = count }
        }
        for plan in plans {
            sites.append(try await explainingErrors(plan) { try await .open(plan, on: host, logProgress: logProgress) })
        }
        let differences: [String] = BenchWarnings.differences(sites.map(\.setup))
        var variants: [Variant] = []
        for (plan, site) in zip(plans, sites) {
            variants += try await explainingErrors(plan) { try await prepare(site, plan, warnings: differences) }
        }
        var reports: [BenchReport] = try await measure(variants)
        for (index, variant) in variants.enumerated() {
            if let findings = reports[index].verified {
                reports[index].verified = try await variant.phase.readBack(variant.checkers, after: findings)
            }
            if variant.phase.plan.workload == .bank {
                logProgress("checking the total")
                reports[index].total = await BankWorkload.audit(variant.phase.plan, on: host, stop: stop)
            }
            let report: BenchReport = reports[index]
            reports[index].warnings =
                variant.warnings + report.warnings + BenchWarnings.ofResult(report, variant.phase.plan)
        }
        for (plan, site) in zip(plans, sites) {
            do {
                try await explainingErrors(plan) { try await close(site, plan) }
            } catch let error as BenchError {
                for index in reports.indices where reports[index].setup?.targets == plan.targetNames {
                    reports[index].warnings.append("--drop failed: \(error)")
                    reports[index].hasFailedDrop = true
                }
            }
        }
        return reports
    }

    private func prepare(_ site: LoadSite, _ plan: BenchPlan, warnings: [String]) async throws -> [Variant] {
        if site.isTokenAware { logProgress(try await site.group.routing(host.time)) }
        let clocks: CPUClocks = clocks(site.targets.map(\.address))
        let setupWarnings: [String] =
            warnings + site.warnings + clocks.warnings + BenchWarnings.ignoredOptions(plan)
            + BenchWarnings.ofSetup(site.setup, plan)
        for warning in setupWarnings where !plan.showsStressLines { logProgress("warning: \(warning)") }
        var variants: [Variant] = []
        let turns: TurnCounter = TurnCounter()
        for level in plan.levels {
            var levelPlan: BenchPlan = plan
            levelPlan.consistency = level
            let names: [String] =
                (plans.count > 1 ? [plan.targetNames[0]] : []) + (plan.levels.count > 1 ? [level.name] : [])
            let bound: BoundWorkload = try await StatementBinder(
                plan: levelPlan, control: site.control, workload: site.workload
            ).bind()
            let phase: LoadPhase = LoadPhase(
                name: names.joined(separator: " "), site: site, bound: bound, plan: levelPlan, host: host,
                clocks: clocks,
                stop: stop, logProgress: logProgress, turns: turns)
            variants.append(Variant(phase: phase, checkers: phase.makeCheckers(), warnings: setupWarnings))
        }
        if site.workload.needsRows, plan.isPreloading { try await preload(&variants, site.setup) }
        return variants
    }

    /// Writes the rows at the strongest level that succeeds; with `--verify`, at every level.
    private func preload(_ variants: inout [Variant], _ setup: BenchSetup) async throws {
        let required: [Int] = variants.map { setup.requiredReplicas($0.phase.plan.consistency) }
        var failureCount: Int = 0
        for index in variants.indices.sorted(by: { required[$0] > required[$1] }) {
            do {
                try await variants[index].phase.preload(variants[index].checkers)
                if variants[index].checkers.isEmpty { return }
            } catch let error as BenchError {
                failureCount += 1
                if failureCount == variants.count || stop.isRequested { throw error }
                variants[index].warnings.append("The preload failed at this level: \(error)")
            }
        }
    }

    private func measure(_ variants: [Variant]) async throws -> [BenchReport] {
        let plan: BenchPlan = plans[0]
        if plan.warmup > .zero { logProgress("warming up") }
        var measured: [LoadMeasurement] = variants.map { _ in LoadMeasurement() }
        for (index, variant) in variants.enumerated() where plan.warmup > .zero && !stop.isRequested {
            let warmup: BenchReport = try await variant.phase.run(
                .duration(plan.warmup), rate: plan.rate, variant.checkers)
            // A later write can hide a bad row permanently.
            if let findings = warmup.verified, !findings.isClean { measured[index].counts.findings = findings }
        }
        for site in variants.map(\.phase.site) {
            for text in site.workload.truncations where !stop.isRequested {
                _ = try await explainingErrors(plan) { try await site.control.query(text) }
            }
        }
        if let objective = plan.objective {
            var search: RateSearch = RateSearch(
                phase: variants[0].phase, objective: objective, logProgress: logProgress,
                findings: measured[0].counts.findings)
            return [try await search.run(plan.extent, variants[0].checkers)]
        }
        for (index, extent) in ComparisonSchedule.turns(of: plan.extent, runCount: variants.count) {
            try await variants[index].phase.measure(
                extent, rate: plan.rate, variants[index].checkers, isShown: true, into: &measured[index])
            if stop.isRequested { break }
        }
        return zip(variants, measured).map { $0.phase.report($1, rate: plan.rate) }
    }

    private func close(_ site: LoadSite, _ plan: BenchPlan) async throws {
        site.group.close()
        site.control.close()
        guard plan.dropsTable else { return }
        // The node may have restarted during the run.
        let control: CQLConnection = try await ClusterSurvey.connect(plan, on: host).control
        defer { control.close() }
        let schema: LoadSchema = LoadSchema(plan: plan, control: control)
        if let warning = try await schema.disableSnapshot(site.workload, host.time) {
            logProgress("warning: \(warning)")
        }
        try await schema.drop(site.workload)
    }

    private func explainingErrors<Value>(_ plan: BenchPlan, _ body: () async throws -> Value) async throws -> Value {
        let cluster: String = plans.count > 1 ? "\(plan.targetNames[0]): " : ""
        do {
            return try await body()
        } catch let error as BenchError {
            throw BenchError(cluster + error.description)
        } catch let error as CQLError {
            throw BenchError("\(cluster)The server refused: \(error.message)")
        } catch ClientError.authenticationRequired {
            throw BenchError("\(cluster)The server requires authentication", needsCredentials: true)
        } catch let error as ClientError {
            // With several nodes, the error may come from any of them.
            throw BenchError(
                (plan.otherTargets.isEmpty && cluster.isEmpty ? "\(plan.host): " : cluster) + error.description)
        }
    }
}
