import CQL
import Driver
package import Environment

/// Carries out a plan: makes the table, prepares the statements, writes the rows, warms up, measures.
package struct BenchRun: Sendable {
    private let plan: BenchPlan
    private let host: Host
    private let clocks: ProcessorClocks
    private let tell: @Sendable (String) -> Void
    private let stop: BenchStop

    /// - Parameters:
    ///   - stop: ends the measurement early when somebody wants it.
    ///   - tell: takes lines about the progress.
    package init(
        _ plan: BenchPlan, on host: Host, clocks: ProcessorClocks, stop: BenchStop = BenchStop(),
        tell: @escaping @Sendable (String) -> Void
    ) {
        self.plan = plan
        self.host = host
        self.clocks = clocks
        self.stop = stop
        self.tell = tell
    }

    /// - Throws: `BenchError`.
    package func run() async throws -> BenchReport {
        do {
            return try await carryOut()
        } catch let error as CQLError {
            throw BenchError("The server refused: \(error.message)")
        } catch ClientError.authenticationRequired {
            throw BenchError("The server requires authentication", wantsLogin: true)
        } catch let error as ClientError {
            // Of several nodes it may be any.
            throw BenchError((plan.others.isEmpty ? "\(plan.host): " : "") + error.description)
        }
    }

    private func carryOut() async throws -> BenchReport {
        try plan.validate()
        let site: LoadSite = try await .open(plan, on: host, tell: tell)
        if plan.isTokenAware { tell(try await site.group.routing(host.time)) }
        let phase = LoadPhase(site: site, plan: plan, host: host, clocks: clocks, stop: stop, tell: tell)
        let checkers: [RowChecker] = phase.makeCheckers()
        if site.workload.needsRows, plan.isPreloading, site.filling != nil { try await phase.fill(checkers) }
        if plan.warmup > .zero {
            tell("warming up")
            _ = try await phase.run(.duration(plan.warmup), rate: plan.rate, checkers)
        }
        var report: BenchReport
        if let objective = plan.objective {
            report = try await RateSearch(phase: phase, objective: objective, tell: tell).run(plan.extent, checkers)
        } else {
            report = try await phase.run(plan.extent, rate: plan.rate, checkers, isShown: true)
        }
        if let found = report.verified { report.verified = try await phase.readBack(checkers, after: found) }
        site.group.close()
        if plan.dropsTable { try await LoadSchema(plan: plan, control: site.control).drop(site.workload) }
        site.control.close()
        return report
    }
}
