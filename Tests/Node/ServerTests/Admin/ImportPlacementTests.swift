import AdminProtocol
import AntiEntropy
import Cluster
import DataModel
import Environment
import LiveImport
import NodeRuntime
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import AdminService
@testable import NodeCore

/// An import into a named table links files only while the table's placement is known and settled.
@Suite struct ImportPlacementTests {
    /// Copies the SSTables of some nodes to `/restore` on the first one, without a `schema.cql`, and truncates the table.
    private func backUpAndTruncate(_ indexes: [Int], of nodes: OperatedCluster) async throws {
        try await nodes.fill(.all)
        for index in indexes {
            let table = try #require(nodes[index].running?.services.metadata.current?.schema.table("k", "t"))
            try await nodes[index].perform { try await $0.services.engine.snapshot(named: "s", tables: [table.id]) }
            let disk = nodes[index].machine.disk
            for path in disk.files(under: "/data/snapshots/s") where path.hasSuffix(".sst") {
                let name = try #require(path.split(separator: "/").last)
                nodes[0].machine.disk.putFile(try #require(disk.contents(of: path)), at: "/restore/\(index)/\(name)")
            }
        }
        try await nodes.query("TRUNCATE k.t")
    }

    private func restore(_ nodes: OperatedCluster) async throws -> OperationReport {
        let query = [("keyspace", "k"), ("table", "t"), ("directory", "/restore")]
        return try await AdminClient("127.0.0.1", port: 7_199, host: nodes[0].machine.host)
            .operate("/import", query.map { HTTPRequest.Parameter($0.0, $0.1) }) { _ in }
    }

    @Test func filesWithoutASchemaAreWrittenToTheirReplicasDuringARingChange() throws {
        try OperatedCluster.run(
            ["a", "a", "a", "a"], replication: "3", settings: ["stream_throughput_outbound": "16KiB/s"]
        ) { nodes in
            try await backUpAndTruncate([0, 1], of: nodes)
            try await nodes.fillLarge()
            try await nodes.alter("4")
            // The import starts while the throttled streams are under way.
            try await nodes.letTimePass(.seconds(2))
            let report = try await restore(nodes)
            #expect(report.reason == nil)
            #expect(report.result["tables"].elements.count == 2)
            #expect(try await nodes.count(at: 2, .quorum) == OperatedCluster.rowCount)
        }
    }

    @Test func anImportWaitsUntilStorageHasANewTable() throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            nodes[0].machine.disk.faults.latency = SimulatedLatency(
                minimum: .milliseconds(50), maximum: .milliseconds(51))
            let host = nodes.cluster.clients.host
            let create = LoopWork<Void, any Error>("create", on: host.loops[0], of: host) {
                try await nodes.query("CREATE TABLE k.fresh (id int PRIMARY KEY)")
            }
            try await nodes[0].perform { node in
                let target = LiveImportTarget(node.services)
                while try target.table("k", "fresh") == nil {
                    try await node.services.host.time.sleep(for: .milliseconds(1))
                }
                let table = try #require(try target.table("k", "fresh")).id
                let early = try await TableIngest.begin(table, in: node.services.engine)
                #expect(early == nil)
                try await target.begin(table)
                await target.end()
            }
            try await create.value()
        }
    }

    @Test func anImportFailsIfAMoveShiftsOnlyTheBoundsOfRanges() throws {
        try OperatedCluster.run(["a", "a"], replication: "1") { nodes in
            try await backUpAndTruncate([0], of: nodes)
            let disk = nodes[0].machine.disk
            let bytes = try #require(disk.files(under: "/restore").first.flatMap(disk.contents))
            for number in 100..<300 { disk.putFile(bytes, at: "/restore/0/\(number).sst") }
            disk.faults.latency = SimulatedLatency(minimum: .milliseconds(10), maximum: .milliseconds(11))
            let services = try #require(nodes[0].running).services
            let table = try #require(services.metadata.current?.schema.table("k", "t")).id
            let tokens = try #require(services.metadata.current?.member(nodes.id(1))).tokens
            let host = nodes.cluster.clients.host
            let move = LoopWork<Bool, any Error>("move", on: host.loops[0], of: host) {
                try await nodes.cluster.waitUntil("the import has begun", within: 60) {
                    services.repair.watermarks.holds.isHeld(table, nowSeconds: host.time.wallSeconds)
                }
                return try await nodes[1].perform { try await $0.move(to: tokens.map { Token($0.value + 1) }) }
            }
            #expect(try await restore(nodes).reason?.contains("The ring changed") == true)
            #expect(try await move.value())
        }
    }

    @Test func noFileIsLinkedWhenThePlacementCannotBeDetermined() throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            try await backUpAndTruncate([0], of: nodes)
            let table = try #require(nodes[0].running?.services.metadata.current?.schema.table("k", "t"))
            try await nodes.editKeyspace { $0.replication = ["class": "UnknownStrategy"] }
            _ = try await restore(nodes)
            #expect(
                try await nodes[0].perform { try await $0.services.engine.statistics(of: table.id).sstableCount } == 0)
        }
    }

    @Test func linkingOnOneNodeAsksForTheOtherSnapshots() throws {
        try OperatedCluster.run(["a", "a"], replication: "1") { nodes in
            try await backUpAndTruncate([0], of: nodes)
            #expect(try await restore(nodes).result["warning"].plainText.contains("for every node's snapshot"))
        }
    }

    @Test(arguments: [false, true])
    func anImportIntoATableWithAViewNeedsOtherNodesOnlyForTheirRows(hasOtherRows: Bool) throws {
        try OperatedCluster.run(["a", "a"], replication: "1") { nodes in
            try await backUpAndTruncate(hasOtherRows ? [0, 1] : [0], of: nodes)
            try await nodes.query(
                "CREATE MATERIALIZED VIEW k.w AS SELECT * FROM k.t WHERE id IS NOT NULL PRIMARY KEY (id)")
            await nodes[1].stop()
            try await nodes.cluster.waitUntilSeenDown([1])
            let report = try await restore(nodes)
            if hasOtherRows {
                #expect(report.reason?.contains("outside this node's token ranges were not imported") == true)
                #expect(report.reason?.contains("written at ONE") == false)
            } else {
                #expect(report.reason == nil)
            }
        }
    }

    @Test func anImportWaitsForASoleReplicaThatRestarts() throws {
        try OperatedCluster.run(["a", "a"], replication: "1") { nodes in
            try await backUpAndTruncate([0, 1], of: nodes)
            try await nodes.query(
                "CREATE MATERIALIZED VIEW k.w AS SELECT * FROM k.t WHERE id IS NOT NULL PRIMARY KEY (id)")
            await nodes[1].stop()
            try await nodes.cluster.waitUntilSeenDown([1])
            let host: Host = nodes[0].machine.host
            let work = LoopWork("import", on: host.loops[0], of: host) { try await restore(nodes).reason }
            try await nodes.letTimePass(.milliseconds(500))
            try await nodes[1].restart()
            #expect(try await work.value() == nil)
        }
    }

    @Test func anImportWarnsOfRowsThatMissedAQuorum() throws {
        try OperatedCluster.run(["a", "a"], replication: "2") { nodes in
            try await backUpAndTruncate([0], of: nodes)
            try await nodes.query(
                "CREATE MATERIALIZED VIEW k.w AS SELECT * FROM k.t WHERE id IS NOT NULL PRIMARY KEY (id)")
            await nodes[1].stop()
            try await nodes.cluster.waitUntilSeenDown([1])
            #expect(try await restore(nodes).result["warning"].plainText.contains("written at ONE"))
        }
    }
}
