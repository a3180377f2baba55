import DataModel
import Driver

/// Materialized views on the workloads' tables, and the check that they converge without an operator.
///
/// Each table gets one view keyed by its value column, and one keyed by its reversed primary key with no other columns.
struct OperatorViews {
    private struct View {
        let name: String
        let base: String
        let key: [String]
        let columns: [String]
    }

    let site: OperatorSite

    private var views: [View] {
        site.traffic.all.flatMap(\.tableNames).flatMap { (table: String) -> [View] in
            let key: [String]
            switch table {
            case "counters", FeedTable.counters.rawValue: return []
            case "ledger", "registers", "expiring": key = ["k"]
            case "batched": key = ["b", "p"]
            default: key = ["c", "p"]
            }
            let valueKey: [String] = [table == "ledger" ? "extra" : "v"] + key
            return [
                View(
                    name: table + "_by_value", base: table, key: valueKey,
                    columns: valueKey + (table == "ledger" ? ["note"] : [])),
                View(name: table + "_keys", base: table, key: key, columns: key),
            ]
        }
    }

    func create() async throws {
        for view in views {
            let predicates: String = view.key.map { "\($0) IS NOT NULL" }.joined(separator: " AND ")
            try await site.console.execute(
                "CREATE MATERIALIZED VIEW IF NOT EXISTS \(view.name) AS SELECT \(view.columns.joined(separator: ", ")) "
                    + "FROM \(view.base) WHERE \(predicates) PRIMARY KEY (\(view.key.joined(separator: ", "))) "
                    + "WITH read_repair = 'NONE'", isNoted: false)
        }
    }

    func drop() async throws {
        for view in views { try await site.console.execute("DROP MATERIALIZED VIEW IF EXISTS \(view.name)") }
    }

    /// Pauses the clients until every view has the rows that its base table implies.
    func audit() async throws {
        try await site.traffic.paused {
            for view in views {
                var difference: [String] = try await difference(view)
                for seconds in [1, 4, 10, 15, 30, 60, 60, 120] where !difference.isEmpty {
                    await site.console.sleep(milliseconds: seconds * 1_000)
                    difference = try await self.difference(view)
                }
                if difference.isEmpty { continue }
                let reason: String = "\(difference.count) rows differ after five quiet minutes"
                site.violations.append(
                    Violation(.viewsMatchBase, subject: view.name, reason: reason, history: Array(difference.prefix(9)))
                )
            }
        }
    }

    private func difference(_ view: View) async throws -> [String] {
        func rows(of table: String) async throws -> Set<String> {
            let query: String = "SELECT \(view.columns.joined(separator: ", ")) FROM \(table)"
            let rows: [Row] = try await site.console.read(query, .quorum).filter { $0.bytes(at: 0) != nil }
            return Set(rows.map { row in view.columns.indices.map { row.literal(at: $0) }.joined(separator: ", ") })
        }
        let (actual, expected): (Set<String>, Set<String>) = (
            try await rows(of: view.name), try await rows(of: view.base)
        )
        return actual.symmetricDifference(expected).sorted().map {
            (actual.contains($0) ? "excess: " : "missing: ") + $0
        }
    }
}
