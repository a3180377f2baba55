import CQL
import Environment
import NodeCore
import NodeRuntime
import Primitives
import Query
import SimulatedHost
import Simulation
import Testing

/// What happens on a shard while it parses the statements of a BATCH message.
@Suite struct BatchPlanningTests {
    private static func batch(_ client: WireClient, condition: String = "") -> [UInt8] {
        let statements = (0..<200).map {
            BatchedStatement(.text("INSERT INTO k.r (p, c) VALUES (1, \($0))\(condition)"))
        }
        return client.message(.batch, stream: 1) {
            $0.writeBatch(.unlogged, statements: statements, options: QueryOptions(), version: client.version)
        }
    }

    @Test func aDeletionSentAfterABatchHasTheLaterTimestamp() throws {
        try NodeFixture.started().run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            client.send(Self.batch(client) + client.queries(["DELETE FROM k.r WHERE p = 1"]))
            for answer in try await client.next(2) { #expect(answer.error == nil) }
            #expect(try await client.query("SELECT c FROM k.r").rows().isEmpty)
        }
    }

    @Test func aNewCatalogDoesNotSplitThePartitionOfABatch() throws {
        let cluster = try NodeFixture.started(shardCount: 1)
        let services = try #require(cluster.node.running).services
        let client = try cluster.run { cluster in try await cluster.clients.start(on: cluster.node) }
        client.send(Self.batch(client, condition: " IF NOT EXISTS"))
        let service = services.statements[0]
        try cluster.world.run(until: { service.requestsInProgress.contains { $0.text.hasPrefix("BATCH") } })
        // Parsing takes no virtual time, so an ALTER TABLE would arrive too late. This recompiles the table at once.
        let catalog = Catalog(service.executor.catalog.schema, localDatacenter: "datacenter1")
        try cluster.world.run(on: service.executor.loop) { try await services.group.publish(catalog) }
        try cluster.run { _ in
            let answer = try await client.next()
            #expect(answer.error == nil)
            #expect(try await client.query("SELECT c FROM k.r").rows().count == 200)
        }
    }
}
