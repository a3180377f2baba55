import AdminProtocol
import DataModel

/// Formats the progress and results of repairs.
enum RepairText {
    private static let barWidth = 30
    private static let shortBarWidth: Int = 16
    private static let keyspaceLimit: Int = 10

    /// Returns the progress line of a repair; nil if its progress is unknown.
    ///
    /// The node reports `id · thousandths done · rows compared · rows streamed · bytes streamed · [milliseconds remainingMilliseconds]`.
    static func progress(_ report: OperationReport) -> String? {
        if let activity = report.activity, activity.hasPrefix("Waiting") { return activity }
        let parts: [Substring] = (report.activity ?? "").split(separator: " ")
        guard let progressText = progress(activity: report.activity ?? ""), let thousandths = Int(parts[1]) else {
            return nil
        }
        return "\(bar(thousandths, width: barWidth)) \(report.done)/\(report.total) ranges, \(progressText)"
    }

    /// The same for a narrow terminal, with the most important figures first; nil before the repair has started.
    static func shortProgress(_ report: OperationReport) -> String? {
        let parts: [Substring] = (report.activity ?? "").split(separator: " ")
        guard progress(activity: report.activity ?? "") != nil, let thousandths = Int(parts[1]) else { return nil }
        var line: String = "\(bar(thousandths, width: shortBarWidth)) \(report.done)/\(report.total) ranges"
        if parts.count > 5, let remainingMilliseconds = Int(parts[5]) {
            line += ", \(duration(remainingMilliseconds)) left"
        }
        for detail in [", \(parts[2]) rows", ", \(parts[3]) streamed"]
        where line.count + detail.count <= ProgressLine.width {
            line += detail
        }
        return line
    }

    private static func bar(_ thousandths: Int, width: Int) -> String {
        let full: Int = max(0, min(1_000, thousandths)) * width / 1_000
        return "[\(String(repeating: "#", count: full))\(String(repeating: ".", count: width - full))]"
    }

    /// Returns the repair ID of an operation; nil until the node has assigned one.
    static func id(_ report: OperationReport) -> String? {
        if let activity = report.activity, progress(activity: activity) != nil {
            return activity.split(separator: " ").first.map(String.init)
        }
        let id: JSONValue = report.result["id"]
        return id == .null ? nil : id.plainText
    }

    /// Formats the numbers in a repair's activity string; nil for any other text.
    static func progress(activity: String) -> String? {
        let parts: [Substring] = activity.split(separator: " ")
        guard parts.count >= 5, parts[1...].allSatisfy({ Int($0) != nil }), let bytes = Int(parts[4]) else {
            return nil
        }
        var line = "\(parts[2]) rows compared, \(parts[3]) streamed (\(NumberText.byteCount(bytes)))"
        if parts.count > 5, let remainingMilliseconds = Int(parts[5]) {
            line += ", \(duration(remainingMilliseconds)) left"
        }
        return line
    }

    static func duration(_ milliseconds: Int) -> String {
        let seconds: Int = milliseconds / 1_000
        if seconds < 60 { return "\(seconds) s" }
        if seconds < 3_600 { return "\(seconds / 60) min \(seconds % 60) s" }
        return "\(seconds / 3_600) h \(seconds / 60 % 60) min"
    }

    static func summary(_ json: JSONValue, isDetailed: Bool = false) -> String {
        var table = TextTable(separator: " ")
        table.add("Repair", json["id"].plainText)
        table.add("State", json["state"].plainText)
        table.add("Ranges", json["ranges"].plainText)
        // Ranges that a repair has not reached do not count as failed.
        let isUnfinished: Bool = ["running", "cancelled"].contains(json["state"].plainText)
        let restCount: Int = json["ranges"].integerValue &- json["ranges_done"].integerValue
        table.add("Ranges not repaired", isUnfinished ? String(restCount) : json["ranges_failed"].plainText)
        table.add("Rows compared", json["rows_compared"].plainText)
        table.add("Differences", json["differences"].plainText)
        table.add("Rows streamed", json["rows_streamed"].plainText)
        table.add("Bytes streamed", json["bytes_streamed"].plainText)
        table.add("Bytes read", json["bytes_read"].plainText)
        table.add("Hash mismatches", json["wrong_hashes"].plainText)
        table.add("Duration", "\(json["duration_ms"].plainText) ms")
        let unverified: Int = json["ranges_unverified"].integerValue
        let note: String =
            "\(unverified) \(unverified == 1 ? "range was" : "ranges were") repaired but not verified, so "
            + "tombstones are retained: a replica was skipped, restarted, backed up, or received a stream or an "
            + "import, clocks differ, or the ring is changing. Repair again later.\n"
        return table.text() + (unverified > 0 ? note : "")
            + json["obstacles"].elements.map { failure in
                let count: Int = failure["ranges"].integerValue
                return "\(failure["reason"].plainText): \(count) \(count == 1 ? "range" : "ranges") not repaired\n"
            }.joined() + skipped(json)
            + RepairPreviewText.text(json["differing_tables"].elements, isDetailed: isDetailed)
    }

    /// Describes what the repair skipped, and why.
    static func skipped(_ json: JSONValue) -> String {
        // An older node gives no reasons.
        guard case .array(let skipped) = json["skipped"] else { return "" }
        var text: String = ""
        let resumed: Int = json["ranges_resumed"].integerValue
        if resumed > 0 { text += "Resumed after \(count(resumed, "range")); the row and byte counts cover the rest.\n" }
        if json["ranges"].integerValue == 0 {
            let keyspace: String = json["keyspace"].plainText
            let subject: String = keyspace.isEmpty ? "the cluster" : "keyspace \(keyspace)"
            text +=
                skipped.isEmpty ? "Nothing to repair: \(subject) has no replicated tables.\n" : "Nothing to repair.\n"
        }
        let reasons: [String: [JSONValue]] = Dictionary(grouping: skipped) { $0["reason"].plainText }
        for (reason, keyspaces) in reasons.sorted(by: { $0.key < $1.key }) {
            text +=
                "Skipped in \(names(keyspaces.map { $0["keyspace"].plainText }, limit: keyspaceLimit)): \(reason).\n"
        }
        return text
    }

    static func list(_ repairs: [JSONValue]) -> String {
        if repairs.isEmpty { return "no repairs\n" }
        var table = TextTable(separator: " ")
        table.add("id", "state", "kind", "keyspace", "ranges", "failed", "rows compared", "rows streamed", "duration")
        for repair in repairs {
            table.add(
                repair["id"].plainText, repair["state"].plainText, repair["kind"].plainText,
                repair["keyspace"].plainText, "\(repair["ranges_done"].plainText)/\(repair["ranges"].plainText)",
                repair["ranges_failed"].plainText, repair["rows_compared"].plainText,
                repair["rows_streamed"].plainText, duration(repair["duration_ms"].integerValue))
        }
        return table.text()
    }

    static func tableName(_ json: JSONValue) -> String { "\(json["keyspace"].plainText).\(json["table"].plainText)" }

    static func bounds(_ range: JSONValue) -> String {
        "(\(range["start_token"].plainText),\(range["end_token"].plainText)]"
    }

    static func count(_ count: Int, _ noun: String) -> String { "\(count) \(noun)\(count == 1 ? "" : "s")" }

    static func names(_ names: [String], limit: Int) -> String {
        names.prefix(limit).joined(separator: ", ") + (names.count > limit ? " and \(names.count - limit) more" : "")
    }
}
