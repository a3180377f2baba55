/// Client operations on a table whose rows are written once and deleted at most once.
package enum TableAction: Sendable, Equatable, CustomStringConvertible {
    case insert(Int)
    case delete(Int)
    case truncate
    /// Reads all rows. The string describes the statements used.
    case scan(String)

    package var description: String {
        switch self {
        case .insert(let row): "insert row \(row)"
        case .delete(let row): "delete row \(row)"
        case .truncate: "truncate"
        case .scan(let how): "read all rows by \(how)"
        }
    }
}

/// The response that a client received.
package enum TableResult: Sendable, Equatable, CustomStringConvertible {
    case acknowledged
    /// In the order in which they were returned.
    case rows([Int])
    case count(Int)

    package var description: String {
        switch self {
        case .acknowledged: "acknowledged"
        case .rows(let rows): "\(rows.count) rows"
        case .count(let count): "a count of \(count)"
        }
    }
}

/// All operations at QUORUM on a table.
package typealias TableHistory = [Operation<TableAction, TableResult>]

/// Checks full table scans against the table's changes. A scan returns exactly once every undeleted row that was
/// acknowledged before it started. It returns no row that was deleted before it started or was never written.
package struct ScanChecker: Sendable {
    private typealias TableOperation = Operation<TableAction, TableResult>

    /// How long an unacknowledged operation may still take effect. A truncation is guaranteed to remove only rows
    /// acknowledged at least this long before it, because a replica write that is still in flight survives it.
    private let settlingNanoseconds: UInt64

    package init(settlingMilliseconds: Int = 0) {
        self.settlingNanoseconds = UInt64(settlingMilliseconds) * 1_000_000
    }

    /// Returns the first violation in the history of a table, or nil if there is none.
    package func violation(_ history: TableHistory, of subject: String) -> Violation? {
        var inserts: [Int: TableOperation] = [:]
        var deletes: [Int: TableOperation] = [:]
        for operation in history {
            if case .insert(let row) = operation.action { inserts[row] = operation }
            if case .delete(let row) = operation.action { deletes[row] = operation }
        }
        let truncations: TableHistory = history.filter { $0.action == .truncate }
        for scan in history.sorted(by: { $0.invoked < $1.invoked }) {
            guard case .scan = scan.action, let returned = scan.returned else { continue }
            var requiredRows: Set<Int> = []
            var allowedRows: Set<Int> = []
            for (row, insert) in inserts where insert.invoked < returned {
                let isKnown: Bool = ends(insert, before: scan)
                let isGone: Bool =
                    deletes[row].map { deletion in
                        ends(deletion, before: scan)
                            && !truncations.contains { $0.invoked < returned && mayBeTruncated(deletion, $0) }
                    } ?? false
                    || truncations.contains { ends($0, before: scan) && isSettled(insert, before: $0) }
                let mayBeGone: Bool =
                    deletes[row].map { $0.invoked < returned } ?? false
                    || truncations.contains { $0.invoked < returned && mayBeTruncated(insert, $0) }
                if isKnown, !mayBeGone { requiredRows.insert(row) }
                if !isGone { allowedRows.insert(row) }
            }
            if let found = checkScan(scan, requiredRows, allowedRows, history, subject) { return found }
        }
        return nil
    }

    private func checkScan(
        _ scan: Operation<TableAction, TableResult>, _ requiredRows: Set<Int>, _ allowedRows: Set<Int>,
        _ history: TableHistory,
        _ subject: String
    ) -> Violation? {
        switch scan.result {
        case .count(let count):
            if requiredRows.count <= count, count <= allowedRows.count { return nil }
            return Violation(
                .scansAreComplete, subject: subject,
                reason: "\(count) rows were counted, and there were \(requiredRows.count) to \(allowedRows.count)",
                history: [scan.description])
        case .rows(let rows):
            let seen = Set(rows)
            let (reason, wrongRows): (String, [Int])
            if seen.count < rows.count {
                (reason, wrongRows) = (
                    "a scan has a row twice", seen.filter { row in rows.count { $0 == row } > 1 }.sorted()
                )
            } else if !requiredRows.isSubset(of: seen) {
                (reason, wrongRows) = ("a scan lacks a row that was there", requiredRows.subtracting(seen).sorted())
            } else if !seen.isSubset(of: allowedRows) {
                (reason, wrongRows) = ("a scan has a row that was not there", seen.subtracting(allowedRows).sorted())
            } else {
                return nil
            }
            let relevant: TableHistory = history.filter { operation in
                switch operation.action {
                case .insert(let row), .delete(let row): row == wrongRows[0]
                case .truncate: scan.returned.map { operation.invoked < $0 } ?? true
                case .scan: false
                }
            }
            return Violation(
                .scansAreComplete, subject: subject,
                reason: reason + ", \(wrongRows.prefix(5).map(String.init).joined(separator: ", "))"
                    + (wrongRows.count > 5 ? " and \(wrongRows.count - 5) more" : ""),
                history: (relevant + [scan]).sorted { $0.invoked < $1.invoked }.map(\.description))
        default: return nil
        }
    }

    private func ends(_ operation: TableOperation, before later: TableOperation) -> Bool {
        operation.result != nil && operation.returned.map { $0 < later.invoked } ?? false
    }

    /// Whether an insert was acknowledged so long before a truncation that no part of it is still in flight.
    private func isSettled(_ insert: TableOperation, before truncation: TableOperation) -> Bool {
        guard let returned = insert.returned, insert.result != nil, returned < truncation.invoked else { return false }
        return returned.nanoseconds &+ settlingNanoseconds <= truncation.invoked.nanoseconds
    }

    /// Whether a truncation may have removed a row or a tombstone. In the latter case, a replica that missed the
    /// deletion returns the row again until it is also truncated.
    private func mayBeTruncated(_ change: TableOperation, _ truncation: TableOperation) -> Bool {
        if truncation.result != nil, let returned = truncation.returned { return change.invoked < returned }
        return change.invoked.nanoseconds < truncation.invoked.nanoseconds &+ settlingNanoseconds
    }
}
