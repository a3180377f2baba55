import CQL
import DataModel
import Driver
import Environment
import SimulatedHost

/// Sends sample requests to a cluster, and times them.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class SampleClient: @unchecked Sendable {
    private let cluster: SimulatedCluster
    private var connections: [Int: CQLConnection] = [:]
    private var statements: [Int: [SampleRequest: PreparedStatement]] = [:]
    private var number: Int32 = 0
    private(set) var requestCount = 0

    init(_ cluster: SimulatedCluster) {
        self.cluster = cluster
    }

    /// Starts some nodes, creates the tables, and prepares every request on each node.
    func start(_ nodes: [Int], replication: String) async throws {
        for node in nodes {
            try await cluster.nodes[node].start()
            connections[node] = try await cluster.clients.connect(to: cluster.nodes[node])
        }
        for text in ["CREATE KEYSPACE sim WITH replication = \(replication)"] + SampleRequest.schema {
            try await execute(text, at: .all, on: nodes[0])
        }
        // The view and the indexes are built meanwhile.
        try await cluster.clients.sleep(for: .seconds(3))
        for text in SampleRequest.contents { try await execute(text, at: .all, on: nodes[0]) }
        for node in nodes {
            for kind in SampleRequest.allCases {
                statements[node, default: [:]][kind] = try await connections[node]?.prepare(kind.text)
            }
        }
    }

    func execute(_ text: String, _ values: [(any CQLEncodable)?] = [], at level: Consistency, on node: Int) async throws
    {
        requestCount += 1
        _ = try await connections[node]?.query(text, values: values, options: QueryOptions(consistency: level))
    }

    func prepare(_ text: String, on node: Int) async throws { _ = try await connections[node]?.prepare(text) }

    /// Returns the number for the next request of each kind.
    func nextNumber() -> Int32 {
        number += 1
        return number
    }

    func send(_ kind: SampleRequest, _ number: Int32, _ options: QueryOptions, to node: Int) async -> TimedRequest {
        let start: UInt64 = cluster.world.nowNanoseconds
        var failure: String?
        requestCount += 1
        if let connection = connections[node], let statement = statements[node]?[kind] {
            do {
                _ = try await connection.execute(statement, values: kind.values(number), options: options)
            } catch { failure = "node\(node + 1): \(error)" }
        } else {
            failure = "node\(node + 1) has no connection"
        }
        return TimedRequest(kind, sentAt: start, nanoseconds: cluster.world.nowNanoseconds - start, failure: failure)
    }

    /// Sends each kind of request at a fixed rate, whether or not earlier ones have been answered, as independent users do.
    func load(
        _ kinds: [SampleRequest] = SampleRequest.allCases, through nodes: [Int], perSecond rate: Int, seconds: Int,
        isLocal: Bool = false
    ) async -> [TimedRequest] {
        await withTaskGroup(of: TimedRequest.self) { group in
            for _ in 0..<(rate * seconds) {
                let number: Int32 = nextNumber()
                for (index, kind) in kinds.enumerated() {
                    let node: Int = nodes[(Int(number) + index) % nodes.count]
                    group.addTask { await self.send(kind, number, kind.options(isLocal: isLocal), to: node) }
                    await cluster.clients.pause(for: .seconds(1) / (rate * kinds.count))
                }
            }
            return await group.reduce(into: []) { $0.append($1) }
        }
    }

    func close() {
        for node in connections.keys.sorted() { connections[node]?.close() }
    }
}
