import CQL
import DataModel
import Driver
import Primitives

/// Clients that read and append to lists with transactions, conditional writes and serial reads, and that move money
/// between accounts. The table of the odd lists has a `transactional_mode`, and also receives plain statements. With
/// several datacenters, some groups of lists are used at LOCAL_SERIAL in one of them.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class TransactionWorkload: Workload, @unchecked Sendable {
    private typealias Transaction = ListAppendChecker.Transaction
    private typealias Request = (text: String, values: [(any CQLEncodable)?])

    private static let groupSize: Int = 4
    /// After this many operations, clients move on to the next group of lists.
    private static let operationsPerGroup: Int = 100
    private static let accountCount: Int = 4
    private static let openingBalance: Int = 100

    private let clock: HistoryClock
    private let shape: ClusterShape
    /// Nil if clocks jump or drift.
    private let timed: SerialTimeWorkload?
    private var isTruncating: Bool = false
    private var history: [Transaction] = []
    private var reportedViolations: [Violation] = []
    private var groupCount: Int = 1
    private var isComplete: Bool = false

    init(_ clock: HistoryClock, _ shape: ClusterShape, hasSteadyClocks: Bool) {
        self.timed = hasSteadyClocks ? SerialTimeWorkload(clock) : nil
        (self.clock, self.shape) = (clock, shape)
    }

    var schema: [String] {
        [
            "CREATE TABLE lists0 (k int PRIMARY KEY, l list<bigint>, unused int)",
            "CREATE TABLE lists1 (k int PRIMARY KEY, l list<bigint>, unused int) WITH transactional_mode = 'full'",
            "CREATE TABLE accounts (id int PRIMARY KEY, balance int)",
            "CREATE TABLE journal (id int PRIMARY KEY)",
        ] + (timed?.schema ?? [])
    }

    func act(_ client: WorkloadClient) async {
        groupCount = 1 + history.count / TransactionWorkload.operationsPerGroup
        var keys: [Int] = keys(of: groupCount - 1)
        keys.shuffle(using: &client.generator)
        switch client.generator.below(20) {
        case 15...17: await timed?.act(client)
        case 18 where client.generator.oneIn(4): await truncateJournal(client)
        case 0, 18, 19: await transfer(client)
        case 1: _ = client.generator.oneIn(2) ? await audit(client) : await openAccounts(client)
        case 2:
            let text: String = "UPDATE \(Self.table(keys[0])) SET l = l + ? WHERE k = ? IF unused = null"
            _ = await perform(reading: [], appending: [keys[0]], client) { (text, [[Int64($0)], Self.row(keys[0])]) }
        case 3, 4: await appendPlainly(to: keys, client)
        case 5, 6:
            let request: Request = ("SELECT l FROM \(Self.table(keys[0])) WHERE k = ?", [Self.row(keys[0])])
            _ = await perform(reading: [keys[0]], appending: [], client) { _ in request }
        default:
            let reads: [Int] = Array(keys.prefix(client.generator.below(4)))
            keys.shuffle(using: &client.generator)
            let appends: [Int] = Array(keys.prefix(reads.isEmpty ? 2 : client.generator.below(3)))
            let hasID: Bool = !appends.isEmpty && client.generator.oneIn(3)
            _ = await perform(reading: reads, appending: appends, hasID: hasID, client) {
                Self.transaction($0, reading: reads, appending: appends, hasID: hasID)
            }
        }
    }

    func finalRead(_ client: WorkloadClient) async -> Bool {
        if await timed?.finalRead(client) == false { return false }
        for group in 0..<groupCount {
            let keys: [Int] = keys(of: group)
            let request: Request = Self.transaction(0, reading: keys, appending: [], hasID: false)
            guard await perform(reading: keys, appending: [], client, { _ in request }) else { return false }
        }
        isComplete = await audit(client)
        return isComplete
    }

    func violations() -> [Violation] {
        reportedViolations.prefix(1) + [ListAppendChecker(history).violation(isComplete: isComplete)].compactMap(\.self)
            + (timed?.violations() ?? [])
    }

    // MARK: Lists

    private func keys(of group: Int) -> [Int] { (0..<Self.groupSize).map { group * Self.groupSize + $0 } }

    /// Two lists share each token.
    private static func table(_ key: Int) -> String { "sim.lists\(key % 2)" }
    private static func row(_ key: Int) -> Int32 { Int32(truncatingIfNeeded: key / 2) }

    /// Appends to an odd list, alone or in a batch with another list.
    private func appendPlainly(to keys: [Int], _ client: WorkloadClient) async {
        let odd: Int = keys[0] | 1
        let appends: [Int] = [odd] + keys.filter { $0 != odd }.prefix(client.generator.below(2))
        let text: String = appends.map { "UPDATE \(Self.table($0)) SET l = l + ? WHERE k = ?;" }.joined()
        _ = await perform(reading: [], appending: appends, client) { (number: Int) in
            (
                appends.count == 1 ? text : "BEGIN BATCH \(text) APPLY BATCH",
                appends.flatMap { (key: Int) -> [(any CQLEncodable)?] in [[Int64(number)], Self.row(key)] }
            )
        }
    }

    private static func transaction(_ number: Int, reading reads: [Int], appending appends: [Int], hasID: Bool)
        -> Request
    {
        var request: Request = ("BEGIN TRANSACTION ", [])
        if hasID { request = (request.text + "USING ID ? ", [UUID(high: 0x4000, low: UInt64(number))]) }
        for (index, key) in reads.enumerated() {
            request.text += "LET r\(index) = (SELECT l FROM \(table(key)) WHERE k = ?); "
            request.values.append(row(key))
        }
        if !reads.isEmpty { request.text += "SELECT \(reads.indices.map { "r\($0).l" }.joined(separator: ", ")); " }
        for key in appends {
            request.text += "UPDATE \(table(key)) SET l = l + ? WHERE k = ?; "
            request.values += [[Int64(number)], row(key)]
        }
        return (request.text + "COMMIT TRANSACTION", request.values)
    }

    /// Sends a request. One with an ID is resent after a failure, and sometimes after a success.
    ///
    /// - Returns: whether it succeeded.
    private func perform(
        reading reads: [Int], appending appends: [Int], hasID: Bool = false, _ client: WorkloadClient,
        _ request: (_ number: Int) -> Request
    ) async -> Bool {
        let (index, number): (Int, Int) = (history.count, clock.nextOperation())
        history.append(Transaction(number, started: clock.now, appends: appends))
        let group: Int = (reads + appends)[0] / Self.groupSize
        let home: String? =
            shape.isDatacenterAware && group % 3 < 2 ? shape.datacenters[group % 3 % shape.datacenters.count] : nil
        var (hasAnswer, mayBeApplied): (Bool, Bool) = (false, false)
        for _ in 0..<(hasID ? 3 : 1) where !hasAnswer || client.generator.oneIn(3) {
            switch await send(request(number), in: home, client) {
            case .done(let result):
                let lists: [Int: [Int]] = Self.lists(reads, in: result)
                if hasAnswer, lists != history[index].reads {
                    let lines: [String] = [history[index].line, "then \(lists.sorted { $0.key < $1.key })"]
                    reportedViolations.append(
                        Violation(
                            .transactionsApplyOnce, subject: "#\(number)", reason: "a retry differs", history: lines))
                }
                if !hasAnswer { (history[index].reads, history[index].outcome) = (lists, .committed(at: clock.now)) }
                hasAnswer = true
            case .refused(let reason): clock.note("#\(number) refused: \(reason)")
            case .unknown(let reason):
                clock.note("#\(number) failed: \(reason)")
                if !["was not applied", "had no effect"].contains(where: { reason.contains($0) }) {
                    mayBeApplied = true
                }
            }
        }
        if !hasAnswer, !mayBeApplied { history[index].outcome = .notApplied }
        clock.note(history[index].line)
        return hasAnswer
    }

    private static func lists(_ keys: [Int], in result: QueryResult) -> [Int: [Int]] {
        let row: Row? = result.rows.first { _ in true }
        var lists: [Int: [Int]] = [:]
        for (index, key) in keys.enumerated() {
            let list: [Int64]? = try? row?[index, as: [Int64].self]
            lists[key] = (list ?? []).map { Int($0) }
        }
        return lists
    }

    private func send(_ request: Request, in home: String? = nil, _ client: WorkloadClient) async -> Attempt<
        QueryResult
    > {
        var options: QueryOptions = QueryOptions(consistency: home == nil ? .quorum : .localQuorum)
        options.serialConsistency = home == nil ? .serial : .localSerial
        if request.text.hasPrefix("SELECT l FROM sim.lists0") {
            options.consistency = home == nil ? .serial : .localSerial
        }
        if request.text.hasPrefix("SELECT l FROM sim.lists1") { options.consistency = .one }
        let node: Int = home.map { client.nextNode(in: shape.nodes(in: $0)) } ?? client.nextNode()
        return await client.send(request.text, request.values, options, to: node)
    }

    // MARK: Accounts

    private func openAccounts(_ client: WorkloadClient) async -> Bool {
        let inserts: [String] = (0..<Self.accountCount).map {
            "INSERT INTO sim.accounts (id, balance) VALUES (\($0), \(Self.openingBalance)); "
        }
        let text: String =
            "BEGIN TRANSACTION LET first = (SELECT id FROM sim.accounts WHERE id = 0); "
            + "IF first IS NULL THEN \(inserts.joined())END IF COMMIT TRANSACTION"
        _ = clock.nextOperation()
        guard case .done = await send((text, []), client) else { return false }
        return true
    }

    /// Sender and receiver may be the same.
    private func transfer(_ client: WorkloadClient) async {
        let text: String =
            "BEGIN TRANSACTION LET sender = (SELECT balance FROM sim.accounts WHERE id = ?); IF sender.balance >= ? THEN "
            + "UPDATE sim.accounts SET balance -= ? WHERE id = ?; UPDATE sim.accounts SET balance += ? WHERE id = ?; "
            + "INSERT INTO sim.journal (id) VALUES (?); END IF COMMIT TRANSACTION"
        let sender: Int32 = Int32(client.generator.below(Self.accountCount))
        let receiver: Int32 = Int32(client.generator.below(Self.accountCount))
        let amount: Int32 = Int32(1 + client.generator.below(Self.openingBalance))
        _ = clock.nextOperation()
        _ = await send((text, [sender, amount, amount, sender, amount, receiver, amount]), client)
    }

    private func truncateJournal(_ client: WorkloadClient) async {
        if exchange(&isTruncating, with: true) { return }
        let attempt: Attempt<QueryResult> = await send(("TRUNCATE sim.journal", []), client)
        clock.note("TRUNCATE journal: \(attempt.summary)")
        isTruncating = false
    }

    private func audit(_ client: WorkloadClient) async -> Bool {
        let ids: String = (0..<Self.accountCount).map { "\($0)" }.joined(separator: ", ")
        let text: String = "BEGIN TRANSACTION SELECT balance FROM sim.accounts WHERE id IN (\(ids)); COMMIT TRANSACTION"
        _ = clock.nextOperation()
        guard case .done(let result) = await send((text, []), client) else { return false }
        let balances: [Int] = result.rows.map { Int($0.literal(at: 0)) ?? -1 }
        let isBalanced: Bool =
            balances.count == Self.accountCount && balances.allSatisfy { $0 >= 0 }
            && balances.reduce(0, +) == Self.accountCount * Self.openingBalance
        if !balances.isEmpty, !isBalanced {
            let line: String = "\(balances) at \(clock.nanoseconds / 1_000) µs"
            reportedViolations.append(
                Violation(.transactionsAreAtomic, subject: "accounts", reason: "the total is wrong", history: [line]))
        }
        return true
    }
}
