/// Checks what `GET /history` reports of one node. Times are seconds since 1970.
package enum MetricHistoryChecker {
    package struct Series: Sendable {
        /// The first element of each sample is the start of its interval.
        let samples: [[Int]]
        /// The times of the node's `started` events. Mirrors do not have these, so only the file can preserve them.
        let starts: [Int]

        package init(samples: [[Int]], starts: [Int]) {
            self.samples = samples
            self.starts = starts
        }

        var times: [Int] { samples.compactMap(\.first) }
        var summary: String { "samples at \(times), starts at \(starts)" }
    }

    /// A sample is taken within this time from the start of its interval.
    private static let samplingSeconds: Int = 10

    package static func violation(ofOrder series: Series, of subject: String) -> Violation? {
        if zip(series.times, series.times.dropFirst()).allSatisfy({ $0 < $1 }) { return nil }
        return Violation(.outageIsAGap, subject: subject, reason: "samples are out of order", history: [series.summary])
    }

    /// Compares a stored history with the one after a restart.
    ///
    /// - Parameter outage: times that the node's clock has shown only while the node was down.
    package static func violation(stored: Series, outage: Range<Int>, restarted: Series, of subject: String)
        -> Violation?
    {
        func makeViolation(_ rule: Rule, _ reason: String) -> Violation {
            Violation(
                rule, subject: subject, reason: reason,
                history: ["before: \(stored.summary)", "down: \(outage)", "after: \(restarted.summary)"])
        }
        if let lost = stored.samples.first(where: { !restarted.samples.contains($0) }) {
            return makeViolation(.metricHistorySurvives, "the sample \(lost) is missing or has changed")
        }
        if let lost = stored.starts.first(where: { !restarted.starts.contains($0) }) {
            return makeViolation(.metricHistorySurvives, "the start at \(lost) is missing")
        }
        if let time = restarted.times.first(where: { outage.contains($0) && outage.contains($0 + samplingSeconds) }) {
            return makeViolation(.outageIsAGap, "there is a sample at \(time)")
        }
        if stored.samples.isEmpty || !restarted.times.contains(where: { $0 >= outage.upperBound }) {
            return makeViolation(.outageIsAGap, "the running node records no samples")
        }
        return violation(ofOrder: restarted, of: subject)
    }
}
