import CQL
import DataModel
import Driver
import Environment
import NodeCore
import Primitives
import SimulatedHost
import Storage

/// Bursts of clients that request three times a node's memory for reads, and receive their responses late or never.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class OverloadWorkload: Workload, @unchecked Sendable {
    private let clock: HistoryClock
    private let cluster: SimulatedCluster
    private var isFilled: Bool = false
    private var isBursting: Bool = false
    private var burstCount: Int = 0
    private var reportedViolations: [Violation] = []

    private static let rowCount: Int = 32
    private static let value: [UInt8] = Array(repeating: 0xAB, count: 2_048)
    /// The most that a connection may hold without counting it.
    private static let bufferByteCount: Int = 256 << 10
    private static let quorum: QueryOptions = QueryOptions(consistency: .quorum)

    init(_ clock: HistoryClock, _ cluster: SimulatedCluster) {
        (self.clock, self.cluster) = (clock, cluster)
    }

    var schema: [String] { ["CREATE TABLE overload (k int, c int, v blob, PRIMARY KEY (k, c))"] }

    func act(_ client: WorkloadClient) async {
        guard !isBursting, burstCount < 2 else { return await client.sleep(100) }
        isBursting = true
        defer { isBursting = false }
        let node: Int = client.nextNode()
        guard isFilled else {
            let rows: String = (0..<Self.rowCount).map { String($0) }.joined(separator: ", ")
            let fill: String =
                "UPDATE sim.overload SET v = 0x\(String(repeating: "ab", count: Self.value.count)) WHERE k = 1 AND c IN (\(rows))"
            if case .done = await client.send(fill, [], Self.quorum, to: node) { isFilled = true }
            return
        }
        burstCount += 1
        let host: Host = cluster.clients.host
        let readers: [LoopWork<Void, any Error>] = (0..<192).map { _ in
            let clause: String = client.generator.pick(["", "WHERE k = 1", "WHERE k IN (1, 2)"])
            let receives: Bool = client.generator.oneIn(8)
            return LoopWork("read slowly", on: host.loops[0], of: host) { [self] in
                try await read(clause, at: node, receives: receives)
            }
        }
        clock.note("node\(node + 1): \(readers.count) large reads at once")
        for _ in 0..<40 {
            await client.sleep(exactly: .milliseconds(20))
            await checkMemory(of: node, isIdle: false)
        }
    }

    private func read(_ clause: String, at node: Int, receives: Bool) async throws {
        let wire: WireClient = try await cluster.clients.start(on: cluster.nodes[node])
        wire.pause(true)
        // Repeating a column makes a large response of little data.
        let text: String = "SELECT v, v, v, v, v, v, v, v FROM sim.overload \(clause)"
        wire.send(wire.message(.query, stream: 1) { $0.writeQuery(text, options: Self.quorum, version: wire.version) })
        try await cluster.clients.sleep(for: .milliseconds(600))
        wire.pause(false)
        defer { wire.close() }
        guard receives, case let response = try await wire.next(), case .rows = try response.decoded() else { return }
        let rows: [[[UInt8]?]] = try response.rows()
        guard rows.count != Self.rowCount || rows.joined().contains(where: { $0 != Self.value }) else { return }
        note(
            Violation(
                .readIsWholeOrFails, subject: text, reason: "its \(rows.count) rows are not those of the table",
                history: []))
    }

    private func checkMemory(of node: Int, isIdle: Bool) async {
        // A node that is down holds nothing.
        let samples: [MemoryChecker.Sample]? = try? await cluster.nodes[node].perform { [cluster] running in
            let reads: ReadScheduler = running.engine.shards[0].reads
            let unsent: [Int] = cluster.world.network.unsentByteCounts(at: cluster.nodes[node].address)
            return [
                MemoryChecker.Sample(
                    byteCount: reads.coordinators.byteCount, limit: reads.coordinators.limit,
                    unsentByteCount: unsent.filter { $0 > Self.bufferByteCount }.reduce(0, +)),
                MemoryChecker.Sample(byteCount: reads.replicas.byteCount, limit: reads.replicas.limit),
            ]
        }
        for sample in samples ?? [] {
            if let violation = MemoryChecker.violation(sample, isIdle: isIdle, of: "node\(node + 1)") {
                note(violation)
            }
        }
    }

    func finalRead(_ client: WorkloadClient) async -> Bool {
        await client.sleep(exactly: .seconds(3))
        for node in cluster.present { await checkMemory(of: node, isIdle: true) }
        return true
    }

    func violations() -> [Violation] { reportedViolations }

    private func note(_ violation: Violation) {
        if !reportedViolations.contains(where: { $0.rule == violation.rule }) { reportedViolations.append(violation) }
    }
}
