import CQL
import DataModel
import Driver
import Primitives

/// Clients that change and read registers only with lightweight transactions. Each register uses SERIAL or, with
/// several datacenters, possibly LOCAL_SERIAL in one of them.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class ConditionalWorkload: Workload, @unchecked Sendable {
    private typealias Register = ConditionalRegister

    private let recorder: HistoryRecorder<ConditionalRegister.Action, ConditionalRegister.Result>
    /// The registers currently in use.
    private var activeKeys: [Int]
    private let operationLimit: Int
    private let shape: ClusterShape
    private let table: String
    private let burstLength: Int
    /// The value that any client last saw in each register, so that conditions sometimes hold.
    private var lastSeen: [Int: Int64] = [:]
    private var nextValue: Int64 = 0
    package private(set) var undecided: [String] = []

    /// - Parameters:
    ///   - keyCount: the number of registers in use at a time.
    ///   - operationLimit: the number of operations after which a register is replaced, because checking time grows
    ///     with it.
    ///   - burstLength: the number of operations that a client sends without a pause, so that proposers meet.
    package init(
        _ clock: HistoryClock, _ shape: ClusterShape, table: String = "registers", keyCount: Int = 4,
        operationLimit: Int = 120, burstLength: Int = 1
    ) {
        (self.shape, self.table, self.burstLength) = (shape, table, burstLength)
        self.recorder = HistoryRecorder("register", clock)
        self.activeKeys = Array(0..<keyCount)
        self.operationLimit = operationLimit
    }

    package var schema: [String] { ["CREATE TABLE \(table) (k int PRIMARY KEY, v bigint)"] }

    package func act(_ client: WorkloadClient) async {
        for _ in 0..<burstLength { await step(client) }
    }

    private func step(_ client: WorkloadClient) async {
        let slot: Int = client.generator.below(activeKeys.count)
        if recorder.history(of: activeKeys[slot]).count >= operationLimit {
            activeKeys[slot] = (activeKeys.max() ?? 0) + 1
        }
        let key: Int = activeKeys[slot]
        let lastSeenValue: Int64? = lastSeen[key]
        let action: Register.Action
        switch client.generator.below(10) {
        case 0...2: action = .read
        case 3: action = .deleteIfExists
        case 4: action = .insertIfNotExists(freshValue())
        default:
            let new: Int64 = freshValue()
            action = lastSeenValue.map { .compareAndSet(expected: $0, new: new) } ?? .insertIfNotExists(new)
        }
        await perform(action, on: key, client)
    }

    package func finalRead(_ client: WorkloadClient) async -> Bool {
        for key in recorder.keys {
            guard await perform(.read, on: key, client) else { return false }
        }
        return true
    }

    package func violations() -> [Violation] {
        undecided = []
        var violations: [Violation] = []
        let checker = LinearizabilityChecker<ConditionalRegister>()
        for key in recorder.keys {
            switch checker.verdict(recorder.history(of: key), from: nil) {
            case .linearizable: break
            case .undecided(let stepCount): undecided.append("register \(key): no order found in \(stepCount) steps")
            case .violated(let example):
                let before: String = example.before.map { $0.map { "\($0)" } ?? "no row" }.joined(separator: " or ")
                violations.append(
                    Violation(
                        .serialIsLinearizable, subject: "register \(key)",
                        reason: "no order of these operations has these results; before them it holds \(before)",
                        history: example.history.map(\.description)))
            }
        }
        return violations
    }

    /// Returns the datacenter in which a register uses LOCAL_SERIAL, or nil if it uses SERIAL. Each datacenter gets one
    /// of every three registers.
    private func homeDatacenter(of key: Int) -> String? {
        guard shape.isDatacenterAware, key % 3 > 0 else { return nil }
        return shape.datacenters[(key % 3 - 1) % shape.datacenters.count]
    }

    private func freshValue() -> Int64 {
        nextValue += 1
        return nextValue
    }

    @discardableResult
    private func perform(_ action: ConditionalRegister.Action, on key: Int, _ client: WorkloadClient) async -> Bool {
        let home: String? = homeDatacenter(of: key)
        let node: Int = home.map { client.nextNode(in: shape.nodes(in: $0)) } ?? client.nextNode()
        let ticket = recorder.begin(key, action, client: client.number, node: node + 1)
        var options = QueryOptions(consistency: home == nil ? .quorum : .localQuorum)
        options.serialConsistency = home == nil ? .serial : .localSerial
        if action == .read { options.consistency = home == nil ? .serial : .localSerial }
        let (text, values) = statement(action, key)
        switch await client.send(text, values, options, to: node) {
        case .done(let rows):
            guard let result = ConditionalWorkload.result(of: action, rows) else {
                recorder.leaveOpen(ticket, because: "an answer of another form")
                return false
            }
            switch (action, result) {
            case (.insertIfNotExists(let value), .applied), (.compareAndSet(_, let value), .applied):
                lastSeen[key] = value
            case (_, .applied): lastSeen[key] = nil
            case (_, .notApplied(let value)), (_, .value(let value)): lastSeen[key] = value
            }
            recorder.end(ticket, result)
            return true
        case .refused(let reason): recorder.forget(ticket, because: reason)
        // A failed read has no effect.
        case .unknown(let reason) where action == .read: recorder.forget(ticket, because: reason)
        case .unknown(let reason): recorder.leaveOpen(ticket, because: reason)
        }
        return false
    }

    private func statement(
        _ action: ConditionalRegister.Action, _ key: Int
    ) -> (text: String, values: [(any CQLEncodable)?]) {
        let key = Int32(truncatingIfNeeded: key)
        switch action {
        case .insertIfNotExists(let value):
            return ("INSERT INTO sim.\(table) (k, v) VALUES (?, ?) IF NOT EXISTS", [key, value])
        case .compareAndSet(let expected, let new):
            return ("UPDATE sim.\(table) SET v = ? WHERE k = ? IF v = ?", [new, key, expected])
        case .deleteIfExists: return ("DELETE FROM sim.\(table) WHERE k = ? IF EXISTS", [key])
        case .read:
            // Reads that differ share a ballot, and reads that are equal share its rows too.
            let limit: String = burstLength > 1 ? " LIMIT \(1 + nextValue % 3)" : ""
            return ("SELECT v FROM sim.\(table) WHERE k = ?\(limit)", [key])
        }
    }

    private static func result(
        of action: ConditionalRegister.Action, _ answer: QueryResult
    ) -> ConditionalRegister.Result? {
        let row: Row? = answer.rows.first { _ in true }
        var value: Int64?
        if let row, row.index(of: "v") != nil {
            guard let found = try? row["v", as: Int64.self] else { return action == .read ? nil : .notApplied(nil) }
            value = found
        }
        if action == .read { return .value(value) }
        guard let wasApplied = answer.wasApplied else { return nil }
        return wasApplied ? .applied : .notApplied(value)
    }
}
