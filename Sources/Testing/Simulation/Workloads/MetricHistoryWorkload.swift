import AdminProtocol
import DataModel
import Environment
import Primitives
import SimulatedHost

/// Polls `GET /history` during the faults, as a dashboard does, and then compares a node's history across an outage.
///
/// It causes the outage itself, because the faults of a run end before a node first saves its history.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class MetricHistoryWorkload: Workload, @unchecked Sendable {
    private typealias Series = MetricHistoryChecker.Series

    private let clock: HistoryClock
    private let cluster: SimulatedCluster
    private let driver: FaultDriver
    private var nextPollNanoseconds: UInt64 = 0
    private var restart: (node: Int, stored: Series, outage: Range<Int>)?
    private var firstViolation: Violation?

    private static let pollNanoseconds: UInt64 = 2_000_000_000
    private static let outageMilliseconds: Int = 20_000
    /// A node saves once a minute.
    private static let saveTime: Duration = .seconds(66)
    /// Long enough for a full sampling interval.
    private static let resumeTime: Duration = .seconds(11)

    init(_ clock: HistoryClock, _ cluster: SimulatedCluster, _ driver: FaultDriver) {
        self.clock = clock
        self.cluster = cluster
        self.driver = driver
    }

    var schema: [String] { [] }

    func act(_ client: WorkloadClient) async {
        guard clock.nanoseconds >= nextPollNanoseconds else { return }
        nextPollNanoseconds = clock.nanoseconds + Self.pollNanoseconds
        let queriedNode: Int = client.generator.pick(cluster.present)
        guard let history: JSONValue = await history(at: queriedNode) else { return }
        for node in cluster.present where firstViolation == nil {
            firstViolation = MetricHistoryChecker.violation(
                ofOrder: series(of: node, in: history), of: "node\(node + 1), as node\(queriedNode + 1) shows it")
        }
    }

    func finalRead(_ client: WorkloadClient) async -> Bool {
        if restart == nil {
            let node: Int = client.generator.pick(cluster.present)
            guard let history: JSONValue = await history(at: node) else { return false }
            restart = (node, series(of: node, in: history), await takeDown(node, client))
        }
        guard let (node, stored, outage) = restart, cluster.nodes[node].isUp else { return false }
        await client.sleep(exactly: Self.resumeTime)
        guard let history: JSONValue = await history(at: node) else { return false }
        if firstViolation == nil {
            firstViolation = MetricHistoryChecker.violation(
                stored: stored, outage: outage, restarted: series(of: node, in: history), of: "node\(node + 1)")
        }
        return true
    }

    func violations() -> [Violation] { firstViolation.map { [$0] } ?? [] }

    /// Stops a node, or cuts its power after it has saved. Returns the times for which it can have no samples.
    private func takeDown(_ node: Int, _ client: WorkloadClient) async -> Range<Int> {
        let losesPower: Bool = client.generator.oneIn(4)
        if losesPower { await client.sleep(exactly: Self.saveTime) }
        // A clock that was ahead earlier has left samples in the future.
        let latest: Int64 = driver.clocks[node].seconds(from: 0, to: clock.nanoseconds)?.upperBound ?? 0
        let event: FaultEvent = FaultEvent(
            startMilliseconds: 0, durationMilliseconds: Self.outageMilliseconds,
            fault: losesPower ? .powerLoss(nodes: [node]) : .stop(node: node))
        await driver.run(FaultPlan([event]))
        let end: Int64 = cluster.nodes[node].machine.time.wallMicroseconds / 1_000_000
        return Int(min(latest, end))..<Int(end)
    }

    private func history(at node: Int) async -> JSONValue? {
        let number: Int = clock.nextOperation()
        do {
            return try await cluster.nodes[node].request(.get, "/history", from: cluster.clients)
        } catch {
            clock.note("operation \(number) failed: \(error)")
            return nil
        }
    }

    private func series(of node: Int, in history: JSONValue) -> Series {
        let address: String = cluster.nodes[node].address.hostText
        let nodeHistory: JSONValue = history["nodes"].elements.first { $0["address"].plainText == address } ?? .null
        let starts: [JSONValue] = history["events"].elements.filter {
            $0["kind"].plainText == "started" && $0["host_id"] == nodeHistory["host_id"]
        }
        return Series(
            samples: nodeHistory["samples"].elements.map { $0.elements.map(\.integerValue) },
            starts: starts.map { $0["time"].integerValue })
    }
}
