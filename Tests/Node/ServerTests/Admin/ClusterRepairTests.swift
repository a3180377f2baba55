import AdminProtocol
import CQL
import DataModel
import Driver
import Environment
import NodeCore
import SimulatedHost
import Simulation
import Testing

/// One request to the first node repairs the whole cluster.
@Suite struct ClusterRepairTests {
    private static let simple = "{'class': 'SimpleStrategy', 'replication_factor': 2}"

    /// Four nodes in two datacenters. The last one was down while rows 40 to 59 were written.
    private func drifted(_ replication: String = simple) throws -> SimulatedCluster {
        let cluster = try SimulatedCluster(
            seed: 1, shape: ClusterShape(twoDatacentersOf: 4, replicationFactor: 2, rackCount: 1), shardCount: 1,
            settings: ["hinted_handoff_enabled": "false", "continuous_repair": "false", "num_tokens": "4"])
        try cluster.start()
        try cluster.run { cluster in
            try await cluster.cql("CREATE KEYSPACE k WITH replication = \(replication)")
            try await cluster.cql("CREATE TABLE k.t (id int PRIMARY KEY, v text)")
            let value = String(repeating: "x", count: 2_000)
            for id in 0..<50 { try await cluster.cql("INSERT INTO k.t (id, v) VALUES (\(id), '\(value)')", .all) }
            try await cluster.takeDown(3)
            for id in 40..<60 { try await cluster.cql("INSERT INTO k.t (id, v) VALUES (\(id), 'new')") }
            try await cluster.bringUp(3)
        }
        return cluster
    }

    @Test func everyRangeIsRepairedOnce() throws {
        try drifted().run { cluster in
            let done = try await cluster.operate("/repair/cluster", ["keyspace": "k", "jobs": "3"])
            #expect(done.result["rows_compared"] == .integer(60))
            #expect(done.result["rows_streamed"].integerValue > 0)
            #expect(try await cluster.repairedRanges().count == done.total)
            try await cluster.expectRepaired(on: 0..<4)
            await #expect(throws: AdminClientError.self) { try await cluster.operate("/repair/resume", [:]) }
        }
    }

    @Test func aKeyspaceOfAnotherDatacenterIsRepaired() throws {
        try drifted("{'class': 'NetworkTopologyStrategy', 'dc2': 2}").run { cluster in
            #expect(try await cluster.operate("/repair").causes == ["not_replica"])
            #expect(
                try await cluster.operate("/repair", ["keyspace": "k", "primary": "true"]).causes == ["not_primary"])
            let local = try await cluster.operate("/repair/cluster", ["keyspace": "k", "datacenter": "dc1"])
            #expect(local.causes == ["not_selected"])
            let done = try await cluster.operate("/repair/cluster", ["keyspace": "k", "datacenter": "dc2"])
            #expect(done.result["rows_streamed"] == .integer(20) && done.causes == [])
            try await cluster.expectRepaired(on: 2..<4)
            try await cluster.takeDown(3)
            let forced = try await cluster.operate("/repair/cluster", ["keyspace": "k", "force": "true"])
            #expect(forced.causes == ["replicas_down"])
        }
    }

    @Test func aPreviewNamesTheTableRangesNodeAndKeys() throws {
        try drifted("{'class': 'NetworkTopologyStrategy', 'dc1': 2, 'dc2': 2}").run { cluster in
            let preview = try await cluster.operate("/repair/cluster", ["keyspace": "k", "kind": "preview"])
            let table: JSONValue = try #require(preview.result["differing_tables"].elements.first)
            #expect(table["table"] == .string("t") && table["differences"] == .integer(20))
            let messages: [String] = try await cluster.cql("SELECT success_message FROM system_views.repairs")
            #expect(messages.contains { $0.contains("20 differences") })
            let node: JSONValue = .string(cluster.nodes[3].address.hostText)
            #expect(
                table["nodes"].elements == [.record(["node": node, "absent": .integer(10), "different": .integer(10)])])
            let keys = Set(table["sample_keys"].elements.compactMap { Int($0.plainText) })
            #expect(keys.count == 5 && keys.isSubset(of: 40..<60))
            var tokens: [Int] = []
            for id in 40..<60 {
                tokens += try await cluster.cql("SELECT token(id) FROM k.t WHERE id = \(id)").compactMap { Int($0) }
            }
            #expect(table["ranges"].elements.reduce(0) { $0 + $1["differences"].integerValue } == 20)
            for range in table["ranges"].elements {
                let start = try #require(Int(range["start_token"].plainText))
                let end = try #require(Int(range["end_token"].plainText))
                #expect(range["differences"].integerValue == tokens.count { $0 > start && ($0 <= end || end == .min) })
            }
        }
    }

    @Test func onlyTheRangesOfANodeThatWasDownAreResumed() throws {
        try drifted().run { cluster in
            try await cluster.takeDown(3)
            let failed = try await cluster.operate("/repair/cluster")
            #expect(failed.state == .failed && failed.reason?.contains("repair --resume") == true)
            try await cluster.bringUp(3)
            _ = try await cluster.operate("/repair/cluster", ["keyspace": "k", "kind": "preview"])
            let saved: JSONValue = try await cluster.getJSON("/repair/status")["cluster_repair"]
            let done = try await cluster.operate("/repair/resume", [:])
            #expect(done.result["ranges_resumed"] == saved["ranges_done"] && saved["ranges_done"].integerValue > 0)
            #expect(try await cluster.repairedRanges().count == done.total)
            try await cluster.expectRepaired(on: 0..<4)
        }
    }

    @Test func aRangeThatFailedInOneTableIsNotSuccessful() throws {
        try drifted().run { cluster in
            try await cluster.cql("CREATE KEYSPACE wide WITH replication = \(Self.simple.replacing("2", with: "4"))")
            try await cluster.cql("CREATE TABLE wide.t (id int PRIMARY KEY)")
            try await cluster.takeDown(3)
            #expect(try await cluster.operate("/repair/cluster", ["keyspace": "k"]).state == .failed)
            #expect(try await cluster.operate("/repair/cluster", [:]).state == .failed)
            let rows: [String] = try await cluster.cql(
                "SELECT JSON keyspace_name, successful_ranges FROM system_distributed.parent_repair_history", .quorum)
            #expect(rows.count == 2 && rows.contains { $0.contains("wide") })
            for row in rows { #expect(row.contains("(") != row.contains("wide"), "\(row)") }
        }
    }

    @Test func aRangeThatFailedOnItsNewReplicasIsNotSuccessful() throws {
        try drifted().run { cluster in
            try await cluster.beginSlowRepair()
            try await cluster.cql("ALTER KEYSPACE k WITH replication = \(Self.simple.replacing("2", with: "4"))")
            try await cluster.waitUntil("the new replicas are in place", within: 120) {
                cluster.nodes.allSatisfy { $0.running?.isRingChanging == false }
            }
            try await cluster.takeDown(3)
            try await cluster.waitUntil("the repair has failed", within: 60) {
                try await cluster.getJSON("/repairs")["repairs"].elements[0]["state"] == .string("failed")
            }
            let rows: [String] = try await cluster.cql(
                "SELECT successful_ranges FROM system_distributed.parent_repair_history", .quorum)
            #expect(rows.count == 1 && !rows[0].contains("("), "\(rows)")
        }
    }

    @Test func aCorruptCheckpointOnlyNeedsANewRepair() throws {
        try drifted().run { cluster in
            _ = try await cluster.operate("/repair/cluster", ["keyspace": "k"])
            for name in ["cluster-repair", "cluster-repair.copy"] {
                cluster.nodes[0].machine.disk.flipBit(0, ofByte: 0, in: "/data/metadata/\(name)")
            }
            let error: String = try await cluster.getJSON("/repair/status")["cluster_repair"]["error"].plainText
            #expect(error.contains("is corrupt") && !error.contains("replace"))
            #expect(try await cluster.operate("/repair/cluster", ["keyspace": "k"]).state == .done)
            #expect(try await cluster.getJSON("/repair/status")["cluster_repair"] == .null)
        }
    }

    @Test func aRepairIsResumedAfterItsCoordinatorLostPower() throws {
        try drifted().run { cluster in
            try await cluster.beginSlowRepair()
            cluster.nodes[0].crash()
            try await cluster.bringUp(0)
            let done = try await cluster.operate("/repair/resume", [:])
            #expect((1..<done.total).contains(done.result["ranges_resumed"].integerValue))
            #expect(done.result["kind"] == .string("full") && done.result["keyspace"] == .string("k"))
            try await cluster.expectRepaired(on: 1..<4)
        }
    }

    @Test(arguments: [false, true]) func aRepairFollowsARingChange(isInterrupted: Bool) throws {
        try drifted().run { cluster in
            let id: String = try await cluster.beginSlowRepair()
            await #expect(throws: AdminClientError.self) { try await cluster.operate("/repair/cluster") }
            if isInterrupted {
                let job: String = try await cluster.getJSON("/repairs")["repairs"].elements[0]["id"].plainText
                try await cluster.port(0).post("/repairs/cancel", [.init("id", job)])
                #expect(try await cluster.operate("/repair/resume", [:]).state == .stopped)
            }
            #expect(try await cluster.port(1).operate("/ring/decommission", []) { _ in }.state == .done)
            let done = try await cluster.operate("/repair/resume", [:])
            #expect(done.state == .done && (done.id != id) == isInterrupted)
            #expect(done.result["ranges_unverified"] == .integer(0))
            try await cluster.expectRepaired(on: [0, 2, 3])
        }
    }

    @Test func aTableThatIsDroppedMeanwhileFailsNothing() throws {
        try drifted().run { cluster in
            try await cluster.cql("CREATE TABLE k.u (id int PRIMARY KEY)")
            try await cluster.beginSlowRepair()
            try await cluster.cql("DROP TABLE k.u")
            let done = try await cluster.operate("/repair/resume", [:])
            #expect(done.state == .done && done.result["rows_compared"] == .integer(60))
        }
    }
}

extension OperationReport {
    fileprivate var causes: [String] { result["skipped"].elements.map { $0["cause"].plainText } }
}

extension SimulatedCluster {
    fileprivate func port(_ node: Int) -> AdminClient {
        AdminClient("127.0.0.1", port: 7_199, host: nodes[node].machine.host)
    }

    fileprivate func getJSON(_ path: String) async throws -> JSONValue {
        try await port(0).get(path, as: Document.self).json
    }

    fileprivate func operate(
        _ path: String, _ query: KeyValuePairs<String, String> = ["keyspace": "k"], on node: Int = 0
    ) async throws -> OperationReport {
        try await port(node).operate(path, query.map { .init($0.key, $0.value) }) { _ in }
    }

    /// Returns the first column.
    @discardableResult
    fileprivate func cql(_ text: String, _ level: Consistency = .one) async throws -> [String] {
        let connection = try await clients.connect(to: nodes[0])
        defer { connection.close() }
        return try await connection.query(text, options: QueryOptions(consistency: level)).rows.map {
            $0.literal(at: 0)
        }
    }

    fileprivate func takeDown(_ node: Int) async throws {
        nodes[node].kill()
        try await waitUntilSeenDown([node])
    }

    fileprivate func bringUp(_ node: Int) async throws {
        try await nodes[node].restart()
        try await waitUntilMembersAgree()
    }

    /// Returns the operation's ID once some of its ranges are in the checkpoint.
    @discardableResult
    fileprivate func beginSlowRepair() async throws -> String {
        for node in nodes.indices {
            try await port(node).post("/settings", [.init("name", "repair_throughput"), .init("value", "1KiB/s")])
        }
        let begun: JSONValue = try await port(0).post(
            "/repair/cluster", [.init("keyspace", "k"), .init("kind", "full"), .init("wait", "false")])
        try await waitUntil("three ranges are in the checkpoint", within: 300) {
            let saved: JSONValue = try await getJSON("/repair/status")["cluster_repair"]
            try #require(saved["running"].isTrue)
            return saved["ranges_done"].integerValue >= 3
        }
        return begun["id"].plainText
    }

    fileprivate func repairedRanges() async throws -> [String] {
        try await cql(
            "SELECT range_end FROM system_distributed.repair_history WHERE status = 'SUCCESS' ALLOW FILTERING", .all)
    }

    /// Asks each node itself whether its ranges are verified and equal.
    fileprivate func expectRepaired(on nodes: some Sequence<Int>) async throws {
        for node in nodes {
            let status = try await port(node).get("/repair/status", [.init("keyspace", "k")], as: Document.self).json
            #expect(status["cluster_repair"] == .null)
            #expect(Set(status["ranges"].elements.map { $0["watermark"] != .null }) == [true], "node \(node)")
            let preview = try await operate("/repair", ["keyspace": "k", "kind": "preview"], on: node)
            #expect(preview.result["differences"] == .integer(0), "node \(node)")
        }
    }
}
