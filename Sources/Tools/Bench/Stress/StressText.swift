import Histogram
import LoadGeneration

/// Formats progress and results as cassandra-stress does, for users and scripts that expect its output. Java's garbage
/// collection statistics are omitted.
package enum StressText {
    private static let columns: [(name: String, width: Int)] = [
        ("total ops", 10), ("op/s", 8), ("pk/s", 8), ("row/s", 8), ("mean", 8), ("med", 8), (".95", 8), (".99", 8),
        (".999", 8), ("max", 8), ("time", 7), ("stderr", 9), ("errors", 7),
    ]

    package static var header: String { line("type", columns.map(\.name)) }

    private static func line(_ type: String, _ cells: [String]) -> String {
        let padded: [String] = zip(columns, cells).map { column, cell in rightAligned(cell, column.width) }
        return leftAligned(type, 10) + padded.joined(separator: ",")
    }

    /// Returns the progress line for the last second.
    ///
    /// - Parameters:
    ///   - total: the cumulative counts.
    ///   - error: the relative standard error of the rate so far.
    static func progress(
        _ counts: LoadCounts, total: LoadCounts, seconds: Double, elapsed: Double, error: Double
    ) -> String {
        func rate(_ count: Int) -> String { DecimalText.of(Double(count) / max(1e-9, seconds), places: 0) }
        let summary: (mean: Double, values: [UInt64]) = counts.allLatencies.summary(at: [50, 95, 99, 99.9, 100])
        let nanoseconds: [Double] = [summary.mean] + summary.values.map { Double($0) }
        let amounts: [String] = [
            String(total.completedCount), rate(counts.completedCount), rate(counts.partitionCount),
            rate(counts.rowCount),
        ]
        let rest: [String] = [
            DecimalText.of(elapsed, places: 1), DecimalText.of(error, places: 5), String(counts.errorCount),
        ]
        return line("total,", amounts + nanoseconds.map { DecimalText.of($0 / 1e6, places: 1) } + rest)
    }

    /// Returns the final summary.
    ///
    /// - Parameter names: overrides the names of operations.
    package static func summary(_ report: BenchReport, names: [String: String] = [:]) -> String {
        let seconds: Double = max(1e-9, report.seconds)
        let parts: [BenchReport.Part] = report.parts
        func perOperation(_ text: (BenchReport.Part) -> String) -> String {
            parts.isEmpty
                ? "" : " [" + parts.map { "\(names[$0.name] ?? $0.name): \(text($0))" }.joined(separator: ", ") + "]"
        }
        func rate(_ count: Int) -> String { grouped(Int((Double(count) / seconds).rounded())) }
        func time(_ microseconds: Double) -> String { DecimalText.of(microseconds / 1e3, places: 1) + " ms" }
        let wholeSeconds: Int = Int(report.seconds)
        let clock: [String] = [wholeSeconds / 3_600, wholeSeconds / 60 % 60, wholeSeconds % 60].map {
            $0 < 10 ? "0\($0)" : "\($0)"
        }
        let lines: [(String, String)] = [
            ("Op rate", "\(rate(report.requestCount)) op/s" + perOperation { "\(rate($0.requestCount)) op/s" }),
            ("Partition rate", "\(rate(report.partitionCount)) pk/s"), ("Row rate", "\(rate(report.rowCount)) row/s"),
            ("Latency mean", time(report.latencies.mean) + perOperation { time($0.latencies.mean) }),
            ("Latency median", time(report.latencies.percentile50) + perOperation { time($0.latencies.percentile50) }),
            ("Latency 95th percentile", time(report.latency(at: 95))),
            (
                "Latency 99th percentile",
                time(report.latencies.percentile99) + perOperation { time($0.latencies.percentile99) }
            ),
            (
                "Latency 99.9th percentile",
                time(report.latencies.percentile999) + perOperation { time($0.latencies.percentile999) }
            ),
            ("Latency max", time(report.latencies.longest) + perOperation { time($0.latencies.longest) }),
            ("Total partitions", grouped(report.partitionCount)), ("Total errors", grouped(report.errorCount)),
            ("Total operation time", clock.joined(separator: ":")),
        ]
        let failureLines: [String] = report.failures.map { "  \($0.count) × \($0.message)" }
        return "\nResults:\n" + lines.map { "\(leftAligned($0.0, 26)): \($0.1)\n" }.joined()
            + (failureLines.isEmpty ? "" : failureLines.joined(separator: "\n") + "\n") + "\nEND\n"
    }

    /// Formats a number with commas as thousands separators.
    private static func grouped(_ number: Int) -> String {
        var digits: [Character] = Array(String(number))
        for index in stride(from: digits.count - 3, to: 0, by: -3) { digits.insert(",", at: index) }
        return String(digits)
    }

    private static func leftAligned(_ text: String, _ width: Int) -> String {
        text + String(repeating: " ", count: max(0, width - text.count))
    }

    static func rightAligned(_ text: String, _ width: Int) -> String {
        String(repeating: " ", count: max(0, width - text.count)) + text
    }
}
