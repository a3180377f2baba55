/// Whether a partition has its row of a logged batch once the cluster is quiet.
package struct BatchReading: Sendable {
    package let partition: Int
    package let isPresent: Bool

    package init(partition: Int, isPresent: Bool) {
        self.partition = partition
        self.isPresent = isPresent
    }
}

/// Checks the atomicity of a logged batch: at the end, either all of its partitions have their rows or none does.
///
/// `QuorumVisibilityChecker` checks, row by row, whether the batch must have been applied.
package struct BatchChecker: Sendable {
    package init() {}

    /// - Parameter history: the client operations on the batch, for the violation report.
    package func violation(_ readings: [BatchReading], of subject: String, history: [String]) -> Violation? {
        guard let first = readings.first, readings.contains(where: { $0.isPresent != first.isPresent }) else {
            return nil
        }
        let finalStates: [String] = readings.map { reading in
            "at the end: partition \(reading.partition) \(reading.isPresent ? "has its row" : "has no row of it")"
        }
        return Violation(
            .batchesAreWhole, subject: subject, reason: "a part of it happened, and a part did not",
            history: history + finalStates)
    }
}
