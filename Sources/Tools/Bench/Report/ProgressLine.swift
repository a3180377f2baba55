import LoadGeneration

/// Formats the progress line for the last second.
enum ProgressLine {
    /// - Parameter left: the seconds until the measurement ends; nil if unknown.
    static func text(_ sample: BenchReport.Sample, errorCount: Int, left: Double?) -> String {
        let latencies: BenchReport.Latencies = sample.latencies
        func microseconds(_ value: Double) -> String { DecimalText.of(value, places: 1) + " µs" }
        var line: String = StressText.rightAligned(DecimalText.of(sample.seconds, places: 0), 5) + " s "
        line += StressText.rightAligned(DecimalText.of(sample.requestsPerSecond, places: 0), 9) + " requests/s"
        line += "  p50 \(microseconds(latencies.percentile50))  p99 \(microseconds(latencies.percentile99))"
        line += "  p99.9 \(microseconds(latencies.percentile999))  errors \(errorCount)"
        if let left, left >= 1 { line += "  \(DecimalText.of(left, places: 0)) s left" }
        return line
    }
}
