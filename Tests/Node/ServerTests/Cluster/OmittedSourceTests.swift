import Cluster
import Coordination
import DataModel
import Environment
import NodeRuntime
import Primitives
import Simulation
import Storage
import Synchronization
import Testing

@testable import AntiEntropy
@testable import NodeCore
@testable import RingChanges

/// Rebuilds and replacements leave out no replica that has the only copy of a write, or have its ranges repaired.
@Suite struct OmittedSourceTests {
    @Test func aRebuildAlsoStreamsFromItsOwnDatacenter() throws {
        try OperatedCluster.run(["east", "east", "east", "west"], replication: "'east': 3, 'west': 1") { nodes in
            try await nodes.kill(2, 3)
            try await nodes.fill(.localQuorum)
            try await nodes.restart(2, 3)
            try await nodes.ring(at: 2) { try await $0.rebuild(from: nil, keyspaces: ["k"]) }
            try await nodes.kill(0, 1)
            #expect(try await nodes.count(at: 2, .localOne) == OperatedCluster.rowCount)
        }
    }

    @Test(arguments: [false, true]) func aRebuildWarnsOfNeededReplicasThatAreDown(isCovered: Bool) throws {
        try OperatedCluster.run(["east", "east", "east", "west"], replication: "'east': 3, 'west': 1") { nodes in
            try await nodes.kill(0)
            if !isCovered { try await nodes.kill(1) }
            let count = try await nodes.ring(at: 3) { ring in
                let down = Mutex<[NodeID]>([])
                try await ring.rebuild(from: "east", keyspaces: ["k"], omitted: { ids in down.withLock { $0 = ids } })
                return down.withLock { $0.count }
            }
            #expect(count == (isCovered ? 0 : 2))
        }
    }

    @Test func aRebuildCountsANodeThatIsBeingRemoved() throws {
        try OperatedCluster.run(
            ["east", "east", "east", "west"], replication: "'east': 3, 'west': 1",
            settings: ["stream_throughput_outbound": "64KiB/s"]
        ) { nodes in
            let dead = try nodes.id(2)
            try await nodes.fillLarge()
            try await nodes.kill(2)
            _ = try await nodes.ring { try await $0.remove(dead) }
            let metadata = try #require(nodes[0].running?.services.metadata.current)
            let plan = try RebuildPlan(of: nodes.id(3), from: "east", keyspaces: ["k"], in: metadata) { $0 != dead }
            let survivors = try [nodes.id(0), nodes.id(1)].sorted()
            #expect(plan.parts.map(\.sources) == [survivors])
        }
    }

    @Test(arguments: [false, true]) func aReplacementThatExcusesALostNodeMarksItsRanges(isLost: Bool) throws {
        try OperatedCluster.run(["a", "a", "a", "a"], running: 3, replication: "3") { nodes in
            let lost: Set<NodeID> = [try nodes.id(1), try nodes.id(2)]
            try await nodes.kill(2)
            if isLost {
                try await nodes.kill(1)
                try await nodes.ring { try await $0.recoverVoters(without: lost) }
            }
            try await nodes.replace(2, by: 3)
            let services = try #require(nodes[3].running).services
            let table = try #require(services.metadata.current?.schema.keyspace("k")?.sortedTables.first)
            #expect(services.repair.missed.tokens(of: table.id).isEmpty != isLost)
        }
    }
}
