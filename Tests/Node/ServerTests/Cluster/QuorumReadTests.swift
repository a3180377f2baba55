import AdminProtocol
import CQL
import DataModel
import Environment
import SimulatedHost
import Simulation
import Testing

/// Prepared reads at QUORUM, by a node that is a replica.
@Suite struct QuorumReadTests {
    private static let quorum = QueryOptions(consistency: .quorum)

    private static func run(_ body: @escaping @Sendable (SimulatedCluster, WireClient) async throws -> Void) throws {
        let cluster = try SimulatedCluster(seed: 3, nodeCount: 3, shardCount: 1)
        try cluster.start()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node, version: .v4)
            _ = try await client.query(
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
            for table in [NodeFixture.table, NodeFixture.rows] { _ = try await client.query(table) }
            try await cluster.waitUntilMembersAgree()
            try await body(cluster, client)
        }
    }

    private static func count(_ name: String, of table: String, at node: SimulatedNode) async throws -> Int {
        let admin = AdminClient("127.0.0.1", port: 7_199, host: node.machine.host)
        let stats = try await admin.get("/tablestats", [HTTPRequest.Parameter("name", "k")], as: Document.self).json
        return stats["k"]["tables"][table][name].integerValue
    }

    @Test func whatIsSlowIsKnownForEachTable() throws {
        try QuorumReadTests.run { cluster, client in
            let quick = try await client.prepare(NodeFixture.select)
            let other = try await client.prepare("SELECT v FROM k.r WHERE p = ? AND c = 1")
            func read(_ statement: PreparedResult, _ count: Int) async throws {
                client.send(
                    client.executions(
                        statement, (0..<count).map { [NodeFixture.int($0)] }, options: QuorumReadTests.quorum))
                #expect(try await client.next(count).allSatisfy { $0.error == nil })
            }
            try await read(quick, 100)
            let before: Int = try await QuorumReadTests.count("speculative_retries", of: "t", at: cluster.node)
            for replica in cluster.nodes.dropFirst() {
                cluster.world.network.changeLink(from: replica.machine, to: cluster.node.machine) {
                    $0.latency = SimulatedLatency(minimum: .milliseconds(15), maximum: .milliseconds(15))
                }
            }
            try await read(other, 10)
            // All replicas are slow, so the budget allows only a short burst of spares.
            try await read(quick, 2)
            #expect(try await QuorumReadTests.count("speculative_retries", of: "r", at: cluster.node) == 0)
            #expect(try await QuorumReadTests.count("speculative_retries", of: "t", at: cluster.node) == before + 2)
        }
    }

    /// A replica hashes the first of them at once and the others in tasks. Where digests differ a slice is read again.
    @Test func slicesThatAreTooManyForOneTurnAgreeAllTheSame() throws {
        try QuorumReadTests.run { cluster, client in
            let insert = try await client.prepare("INSERT INTO k.r (p, c) VALUES (1, ?)")
            let select = try await client.prepare("SELECT c FROM k.r WHERE p = ?")
            client.send(
                client.executions(
                    insert, (0..<200).map { [NodeFixture.int($0)] }, options: QueryOptions(consistency: .all)))
            #expect(try await client.next(200).allSatisfy { $0.error == nil })
            client.send(
                client.executions(
                    select, Array(repeating: [NodeFixture.int(1)], count: 150), options: QuorumReadTests.quorum))
            #expect(try await client.next(150).allSatisfy { try $0.rows().count == 200 })
            #expect(try await QuorumReadTests.count("local_read_count", of: "r", at: cluster.node) == 150)
        }
    }
}
