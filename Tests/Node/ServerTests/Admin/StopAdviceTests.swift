import AdminProtocol
import DataModel
import Driver
import Environment
import SimulatedHost
import Simulation
import Testing

/// Whether a node may be stopped, as whatever restarts nodes asks it.
@Suite struct StopAdviceTests {
    private struct Answer: Report {
        let json: JSONValue
    }

    private static let yes = Answer(json: .record(["may_stop": .boolean(true)]))

    private static func ask(_ cluster: SimulatedCluster, _ node: Int, wait: Int = 0) async throws -> Answer {
        let client = AdminClient("127.0.0.1", port: 7_199, host: cluster.nodes[node].machine.host)
        return try await client.withTimeout(for: .seconds(120)).get(
            "/stop", [HTTPRequest.Parameter("wait", String(wait))], as: Answer.self)
    }

    private func started(factor: Int) throws -> SimulatedCluster {
        let cluster = try SimulatedCluster(seed: 8, nodeCount: 3)
        try cluster.start()
        try cluster.run { cluster in
            let connection = try await cluster.clients.connect(to: cluster.nodes[0])
            _ = try await connection.query(
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': \(factor)}")
            connection.close()
        }
        try cluster.run { try await $0.waitUntilMembersAgree() }
        return cluster
    }

    @Test func oneOfThreeMayStopAndASecondOneNotBeforeItIsBack() throws {
        let cluster = try started(factor: 3)
        try cluster.run { cluster in
            for node in 0..<3 { #expect(try await StopAdviceTests.ask(cluster, node) == StopAdviceTests.yes) }
            cluster.nodes[2].kill()
            try await cluster.waitUntilSeenDown([2])
            let down: String = cluster.nodes[2].address.hostText
            await #expect(
                throws: AdminClientError.failed(
                    "Without this node part of the keyspace k would be below QUORUM, since \(down) cannot serve it now."
                )
            ) { try await StopAdviceTests.ask(cluster, 0) }
            try await cluster.nodes[2].restart()
            // The others may take it to be down for some seconds more.
            #expect(try await StopAdviceTests.ask(cluster, 0, wait: 60) == StopAdviceTests.yes)
        }
    }

    @Test func whatHasTooFewCopiesIsSaidAtOnce() throws {
        let cluster = try started(factor: 2)
        try cluster.run { cluster in
            // Also while another node is down: waiting for that one would not help.
            cluster.nodes[2].kill()
            try await cluster.waitUntilSeenDown([2])
            await #expect(
                throws: AdminClientError.invalid(
                    "Without this node the keyspace k has too few replicas for QUORUM: it needs 2, and there are 1 others."
                )
            ) { try await StopAdviceTests.ask(cluster, 0, wait: 3_600) }
        }
    }
}
