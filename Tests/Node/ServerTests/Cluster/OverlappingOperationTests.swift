import Cluster
import Coordination
import DataModel
import Environment
import NodeRuntime
import Primitives
import SimulatedHost
import Simulation
import Testing

@testable import AntiEntropy
@testable import NodeCore
@testable import RingChanges

/// Repairs, hints, aborts and replacements that meet another change of the ring.
@Suite struct OverlappingOperationTests {
    private let all = OperatedCluster.rowCount
    private let hints = ["hinted_handoff_enabled": "true"]

    @Test func aFormerReplicaTakesNoPartInARepairThatWasPlannedEarlier() throws {
        try OperatedCluster.run(["a", "a"], replication: "2") { nodes in
            let table = try #require(
                nodes[0].running?.services.metadata.current?.schema.keyspace("k")?.sortedTables.first)
            let request = CutRequest(
                scope: RepairScope(table: table.id, tokens: .minimum ... .maximum), extent: .nothing)
            let other = try nodes.id(1)
            let cut: @Sendable (Node) async throws -> [UInt8] = {
                try await $0.services.messages.service.request(
                    .repairCut, request.encoded(), to: other, timeout: .seconds(5))
            }
            _ = try await nodes[0].perform(cut)
            try await nodes.alter("1")
            try await nodes.settle()
            let refusal = await #expect(throws: MessageFailure.self) { try await nodes[0].perform(cut) }
            #expect(String(describing: refusal).contains("no longer a replica"))
        }
    }

    @Test func aNodeThatStoresNoHintsStillForwardsThoseForRangesThatItLost() throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'b': 1", settings: hints) { nodes in
            try await nodes[0].perform { await $0.services.delivery.pause() }
            try await nodes.kill(1)
            try await nodes.fill(.any)
            try await nodes.restart(1)
            try await nodes[1].command(.post, "/hints/disable", from: nodes.cluster.clients)
            try await nodes.alter("'c': 1")
            try await nodes.settle()
            try await nodes[0].perform { await $0.services.delivery.resume() }
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await nodes.count(at: 2, .all) == all)
        }
    }

    @Test func aNodeThatStoresNoHintsStillInheritsThoseOfOneThatLeaves() throws {
        try OperatedCluster.run(["a", "a", "a", "a", "b"], replication: "'b': 1", settings: hints) { nodes in
            for keyspace in ["system_distributed", "system_traces"] {
                try await nodes.query(
                    "ALTER KEYSPACE \(keyspace) WITH replication = \(OperatedCluster.options("'a': 2"))")
            }
            try await nodes.settle()
            try await nodes.kill(4)
            try await nodes.fill(at: 3, .any)
            for index in 0..<3 { try await nodes[index].command(.post, "/hints/disable", from: nodes.cluster.clients) }
            #expect(try await nodes[3].perform { try await $0.decommission() })
            try await nodes.restart(4)
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await nodes.count(at: 4, .all) == all)
        }
    }

    @Test(arguments: [RingChange.Kind.remove, .leave], [1, 2])
    func successorsKeepWhatOnlyTheyMayHaveWhenAChangeIsAborted(kind: RingChange.Kind, factor: Int) throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "\(factor)") { nodes in
            let (gone, driver) = (try nodes.id(2), try nodes.id(0))
            let present = try #require(nodes[0].running?.services.metadata.current)
            let change = RingChange(id: UUID(high: 1, low: 1), kind: kind, node: gone, tokens: [], driver: driver)
            let begun = try present.beginning(change, try #require(present.member(gone)))
            let handed = try #require(try begun.handingOver(change.id, .wholeRing))
            let aborting = try #require(try handed.aborting(change.id))
            let forced = try #require(try aborting.driving(change.id, by: driver, mode: .forced))
            var back = try forced.revertingHandover(change.id, after: try #require(forced.change(change.id)).stepEpoch)
            ChangePlan(of: forced.changes[0], in: forced) { $0 != gone }.recordAbort(in: &back)
            let kept = back.handovers.unstreamed(of: "k")
            let owned = present.ranges(ownedBy: try nodes.id(2))
            // The other replica of a leaving node has received every write.
            #expect(kept == (kind == .leave && factor == 2 ? TokenRanges.none : owned["k"]))
        }
    }

    @Test func twoNodesThatShareRangesAreNotBothReplacedForTheirNames() throws {
        try OperatedCluster.run(["a", "a", "a", "b", "b", "b", "b"], running: 3, replication: "'a': 1") { nodes in
            for index in 3..<7 { try nodes[index].configuration.set("node_name", "pod\(index % 2)") }
            for index in [3, 4] { try await nodes[index].start() }
            try await nodes.alter("'b': 2")
            try await nodes.settle()
            try await nodes.fill(.all)
            try await nodes.kill(3, 4)
            let host = nodes.cluster.clients.host
            let starts = [5, 6].map { index in
                LoopWork<Void, any Error>("start", on: host.loops[0], of: host) { try await nodes[index].start() }
            }
            try await nodes.cluster.waitUntil("one of the nodes fails to start", within: 120) {
                [5, 6].contains { !nodes[$0].isChanging && !nodes[$0].isUp }
            }
            var refusals: [String] = []
            for (index, start) in zip([5, 6], starts) where !nodes[index].isChanging {
                do { try await start.value() } catch { refusals.append("\(error)") }
            }
            #expect(refusals.contains { $0.contains("holds the only replica of data in k") }, "\(refusals)")
        }
    }
}
