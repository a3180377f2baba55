import CQL
import Driver
import SimulatedHost
import Simulation
import Testing

/// What a node does when its disk takes nothing for the commit log any more.
@Suite struct LogFailureTests {
    private func run(
        _ policy: String, _ body: @escaping @Sendable (SimulatedCluster, CQLConnection) async throws -> Void
    ) throws {
        let cluster = try NodeFixture.started(
            settings: ["commit_failure_policy": policy, "commitlog_sync": "batch"])
        try cluster.run { cluster in
            let connection = try await cluster.clients.connect(to: cluster.node)
            _ = try await connection.query("INSERT INTO k.t (id, v) VALUES (1, 'before')")
            var faults = DiskFaults()
            faults.failureProbability = 1
            faults.failingPathPart = "commitlog"
            cluster.node.machine.disk.faults = faults
            let error = await #expect(throws: CQLError.self) {
                _ = try await connection.query("INSERT INTO k.t (id, v) VALUES (2, 'lost')")
            }
            #expect(String(describing: error).contains("the commit log failed"))
            cluster.node.machine.disk.faults = DiskFaults()
            try await cluster.clients.sleep(for: .seconds(5))
            try await body(cluster, connection)
        }
    }

    @Test func byStopItLeavesItsClients() throws {
        try run("stop") { cluster, connection in
            await #expect(throws: ClientError.self) { _ = try await connection.query("SELECT * FROM k.t") }
            await #expect(throws: ClientError.self) { _ = try await cluster.clients.connect(to: cluster.node) }
        }
    }

    @Test func byStopCommitItGoesOnReading() throws {
        try run("stop_commit") { cluster, connection in
            let found = try await connection.query("SELECT v FROM k.t WHERE id = 1")
            #expect(found.rows.count == 1)
            let error = await #expect(throws: CQLError.self) {
                _ = try await connection.query("INSERT INTO k.t (id, v) VALUES (3, 'refused')")
            }
            #expect(String(describing: error).contains("the commit log failed"))
        }
    }

    @Test func byIgnoreItGoesOnWriting() throws {
        try run("ignore") { cluster, connection in
            _ = try await connection.query("INSERT INTO k.t (id, v) VALUES (3, 'after')")
            connection.close()
            cluster.node.crash()
            try await cluster.node.restart()
            let again = try await cluster.clients.connect(to: cluster.node)
            let found = try await again.query("SELECT v FROM k.t WHERE id IN (1, 3)")
            #expect(found.rows.count == 2)
            again.close()
        }
    }
}
