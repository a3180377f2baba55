import CQL
import DataModel
import Driver
import Environment
import NodeCore
import Primitives
import Query
import SimulatedHost
import Simulation
import Testing

/// Listing and cancelling statements through `system_views.running_statements`.
@Suite struct CancellationTests {
    private static let table = "system_views.running_statements"
    private static let scan = "SELECT count(*) FROM k.t USING TIMEOUT 1h"

    private static func listed(_ connection: CQLConnection, _ column: String = "statement") async throws -> [String] {
        try await connection.query("SELECT \(column) FROM \(table)").rows.compactMap { try $0[0, as: String.self] }
    }

    private static func onlyID(_ connection: CQLConnection) async throws -> UUID {
        let ids = try await connection.query("SELECT id FROM \(table)").rows.compactMap { try $0[0, as: UUID.self] }
        try #require(ids.count == 1)
        return ids[0]
    }

    private static func cancel(_ id: UUID, _ connection: CQLConnection) async throws -> CQLError? {
        try await AccessFixture.refusal {
            try await connection.execute(connection.prepare("DELETE FROM \(table) WHERE id = ?"), values: [id])
        }
    }

    /// Sends a statement that has to wait, because all other nodes are suspended.
    private static func stall(_ text: String, as role: String, _ cluster: SimulatedCluster) async throws -> WireClient {
        let client = try await cluster.clients.open(to: cluster.node, version: .v4)
        _ = try await client.logIn(role)
        for node in cluster.nodes.dropFirst() { node.machine.suspend() }
        client.send(client.queries([text]))
        try await cluster.clients.sleep(for: .milliseconds(100))
        return client
    }

    @Test func aRoleSeesAndCancelsOnlyItsOwnStatementsUnlessGranted() throws {
        let cluster = try AccessFixture.started(
            nodeCount: 2, settings: ["authorizer": "CassandraAuthorizer"], AccessFixture.createRole("ann"),
            AccessFixture.createRole("bob"), AccessFixture.createRole("viewer"), AccessFixture.createRole("admin"),
            "GRANT SELECT ON k.t TO ann", "GRANT SELECT ON \(Self.table) TO viewer",
            "GRANT MODIFY ON \(Self.table) TO admin")
        try cluster.run { cluster in
            let (ann, bob) = (try await cluster.logIn("ann"), try await cluster.logIn("bob"))
            let (viewer, admin) = (try await cluster.logIn("viewer"), try await cluster.logIn("admin"))
            for canceller in [ann, admin] {
                let client = try await Self.stall(Self.scan, as: "ann", cluster)
                #expect(try await Self.listed(ann) == [Self.scan])
                #expect(try await Self.listed(viewer, "username") == ["ann"])
                #expect(try await Self.listed(bob).isEmpty)
                let own = "SELECT id FROM \(Self.table) WHERE same_connection = true"
                #expect(try await client.query(own, stream: 1).rows().count == 1)
                #expect(try await ann.query(own).rows.isEmpty)
                let id = try await Self.onlyID(ann)
                for other in [bob, viewer] { #expect(try await Self.cancel(id, other)?.code == 0x2100) }
                for _ in 0..<2 { #expect(try await Self.cancel(id, canceller) == nil) }
                #expect(try await client.next().error == ReadCancellation.error)

                cluster.nodes[1].machine.resume()
                try await cluster.clients.sleep(for: .seconds(1))
                #expect(try await Self.cancel(id, ann)?.message.contains("is not running") == true)
                // No second response follows on the cancelled stream.
                #expect(try await client.query(Self.scan, stream: 2).stream == 2)
            }
        }
    }

    @Test(arguments: [
        "UPDATE k.t SET v = 'a' WHERE id IN (1, 2, 3, 4, 5, 6, 7, 8)", "TRUNCATE k.t",
        "CREATE TABLE k.u (id int PRIMARY KEY)", "CREATE ROLE eve WITH PASSWORD = 'hunter2'",
    ])
    func whatMayTakeEffectIsListedWithoutPasswordsAndNotCancelled(_ text: String) throws {
        try AccessFixture.started(nodeCount: 3).run { cluster in
            let root = try await cluster.logIn("cassandra")
            let client = try await Self.stall(text, as: "cassandra", cluster)
            #expect(try await Self.listed(root) == [text.replacing("hunter2", with: "*******")])
            #expect(try await Self.cancel(Self.onlyID(root), root)?.message.contains("was not cancelled") == true)
            for node in cluster.nodes.dropFirst() { node.machine.resume() }
            #expect(try await client.next().error == nil)
        }
    }

    @Test func onlyThePlainDeleteOfOneIDIsAccepted() throws {
        try NodeFixture.started().run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let delete = "DELETE FROM \(Self.table) WHERE id"
            for (text, message) in [
                ("\(delete) IN (uuid(), uuid())", "To cancel"), ("\(delete) = uuid() IF EXISTS", "To cancel"),
                ("DELETE port FROM \(Self.table) WHERE id = uuid()", "To cancel"), ("\(delete) = null", "null"),
                ("\(delete) = blob_as_uuid(0x)", "empty"),
                ("BEGIN BATCH \(delete) = uuid() APPLY BATCH", "not supported"),
            ] {
                #expect(try await client.query(text).error?.message.contains(message) == true, "\(text)")
            }
        }
    }

    /// Local work takes no virtual time, so it is counted in scheduler steps, and cancelled without a DELETE.
    @Test(arguments: [1, 2]) func aCancelledReadStopsWorkingAndReturnsNoRows(nodeCount: Int) throws {
        let cluster = try SimulatedCluster(seed: 1, nodeCount: nodeCount)
        try cluster.start()
        let all = QueryOptions(consistency: .all)
        // Many turns of a local scan, or several pages from replicas.
        let (rowCount, byteCount) = nodeCount == 1 ? (8_000, 1) : (2_000, 3_000)
        let client = try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            var texts = [
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': \(nodeCount)}",
                "CREATE TABLE k.t (id int PRIMARY KEY, n int, v text)", "CREATE INDEX ON k.t (n) USING 'sai'",
            ]
            for start in stride(from: 0, to: rowCount, by: 100) {
                let keys = (start..<start + 100).map(String.init).joined(separator: ", ")
                texts.append(
                    "UPDATE k.t SET n = 1, v = '\(String(repeating: "x", count: byteCount))' WHERE id IN (\(keys))")
            }
            for text in texts { #expect(try await client.query(text, options: all).error == nil) }
            return client
        }
        let executors = try #require(cluster.node.running).services.group.executors
        func running() -> ReadCancellation? {
            executors.flatMap { $0.clientServices.value.registry.statements }.first?.statement.cancellation
        }
        func steps(_ text: String, cancels: Bool) throws -> Int {
            client.send(
                client.message(.query, stream: 1) { $0.writeQuery(text, options: all, version: client.version) })
            try cluster.world.run(until: { running() != nil })
            let start = cluster.world.stepCount
            if cancels { running()?.cancel() }
            try cluster.world.run(until: { running() == nil })
            let count = cluster.world.stepCount - start
            let error = try cluster.run { _ in try await client.next().error }
            #expect(error == (cancels ? ReadCancellation.error : nil))
            return count
        }
        for text in [
            "SELECT id FROM k.t", "SELECT count(*) FROM k.t", "SELECT id FROM k.t WHERE v = 'y' ALLOW FILTERING",
            "SELECT id FROM k.t WHERE n = 1", "EXPLAIN ANALYZE SELECT max(n) FROM k.t",
        ] {
            let (whole, cancelled) = (try steps(text, cancels: false), try steps(text, cancels: true))
            #expect(cancelled * 2 < whole, "\(text): \(cancelled) of \(whole) steps")
        }
    }
}
