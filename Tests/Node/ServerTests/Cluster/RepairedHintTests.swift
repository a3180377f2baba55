import AntiEntropy
import Cluster
import Coordination
import DataModel
import Simulation
import Testing

@testable import NodeCore

/// Rows that a read repairs during a ring change go on to the new replicas as hints.
@Suite struct RepairedHintTests {
    @Test(arguments: [false, true])
    func theHintExpiresWhateverTheAgeOfItsRow(isOld: Bool) throws {
        try OperatedCluster.run(["east", "east", "west"], replication: "'east': 2") { nodes in
            try await nodes.fillLarge()
            try await nodes.query("CREATE TABLE k.r (id int PRIMARY KEY)")
            try await nodes.kill(1)
            try await nodes.query("INSERT INTO k.r (id) VALUES (1)" + (isOld ? " USING TIMESTAMP 1" : ""))
            try nodes[1].configuration.set("hinted_handoff_enabled", "true")
            try await nodes.restart(1)
            try await nodes[1].perform { await $0.parts.delivery.pause() }
            try await nodes[0].perform {
                await $0.parts.streams.source.setThroughput(bytesPerSecond: 65_536, interDatacenter: 65_536)
            }
            try await nodes.alter("'east': 2, 'west': 1")
            #expect(try await nodes.count("k.r", .quorum) == 1)
            try await nodes.settle()
            try await nodes[1].perform { await $0.parts.delivery.resume() }
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            let counters = try await nodes[1].perform { await $0.parts.delivery.currentCounters() }
            #expect(counters.expired == 1)
            #expect(counters.delivered == 0)
        }
    }
}
