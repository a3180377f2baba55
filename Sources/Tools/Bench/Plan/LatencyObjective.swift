package import LoadGeneration

/// A latency target such as `p99<5ms`, or a comma-separated list of them.
package struct LatencyObjective: Sendable, Equatable, CustomStringConvertible {
    private struct Limit: Equatable {
        let percentile: Double
        let microseconds: Double
    }

    private let limits: [Limit]
    package let description: String

    package init(_ text: String) throws(BenchError) {
        var limits: [Limit] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            let sides: [Substring] = part.filter { !$0.isWhitespace }.split(
                separator: "<", omittingEmptySubsequences: false)
            let name: Substring = sides[0]
            let percentile: Double? = name == "max" ? 100 : name.hasPrefix("p") ? Double(name.dropFirst()) : nil
            guard sides.count == 2, let percentile, percentile > 0, percentile <= 100,
                let limit = DurationText.parse(String(sides[1])), limit > .zero
            else { throw BenchError("\"\(text)\" is not a latency objective, such as p99<5ms or p99<5ms,p99.9<20ms.") }
            limits.append(Limit(percentile: percentile, microseconds: limit / .microseconds(1)))
        }
        self.limits = limits
        self.description = text
    }

    /// - Parameter latency: returns the latency at a percentile, in microseconds.
    package func holds(_ latency: (_ percentile: Double) -> Double) -> Bool {
        limits.allSatisfy { latency($0.percentile) < $0.microseconds }
    }
}
