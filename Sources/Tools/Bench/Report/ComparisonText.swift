import LoadGeneration

/// Formats a benchmark's output: a single run, or several runs followed by a comparison table.
package enum ComparisonText {
    package static func json(_ reports: [BenchReport]) -> String {
        reports.count == 1 ? reports[0].json : "{\"runs\":[\(reports.map(\.json).joined(separator: ","))]}"
    }

    package static func text(_ reports: [BenchReport]) -> String {
        guard reports.count > 1 else { return reports.map(\.text).joined() }
        var (details, warnings): (String, [String]) = ("", [])
        for var report in reports {
            for warning in report.warnings {
                let isCommon: Bool = reports.allSatisfy { $0.warnings.contains(warning) }
                let line: String = "warning: \(isCommon ? "" : report.name + ": ")\(warning)\n"
                if !warnings.contains(line) { warnings.append(line) }
            }
            report.warnings = []
            details += "== \(report.name)\n\(report.text)\n"
        }
        return details + table(reports) + warnings.joined()
    }

    private static func table(_ reports: [BenchReport]) -> String {
        func row(_ name: String, places: Int = 0, _ value: (BenchReport) -> Double?) -> [String] {
            [name]
                + reports.map { report in
                    (report.wasMeasured ? value(report) : nil).map { DecimalText.of($0, places: places) } ?? "-"
                }
        }
        func latency(_ name: String, _ value: (BenchReport.Latencies) -> Double) -> [String] {
            row("\(name) latency ms", places: 3) { $0.requestCount > 0 ? value($0.latencies) / 1e3 : nil }
        }
        func finding(_ name: String, _ value: (VerificationCounts) -> Int) -> [String] {
            row(name) { report in report.verified.flatMap { $0.checkedCount > 0 ? Double(value($0)) : nil } }
        }
        let first: Double = reports[0].requestsPerSecond
        var rows: [[String]] = [
            [""] + reports.map(\.name), row("requests/s") { $0.requestsPerSecond },
            row("  relative", places: 2) { first > 0 ? $0.requestsPerSecond / first : nil },
            latency("p50", \.percentile50), latency("p99", \.percentile99), latency("p99.9", \.percentile999),
            row("server CPU µs/request", places: 1) { $0.serverMicroseconds },
            row("  nodes left out") { report in
                guard let setup = report.setup, report.serverMicroseconds != nil else { return nil }
                let count: Int = setup.nodeCount - setup.serverProcesses.count
                return count > 0 ? Double(count) : nil
            },
            row("errors") { Double($0.errorCount) },
            finding("stale values", \.staleCount), finding("lost rows", \.lostCount),
            finding("wrong values", \.wrongCount),
        ]
        rows.removeAll { $0.dropFirst().allSatisfy { $0 == "-" } }
        let widths: [Int] = rows[0].indices.map { column in rows.map { $0[column].count }.max() ?? 0 }
        return rows.map { cells in
            let padded: [String] = cells.indices.map { column in
                let padding: String = String(repeating: " ", count: widths[column] - cells[column].count)
                return column == 0 ? cells[column] + padding : padding + cells[column]
            }
            return padded.joined(separator: "   ") + "\n"
        }.joined()
    }
}
