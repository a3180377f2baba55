package import Primitives

/// The workloads that a run can include.
package enum WorkloadKind: String, Sendable, CaseIterable {
    case rows, registers, counters, schema, statics, batches, expiry, scans, truncation, columns, times, access, queues,
        indexes, cancels, metrics
    /// The following kinds run only on request.
    case changes, transactions, search, overload, contention

    /// Kinds that are added to a few runs and never displace the others.
    private static let occasional: [WorkloadKind] = [.cancels, .metrics]

    /// The weight with which clients pick this kind. It is 0 for schema changes, which one client makes on the side.
    var weight: Int {
        switch self {
        case .rows, .changes, .transactions, .search: 5
        case .registers, .statics, .expiry, .scans, .columns, .times, .access, .indexes: 3
        case .counters, .batches, .truncation, .queues: 2
        case .cancels, .metrics, .overload, .contention: 1
        case .schema: 0
        }
    }

    /// Chooses the workloads of a run: only a few, so that each gets enough operations.
    package static func drawn(_ generator: inout SeededGenerator) -> [WorkloadKind] {
        var kinds: [WorkloadKind] = allCases.filter {
            !(occasional + [.changes, .transactions, .search, .overload, .contention]).contains($0)
        }
        kinds.shuffle(using: &generator)
        let chosen = kinds.prefix(2 + generator.below(3))
        return allCases.filter { chosen.contains($0) } + occasional.filter { _ in generator.oneIn(16) }
    }
}

/// The client operations of a run, and the checks on their results.
package protocol Workload: AnyObject, Sendable {
    /// The statements that create its tables in the run's keyspace.
    var schema: [String] { get }

    /// Performs one operation and records its outcome.
    func act(_ client: WorkloadClient) async

    /// Reads everything once more after all faults have healed.
    ///
    /// - Returns: whether everything could be read. If not, the call is retried.
    func finalRead(_ client: WorkloadClient) async -> Bool

    /// Returns the violations in the history.
    func violations() -> [Violation]

    /// Checks that were inconclusive because they reached their limit.
    var undecided: [String] { get }
}

extension Workload {
    package var undecided: [String] { [] }
}
