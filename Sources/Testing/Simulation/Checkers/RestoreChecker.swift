/// Compares a restored table with what clients did to the original. All times are microseconds since 1970.
package struct RestoreChecker: Sendable {
    package enum Action: Sendable {
        /// A TTL of 0 means no TTL.
        case write(row: Int, value: Int, timestamp: Int64, ttlSeconds: Int64)
        case delete(rows: ClosedRange<Int>, timestamp: Int64)
        case add(counter: Int, amount: Int64)
        /// Truncates the rows table, but not the counters.
        case truncate
    }

    /// A statement at QUORUM that was not rejected.
    package struct Change: Sendable, CustomStringConvertible {
        let action: Action
        let sent: Int64
        /// `Int64.max` while the outcome is unknown.
        var acknowledged: Int64

        package init(_ action: Action, sent: Int64, acknowledged: Int64 = .max) {
            self.action = action
            self.sent = sent
            self.acknowledged = acknowledged
        }

        package var description: String {
            "\(action), sent at \(sent), " + (acknowledged == .max ? "unknown" : "acknowledged at \(acknowledged)")
        }
    }

    /// A row as it was read.
    package struct Cell: Sendable {
        let value: Int
        let timestamp: Int64
        /// The remaining TTL; 0 for none.
        let ttlSeconds: Int64

        package init(value: Int, timestamp: Int64, ttlSeconds: Int64) {
            self.value = value
            self.timestamp = timestamp
            self.ttlSeconds = ttlSeconds
        }
    }

    private typealias Version = (timestamp: Int64, change: Change)

    private let changes: [Change]
    private let point: ClosedRange<Int64>
    private let subject: String

    /// - Parameter point: changes acknowledged before it must be restored, and changes sent after it must not.
    package init(_ changes: [Change], point: ClosedRange<Int64>, subject: String) {
        self.changes = changes
        self.point = point
        self.subject = "\(subject), restored to \(point)"
    }

    /// - Parameter reading: when the rows were read.
    package func violation(rows: [Int: Cell], reading: ClosedRange<Int64>) -> Violation? {
        var versions: [Int: [Version]] = rows.mapValues { _ in [] }
        var truncations: [Change] = []
        for change in changes {
            switch change.action {
            case .write(let row, _, let timestamp, _): versions[row, default: []].append((timestamp, change))
            case .delete(let range, let timestamp):
                for row in range { versions[row, default: []].append((timestamp, change)) }
            case .truncate: if isPermitted(change) { truncations.append(change) }
            case .add: break
            }
        }
        for (row, history) in versions.sorted(by: { $0.key < $1.key }) {
            guard let (rule, reason) = violatedRule(of: rows[row], history, truncations, reading) else { continue }
            return Violation(
                rule, subject: subject, reason: "row \(row) \(rows[row].map { "has \($0)" } ?? "is absent"): \(reason)",
                history: (history.map(\.change) + truncations).map(\.description))
        }
        return nil
    }

    package func violation(counters: [Int: Int64]) -> Violation? {
        var increments: [Int: [(amount: Int64, change: Change)]] = counters.mapValues { _ in [] }
        for change in changes where isPermitted(change) {
            guard case .add(let counter, let amount) = change.action else { continue }
            increments[counter, default: []].append((amount, change))
        }
        for (counter, history) in increments.sorted(by: { $0.key < $1.key }) {
            let certainSum: Int64 = history.filter { isRequired($0.change) }.reduce(0) { $0 + $1.amount }
            let uncertainAmounts: [Int64] = history.filter { !isRequired($0.change) }.map(\.amount)
            let value: Int64 = counters[counter] ?? 0
            if CounterChecker.canReach(value - certainSum, with: uncertainAmounts) { continue }
            return Violation(
                .counterIsExact, subject: subject,
                reason: "counter \(counter) is \(value) instead of \(certainSum) plus any of \(uncertainAmounts)",
                history: history.map(\.change.description))
        }
        return nil
    }

    private func isRequired(_ change: Change) -> Bool { change.acknowledged < point.lowerBound }

    private func isPermitted(_ change: Change) -> Bool { change.sent <= point.upperBound }

    private func violatedRule(
        of cell: Cell?, _ history: [Version], _ truncations: [Change], _ reading: ClosedRange<Int64>
    ) -> (Rule, String)? {
        let truncated: Int64 = truncations.map(\.acknowledged).max() ?? .min
        let newest: Version? = history.filter { isRequired($0.change) && $0.change.sent > truncated }
            .max { $0.timestamp < $1.timestamp }
        guard let cell else {
            guard let newest else { return nil }
            let isExplained: Bool = history.contains { timestamp, change in
                guard timestamp >= newest.timestamp, isPermitted(change) else { return false }
                guard case .write(_, _, _, let ttl) = change.action else { return true }
                return ttl > 0 && change.sent / 1_000_000 + ttl <= reading.upperBound / 1_000_000
            }
            return isExplained ? nil : (.restoreIsComplete, "an acknowledged write is missing")
        }
        guard let change = history.first(where: { $0.timestamp == cell.timestamp })?.change,
            case .write(_, cell.value, _, let ttl) = change.action
        else { return (.restoreIsExact, "no client wrote this value with this timestamp") }
        guard isPermitted(change) else { return (.restoreIsExact, "it was written later") }
        if truncations.contains(where: { isRequired($0) && change.acknowledged < $0.sent }) {
            return (.nothingDeletedReturns, "the table was truncated")
        }
        if let newest, newest.timestamp > cell.timestamp {
            if case .delete = newest.change.action { return (.nothingDeletedReturns, "it was deleted") }
            return (.restoreIsComplete, "it was overwritten")
        }
        if ttl == 0, cell.ttlSeconds == 0 { return nil }
        let written: ClosedRange<Int64> = change.sent...min(change.acknowledged, point.upperBound)
        if ttl > 0, cell.ttlSeconds > 0, expiry(ttl, after: written).overlaps(expiry(cell.ttlSeconds, after: reading)) {
            return nil
        }
        return (.restoreIsExact, "read during \(reading), it has another expiry time")
    }

    /// Returns the range of possible expiration times, in seconds.
    private func expiry(_ ttlSeconds: Int64, after time: ClosedRange<Int64>) -> ClosedRange<Int64> {
        (time.lowerBound / 1_000_000 + ttlSeconds)...(time.upperBound / 1_000_000 + ttlSeconds)
    }
}
