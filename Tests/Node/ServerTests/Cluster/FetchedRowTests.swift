import CQL
import DataModel
import Environment
import SimulatedHost
import Simulation
import Testing

/// Prepared reads by the first of three nodes, of a table with two replicas: a third of the rows are not there.
@Suite struct FetchedRowTests {
    private static let rowCount = 60

    private static func run(
        _ body: @escaping @Sendable (SimulatedCluster, WireClient, PreparedResult) async throws -> Void
    ) throws {
        let cluster = try SimulatedCluster(seed: 3, nodeCount: 3, shardCount: 2)
        try cluster.start()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node, version: .v5)
            _ = try await client.query(
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 2}")
            _ = try await client.query(NodeFixture.table + " WITH speculative_retry = '20ms'")
            try await cluster.waitUntilMembersAgree()
            let values: [[BoundValue]] = (0..<rowCount).map { [NodeFixture.int($0), NodeFixture.text("v\($0)")] }
            let insert = try await client.prepare(NodeFixture.insert)
            client.send(client.executions(insert, values, options: QueryOptions(consistency: .all)))
            #expect(try await client.next(rowCount).allSatisfy { $0.error == nil })
            try await body(cluster, client, try await client.prepare(NodeFixture.select))
        }
    }

    private static func read(_ select: PreparedResult, _ level: Consistency, _ client: WireClient) async throws
        -> [WireResponse]
    {
        client.send(
            client.executions(
                select, (0..<rowCount).map { [NodeFixture.int($0)] }, options: QueryOptions(consistency: level)))
        return try await client.next(rowCount)
    }

    private static func areRight(_ answers: [WireResponse]) throws -> Bool {
        try answers.allSatisfy { try $0.rows() == [[Array("v\($0.header.stream)".utf8)]] }
    }

    private static func delay(_ node: SimulatedNode, _ duration: Duration, in cluster: SimulatedCluster) {
        cluster.world.network.changeLink(from: node.machine, to: cluster.node.machine) {
            $0.latency = SimulatedLatency(minimum: duration, maximum: duration)
        }
    }

    @Test(arguments: [1, 2]) func aReplicaThatIsSlowWithItsRowIsNotWaitedFor(slow: Int) throws {
        try FetchedRowTests.run { cluster, client, select in
            let before = try await FetchedRowTests.read(select, .quorum, client)
            #expect(try FetchedRowTests.areRight(before))
            FetchedRowTests.delay(cluster.nodes[slow], .seconds(1), in: cluster)
            let start: UInt64 = cluster.world.nowNanoseconds
            let answers = try await FetchedRowTests.read(select, .one, client)
            #expect(try FetchedRowTests.areRight(answers))
            #expect(cluster.world.nowNanoseconds - start < 100_000_000)
        }
    }

    @Test func aTimeOutSaysWhetherTheRowHasCome() throws {
        try FetchedRowTests.run { cluster, client, select in
            for node in cluster.nodes.dropFirst() { FetchedRowTests.delay(node, .seconds(20), in: cluster) }
            let errors = try await FetchedRowTests.read(select, .quorum, client).map(\.error)
            let withOwn = CQLError.readTimeout(.quorum, received: 1, required: 2, isDataPresent: true)
            let without = CQLError.readTimeout(.quorum, received: 0, required: 2, isDataPresent: false)
            #expect(errors.contains(withOwn) && errors.contains(without))
            #expect(errors.allSatisfy { $0 == withOwn || $0 == without }, "\(errors)")
        }
    }
}
