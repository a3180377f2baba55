import Cluster
import Coordination
import DataModel
import Environment
import SimulatedHost
import Simulation
import Testing

@testable import AntiEntropy
@testable import NodeCore
@testable import RingChanges

/// Ring changes that have to wait, because going on would lose the only copy of a row.
@Suite struct RingWaitTests {
    @Test func aJoinWaitsForAnOnlyReplicaThatWasDeclaredLost() throws {
        try OperatedCluster.run(["a", "a", "a", "a"], running: 3, replication: "1", settings: ["num_tokens": "16"]) {
            nodes in
            try await nodes.fill(.all)
            let lost = try nodes.id(2)
            try await nodes.kill(2)
            #expect(try await nodes.ring { try await $0.declareLost(lost) })
            let host = nodes.cluster.clients.host
            let join = LoopWork("join", on: host.loops[0], of: host) { try await nodes[3].start() }
            try await nodes.letTimePass(.seconds(20))
            #expect(!nodes[3].isUp)
            try await nodes.restart(2)
            try await join.value()
            try await nodes.settle()
            #expect(try await nodes.count(.all) == OperatedCluster.rowCount)
        }
    }

    /// At this throttle the hints take much longer than a node waits without progress.
    @Test func aDecommissionWaitsForItsHints() throws {
        let settings = ["hinted_handoff_enabled": "true", "hinted_handoff_throttle": "24KiB"]
        try OperatedCluster.run(["a", "a", "a"], replication: "1", settings: settings) { nodes in
            try await nodes.query("CREATE TABLE k.large (id int PRIMARY KEY, v text)")
            try await nodes[0].perform { await $0.services.delivery.pause() }
            try await nodes.kill(2)
            let value = String(repeating: "v", count: 60_000)
            for id in 0..<60 {
                try await nodes.query("INSERT INTO k.large (id, v) VALUES (\(id), '\(value)')", at: 0, .any)
            }
            try await nodes.restart(2)
            try await nodes[0].perform { await $0.services.delivery.resume() }
            #expect(try await nodes[0].perform { try await $0.decommission() })
            try await nodes.kill(0)
            #expect(try await nodes.count("k.large", at: 1, .all) == 60)
        }
    }

    @Test func aVoterDoesNotPassTheMajorityToNodesThatAreDown() throws {
        try OperatedCluster.run(["a", "a", "b", "b"], replication: "'a': 1") { nodes in
            let refusal = RingFailure.noBarrier([try nodes.id(2), try nodes.id(3)].sorted())
            try await nodes.kill(2, 3)
            await #expect(throws: refusal) { try await nodes.ring { try await $0.decommission(isForced: false) } }
            // A moving node stays a voter.
            _ = try await nodes.ring { try await $0.move(to: [Token(5)]) }
            try await nodes.query("ALTER TABLE k.t ADD w int")
        }
    }

    /// The sixth node raises the number of voters from three to five.
    @Test func aJoinDoesNotPassTheMajorityToNodesThatAreDown() throws {
        try OperatedCluster.run(["a", "a", "b", "b", "b", "b"], running: 5, replication: "'a': 1") { nodes in
            try await nodes.kill(2, 3, 4)
            try await nodes[5].start()
            try await nodes.letTimePass(.seconds(20))
            try await nodes.query("ALTER TABLE k.t ADD w int")
        }
    }

    /// Five nodes have one voter in each of three datacenters.
    @Test func aRemovalDoesNotPassTheMajorityToNodesThatAreDown() throws {
        try OperatedCluster.run(["a", "a", "a", "b", "c", "a"], replication: "'a': 3") { nodes in
            let voters = try #require(nodes[0].running?.services.metadata.current).voters
            let index = try #require(try (0..<6).first { !voters.contains(try nodes.id($0)) })
            let (dead, down) = (try nodes.id(index), [try nodes.id(3), try nodes.id(4)].sorted())
            try await nodes.kill(index, 3, 4)
            await #expect(throws: RingFailure.noBarrier(down)) { try await nodes.ring { try await $0.remove(dead) } }
            try await nodes.query("ALTER TABLE k.t ADD w int")
            for node in down + [dead] {
                #expect(try await nodes.ring { try await $0.end(of: $0.remove(node)) } == .done)
            }
        }
    }
}
