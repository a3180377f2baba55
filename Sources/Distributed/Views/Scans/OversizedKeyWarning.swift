import DataModel
import Logging
import Primitives
import Synchronization

/// Logs that a view lacks base rows whose values are too long for its primary key. Called on any loop.
final class OversizedKeyWarning: Sendable {
    private let log: Logger
    private let loggedSeconds: Mutex<Int64?> = Mutex(nil)

    private static let intervalSeconds: Int64 = 3_600

    init(_ log: Logger) {
        self.log = log
    }

    /// Logs the warning if a base row has no view row because its key is too long. `now` is in seconds since 1970.
    func warnIfOversized(
        _ row: DecodedRow, at key: RowKey, from projection: ViewProjection, now: Int64
    ) throws(DecodingError) {
        guard try isOversized(row, at: key, projection, now: now) else { return }
        let isDue: Bool = loggedSeconds.withLock { last in
            if let last, abs(now - last) < OversizedKeyWarning.intervalSeconds { return false }
            last = now
            return true
        }
        guard isDue else { return }
        log.warning(
            "A view leaves out base rows whose values are too long for its primary key",
            metadata: [
                "table.name": "\(projection.view.keyspace).\(projection.view.name)", "base.token": "\(key.token.value)",
            ])
    }

    /// Like the limit on writes, this ignores the view's WHERE clause.
    private func isOversized(
        _ row: DecodedRow, at key: RowKey, _ projection: ViewProjection, now: Int64
    ) throws(DecodingError) -> Bool {
        let keyCell: DecodedCell? = projection.definition.keyColumnID.flatMap(row.cell)
        let isLive: Bool =
            projection.definition.keyColumnID == nil
            ? row.marker?.isLive(at: now) == true || row.cells.contains { $0.isLive(at: now) }
            : keyCell?.isLive(at: now) == true
        guard isLive, let baseValues = try projection.baseLayout.values(of: key, row) else { return false }
        let values: [[UInt8]] = projection.sources.map { $0.map { baseValues[$0] } ?? Array(keyCell?.value ?? []) }
        return projection.viewLayout.key(of: values) == nil
    }
}
