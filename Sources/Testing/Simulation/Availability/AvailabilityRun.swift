import Cluster
import NodeCore
import NodeRuntime
import Primitives
import SimulatedHost

/// A run in which one fault lasts while a healthy quorum exists, with the default timeouts (docs/simulation.md).
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class AvailabilityRun: @unchecked Sendable {
    package enum Situation: String, Sendable, CaseIterable {
        case slowLink = "slow-link"
        case pauses
        case packetLoss = "packet-loss"
        case oneWayLink = "one-way-link"
        case slowDisk = "slow-disk"
        case hungDisk = "hung-disk"
        /// Clients use the node whose disk hangs.
        case hungCoordinator = "hung-coordinator"
        /// Clients only scan, so that no timed request shows the slow link.
        case slowLinkInScans = "slow-link-in-scans"
        /// Clients only scan rows that are in no cache, and one disk is slow or hangs.
        case sickDiskInScans = "sick-disk-in-scans"
        /// Every sync of one disk ends, but too late for the writes that wait for it.
        case crawlingDisk = "crawling-disk"
        /// All disks are equally slow, first for reads and then for syncs.
        case allDisksSlow = "all-disks-slow"
        /// Clients only write to a table with a view, at a rate that would fill its backlog.
        case slowViewReplica = "slow-view-replica"
        /// Clients delete partitions whose rows reach a view in several pages.
        case viewDeletions = "view-deletions"
        /// Clients send only conditional writes, through the node whose disk is slow.
        case slowDiskInPaxos = "slow-disk-in-paxos"
        case healthy
        /// All links and disks become slow and uneven.
        case overloaded
        case slowRegion = "slow-region"
        case fullRegion = "full-region"
        case hungRegion = "hung-region"
        /// One replica of the other region pauses, and writes at EACH_QUORUM may be relayed through it.
        case slowRelay = "slow-relay"
        /// One replica of the other region is cut off from the rest of that region.
        case cutRelay = "cut-relay"
        /// One local replica is slow, and reads at QUORUM need a remote one in any case.
        case slowBesideRegion = "slow-beside-region"
        case rackInJoin = "rack-in-join"
        case rackInDecommission = "rack-in-decommission"
        case rackInMove = "rack-in-move"
        case rackInReplacement = "rack-in-replacement"
        /// The seed combines a topology, consistency levels, kinds of request, coordinators and one sick node.
        case mixed
    }

    package let situation: Situation
    let cluster: SimulatedCluster
    let shape: ClusterShape
    let client: SampleClient
    let clock: HistoryClock
    var generator: SeededGenerator
    var violations: [Violation] = []
    private let driver: FaultDriver
    private let keepsLines: Bool
    private var events: [FaultEvent] = []

    /// The time that coordinators have to notice a fault.
    static let graceSeconds = 5

    /// - Parameter situation: if nil, the seed decides.
    package init(seed: UInt64, situation: Situation? = nil, keepsLines: Bool = false) throws {
        var generator = SeededGenerator(seed: seed ^ 0xA7A1_1AB1_E5EE_D000)
        let situation: Situation = situation ?? Situation.allCases[Int(seed % UInt64(Situation.allCases.count))]
        var settings: [String: String] = ["memory_budget": "1GiB", "continuous_repair": "false"]
        var shardCount: Int = generator.pick([1, 2, 4, 16])
        switch situation {
        case .slowLink, .pauses, .packetLoss, .oneWayLink, .slowDisk, .hungDisk, .hungCoordinator, .slowLinkInScans:
            shape = ClusterShape(threeRacksOf: generator.pick([3, 4, 6]))
        case .sickDiskInScans, .crawlingDisk, .allDisksSlow:
            shape = ClusterShape(threeRacksOf: 3)
            settings["file_cache_size"] = "0MiB"
        case .slowViewReplica, .viewDeletions: (shape, shardCount) = (ClusterShape(threeRacksOf: 6), 1)
        case .healthy, .overloaded: shape = ClusterShape(threeRacksOf: 3)
        case .slowDiskInPaxos:
            shape = ClusterShape(threeRacksOf: 3)
            settings["slow_query_log_timeout"] = "0ms"
        case .slowRegion, .fullRegion, .hungRegion, .slowRelay, .cutRelay, .slowBesideRegion:
            shape = ClusterShape(twoDatacentersOf: 6, replicationFactor: 3, rackCount: 3)
            shardCount = min(shardCount, 2)
            // This gives each peer the smallest backlog, which the writers fill within the write timeout.
            settings["memtable_heap_space"] = "24MiB"
        case .rackInJoin, .rackInDecommission, .rackInMove, .rackInReplacement:
            shape = ClusterShape(threeRacksOf: 9)
            shardCount = min(shardCount, 4)
            // The change must still be streaming when the rack goes down.
            settings["stream_throughput_outbound"] = "1KiB/s"
        case .mixed:
            (shape, shardCount) = (AvailabilityRun.mixedShape(&generator), min(shardCount, 2))
            if generator.oneIn(2) { settings["file_cache_size"] = "0MiB" }
        }
        (self.situation, self.generator, self.keepsLines) = (situation, generator, keepsLines)
        cluster = try SimulatedCluster(seed: seed, shape: shape, shardCount: shardCount, settings: settings)
        clock = HistoryClock(cluster.world, keepsLines: keepsLines)
        driver = FaultDriver(cluster, SimulatedNodeSupervisor(cluster, clock), clock)
        client = SampleClient(cluster)
    }

    package func report() throws -> RunReport {
        do {
            try cluster.run(timeLimit: .seconds(600)) { [self] _ in
                try await run()
                client.close()
            }
        } catch {
            violations.append(
                Violation(.clusterRecovers, subject: "cluster", reason: "the run did not end: \(error)", history: []))
        }
        let nodeLines: [String] = cluster.nodes.flatMap { node in node.logLines.map { "\(node.machine.name): \($0)" } }
        var report = RunReport(
            seed: cluster.world.seed, shape: shape, work: [], operationCount: client.requestCount,
            plan: FaultPlan(events), violations: violations, undecided: [],
            trace: cluster.world.traceHash ^ cluster.clients.record.hash,
            lines: clock.lines + (keepsLines ? nodeLines : []), nanoseconds: cluster.world.nowNanoseconds)
        report.situation = situation
        return report
    }

    private func run() async throws {
        let node: Int = generator.below(shape.nodeCount)
        let others: [Int] = cluster.nodes.indices.filter { $0 != node }
        switch situation {
        case .slowLink:
            try await checkSick(node, [.distance(nodes: [node], milliseconds: generator.pick([10, 100, 450]))])
        case .pauses: try await checkSick(node, [.stutter(node: node, periodMilliseconds: generator.pick([100, 450]))])
        case .packetLoss: try await checkSick(node, [.packetLoss(node: node)])
        case .oneWayLink: try await checkSick(node, others.map { .oneWay(from: node, to: $0) })
        case .slowDisk: try await checkSick(node, [.slowDisk(node: node, milliseconds: generator.pick([50, 300]))])
        case .hungDisk, .hungCoordinator: try await checkSick(node, [.hungDisk(node: node)])
        case .slowLinkInScans: try await checkAlone(.scan, node, .distance(nodes: [node], milliseconds: 200), rate: 100)
        case .sickDiskInScans:
            try await checkColdScans(
                node, generator.pick([.hungDisk(node: node), .slowDisk(node: node, milliseconds: 300)]))
        case .crawlingDisk: try await checkCrawlingDisk(node, others)
        case .allDisksSlow: try await checkEvenlySlowDisks()
        case .slowViewReplica:
            try await checkAlone(.viewWrite, node, .distance(nodes: [node], milliseconds: 1_400), rate: 2_500)
        case .viewDeletions:
            try await checkViewDeletions(
                node, generator.pick([.hungDisk(node: node), .distance(nodes: [node], milliseconds: 250)]))
        case .slowDiskInPaxos: try await checkOwnDisk(node)
        case .healthy, .overloaded: try await checkExtraReads()
        case .slowRegion, .fullRegion, .hungRegion: try await checkLocalThroughput()
        case .slowRelay, .cutRelay: try await checkRelays()
        case .slowBesideRegion: try await checkGlobalReads()
        case .rackInJoin, .rackInDecommission, .rackInMove, .rackInReplacement: try await checkRackOutage()
        case .mixed: try await checkMixture(node)
        }
    }

    /// Runs `body` while some faults last.
    func during<Value>(_ faults: [Fault], seconds: Int, _ body: () async throws -> Value) async rethrows -> Value {
        let plan = FaultPlan(
            faults.map { FaultEvent(startMilliseconds: 0, durationMilliseconds: seconds * 1_000, fault: $0) })
        events += plan.events
        async let ended: Void = driver.run(plan)
        let value: Value = try await body()
        await ended
        return value
    }

    /// Returns how many requests some nodes have sent on the data lane to each node.
    func requestCounts(from sources: [Int]) async throws -> [Int] {
        var counts: [Int] = cluster.nodes.map { _ in 0 }
        for source in sources {
            for traffic in try await cluster.nodes[source].perform({ await $0.services.messages.service.traffic() })
            where traffic.lane == .data {
                guard let target = cluster.nodes.firstIndex(where: { $0.running?.hostID == traffic.node.uuid }) else {
                    continue
                }
                counts[target] += Int(traffic.counts.answeredRequests + traffic.counts.timedOutRequests)
                counts[target] += Int(traffic.counts.failedRequests) + traffic.outstandingRequests
            }
        }
        return counts
    }
}
