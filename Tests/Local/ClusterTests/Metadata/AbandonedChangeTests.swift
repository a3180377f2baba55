import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Cluster

/// What becomes of a requested change that has failed.
@Suite struct AbandonedChangeTests {
    /// Starts three nodes, and leaves an edit that only node 0 has accepted.
    private static func failAfterOneVote(_ harness: MetadataHarness) async throws {
        for index in 0..<3 { try await harness.start(index) }
        harness.net.lostVerbs = [.metadataAccept]
        await #expect(throws: MetadataFailure.noMajority(reachable: 3, needed: 2, isUncertain: true)) {
            try await harness.logs[0]?.change(timeout: .seconds(1), isRequested: true) { adding("failed", to: $0) }
        }
        harness.net.lostVerbs = []
    }

    @Test(arguments: [1, 3]) func nothingIsProposedAfterTheDeadline(nodeCount: Int) throws {
        let harness = MetadataHarness(seed: 1, machineCount: nodeCount)
        try harness.run {
            for index in 0..<nodeCount { try await harness.start(index) }
            await #expect(throws: MetadataFailure.expired) {
                try await harness.logs[0]?.change(timeout: .zero, isRequested: true) { adding("late", to: $0) }
            }
            #expect(try await harness.createKeyspace("next", on: 0).schema.keyspaces.keys.sorted() == ["next"])
        }
    }

    @Test func anEditOfAMinorityDoesNotFollowAnAcknowledgedNoOp() throws {
        let harness = MetadataHarness(seed: 2, machineCount: 3)
        try harness.run {
            try await Self.failAfterOneVote(harness)
            harness.net.island = [try #require(harness.ids[0])]
            let deadline = Deadline(.seconds(5), harness.machines[1].host.time)
            #expect(try await harness.logs[1]?.change(by: deadline) { _ in nil }.schema.keyspaces.isEmpty == true)
            harness.net.island = [try #require(harness.ids[2])]
            #expect(try await harness.createKeyspace("next", on: 0).schema.keyspaces.keys.sorted() == ["next"])
        }
        #expect(harness.broken == [])
    }

    @Test func anEditOfAMinorityIsSettledWithoutAnotherChange() throws {
        let harness = MetadataHarness(seed: 3, machineCount: 3)
        try harness.run {
            try await Self.failAfterOneVote(harness)
            let epoch: UInt64 = try #require(harness.logs[1]).epoch
            try await harness.machines[0].host.time.sleep(for: .seconds(5))
            #expect(harness.logs[1]?.epoch == epoch + 1)
        }
    }

    @Test func anEpochIsLearnedAlthoughItsProposerDiedBeforeAnnouncingIt() throws {
        let harness = MetadataHarness(seed: 4, machineCount: 3)
        try harness.formCluster()
        try harness.run {
            harness.net.lostVerbs = [.metadataCommit]
            let epoch = try await harness.createKeyspace("last", on: 0).epoch
            harness.crash(0)
            harness.logs[1]?.observed(epoch: epoch, at: try #require(harness.ids[0]))
            try await harness.machines[1].host.time.sleep(for: .seconds(1))
            #expect(harness.logs[1]?.current?.schema.keyspaces.keys.sorted() == ["last"])
        }
        #expect(harness.broken == [])
    }

    @Test func concurrentNoOpsShareAConfirmation() throws {
        let harness = MetadataHarness(seed: 5, machineCount: 3)
        try harness.run {
            for index in 0..<3 { try await harness.start(index) }
            let epoch: UInt64 = try await harness.createKeyspace("first", on: 0).epoch
            harness.net.island = [try #require(harness.ids[2])]
            let log: MetadataLog = try #require(harness.logs[0])
            let deadline = Deadline(.seconds(7), harness.machines[0].host.time)
            let requests = RequestFanOut<Int, Void>("no-op", to: Array(0..<20), of: harness.machines[0].host) { _ in
                _ = try await log.change(by: deadline) { _ in nil }
            }
            for result in await requests.results() { try result.get() }
            let sharedEpoch: UInt64 = log.epoch
            #expect(sharedEpoch <= epoch + 2)
            // A later no-op needs its own confirmation.
            _ = try await log.change(by: deadline) { _ in nil }
            #expect(log.epoch == sharedEpoch + 1)
        }
    }

    @Test func aNoOpUsesNoEpochWhileAllVotersAnswer() throws {
        let harness = MetadataHarness(seed: 4, machineCount: 3)
        try harness.run {
            for index in 0..<3 { try await harness.start(index) }
            let epoch: UInt64 = try await harness.createKeyspace("first", on: 0).epoch
            _ = try await harness.logs[0]?.change(by: Deadline(.seconds(5), harness.machines[0].host.time)) { _ in nil }
            #expect(harness.logs[0]?.epoch == epoch)
        }
    }
}
