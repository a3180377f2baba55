package import Histogram

extension Histogram<UInt64> {
    /// Computes `mean` and `valueAtPercentile` for ascending percentiles. Returns zeros for an empty histogram.
    ///
    /// Those methods are not specialized and take milliseconds together. On a small machine, calling them every second
    /// takes enough CPU time from the server to show in the p99 latency.
    package func summary(at percentiles: [Double]) -> (mean: Double, values: [UInt64]) {
        guard totalCount > 0 else { return (0, percentiles.map { _ in 0 }) }
        let (minimum, greatest): (UInt64, UInt64) = (self.min, maxRecorded)
        let ranks: [UInt64] = percentiles.map { UInt64(($0.nextDown * Double(totalCount) / 100).rounded(.up)) }
        var (values, sum): ([UInt64], Double) = ([], 0)
        for entry in recordedValues() {
            let middle: UInt64 = lowestEquivalentForValue(entry.value) + sizeOfEquivalentRangeForValue(entry.value) / 2
            sum += Double(middle) * Double(entry.count)
            while values.count < ranks.count, entry.totalCountToThisValue >= ranks[values.count] {
                values.append(Swift.max(minimum, Swift.min(entry.value, greatest)))
            }
        }
        return (sum / Double(totalCount), values + Array(repeating: greatest, count: ranks.count - values.count))
    }
}
