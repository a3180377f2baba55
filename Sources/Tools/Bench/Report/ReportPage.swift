import CWebAssets

/// A self-contained HTML report of one or more runs.
///
/// The runs are embedded one per line, so that a later run can be added for comparison.
package enum ReportPage {
    private static let start = "<script id=\"runs\" type=\"application/json\">\n[\n"
    private static let end = "\n]\n</script>"
    /// The page with its style sheet and scripts inlined, and no runs.
    private static let template: String = String(cString: martlet_report_html())
        .replacing(
            #"<link rel="stylesheet" href="report.css">"#,
            with: "<style>\n\(String(cString: martlet_report_css()))</style>"
        )
        .replacing(#" src="charts.js">"#, with: ">\n" + String(cString: martlet_charts_js()))
        .replacing(#" src="report.js">"#, with: ">\n" + String(cString: martlet_report_js()))

    /// - Parameter runs: the `BenchReport.json` of each run, oldest first.
    package static func page(of runs: [String]) -> String {
        // Escape "<" so that the data cannot close its script element.
        let data: String = runs.map { $0.replacing("<", with: "\\u003c") }.joined(separator: ",\n")
        return template.replacing(#"<script id="runs" type="application/json">[]</script>"#, with: start + data + end)
    }

    /// Extracts the runs from an existing report. Returns nil for any other text.
    package static func runs(of page: String) -> [String]? {
        guard let first = page.firstRange(of: start)?.upperBound,
            let last = page[first...].firstRange(of: end)?.lowerBound
        else { return nil }
        let lines: [Substring] = page[first..<last].split(separator: "\n")
        return lines.map { String($0.hasSuffix(",") ? $0.dropLast() : $0) }
    }
}
