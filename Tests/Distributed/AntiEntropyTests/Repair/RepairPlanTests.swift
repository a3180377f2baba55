import AntiEntropy
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage
import Testing

@testable import CoordinationTests

/// Which ranges a repair consists of.
@Suite struct RepairPlanTests {
    private static let replication: [String: String] = ["class": "NetworkTopologyStrategy", "dc1": "2", "dc2": "1"]
    private static let table = RepairTable(
        id: ReplicaWorld.table, keyspace: "ks", name: "t", replication: replication,
        purge: TombstonePurge(mode: .repair, graceSeconds: 864_000))

    private static func members() -> [Member] {
        ["dc1", "dc1", "dc1", "dc2"].enumerated().map { index, datacenter in
            let address = SocketAddress.loopback(port: UInt16(7_000 + index))
            return Member(
                id: ReplicaWorld.id(index), internode: address, native: address, datacenter: datacenter,
                rack: "r\(index)", tokens: LocalNode.evenTokens(4, offset: UInt64(index) &* 0x1555_5555_5555_5555),
                state: .normal, releaseVersion: "1")
        }
    }

    private static func plan(_ index: Int, _ options: RepairOptions, dead: [Int] = []) throws(RepairRefusal)
        -> RepairPlan
    {
        try RepairPlan(
            options, tables: [table], topology: Topology(members: members(), local: ReplicaWorld.id(index)),
            local: ReplicaWorld.id(index)
        ) { node in !dead.contains { ReplicaWorld.id($0) == node } }
    }

    private static func share(_ plans: [RepairPlan]) -> Double {
        plans.flatMap(\.targets).reduce(0) { $0 + $1.range.share }
    }

    @Test func primaryRangesOfAllNodesAreTheRingOnce() throws {
        var options = RepairOptions(keyspace: "ks")
        options.isPrimaryOnly = true
        let plans: [RepairPlan] = try (0..<4).map { try RepairPlanTests.plan($0, options) }
        #expect(abs(RepairPlanTests.share(plans) - 1) < 0.000_001)
        #expect(plans.flatMap(\.targets).allSatisfy { $0.isComplete && $0.replicas.count == 3 && !$0.range.wraps })
    }

    @Test func localPrimaryRangesOfADatacenterAreTheRingOnce() throws {
        var options = RepairOptions(keyspace: "ks")
        (options.isPrimaryOnly, options.datacenters) = (true, ["dc1"])
        let plans: [RepairPlan] = try (0..<3).map { try RepairPlanTests.plan($0, options) }
        let targets: [RepairTarget] = plans.flatMap(\.targets)
        #expect(abs(RepairPlanTests.share(plans) - 1) < 0.000_001 && Set(targets).count == targets.count)
        #expect(targets.allSatisfy { !$0.isComplete && $0.datacenters == ["dc1", "dc1"] })
        options.datacenters = ["dc1", "dc2"]
        #expect(throws: RepairRefusal.primaryOfSome) { try RepairPlanTests.plan(0, options) }
    }

    @Test func withoutOptionsANodeRepairsWhatItHolds() throws {
        let plans: [RepairPlan] = try (0..<4).map { try RepairPlanTests.plan($0, RepairOptions(keyspace: "ks")) }
        #expect(abs(RepairPlanTests.share(plans) - 3) < 0.000_001)
        #expect(plans[0].targets.allSatisfy { $0.replicas.contains(ReplicaWorld.id(0)) })
    }

    @Test func someTokensAreRepairedWhoeverHoldsThem() throws {
        var options = RepairOptions(keyspace: "ks")
        let wanted = RingRange(after: Token(.max - 1_000), through: Token(.min + 1_000))
        options.range = wanted
        for index in 0..<4 {
            let targets: [RepairTarget] = try RepairPlanTests.plan(index, options).targets
            #expect(targets.count >= 2)
            #expect(abs(targets.reduce(0) { $0 + $1.range.share } - wanted.share) < 1e-15)
        }
    }

    @Test func dataCentresAndHostsLimitTheReplicas() throws {
        var options = RepairOptions(keyspace: "ks")
        options.datacenters = ["dc1"]
        let local: RepairPlan = try RepairPlanTests.plan(0, options)
        #expect(
            local.targets.allSatisfy { !$0.isComplete && $0.replicas.count == 2 && $0.datacenters == ["dc1", "dc1"] })
        options.datacenters = ["dc2"]
        #expect(throws: RepairRefusal.localDatacenterMissing("dc1")) { try RepairPlanTests.plan(0, options) }
        // One replica there has nobody to be compared with.
        #expect(try RepairPlanTests.plan(3, options).targets.isEmpty)
        options.datacenters = ["dc9"]
        #expect(throws: RepairRefusal.unknownDatacenter("dc9")) { try RepairPlanTests.plan(0, options) }
        options.datacenters = []
        options.hosts = [ReplicaWorld.id(0), ReplicaWorld.id(3)]
        let both: RepairPlan = try RepairPlanTests.plan(0, options)
        #expect(!both.targets.isEmpty)
        #expect(both.targets.allSatisfy { Set($0.replicas) == Set(options.hosts) })
        options.hosts = [ReplicaWorld.id(1)]
        #expect(throws: RepairRefusal.localHostMissing) { try RepairPlanTests.plan(0, options) }
        options.isPrimaryOnly = true
        #expect(throws: RepairRefusal.primaryOfSome) { try RepairPlanTests.plan(0, options) }
    }

    @Test func forceLeavesOutWhoIsDown() throws {
        var options = RepairOptions(keyspace: "ks")
        let whole: RepairPlan = try RepairPlanTests.plan(0, options, dead: [3])
        #expect(whole.targets.allSatisfy { $0.isComplete })
        options.isForced = true
        let forced: RepairPlan = try RepairPlanTests.plan(0, options, dead: [3])
        #expect(forced.targets.count == whole.targets.count)
        #expect(forced.targets.allSatisfy { !$0.isComplete && $0.replicas.count == 2 })
    }

    @Test func aClusterRepairIsTheRingOnceFromAnyNode() throws {
        var options = RepairOptions(keyspace: "ks")
        options.isClusterWide = true
        let plans: [RepairPlan] = try (0..<4).map { try RepairPlanTests.plan($0, options) }
        for plan in plans { #expect(abs(RepairPlanTests.share([plan]) - 1) < 0.000_001) }
        options.isPrimaryOnly = true
        #expect(throws: RepairRefusal.primaryOfCluster) { try RepairPlanTests.plan(0, options) }
    }

    private func target(_ end: Int, _ replicas: [Int], isComplete: Bool = true) -> RepairTarget {
        RepairTarget(
            table: RepairPlanTests.table, range: RingRange(after: Token(-1), through: Token(Int64(end))),
            replicas: replicas.map { ReplicaWorld.id($0) }, shares: [], isComplete: isComplete, datacenters: [])
    }

    @Test func aRangeIsSkippedOnlyIfAnotherRepairWouldProveNoMore() {
        var progress = RepairProgress()
        progress.insert(target(1, [0, 1]), isVerified: true)
        progress.insert(target(2, [0, 1]), isVerified: false)
        #expect(progress.contains(target(1, [1, 0])))
        #expect(!progress.contains(target(1, [0, 2])) && !progress.contains(target(3, [0, 1])))
        #expect(!progress.contains(target(2, [0, 1])))
        #expect(progress.contains(target(2, [0, 1], isComplete: false)))
    }

    @Test func findingsCountAllRangesAndListALimitedNumber() {
        var findings = RepairFindings()
        let row = RowDifference(token: Token(0), key: [1], clustering: [], hashes: [nil, UnitHash(low: 1, high: 1)])
        for end in 0...RepairFindings.rangeLimit {
            for isFirst in [true, false] { findings.add([row], in: target(end, [0, 1]), isFirst: isFirst) }
        }
        let table = findings.tables[0]
        #expect(table.ranges.count == RepairFindings.rangeLimit && table.rangeCount == RepairFindings.rangeLimit + 1)
        #expect(table.rowCount == 2 * table.rangeCount && table.ranges[0].rowCount == 2 && table.sampleKeys == [[1]])
        #expect(table.nodes[ReplicaWorld.id(0)]?.absentCount == table.rowCount)
        #expect(table.nodes[ReplicaWorld.id(1)]?.otherVersionCount == table.rowCount)
    }
}
