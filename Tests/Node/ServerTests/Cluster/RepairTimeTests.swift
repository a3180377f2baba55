import AdminProtocol
import Cluster
import DataModel
import Environment
import SimulatedHost
import Simulation
import Testing

@testable import AntiEntropy
@testable import NodeCore

@Suite struct RepairTimeTests {
    @Test(arguments: [1, 259_200]) func theTimeOfARepairOutlivesAChangedDelayAndARestart(delay: Int) throws {
        try OperatedCluster.run(["a", "a"], replication: "2") { nodes in
            let time = nodes[0].machine.host.time
            let start = time.wallSeconds
            try await nodes[0].command(.work, "/repair", [("keyspace", "k")], from: nodes.cluster.clients)
            let end = time.wallSeconds
            try await nodes.query(
                "ALTER TABLE k.t WITH tombstone_gc = {'mode': 'repair', 'propagation_delay_in_seconds': '\(delay)'}")
            try await nodes.kill(1)
            try await nodes.restart(1)
            let repair = try #require(nodes[1].running).parts.repair
            let table = try #require(repair.tables().first { $0.keyspace == "k" })
            let verified = repair.watermarks.verifiedAt(table, range: .wholeRing, nowSeconds: time.wallSeconds)
            #expect((start - 1...end).contains(verified))
            let tokens = Token(1)...Token(1)
            let watermark = repair.watermarks.watermark(table: table.id, tokens: tokens)
            #expect(repair.watermarks.cut(of: table.id, tokens, watermark: watermark) == watermark + 3_600)
            #expect(repair.watermarks.cut(of: table.id, tokens, watermark: watermark - 1) == nil)
        }
    }
}
