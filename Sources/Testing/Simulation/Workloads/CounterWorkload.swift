import CQL
import DataModel
import Driver
import Primitives

/// Clients that increment and read counters.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class CounterWorkload: Workload, @unchecked Sendable {
    private let recorder: HistoryRecorder<CounterAction, CounterResult>
    private let keyCount: Int
    private let keyspace: String

    package init(_ clock: HistoryClock, keyCount: Int = 3, keyspace: String = "sim") {
        self.recorder = HistoryRecorder("counter", clock)
        self.keyCount = keyCount
        self.keyspace = keyspace
    }

    package var schema: [String] { ["CREATE TABLE \(table) (k int PRIMARY KEY, n counter)"] }

    private var table: String { "\(keyspace).counters" }

    package func act(_ client: WorkloadClient) async {
        let key: Int = client.generator.below(keyCount)
        let isRead: Bool = client.generator.oneIn(3)
        // Use different powers of two, so that a sum reveals which increments it includes.
        let amount: Int64 = 1 << Int64(client.generator.below(20))
        await perform(isRead ? .read : .add(client.generator.oneIn(4) ? -amount : amount), on: key, client)
    }

    package func finalRead(_ client: WorkloadClient) async -> Bool {
        for key in recorder.keys {
            guard await perform(.read, on: key, client) else { return false }
        }
        return true
    }

    package func violations() -> [Violation] {
        recorder.keys.compactMap { CounterChecker().violation(recorder.history(of: $0), of: "counter \($0)") }
    }

    /// Sends one request, by default to the client's next node, and returns whether it succeeded.
    @discardableResult
    func perform(
        _ action: CounterAction, on key: Int, _ client: WorkloadClient, at coordinator: Int? = nil,
        level: Consistency = .quorum
    ) async -> Bool {
        let node: Int = coordinator ?? client.nextNode()
        let ticket = recorder.begin(key, action, client: client.number, node: node + 1)
        let options = QueryOptions(consistency: level)
        let answer: Attempt<QueryResult>
        switch action {
        case .add(let amount):
            let values: [(any CQLEncodable)?] = [amount, Int32(truncatingIfNeeded: key)]
            answer = await client.send("UPDATE \(table) SET n = n + ? WHERE k = ?", values, options, to: node)
        case .read:
            let values: [(any CQLEncodable)?] = [Int32(truncatingIfNeeded: key)]
            answer = await client.send("SELECT n FROM \(table) WHERE k = ?", values, options, to: node)
        }
        switch answer {
        case .done(let result):
            if action == .read {
                let row: Row? = result.rows.first { _ in true }
                let value: Int64? = try? row?["n", as: Int64.self]
                recorder.end(ticket, .value(value ?? 0))
            } else {
                recorder.end(ticket, .acknowledged)
            }
            return true
        case .refused(let reason): recorder.forget(ticket, because: reason)
        // A failed read has no effect.
        case .unknown(let reason) where action == .read: recorder.forget(ticket, because: reason)
        case .unknown(let reason): recorder.leaveOpen(ticket, because: reason)
        }
        return false
    }
}
