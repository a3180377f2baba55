import CQL
import Cluster
import Driver
import Environment
import NodeCore
import SimulatedHost
import Simulation
import Testing

/// User-defined functions in a cluster. They are part of this suite because one of them plants a bug.
extension RunTests {
    private static let functionKeyspace =
        "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"

    private static func function(factor: Int) -> String {
        "CREATE OR REPLACE FUNCTION k.f(s int, x int) RETURNS NULL ON NULL INPUT RETURNS int LANGUAGE java "
            + "AS 'return s + x * \(factor);'"
    }

    /// Replaces a function under faults, and returns the answers that are not those of its latest body.
    private static func outdatedFunctionAnswers() throws -> [String] {
        let cluster = try SimulatedCluster(seed: 1, nodeCount: 3, settings: ["commitlog_sync": "batch"])
        try cluster.start()
        return try cluster.run { cluster in
            var outdated: [String] = []
            func check(factor: Int, after event: String) async throws {
                try await cluster.clients.sleep(for: .seconds(5))
                for (index, node) in cluster.nodes.enumerated() {
                    let reader = try await cluster.clients.connect(to: node)
                    defer { reader.close() }
                    for call in ["f(0, id)", "total(id)"] {
                        let prepared = try await reader.prepare("SELECT \(call) FROM k.t WHERE id = 1")
                        let answer: [String] = try await reader.execute(prepared).rows.map { $0.literal(at: 0) }
                        if answer != ["\(factor)"] { outdated.append("\(event), node \(index): \(call) = \(answer)") }
                    }
                }
            }
            let client = try await cluster.clients.connect(to: cluster.node)
            for text in [
                functionKeyspace, "CREATE TABLE k.t (id int PRIMARY KEY)", "INSERT INTO k.t (id) VALUES (1)",
                function(factor: 2), "CREATE AGGREGATE k.total(int) SFUNC f STYPE int INITCOND 0",
            ] { _ = try await client.query(text) }
            try await check(factor: 2, after: "creation")
            cluster.nodes[2].kill()
            _ = try await client.query(function(factor: 3))
            try await cluster.nodes[2].restart()
            try await check(factor: 3, after: "a node was down")
            _ = try await client.query(function(factor: 4))
            for node in cluster.nodes { node.crash() }
            for node in cluster.nodes { try await node.restart() }
            try await check(factor: 4, after: "a power loss")
            return outdated
        }
    }

    @Test func everyNodeRunsTheLatestBodyOfAFunction() throws { #expect(try Self.outdatedFunctionAnswers() == []) }

    @Test func functionsAreRefusedUntilTheUpgradeIsComplete() throws {
        let cluster = try SimulatedCluster(seed: 1, nodeCount: 2, settings: ["upgrade_delay": "5s"])
        cluster.node.configuration.formats = .backups
        try cluster.start()
        try cluster.run { cluster in
            let client = try await cluster.clients.connect(to: cluster.nodes[1])
            for text in [Self.functionKeyspace, "DROP FUNCTION IF EXISTS k.f"] { _ = try await client.query(text) }
            let refusal = await #expect(throws: CQLError.self) { try await client.query(Self.function(factor: 1)) }
            #expect(refusal?.message.contains("need formats 7, and the cluster writes 6") == true)
            await cluster.node.stop()
            cluster.node.configuration.formats = .newest
            try await cluster.node.restart()
            try await cluster.clients.sleep(for: .seconds(30))
            _ = try await client.query(Self.function(factor: 1))
        }
    }

    #if PLANTS
    @Test(.enabled(if: isAlone)) func everyPlantedBugOfFunctionsIsFound() throws {
        guard RunTests.isChosen(.keepReplacedFunction) else { return }
        InjectedBug.active = .keepReplacedFunction
        defer { InjectedBug.active = nil }
        #expect(try Self.outdatedFunctionAnswers() != [])
    }
    #endif
}
