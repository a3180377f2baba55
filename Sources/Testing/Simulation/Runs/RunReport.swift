/// The outcome of a run.
package struct RunReport: Sendable {
    package let seed: UInt64
    package let shape: ClusterShape
    package let work: [WorkloadKind]
    package let operationCount: Int
    package let plan: FaultPlan
    package let violations: [Violation]
    /// Checks that were inconclusive because they reached their limit.
    package let undecided: [String]
    /// A digest of all events, identical for every run of the same seed.
    package let trace: UInt64
    /// The client operations, results and faults, in order. Empty unless requested.
    package let lines: [String]
    /// The virtual duration of the run.
    package let nanoseconds: UInt64
    /// The steps of an operator run; empty for other runs.
    package var actions: [OperatorAction] = []
    /// What the operator did and which faults happened meanwhile.
    package var journal: [String] = []
    /// The numbers of successful backup restores and point-in-time restores. Nil unless this is a backup run.
    package var restoreCounts: (backups: Int, times: Int)?
    /// The fault of an availability run; nil for other runs.
    package var situation: AvailabilityRun.Situation?

    package var hasPassed: Bool { violations.isEmpty }

    /// A one-line summary.
    package var summary: String {
        let digits = String(trace, radix: 16)
        let padded: String = String(repeating: "0", count: 16 - digits.count) + digits
        let kinds: String = situation?.rawValue ?? work.map(\.rawValue).joined(separator: ",")
        let steps: String = actions.isEmpty ? "" : "actions \(actions.map(\.rawValue).joined(separator: ",")) "
        let restores: String = restoreCounts.map { "restores \($0.backups) as-of \($0.times) " } ?? ""
        return
            "seed \(seed) \(hasPassed ? "ok" : "FAILED") nodes \(shape.nodeCount) rf \(shape.replicationSummary) "
            + "work \(kinds) \(steps)\(restores)operations \(operationCount) faults \(plan.events.count) trace \(padded)"
    }

    /// The summary, followed by the details of each violation.
    package var text: String {
        var lines: [String] = [summary] + violations.map(\.description) + undecided.map { "  undecided: " + $0 }
        if !hasPassed, !journal.isEmpty { lines += ["operator:"] + journal.map { "    " + $0 } }
        return lines.joined(separator: "\n")
    }
}
