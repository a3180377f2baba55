import CQL
import DataModel
import Driver
import Primitives

/// Writes, overwrites and deletes rows and increments counters at QUORUM, and checks restored tables against that
/// history.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class BackupWorkload: @unchecked Sendable {
    enum Table: String, CaseIterable {
        case rows, counters, bank

        var columns: String { self == .rows ? "p, c, v, WRITETIME(v), TTL(v)" : "k, n" }
    }

    private let clock: HistoryClock
    private let timestamps: ClientTimestamps
    private let hasOrderedTimestamps: Bool
    /// Nil for a statement that was rejected.
    private var changes: [RestoreChecker.Change?] = []

    /// Enough that a lost write is seldom hidden by a later one.
    private static let partitionCount: Int = 80
    private static let rowsPerPartition: Int = 3
    private static let counterCount: Int = 20
    static let schema: [String] = [
        "CREATE TABLE sim.rows (p int, c int, v int, PRIMARY KEY (p, c))",
        "CREATE TABLE sim.counters (k int PRIMARY KEY, n counter)",
        "CREATE TABLE sim.bank (k int PRIMARY KEY, n int)",
        "UPDATE sim.bank USING TIMESTAMP 1 SET n = 0 WHERE k IN (0, 1, 2, 3)",
    ]

    init(_ clock: HistoryClock, hasOrderedTimestamps: Bool) {
        self.clock = clock
        self.timestamps = ClientTimestamps(clock)
        self.hasOrderedTimestamps = hasOrderedTimestamps
    }

    func act(_ client: WorkloadClient) async {
        let number: Int = clock.nextOperation()
        let width: Int = BackupWorkload.rowsPerPartition
        let row: Int = client.generator.below(BackupWorkload.partitionCount * width)
        let key: [(any CQLEncodable)?] = [Int32(row / width), Int32(row % width)]
        let partition: ClosedRange<Int> = (row - row % width)...(row - row % width + width - 1)
        let timestamp: Int64 = hasOrderedTimestamps ? timestamps.nextInOrder() : timestamps.next(client)
        func delete(_ rows: ClosedRange<Int>, _ condition: String, _ values: [(any CQLEncodable)?]) async {
            let text: String = "DELETE FROM sim.rows USING TIMESTAMP ? WHERE \(condition)"
            await send(.delete(rows: rows, timestamp: timestamp), text, [timestamp] + values, client)
        }
        switch client.generator.below(28) {
        case 20...27: await moveMoney(Int32(number), client)
        case 0: await delete(partition, "p = ?", [key[0]])
        case 1: await delete(row...partition.upperBound, "p = ? AND c >= ?", key)
        case 2, 3: await delete(row...row, "p = ? AND c = ?", key)
        case 4...7:
            let counter: Int = row % BackupWorkload.counterCount
            let amount: Int64 = Int64(client.generator.below(2_000_000) - 500_000)
            await send(
                .add(counter: counter, amount: amount), "UPDATE sim.counters SET n = n + ? WHERE k = ?",
                [amount, Int32(counter)], client)
        default:
            let ttl: Int32 = client.generator.pick([0, 0, 0, 0, 5, 30, 100_000])
            await send(
                .write(row: row, value: number, timestamp: timestamp, ttlSeconds: Int64(ttl)),
                "INSERT INTO sim.rows (p, c, v) VALUES (?, ?, ?) USING TIMESTAMP ? AND TTL ?",
                key + [Int32(number), timestamp, ttl], client)
        }
    }

    /// Transactions and logged batches keep the total of the bank at zero.
    private func moveMoney(_ amount: Int32, _ client: WorkloadClient) async {
        let accounts: [Int32] = (0..<4).shuffled(using: &client.generator)
        var text: String =
            "BEGIN TRANSACTION UPDATE sim.bank SET n -= ? WHERE k = ?; UPDATE sim.bank SET n += ? WHERE k = ?; COMMIT TRANSACTION"
        var values: [Int32] = [amount, accounts[0], amount, accounts[1]]
        if client.generator.oneIn(3) {
            text =
                "BEGIN BATCH UPDATE sim.bank SET n = ? WHERE k = ?; UPDATE sim.bank SET n = ? WHERE k = ?; APPLY BATCH"
            values = [-amount, -4 - amount, amount, 4 + amount]
        }
        let node: Int = client.nextNode()
        let attempt: Attempt<QueryResult> = await client.send(
            text, values, QueryOptions(consistency: .quorum), to: node)
        clock.note("node\(node + 1) moves \(values): \(attempt.summary)")
    }

    /// All attempts count as one truncation.
    func truncate(_ console: OperatorConsole) async throws {
        let index: Int = begin(.truncate)
        try await console.execute("TRUNCATE sim.rows")
        changes[index]?.acknowledged = clock.wallMicroseconds
    }

    /// - Parameter rows: all rows of the table, with `Table.columns`.
    func violation(
        in rows: [Row], of table: Table, point: ClosedRange<Int64>, reading: ClosedRange<Int64>, subject: String
    ) throws -> Violation? {
        let checker: RestoreChecker = RestoreChecker(changes.compactMap(\.self), point: point, subject: subject)
        var counters: [Int: Int64] = [:]
        var cells: [Int: RestoreChecker.Cell] = [:]
        for row in rows {
            let numbers: [Int64] = try (0..<row.count).map { try row[$0, as: Int64.self] ?? 0 }
            if table != .rows {
                counters[Int(numbers[0])] = numbers[1]
            } else {
                cells[Int(numbers[0]) * BackupWorkload.rowsPerPartition + Int(numbers[1])] = RestoreChecker.Cell(
                    value: Int(numbers[2]), timestamp: numbers[3], ttlSeconds: numbers[4])
            }
        }
        guard cells.count + counters.count == rows.count else {
            return Violation(.scansAreComplete, subject: subject, reason: "a row is returned twice", history: [])
        }
        if table == .bank {
            let total: Int64 = counters.values.reduce(0, +)
            return total == 0
                ? nil
                : Violation(
                    .transactionsAreAtomic, subject: subject, reason: "the total is \(total), not 0", history: [])
        }
        return table == .rows ? checker.violation(rows: cells, reading: reading) : checker.violation(counters: counters)
    }

    private func begin(_ action: RestoreChecker.Action) -> Int {
        changes.append(RestoreChecker.Change(action, sent: clock.wallMicroseconds))
        return changes.count - 1
    }

    private func send(
        _ action: RestoreChecker.Action, _ text: String, _ values: [(any CQLEncodable)?], _ client: WorkloadClient
    ) async {
        let (index, node): (Int, Int) = (begin(action), client.nextNode())
        var outcome: String = "acknowledged"
        switch await client.send(text, values, QueryOptions(consistency: .quorum), to: node) {
        case .done: changes[index]?.acknowledged = clock.wallMicroseconds
        case .refused(let reason): (changes[index], outcome) = (nil, "refused: \(reason)")
        case .unknown(let reason): outcome = "unknown: \(reason)"
        }
        clock.note("node\(node + 1) \(action) \(outcome)")
    }
}
