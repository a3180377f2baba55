import CQL
import DataModel
import Driver
import Primitives

/// Clients that insert each row once, delete some rows later, and scan the table at ONE and QUORUM.
///
/// Every row is a separate partition, so all token ranges hold data. A row is deleted only after its insert was
/// acknowledged, so no client write can legitimately follow a tombstone, however short `gc_grace_seconds` is. Read
/// repair is off, because the scans would otherwise restore a replica's lost data before it is detected.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class LedgerWorkload: Workload, @unchecked Sendable {
    typealias Level = LedgerChecker.Level

    /// What a wipe removes.
    enum Extent {
        case rows
        /// Only the values of the column `extra`.
        case column
    }

    /// The propagation delay exceeds the longest message delay that one step's faults can cause.
    static let tombstoneOptions = "tombstone_gc = {'mode': 'repair', 'propagation_delay_in_seconds': '10'}"
    static let propagationMilliseconds = 10_000

    let keyspace: String
    /// Whether a node is cut off from the schema change that dropped `extra`. Its inserts may lose that column.
    var isCutOffFromColumnDrop: (Int) -> Bool = { _ in false }
    private let clock: HistoryClock
    private var rows = LedgerChecker()
    /// Treats a row as present when its column `extra` has a value.
    private var column = LedgerChecker()
    private var deletable: [Int] = []
    private var rowCount = 0
    /// The first violation of each rule at each consistency level.
    private var reportedViolations: [(level: Level, violation: Violation)] = []

    init(_ clock: HistoryClock, keyspace: String) {
        self.clock = clock
        self.keyspace = keyspace
    }

    var table: String { "\(keyspace).ledger" }

    var schema: [String] {
        [
            "CREATE TYPE IF NOT EXISTS \(keyspace).note (a int)",
            "CREATE TABLE \(table) (k int PRIMARY KEY, extra int, note frozen<note>) WITH read_repair = 'NONE' AND "
                + LedgerWorkload.tombstoneOptions,
        ]
    }

    func act(_ client: WorkloadClient) async {
        let level: Level = client.generator.oneIn(3) ? .all : .quorum
        let node: Int = client.nextNode()
        switch client.generator.below(20) {
        case 0..<10: await insert(level, at: node, client)
        case 10..<12: await insert(.quorum, at: node, isConditional: true, client)
        case 12..<18: await delete(level, at: node, client)
        case 18: _ = await scan(.one, at: node, client)
        default: _ = await scan(.quorum, at: node, client)
        }
    }

    func finalRead(_ client: WorkloadClient) async -> Bool { await scan(.all, at: client.nextNode(), client) == nil }

    func violations() -> [Violation] { reportedViolations.map(\.violation) }

    // MARK: Requests

    func insert(_ level: Level, at node: Int, isConditional: Bool = false, _ client: WorkloadClient) async {
        rowCount += 1
        let row: Int = rowCount
        update { $0.beginInsert(row, level, at: $1) }
        let text: String =
            "INSERT INTO \(table) (k, extra, note) VALUES (?, ?, {a: ?})" + (isConditional ? " IF NOT EXISTS" : "")
        let key = Int32(truncatingIfNeeded: row)
        guard await send(text, [key, key, key], "insert \(row)", level, node, client) else { return }
        let now: Moment = clock.now
        rows.acknowledgeInsert(row, at: now)
        if !isCutOffFromColumnDrop(node) { column.acknowledgeInsert(row, at: now) }
        if level.intersects(.quorum) { deletable.append(row) }
    }

    func delete(_ level: Level, at node: Int, _ client: WorkloadClient) async {
        guard !deletable.isEmpty else { return }
        // Prefer recent rows, because hints and Paxos state may still hold their inserts.
        let choiceCount: Int = client.generator.oneIn(2) ? min(10, deletable.count) : deletable.count
        let row: Int = deletable.remove(at: deletable.count - 1 - client.generator.below(choiceCount))
        update { $0.beginDeletion(row, level, at: $1) }
        let key = Int32(truncatingIfNeeded: row)
        guard await send("DELETE FROM \(table) WHERE k = ?", [key], "delete \(row)", level, node, client) else {
            return
        }
        update { $0.acknowledgeDeletion(row, at: $1) }
    }

    /// Reads the entire table and checks the result.
    ///
    /// - Returns: the reason that the read failed, or nil if it succeeded.
    func scan(_ level: Level, at node: Int, _ client: WorkloadClient) async -> String? {
        _ = clock.nextOperation()
        let start: Moment = clock.now
        var options: QueryOptions = LedgerWorkload.options(level)
        options.pageSize = nil
        switch await client.send("SELECT k, extra, note.a FROM \(table)", [], options, to: node, isPrepared: false) {
        case .refused(let reason), .unknown(let reason): return "node\(node + 1): \(reason)"
        case .done(let result):
            var present: Set<Int> = []
            var withColumn: Set<Int> = []
            for row in result.rows {
                guard let key = try? row[0, as: Int32.self] else { continue }
                // A row with a wrong value counts as a row that was never written.
                present.insert((try? row[2, as: Int32.self]) == key ? Int(key) : -Int(key))
                if let extra = try? row[1, as: Int32.self] { withColumn.insert(extra == key ? Int(key) : -Int(key)) }
            }
            clock.note("\(table) scan at \(level.name) on node\(node + 1): \(present.count) rows")
            let subject = "\(table) on node\(node + 1)"
            var scanViolations: [Violation] = rows.violations(present, scannedAt: level, from: start, subject: subject)
            if scanViolations.isEmpty {
                scanViolations = column.violations(
                    withColumn, scannedAt: level, from: start, subject: "extra of " + subject)
            }
            for violation in scanViolations
            where !reportedViolations.contains(where: { $0.level == level && $0.violation.rule == violation.rule }) {
                reportedViolations.append((level, violation))
            }
            return nil
        }
    }

    // MARK: Operator notifications

    func beginWipe(_ statement: String, of extent: Extent) { update(extent) { $0.beginWipe(statement, at: $1) } }

    func endWipe(of extent: Extent) { update(extent) { $0.endWipe(at: $1) } }

    func confirmWipe(of extent: Extent) { update(extent) { $0.confirmWipe(at: $1) } }

    func noteHintsDelivered() { update { $0.noteHintsDelivered(at: $1) } }

    func allowLossOfUnreplicatedRows() { update { checker, _ in checker.allowLossOfUnreplicatedRows() } }

    private func update(_ extent: Extent = .rows, _ body: (inout LedgerChecker, Moment) -> Void) {
        let now: Moment = clock.now
        if extent == .rows { body(&rows, now) }
        body(&column, now)
    }

    /// - Returns: whether the change was acknowledged.
    private func send(
        _ text: String, _ values: [(any CQLEncodable)?], _ description: String, _ level: Level, _ node: Int,
        _ client: WorkloadClient
    ) async -> Bool {
        _ = clock.nextOperation()
        let request = "\(table) \(description) at \(level.name) on node\(node + 1)"
        let isPrepared: Bool = !client.generator.oneIn(4)
        switch await client.send(text, values, LedgerWorkload.options(level), to: node, isPrepared: isPrepared) {
        case .done(let result):
            clock.note("\(request): acknowledged")
            return result.wasApplied ?? true
        case .refused(let reason), .unknown(let reason):
            clock.note("\(request): \(reason)")
            return false
        }
    }

    private static func options(_ level: Level) -> QueryOptions {
        switch level {
        case .any: QueryOptions(consistency: .any)
        case .one: QueryOptions(consistency: .one)
        case .quorum: QueryOptions(consistency: .quorum)
        case .all: QueryOptions(consistency: .all)
        }
    }
}
