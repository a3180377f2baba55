import CQL
import DataModel
import Driver
import Simulation

/// Nodes with two ordinary roles, ann and bob, that have all permissions.
enum GuardrailFixture {
    static func started(nodeCount: Int = 1, settings: [String: String] = [:]) throws -> SimulatedCluster {
        try AccessFixture.started(
            nodeCount: nodeCount, settings: settings, AccessFixture.createRole("ann"), AccessFixture.createRole("bob"),
            "GRANT ALL ON ALL KEYSPACES TO ann", "GRANT ALL ON ALL KEYSPACES TO bob",
            "CREATE TABLE k.c (id int PRIMARY KEY, l list<int>, m map<text, text>, f frozen<set<int>>, v text, e vector<float, 2>)",
            "CREATE INDEX ON k.c (v) USING 'sai'", "CREATE INDEX ON k.c (full(f)) USING 'sai'",
            "CREATE INDEX ON k.c (e) USING 'sai'")
    }

    /// `ok`, or `warning` or `error` with the messages.
    static func outcome(_ request: () async throws -> QueryResult) async throws -> String {
        do {
            let warnings: [String] = try await request().warnings.filter { $0.hasPrefix("Guardrail") }
            return warnings.isEmpty ? "ok" : "warning " + warnings.joined(separator: " | ")
        } catch let error as CQLError { return "error " + error.message }
    }
}

extension SimulatedCluster {
    func set(_ name: String, _ value: String, at node: Int = 0) async throws {
        try await nodes[node].command(.post, "/settings", [("name", name), ("value", value)], from: clients)
    }
}

extension CQLConnection {
    func outcome(_ text: String, _ options: QueryOptions = QueryOptions()) async throws -> String {
        try await GuardrailFixture.outcome { try await query(text, options: options) }
    }
}
