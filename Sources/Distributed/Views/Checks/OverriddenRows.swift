/// The base rows whose view rows a check has overridden. That can shadow a write that is still in flight, such as a hint, so they are
/// checked again at growing intervals. A pure value; times are on the monotonic clock.
struct OverriddenRows: Sendable {
    private var rows: [(key: RowKey, since: Duration, next: Duration)] = []
    private var keys: Set<RowKey> = []
    private var byteCount: Int = 0

    private static let firstInterval: Duration = .seconds(15)
    /// The default hint window.
    private static let span: Duration = .seconds(3 * 3_600)
    /// Further rows are left to the periodic check.
    private static let byteLimit: Int = 4 << 20

    mutating func add(_ key: RowKey, at now: Duration) {
        guard byteCount < OverriddenRows.byteLimit, keys.insert(key).inserted else { return }
        rows.append((key, now, now + OverriddenRows.firstInterval))
        byteCount += key.byteCount
    }

    mutating func due(at now: Duration) -> [RowKey] {
        var due: [RowKey] = []
        for (index, row) in rows.enumerated() where row.next <= now {
            due.append(row.key)
            rows[index].next = now + (now - row.since) * 3
            if now - row.since >= OverriddenRows.span { byteCount -= keys.remove(row.key)?.byteCount ?? 0 }
        }
        if keys.count < rows.count { rows.removeAll { [keys] in !keys.contains($0.key) } }
        return due
    }
}
