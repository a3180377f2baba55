import Driver
import Environment
import Glibc
import NodeRuntime
import SimulatedHost
import Simulation
import Testing

@testable import NodeCore
@testable import Storage

struct KeyRotationTests {
    /// Each start is first interrupted, a little later than the one before.
    private func rotateThroughPowerFailures() throws {
        let cluster = try SimulatedCluster(seed: 1, settings: ["commitlog_sync": "batch"])
        cluster.nodes[0].rotation = KeyRotation(keepsKeys: false)
        try cluster.run { cluster in
            let (node, nodes) = (cluster.nodes[0], OperatedCluster(cluster: cluster))
            try await node.start()
            try await nodes.query(
                "CREATE KEYSPACE k WITH replication = \(OperatedCluster.options("1"))",
                "CREATE TABLE k.t (id int PRIMARY KEY)")
            for round in 1...20 {
                try await nodes.query("INSERT INTO k.t (id) VALUES (\(round))")
                node.crash()
                let host = cluster.clients.host
                host.background.run("start", on: host.loops[0]) { try? await node.restart() }
                try await cluster.clients.sleep(for: .microseconds(round * round * 200))
                node.crash()
                try await node.restart()
                let client = try await cluster.clients.connect(to: node)
                #expect(try await client.query("SELECT id FROM k.t").rows.count == round)
                client.close()
            }
        }
    }

    @Test func `Former master keys are not needed after a start`() throws { try rotateThroughPowerFailures() }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfKeysIsFound() {
        InjectedBug.active = .forgetFormerKey
        defer { InjectedBug.active = nil }
        #expect(throws: ConfigurationError.self) { try rotateThroughPowerFailures() }
    }
    #endif
}
