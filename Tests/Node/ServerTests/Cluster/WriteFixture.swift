import CQL
import DataModel
import Driver
import Environment
import NodeCore
import SimulatedHost
import Simulation
import Testing

/// Three nodes with the table `k.t (id, c, v)` on all of them, and no continuous repair.
enum WriteFixture {
    static let table = "CREATE TABLE k.t (id int, c int, v text, PRIMARY KEY (id, c))"

    static func started(options: String = "", settings: [String: String] = [:]) throws -> SimulatedCluster {
        let cluster = try SimulatedCluster(
            seed: 1, nodeCount: 3, settings: ["continuous_repair": "false"].merging(settings) { $1 })
        try cluster.start()
        try cluster.run { cluster in
            try await cluster.execute(
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
            try await cluster.execute(table + options)
            try await cluster.waitUntilMembersAgree()
        }
        return cluster
    }
}

extension SimulatedCluster {
    /// Sets the latency of messages from one node to another.
    func delay(from source: Int, to target: Int, milliseconds: Int) {
        var link = LinkBehavior()
        link.latency = SimulatedLatency(minimum: .milliseconds(milliseconds), maximum: .milliseconds(milliseconds))
        world.network.setLink(from: nodes[source].machine, to: nodes[target].machine, link)
    }

    /// Runs one statement on a connection of its own; returns the first column of its rows.
    @discardableResult
    func execute(_ text: String, at node: Int = 0, _ level: Consistency = .quorum) async throws -> [String] {
        let connection = try await clients.connect(to: nodes[node])
        defer { connection.close() }
        return try await connection.query(text, options: QueryOptions(consistency: level)).rows.map {
            $0.literal(at: 0)
        }
    }
}
