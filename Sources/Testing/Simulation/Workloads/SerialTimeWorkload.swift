import CQL
import DataModel
import Driver
import Primitives

/// The parts of `TransactionWorkload` that depend on time: a ledger with server-made keys and TTLs, and writes that a driver
/// sends twice. Its rules hold while the clocks are steady.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class SerialTimeWorkload: Workload, @unchecked Sendable {
    private let clock: HistoryClock
    private var reportedViolations: [Violation] = []

    private static let modes: [String] = ["off", "mixed_reads", "full"]
    private static let quorum: QueryOptions = QueryOptions(consistency: .quorum)

    init(_ clock: HistoryClock) { self.clock = clock }

    var schema: [String] {
        ["CREATE TABLE postings (k int, at timeuuid, n int, hold int static, seen int, PRIMARY KEY (k, at))"]
            + Self.modes.map {
                "CREATE TABLE copies_\($0) (k int PRIMARY KEY, v int) WITH transactional_mode = '\($0)'"
            }
    }

    func act(_ client: WorkloadClient) async {
        let number: Int32 = Int32(clock.nextOperation())
        if client.generator.oneIn(4) { return await repeatWrite(key: 2 * number, client) }
        let text: String = """
            BEGIN TRANSACTION LET last = (SELECT n, hold FROM sim.postings WHERE k = 0 ORDER BY at DESC LIMIT 1);
            IF last IS NULL THEN INSERT INTO sim.postings (k, at, n) VALUES (0, now(), 1);
            ELSE INSERT INTO sim.postings (k, at, n, seen) VALUES (0, now(), last.n + 1, last.hold);
            UPDATE sim.postings USING TTL 1 SET hold = 1 WHERE k = 0; END IF COMMIT TRANSACTION
            """
        _ = await client.send(text, [], Self.quorum, to: client.nextNode())
    }

    /// Runs one history in every mode: a write, a later write, and a late copy of the first.
    private func repeatWrite(key: Int32, _ client: WorkloadClient) async {
        let keys: String = client.generator.oneIn(2) ? "k = \(key)" : "k IN (\(key), \(key + 1))"
        let changes: [(text: String, value: [String])] = [
            ("UPDATE % SET v = 1", ["1"]), ("UPDATE % SET v = 2", ["2"]), ("DELETE FROM %", []),
        ].shuffled(using: &client.generator)
        for table in Self.modes.map({ "sim.copies_\($0)" }) {
            let start: Int64 = clock.wallMicroseconds
            for index in [0, 1, 0] {
                var options: QueryOptions = Self.quorum
                options.timestamp = start + Int64(index)
                let text: String = changes[index].text.split(separator: "%", omittingEmptySubsequences: false).joined(
                    separator: table)
                guard
                    case .done = await client.send(
                        "\(text) WHERE \(keys)", [], options, to: client.nextNode(), isPrepared: false)
                else { return }
            }
            guard
                case .done(let result) = await client.send(
                    "SELECT v FROM \(table) WHERE k = ?", [key], Self.quorum, to: client.nextNode()),
                result.rows.map({ $0.literal(at: 0) }) != changes[1].value
            else { continue }
            reportedViolations.append(
                Violation(
                    .transactionsApplyOnce, subject: "\(table) \(key)", reason: "a copy has undone a later write",
                    history: [0, 1, 0].map { changes[$0].text }))
        }
    }

    func finalRead(_ client: WorkloadClient) async -> Bool {
        let text: String = "SELECT n, toUnixTimestamp(at), seen FROM sim.postings WHERE k = 0"
        guard
            case .done(let result) = await client.send(
                text, [], QueryOptions(consistency: .serial), to: client.nextNode())
        else { return false }
        let rows: [[Int?]] = result.rows.map { (row: Row) in (0..<3).map { Int(row.literal(at: $0)) } }
        for (earlier, later) in zip(rows, rows.dropFirst()) {
            let hasExpired: Bool = earlier[1].map { $0 / 1_000 } != later[1].map { $0 / 1_000 }
            guard earlier[0].map({ $0 + 1 }) != later[0] || hasExpired && later[2] != nil else { continue }
            reportedViolations.append(
                Violation(
                    .transactionsAreSerializable, subject: "ledger", reason: "the commit times contradict the order",
                    history: ["\(earlier)", "\(later)"]))
        }
        return true
    }

    func violations() -> [Violation] { Array(reportedViolations.prefix(1)) }
}
