import CQL
import DataModel
import Driver

/// The table in which the exporters of a consumer keep the owner and position of each token range. All writes are conditional.
struct RangeLeases: Sendable {
    struct Lease: Equatable, Sendable {
        let number: Int
        var owner: String?
        /// The owner's write timestamp at its last renewal.
        var heartbeat: Int64?
        /// An exporter that has asked for the range.
        var successor: String?
        var position: String?
    }

    let session: ExportSession
    /// Unique for each run of an exporter.
    let identity: String

    private static let defaultRangeCount: Int = 4
    /// The row that has the consumer's settings.
    private static let settingsNumber: Int = -1

    private var name: String { session.name(.ranges) }

    /// Stores the settings that determine ranges and message keys, or checks them against those of an earlier run.
    func register(_ table: ExportedTable) async throws -> (rangeCount: Int, keyNames: [String]) {
        try await session.requireTable(.ranges)
        let options: RowExportOptions = session.options
        let format: String =
            "(\(table.key.map(\.type.cqlName).joined(separator: ", "))) \(options.hasSchemas ? "with" : "without") --schemas"
        try await update(
            RangeLeases.settingsNumber, "range_count = ?, key_names = ?, key_format = ?",
            [options.rangeCount ?? RangeLeases.defaultRangeCount, table.key.map(\.name), format],
            if: "range_count = null", [])
        let row: Row? = try await read(
            "range_count, key_names, key_format, column_names", RangeLeases.settingsNumber, at: session.serialLevel)
        let (count, stored): (Int, String) = (Int(try row?[0, as: Int32.self] ?? 0), try row?[2, as: String.self] ?? "")
        guard let names = try row?[1, as: [String].self], names.count == table.key.count, count > 0,
            options.rangeCount ?? count == count, stored == format
        else {
            throw ExportFailure(
                "the consumer \(options.consumer) began with --ranges \(count) and keys \(stored); "
                    + "to change that, use a new consumer and topic"
            )
        }
        try await registerColumns(of: table, replacing: row?[3, as: [String].self])
        return (count, names)
    }

    /// A stored list stays valid when one of its columns is dropped.
    private func registerColumns(of table: ExportedTable, replacing stored: [String]?) async throws {
        guard case let chosen = session.options.columns?.sorted() ?? ["*"], chosen != stored else { return }
        if let unknown = session.options.columns?.subtracting(table.columnNames).min() {
            throw ExportFailure("--columns: \(session.name()) has no column \(unknown)")
        }
        if let stored, !session.options.resets {
            throw ExportFailure(
                "the topic has the columns \(stored.joined(separator: ",")); add --reset to export others")
        }
        if stored == nil { try await storeColumns() }
    }

    /// Called once all ranges start from a snapshot.
    func storeColumns() async throws {
        try await update(
            RangeLeases.settingsNumber, "column_names = ?", [session.options.columns?.sorted() ?? ["*"]], if: "EXISTS",
            [])
    }

    func lease(_ number: Int) async throws -> Lease {
        let row: Row? = try await read(
            "owner, heartbeat, successor, position", number, at: session.options.feed.consistency)
        return try Lease(
            number: number, owner: row?[0, as: String.self], heartbeat: row?[1, as: Int64.self],
            successor: row?[2, as: String.self], position: row?[3, as: String.self])
    }

    /// Fails if the lease has been renewed since it was read.
    func claim(_ lease: Lease, at timestamp: Int64) async throws -> Bool {
        try await update(
            lease.number, "owner = ?, heartbeat = ?, successor = null", [identity, timestamp],
            if: "owner = ? AND heartbeat = ?", [lease.owner, lease.heartbeat])
    }

    func ask(for lease: Lease) async throws {
        try await update(lease.number, "successor = ?", [identity], if: "owner = ? AND successor = null", [lease.owner])
    }

    /// Returns whether this exporter still owns the range.
    func renew(_ number: Int, at timestamp: Int64, storing position: ChangePosition?) async throws -> Bool {
        let stored: any CQLEncodable = position.map { $0.rawValue as any CQLEncodable } ?? Unset()
        return try await update(
            number, "heartbeat = ?, position = ?", [timestamp, stored], if: "owner = ?", [identity])
    }

    func release(_ number: Int, to successor: String?, at timestamp: Int64) async throws {
        try await update(
            number, "owner = ?, heartbeat = ?, successor = null", [successor, timestamp], if: "owner = ?", [identity])
    }

    private func read(_ columns: String, _ number: Int, at level: Consistency) async throws -> Row? {
        let text: String = "SELECT \(columns) FROM \(name) WHERE consumer = ? AND number = ?"
        return Array(try await session.send(text, [session.options.consumer, number]) { $0.consistency = level }.rows)
            .first
    }

    @discardableResult
    private func update(
        _ number: Int, _ assignments: String, _ values: ExportSession.Values, if condition: String,
        _ expected: ExportSession.Values
    ) async throws -> Bool {
        let text: String = "UPDATE \(name) SET \(assignments) WHERE consumer = ? AND number = ? IF \(condition)"
        return try await session.send(text, values + [session.options.consumer, number] + expected).wasApplied == true
    }
}
