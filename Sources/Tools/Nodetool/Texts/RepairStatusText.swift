import AdminProtocol
import DataModel

/// The output of `repair --status`: one screen, or a line for each range.
enum RepairStatusText {
    /// The most urgent first.
    private static let states: [String] = ["missed", "overdue", "due", "current"]
    private static let tableLimit: Int = 12
    private static let nameWidth: Int = 34
    private static let nodeLimit: Int = 2
    private static let repairLimit: Int = 2

    static func text(_ json: JSONValue, isDetailed: Bool) -> String {
        let ranges: [JSONValue] = json["ranges"].elements
        var text: String = verdict(ranges, window: duration(json["window_seconds"]))
        if !json["enabled"].isTrue { text += "Ranges are not verified continuously.\n" }
        text += policy(json["policy"])
        if !isDetailed { text += clusterRepair(json["cluster_repair"]) + running(json["running_repairs"].elements) }
        text += isDetailed ? rangeTable(ranges) : overview(ranges) + waits(ranges)
        text += stateTotals(ranges.map { $0["state"].plainText })
        let failure: JSONValue = json["last_failure"]
        return failure == .null ? text : text + "Last failure: \(failure.plainText)\n"
    }

    /// A line for each table of the cluster.
    static func clusterText(_ json: JSONValue) -> String {
        let tables: [JSONValue] = json["tables"].elements
        var table: TextTable = TextTable(separator: " ")
        table.add(cells: ["table", "ranges"] + states + ["all verified", "waiting for"])
        for row in tables {
            let nodes: [String] = row["waits_for"].elements.map(\.plainText)
            table.add(
                cells: [RepairText.tableName(row)] + (["ranges"] + states).map { row[$0].plainText }
                    + [
                        age(row["verified_seconds_ago"]),
                        nodes.isEmpty ? "" : RepairText.names(nodes, limit: nodeLimit),
                    ])
        }
        let disabled: [String] = json["disabled_on"].elements.map(\.plainText)
        return policy(json["policy"])
            + (disabled.isEmpty ? "" : "Continuous repair is off on \(RepairText.names(disabled, limit: nodeLimit)).\n")
            + (tables.isEmpty ? "No ranges: no such table has several replicas.\n" : table.text())
            + JobCommands.missing(json)
    }

    private static func policy(_ json: JSONValue) -> String {
        if json["paused"].isTrue { return "Repair is paused on all nodes; 'nodetool resumerepair' resumes it.\n" }
        return json["hours"] == .null ? "" : "Continuous repair prefers the hours \(json["hours"].plainText) UTC.\n"
    }

    private static func verdict(_ ranges: [JSONValue], window: String) -> String {
        if ranges.isEmpty { return "" }
        let total: String = RepairText.count(ranges.count, "range")
        func count(_ state: String) -> Int { ranges.count { $0[state].isTrue || $0["state"].plainText == state } }
        if count("overdue") > 0 { return "Overdue: \(count("overdue")) of \(total) not verified within \(window).\n" }
        if count("missed") > 0 { return "Repair needed: a replica missed writes in \(count("missed")) of \(total).\n" }
        let newCount: Int = ranges.count { $0["verified_seconds_ago"] == .null }
        if newCount > 0 { return "No range is overdue; \(newCount) of \(total) not yet verified.\n" }
        return "Every range is verified within \(window).\n"
    }

    private static func clusterRepair(_ json: JSONValue) -> String {
        if json == .null { return "" }
        if json["error"] != .null { return json["error"].plainText + "\n" }
        let isRunning: Bool = json["running"].isTrue
        return "A cluster repair from \(age(json["started_seconds_ago"])) is \(isRunning ? "running" : "unfinished"): "
            + "\(json["ranges_done"].plainText) of \(json["ranges"].plainText) ranges done.\n"
            + "'nodetool repair --resume' \(isRunning ? "follows" : "continues") it.\n"
    }

    private static func running(_ repairs: [JSONValue]) -> String {
        let lines: [String] = repairs.prefix(repairLimit).map { repair in
            "Running: \(repair["id"].plainText) (\(repair["kind"].plainText)), "
                + "\(repair["ranges_done"].plainText)/\(repair["ranges"].plainText) ranges\n"
        }
        let restCount: Int = repairs.count - lines.count
        return lines.joined() + (restCount > 0 ? "and \(restCount) more; 'nodetool repair_admin' lists them\n" : "")
    }

    /// A higher priority is listed earlier. A system table precedes others only if it alone is missed or overdue.
    private static func priority(_ row: (name: String, counts: [Int])) -> [Int] {
        [row.counts.prefix(2).contains { $0 > 0 } ? 1 : 0, row.name.hasPrefix("system_") ? 0 : 1] + row.counts
    }

    /// A line for each of the tables that most need a repair.
    private static func overview(_ ranges: [JSONValue]) -> String {
        if ranges.isEmpty { return "No ranges: no such table has replicas on both this node and another one.\n" }
        let tables: [String: [JSONValue]] = Dictionary(grouping: ranges, by: RepairText.tableName)
        var rows: [(name: String, counts: [Int])] = tables.map { name, ranges in
            (name, states.map { state in ranges.count { $0["state"].plainText == state } })
        }
        rows.sort {
            priority($0) == priority($1) ? $0.name < $1.name : priority($1).lexicographicallyPrecedes(priority($0))
        }
        var table: TextTable = TextTable(separator: " ")
        table.add(cells: ["table"] + states + ["all verified"])
        for (name, counts) in rows.prefix(tableLimit) {
            let ages: [JSONValue] = tables[name, default: []].map { $0["verified_seconds_ago"] }
            let oldest: JSONValue = ages.contains(.null) ? .null : .optional(ages.map(\.integerValue).max())
            let short: String = name.count > nameWidth ? "…\(name.suffix(nameWidth - 1))" : name
            table.add(cells: [short] + counts.map { String($0) } + [age(oldest)])
        }
        let rest: String =
            rows.count > tableLimit ? "and \(RepairText.count(rows.count - tableLimit, "more table")); " : ""
        return table.text() + "(\(rest)--details lists each range)\n"
    }

    private static func waits(_ ranges: [JSONValue]) -> String {
        let waits: [[JSONValue]] = ranges.map { $0["waits_for"].elements }.filter { !$0.isEmpty }
        if waits.isEmpty { return "" }
        let nodes: [String] = Set(waits.joined().map(\.plainText)).sorted()
        return
            "Down, holding up \(RepairText.count(waits.count, "range")): \(RepairText.names(nodes, limit: nodeLimit))\n"
    }

    private static func rangeTable(_ ranges: [JSONValue]) -> String {
        var table: TextTable = TextTable(separator: " ")
        table.add("keyspace", "table", "range", "state", "verified", "missed", "waiting for")
        for range in ranges {
            table.add(
                range["keyspace"].plainText, range["table"].plainText, RepairText.bounds(range),
                range["state"].plainText, age(range["verified_seconds_ago"]), range["missed"].isTrue ? "yes" : "no",
                range["waits_for"].elements.map(\.plainText).joined(separator: ","))
        }
        return table.text()
    }

    /// Returns the number of ranges in total and by state.
    private static func stateTotals(_ rangeStates: [String]) -> String {
        let counts: [String] = (["running"] + states).compactMap { state in
            let count: Int = rangeStates.count { $0 == state }
            return count == 0 ? nil : "\(count) \(state)"
        }
        return counts.isEmpty
            ? "" : "\(RepairText.count(rangeStates.count, "range")): \(counts.joined(separator: ", "))\n"
    }

    private static func age(_ seconds: JSONValue) -> String { seconds == .null ? "never" : "\(duration(seconds)) ago" }

    private static func duration(_ seconds: JSONValue) -> String { RepairText.duration(seconds.integerValue &* 1_000) }
}
