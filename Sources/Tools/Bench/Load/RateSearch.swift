import LoadGeneration

/// Searches for the highest rate that meets a latency objective.
///
/// An unthrottled trial finds the peak throughput. A binary search between zero and the peak then narrows the range to
/// 2% of the peak, and the measurement runs at the highest rate that passed.
struct RateSearch {
    private static let trialDuration: Duration = .seconds(5)
    private static let precision = 0.02

    let phase: LoadPhase
    let objective: LatencyObjective
    let logProgress: @Sendable (String) -> Void
    /// Verification failures from trials that are not reported.
    var findings: VerificationCounts

    mutating func run(_ extent: BenchPlan.Extent, _ checkers: [RowChecker]) async throws -> BenchReport {
        logProgress("searching for the highest rate with \(objective)")
        let peak: Double = try await attempt(nil, checkers).requestsPerSecond
        guard peak > 0 else { throw BenchError("No request received a response.") }
        var (passedRate, failedRate): (Double, Double) = (0, peak)
        while failedRate - passedRate > peak * Self.precision, !phase.stop.isRequested {
            let rate: Double = (passedRate + failedRate) / 2
            // Retry once: a transient stall of the machine is not the server's limit.
            var hasPassed: Bool = try await holds(rate, checkers)
            if !hasPassed, !phase.stop.isRequested { hasPassed = try await holds(rate, checkers) }
            if hasPassed { passedRate = rate } else { failedRate = rate }
        }
        // A rate that passed a short trial must also hold for the full measurement.
        while passedRate > peak * Self.precision / 2, !phase.stop.isRequested {
            var report: BenchReport = try await phase.run(extent, rate: passedRate, checkers, isShown: true)
            if phase.stop.isRequested || meetsObjective(report) {
                report.verified?.add(findings)
                return report
            }
            keepFindings(of: report)
            logProgress("not sustainable: trying a lower rate")
            (failedRate, passedRate) = (passedRate, passedRate * 0.95)
        }
        if phase.stop.isRequested {
            throw BenchError(
                "The search ended without a result: it was interrupted, or no request succeeded for too long.")
        }
        throw BenchError(
            "\(objective) is not met even at \(DecimalText.of(failedRate, places: 0)) requests/s.")
    }

    private mutating func attempt(_ rate: Double?, _ checkers: [RowChecker]) async throws -> BenchReport {
        let report: BenchReport = try await phase.run(.duration(Self.trialDuration), rate: rate, checkers)
        keepFindings(of: report)
        return report
    }

    private mutating func keepFindings(of report: BenchReport) {
        if let found = report.verified, !found.isClean { findings.add(found) }
    }

    private mutating func holds(_ rate: Double, _ checkers: [RowChecker]) async throws -> Bool {
        let report: BenchReport = try await attempt(rate, checkers)
        if phase.stop.isRequested { return false }
        let isMet: Bool = meetsObjective(report)
        let latency: String = DecimalText.of(report.latencies.percentile99 / 1_000, places: 2)
        logProgress("\(DecimalText.of(rate, places: 0)) requests/s  p99 \(latency) ms  \(isMet ? "met" : "missed")")
        return isMet
    }

    /// Failed or unsent requests also violate the objective.
    private func meetsObjective(_ report: BenchReport) -> Bool {
        report.errorCount == 0 && Double(report.backlog) < 0.01 * Double(max(1, report.requestCount))
            && objective.holds { report.latency(at: $0) }
    }
}
