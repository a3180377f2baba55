import AdminProtocol
import Query
import Storage

/// The rows of `system_views.disk_ledger`: the node's accounts, which have the ID 0, and the reservations.
enum DiskLedgerRows {
    static func rows(of ledger: DiskLedger) async throws(AdminFailure) -> [NodeStateTables.Row] {
        let balance: DiskBalance = try await withAdminFailure { try await ledger.measure() }
        let accounts: KeyValuePairs<String, Int> = [
            "free": balance.freeByteCount, "sstables": balance.tableByteCount, "returning": balance.returningByteCount,
            "floor": balance.floorByteCount, "writes": max(0, balance.writableByteCount),
            "growth": max(0, balance.growthByteCount),
        ]
        var rows: [NodeStateTables.Row] = []
        for (name, byteCount) in accounts {
            var row: NodeStateTables.Row = ["account": .text(name), "id": .bigint(0), "bytes": .bigint(byteCount)]
            if name == "writes" { row["state"] = .text(state(at: balance.pressure)) }
            rows.append(row)
        }
        for line in ledger.lines {
            rows.append([
                "account": .text(line.purpose.rawValue), "id": .bigint(line.id), "table_name": .text(line.table),
                "state": .text(line.isWaiting ? "waiting" : "running"), "bytes": .bigint(line.remainingByteCount),
                "consumed_bytes": .bigint(line.consumedByteCount),
            ])
        }
        return rows
    }

    private static func state(at pressure: DiskBalance.Pressure) -> String {
        switch pressure {
        case .none: "accepted"
        case .slowed: "throttled"
        case .onlyDeletions: "only deletions"
        case .full: "refused"
        }
    }
}
