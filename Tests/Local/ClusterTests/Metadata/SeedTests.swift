import Cluster
import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

/// Which cluster a node finds, and which it does not found.
@Suite struct SeedTests {
    private func empty(_ harness: MetadataHarness, _ index: Int, but kept: String? = nil) async throws {
        let disk: any Disk = harness.machines[index].host.disk
        for name in try await disk.list(MetadataHarness.directory) where name != kept {
            try await disk.remove(MetadataHarness.directory + "/" + name)
        }
    }

    @Test func aNodeWithDataAndNoClusterFoundsNone() throws {
        let harness = MetadataHarness(seed: 1, machineCount: 1)
        try harness.run {
            try await harness.start(0)
            harness.restart(0)
            try await empty(harness, 0, but: "node")
            let path: String = MetadataHarness.directory + "/cluster"
            await #expect(throws: MetadataFailure.lostCluster(path: path)) {
                try await harness.start(0, hasData: true)
            }
        }
    }

    @Test func aSeedWithoutAnAddressIsPassedOver() throws {
        let harness = MetadataHarness(seed: 2, machineCount: 2)
        try harness.run {
            let first = try await harness.start(0, seeds: [harness.address(0)], unresolvedNames: ["nosuch.invalid"])
            let second = try await harness.start(1, seeds: [harness.address(0)], unresolvedNames: ["nosuch.invalid"])
            #expect(first.clusterID == second.clusterID)
            #expect(second.members.count == 2)
        }
        #expect(harness.world.nowNanoseconds >= 200_000_000)
    }

    @Test func whereNoNameHasAnAddressNobodyFoundsACluster() throws {
        let harness = MetadataHarness(seed: 3, machineCount: 1)
        #expect(throws: MetadataFailure.noCluster(seeds: ["nosuch.invalid"])) {
            try harness.run {
                try await harness.start(0, seeds: [], unresolvedNames: ["nosuch.invalid"], timeout: .seconds(3))
            }
        }
    }

    @Test func aMemberWhoseSeedsAreOfAnotherClusterDoesNotStart() throws {
        let harness = MetadataHarness(seed: 4, machineCount: 2)
        try harness.run {
            for index in 0..<2 {
                try await harness.start(index, seeds: [])
                _ = try await harness.createKeyspace("k\(index)", on: index)
            }
            harness.restart(1)
            do {
                try await harness.start(1, seeds: [harness.address(0)])
                Issue.record("it has started")
            } catch let failure as MetadataFailure {
                let other = try #require(harness.logs[0]?.current?.clusterID)
                #expect("\(failure)".contains("\(other)"))
                #expect("\(failure)".contains("\(harness.address(0))"))
            }
        }
    }

    @Test func whoFoundedAClusterAloneAndHasNoDataJoinsThatOfItsSeeds() throws {
        let harness = MetadataHarness(seed: 5, machineCount: 3)
        try harness.run {
            try await harness.start(0, seeds: [])
            _ = try await harness.createKeyspace("k", on: 0)
            let lone = try await harness.start(1, seeds: [])
            #expect(lone.members.count == 1)
            harness.restart(1)
            let joined = try await harness.start(1, seeds: [harness.address(0)])
            #expect(joined.clusterID == harness.logs[0]?.current?.clusterID)
            #expect(joined.members.count == 2)
            // It stays there.
            harness.restart(1)
            let again = try await harness.start(1, seeds: [harness.address(0)])
            #expect(again.clusterID == joined.clusterID)
        }
    }

    @Test func whoMayNotFoundAClusterWaitsForTheOthers() throws {
        let harness = MetadataHarness(seed: 6, machineCount: 3)
        harness.settings.founding = .never
        #expect(throws: MetadataFailure.noCluster(seeds: harness.seeds.map(\.description))) {
            try harness.run { try await harness.start(0, seeds: harness.seeds, timeout: .seconds(60)) }
        }
    }

    @Test func whoIsToFoundAClusterDoesSoAtOnceUnlessASeedHasOne() throws {
        let harness = MetadataHarness(seed: 7, machineCount: 3)
        harness.settings.foundingTimeout = .seconds(1_000)
        harness.settings.founding = .immediately
        try harness.run {
            let founded = try await harness.start(0, seeds: harness.seeds, timeout: .seconds(3))
            let joined = try await harness.start(2, seeds: harness.seeds, timeout: .seconds(3))
            #expect(joined.clusterID == founded.clusterID)
        }
    }

    @Test func ofTwoUnusedClustersOneGivesWay() {
        func lone(_ number: UInt64) -> ClusterMetadata {
            let address = SocketAddress.loopback(port: UInt16(number))
            let member = Member(
                id: NodeID(UUID(high: 0, low: number)), internode: address, native: address, datacenter: "dc1",
                rack: "r1", tokens: [Token(1)], state: .normal, releaseVersion: "1")
            return ClusterMetadata(founder: member, clusterID: UUID(high: 9, low: number), clusterName: "test")
        }
        #expect(lone(2).yields(to: lone(1)))
        #expect(!lone(1).yields(to: lone(2)))
        #expect(!lone(1).yields(to: lone(1)))
    }
}
