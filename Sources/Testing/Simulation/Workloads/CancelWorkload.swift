import CQL
import DataModel
import Driver
import Primitives

/// Clients that read a constant table and concurrently cancel the read through `system_views.running_statements`.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class CancelWorkload: Workload, @unchecked Sendable {
    private let clock: HistoryClock
    private let cluster: SimulatedCluster
    private var isFilled: Bool = false
    /// The ID of a finished read. Canceling it again must not affect another read.
    private var staleID: UUID = UUID(high: 0, low: 0)
    private var reportedViolations: [Violation] = []

    private static let view: String = "system_views.running_statements"
    private static let keys: [Int64] = Array(1...12)
    private static let allKeys: String = "k IN (\(keys.map { String($0) }.joined(separator: ", ")))"
    private static let quorum: QueryOptions = QueryOptions(consistency: .quorum)

    init(_ clock: HistoryClock, _ cluster: SimulatedCluster) {
        self.clock = clock
        self.cluster = cluster
    }

    var schema: [String] { ["CREATE TABLE cancels (k bigint PRIMARY KEY, v int)"] }

    func act(_ client: WorkloadClient) async {
        let node: Int = client.nextNode()
        guard isFilled else {
            let fill: String = "UPDATE sim.cancels SET v = 1 WHERE \(Self.allKeys)"
            if case .done = await client.send(fill, [], Self.quorum, to: node) { isFilled = true }
            return
        }
        // This also opens the connection that the read and its cancellation share.
        _ = await cancel(staleID, client, node)
        let isCount: Bool = client.generator.oneIn(2)
        let clause: String = client.generator.pick(["", "WHERE \(Self.allKeys)", "WHERE v = 1 ALLOW FILTERING"])
        let text: String =
            "SELECT /* \(clock.nextOperation()) */ \(isCount ? "count(*)" : "k") FROM sim.cancels \(clause)"

        async let pending: CancelChecker.Read = read(text, client, node)
        await client.sleep(exactly: .microseconds(1 + client.generator.below(300)))
        let id: UUID? = await runningStatements(client, node)?.first { $0.text == text }?.id
        var cancellation: CancelChecker.Cancellation = .notSent
        if let id { cancellation = await cancel(id, client, node) }
        let outcome: CancelChecker.Read = await pending
        staleID = id ?? staleID

        let subject: String = "node\(node + 1): \(text)"
        clock.note("\(subject): cancellation \(cancellation), read \(outcome)")
        let expected: [Int64] = isCount ? [Int64(Self.keys.count)] : Self.keys
        if let violation = CancelChecker.violation(outcome, cancellation, expected: expected, of: subject) {
            note(violation)
        }
    }

    /// Checks that no read is still running, because all have exceeded their timeout by now.
    func finalRead(_ client: WorkloadClient) async -> Bool {
        for node in cluster.present {
            guard let texts: [String] = await runningStatements(client, node)?.map(\.text) else { return false }
            if texts.contains(where: { $0.contains("FROM sim.cancels") }) {
                note(
                    Violation(
                        .cancellingIsExact, subject: "node\(node + 1)", reason: "a read never ends", history: texts))
            }
        }
        return true
    }

    func violations() -> [Violation] { reportedViolations }

    private func note(_ violation: Violation) {
        if !reportedViolations.contains(where: { $0.rule == violation.rule }) { reportedViolations.append(violation) }
    }

    private func read(_ text: String, _ client: WorkloadClient, _ node: Int) async -> CancelChecker.Read {
        switch await client.send(text, [], Self.quorum, to: node, isPrepared: false) {
        case .done(let result): .returned(result.rows.compactMap { try? $0[0, as: Int64.self] }.sorted())
        case .refused(let reason) where reason.contains(Self.view): .cancelled
        case .refused, .unknown: .failed
        }
    }

    private func runningStatements(_ client: WorkloadClient, _ node: Int) async -> [(id: UUID, text: String)]? {
        let select: String = "SELECT id, statement FROM \(Self.view)"
        guard case .done(let result) = await client.send(select, [], QueryOptions(), to: node) else { return nil }
        return result.rows.compactMap { row in
            guard let id = try? row[0, as: UUID.self], let text = try? row[1, as: String.self] else { return nil }
            return (id, text)
        }
    }

    private func cancel(_ id: UUID, _ client: WorkloadClient, _ node: Int) async -> CancelChecker.Cancellation {
        switch await client.send("DELETE FROM \(Self.view) WHERE id = ?", [id], QueryOptions(), to: node) {
        case .done: .confirmed
        case .refused: .refused
        case .unknown: .unknown
        }
    }
}
