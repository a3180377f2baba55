import DataModel
import Primitives

/// Rounds statistics for reports.
enum ReportedNumber {
    /// Returns the mean in milliseconds, or null for an empty histogram.
    static func milliseconds(_ histogram: LogHistogram) -> JSONValue {
        histogram.isEmpty ? .null : .decimal((histogram.mean / 1_000).rounded() / 1_000)
    }

    /// Returns the percentiles, or null for an empty histogram.
    static func percentiles(_ histogram: LogHistogram, divisor: Double = 1) -> JSONValue {
        if histogram.isEmpty { return .null }
        func value(_ number: Double) -> JSONValue { .decimal((number / divisor * 1_000).rounded() / 1_000) }
        return .record([
            "count": .big(histogram.count), "p50": value(Double(histogram.percentile(0.5))),
            "p75": value(Double(histogram.percentile(0.75))), "p95": value(Double(histogram.percentile(0.95))),
            "p98": value(Double(histogram.percentile(0.98))), "p99": value(Double(histogram.percentile(0.99))),
            "p999": value(Double(histogram.percentile(0.999))), "min": value(Double(histogram.minimum)),
            "max": value(Double(histogram.maximum)), "mean": value(histogram.mean),
        ])
    }

    /// Rounds to five decimal places. Returns 0 if `whole` is 0.
    static func ratio(_ part: Int, of whole: Int) -> Double {
        whole == 0 ? 0 : (Double(part) / Double(whole) * 100_000).rounded() / 100_000
    }

    /// Rounds to two decimal places.
    static func percent(_ share: Double) -> Double { (share * 10_000).rounded() / 100 }
}
