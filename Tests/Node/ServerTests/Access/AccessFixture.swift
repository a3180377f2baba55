import CQL
import Driver
import Environment
import SimulatedHost
import Simulation

/// Nodes whose clients log in, with people who do.
enum AccessFixture {
    static let settings = ["authenticator": "PasswordAuthenticator", "initial_password": "cassandra's"]

    /// Started nodes with the tables of `NodeFixture` and what statements of the superuser have made.
    static func started(
        nodeCount: Int = 1, settings: [String: String] = [:], _ statements: String...
    ) throws -> SimulatedCluster {
        let cluster = try SimulatedCluster(
            seed: 1, nodeCount: nodeCount, settings: AccessFixture.settings.merging(settings) { $1 })
        try cluster.start()
        try cluster.run { cluster in
            let root: CQLConnection = try await cluster.logIn("cassandra")
            for text in [NodeFixture.keyspace, NodeFixture.table, NodeFixture.rows] + statements {
                _ = try await root.query(text)
            }
            root.close()
        }
        return cluster
    }

    /// The statement that makes somebody who may log in.
    static func createRole(_ name: String) -> String {
        "CREATE ROLE \(name) WITH LOGIN = true AND PASSWORD = '\(name)''s'"
    }

    /// The error that something ends with; nil when it does not.
    static func refusal<Value>(_ body: () async throws -> Value) async throws -> CQLError? {
        do {
            _ = try await body()
            return nil
        } catch let error as CQLError { return error }
    }
}

extension SimulatedCluster {
    /// Connects as drivers do.
    ///
    /// - Parameter password: that of the fixture when nil.
    func logIn(_ name: String, _ password: String? = nil, at node: Int = 0) async throws -> CQLConnection {
        var options = ConnectionOptions()
        options.credentials = Credentials(user: name, password: password ?? "\(name)'s")
        return try await clients.connect(to: nodes[node], options: options)
    }
}

extension WireClient {
    /// Says STARTUP and answers AUTHENTICATE, in a version that has no other framing after that; returns the last answer.
    func logIn(_ name: String, _ password: String? = nil) async throws -> WireResponse {
        send(message(.startup, stream: 0) { $0.writeStartup() })
        let asked: WireResponse = try await next()
        guard asked.header.opcode == .authenticate else { return asked }
        return try await answerPassword(name, password)
    }

    func answerPassword(_ name: String, _ password: String? = nil) async throws -> WireResponse {
        let token: [UInt8] = [0] + Array(name.utf8) + [0] + Array((password ?? "\(name)'s").utf8)
        send(message(.authResponse, stream: 1) { $0.writeAuthResponse(token) })
        return try await next()
    }
}
