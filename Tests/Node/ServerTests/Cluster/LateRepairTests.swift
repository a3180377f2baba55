import Cluster
import Coordination
import DataModel
import Environment
import NodeRuntime
import Primitives
import Simulation
import Testing

@testable import AntiEntropy
@testable import NodeCore

/// A repair coordinator that pauses between fetching rows and sending them brings no deleted row back.
@Suite struct LateRepairTests {
    /// Sends a request from node 2 to node 0.
    private func ask(_ nodes: OperatedCluster, _ verb: Verb, _ body: [UInt8]) async throws -> [UInt8] {
        let replica = try nodes.id(0)
        return try await nodes[2].perform {
            try await $0.services.messages.service.request(verb, body, to: replica, timeout: .seconds(5))
        }
    }

    /// Begins a repair of `k.t`, and returns a request to apply its rows that is accepted for now.
    private func prepare(_ nodes: OperatedCluster) async throws -> (table: UUID, request: [UInt8]) {
        try await nodes.fill(.all)
        let table = try #require(nodes[0].running?.services.metadata.current?.schema.keyspace("k")?.sortedTables.first)
            .id
        let scope = RepairScope(table: table, tokens: .minimum ... .maximum)
        _ = try await ask(nodes, .repairCut, CutRequest(scope: scope, extent: .nothing).encoded())
        let token = Token(ordinal: UInt64(bitPattern: -4_069_959_284_402_364_209) ^ (1 << 63))
        let entry = RowFetchEntry(token: token, key: [0, 0, 0, 1], hasHead: true, rows: [[]])
        let answer = try await ask(nodes, .repairFetch, FetchRequest(table: table, entries: [entry]).encoded())
        let request = Fragments.apply(try Fragments.fetched(answer).fragments[...], of: TruncationSpan(), to: table)
        _ = try await ask(nodes, .repairApply, request)
        return (table, request)
    }

    @Test func aFormerReplicaRefusesTheRows() throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'a': 1, 'b': 1") { nodes in
            let request = try await prepare(nodes).request
            try await nodes.alter("'b': 1")
            try await nodes.settle()
            let refusal = await #expect(throws: MessageFailure.self) { try await ask(nodes, .repairApply, request) }
            #expect(String(describing: refusal).contains("no longer a replica"))
        }
    }

    @Test func aNodeThatHasBecomeTheOnlyReplicaRefusesTheRowsAfterTheGracePeriod() throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'a': 1, 'b': 1") { nodes in
            let request = try await prepare(nodes).request
            try await nodes.query("ALTER TABLE k.t WITH gc_grace_seconds = 0")
            try await nodes.alter("'a': 1")
            try await nodes.settle()
            let refusal = await #expect(throws: MessageFailure.self) { try await ask(nodes, .repairApply, request) }
            #expect(String(describing: refusal).contains("purged tombstones"))
        }
    }

    @Test func aReplicaThatHasRestartedRefusesTheRows() throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'a': 1, 'b': 1") { nodes in
            let request = try await prepare(nodes).request
            try await nodes.kill(0)
            try await nodes.restart(0)
            // A preview opens no repair that the rows could belong to.
            let query = [("keyspace", "k"), ("kind", "preview")]
            try await nodes[2].command(.work, "/repair/cluster", query, from: nodes.cluster.clients)
            let refusal = await #expect(throws: MessageFailure.self) { try await ask(nodes, .repairApply, request) }
            #expect(String(describing: refusal).contains("purged tombstones"))
        }
    }

    @Test(arguments: [false, true]) func aReplicaThatMayHavePurgedLaterTombstonesRefusesTheRows(isVoided: Bool) throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'a': 1, 'b': 1") { nodes in
            let (table, request) = try await prepare(nodes)
            try await nodes.letTimePass(.seconds(10))
            let repairedAt = nodes.cluster.clients.host.time.wallSeconds - 3
            try await nodes[0].perform {
                $0.services.repair.watermarks.note(table, .minimum ... .maximum, repairedAtSeconds: repairedAt)
                if isVoided { $0.services.repair.watermarks.forget(table) }
            }
            _ = try await ask(nodes, .repairApply, request)
            try await nodes.query("ALTER TABLE k.t WITH gc_grace_seconds = 0")
            let refusal = await #expect(throws: MessageFailure.self) { try await ask(nodes, .repairApply, request) }
            #expect(String(describing: refusal).contains("purged tombstones"))
            _ = try await prepare(nodes)
        }
    }
}
