import Cluster
import DataModel
import Environment
import Primitives
import SimulatedHost
import Simulation
import Testing

@testable import AntiEntropy
@testable import NodeCore
@testable import RingChanges

/// Changes of nodes that wait for a change of replication.
@Suite struct WaitingChangeTests {
    private static func run(_ body: @escaping @Sendable (OperatedCluster) async throws -> Void) throws {
        try OperatedCluster.run(["a", "a", "a", "b", "b"], replication: "'a': 1") { nodes in
            try await nodes.fillLarge()
            try await nodes.throttle(to: 1_024)
            try await nodes.alter("'a': 3")
            try await body(nodes)
            try await nodes.throttle(to: 0)
            try await nodes.settle()
            // A change that was withdrawn must not begin now.
            try await nodes.letTimePass(.seconds(60))
            #expect(nodes[0].running?.services.metadata.current?.members.count { $0.state == .normal } == 5)
        }
    }

    private static func failure(
        at index: Int, _ nodes: OperatedCluster, _ begin: @escaping @Sendable (RingOperations) async throws -> UUID
    ) async throws -> RingFailure? {
        do {
            _ = try await nodes.ring(at: index, begin)
            return nil
        } catch let failure as RingFailure { return failure }
    }

    private static func waitUntilRemovalIsQueued(of id: NodeID, _ nodes: OperatedCluster) async throws {
        try await nodes.cluster.waitUntil("the removal is queued and its node is declared lost", within: 30) {
            let isQueued = try await nodes.ring { await !$0.requestedChanges.isEmpty }
            return isQueued && nodes[0].running?.services.metadata.current?.lostNodes == [id]
        }
    }

    @Test func aDecommissionIsListedAndCanBeAborted() throws {
        try Self.run { nodes in
            async let failure = Self.failure(at: 4, nodes) { try await $0.decommission(isForced: false) }
            async let repeated = Self.failure(at: 4, nodes) { try await $0.decommission(isForced: false) }
            try await nodes.cluster.waitUntil("the decommission is listed", within: 30) {
                try await nodes.ring(at: 4) { await $0.reports.last?.change.kind == .leave }
            }
            let report = try #require(try await nodes.ring(at: 4) { await $0.reports.last })
            try #require(report.change.kind == .leave && report.isQueued)
            #expect(report.explanation.contains("replication of k"))
            try await nodes.ring(at: 4) { try await $0.abort(report.change.id) }
            #expect(try await [failure, repeated] == [.withdrawn, .withdrawn])
        }
    }

    @Test(arguments: [false, true]) func anAbortedRemovalNoLongerGivesItsNodeUp(wasRequestedBefore: Bool) throws {
        try Self.run { nodes in
            let id = try nodes.id(4)
            try await nodes.kill(4)
            if wasRequestedBefore { _ = try await nodes.ring { try await $0.declareLost(id) } }
            async let failure = Self.failure(at: 0, nodes) { try await $0.remove(id) }
            try await Self.waitUntilRemovalIsQueued(of: id, nodes)
            try await nodes.ring { ring in
                for change in await ring.requestedChanges { try await ring.abort(change.id) }
            }
            #expect(try await failure == .withdrawn)
            #expect(nodes[0].running?.services.metadata.current?.lostNodes == [])
            try await nodes.restart(4)
        }
    }

    @Test func aRemovalThatIsAbortedAfterItHasBegunNoLongerGivesItsNodeUp() throws {
        try Self.run { nodes in
            let id = try nodes.id(2)
            try await nodes.throttle(to: 0)
            try await nodes.alter("'a': 2")
            try await nodes.settle()
            try await nodes.throttle(to: 1_024)
            try await nodes.kill(2)
            try await nodes.ring { ring in
                try await ring.declareLost(id)
                let change = try await ring.remove(id)
                try await ring.abort(change)
                _ = try await ring.end(of: change)
            }
            #expect(nodes[0].running?.services.metadata.current?.lostNodes == [])
            try await nodes.restart(2)
        }
    }

    @Test func aRemovalFailsIfItsNodeReturns() throws {
        try Self.run { nodes in
            let id = try nodes.id(4)
            try await nodes.kill(4)
            async let failure = Self.failure(at: 0, nodes) { try await $0.remove(id) }
            try await Self.waitUntilRemovalIsQueued(of: id, nodes)
            try await nodes.restart(4)
            try await nodes.throttle(to: 0)
            #expect(try await failure == .isAlive(id))
        }
    }
}
