import Cluster
import DataModel
import NodeCore
import NodeRuntime
import SimulatedHost

/// Counts what each kind of request costs on a healthy cluster of six nodes (docs/concepts/costs.md).
///
/// Only one kind of step takes time in each pass, so the latency of a request divided by that time is the number of such
/// steps that follow each other. Each request is sent alone, through every coordinator, and the highest count is reported.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class CostSurvey: @unchecked Sendable {
    package enum Layout: Sendable, CaseIterable {
        /// One datacenter with three racks, at QUORUM.
        case racks
        /// Two datacenters. Only round trips and bytes between them count.
        case regionsAtLocalQuorum
        case regionsAtQuorum
    }

    package struct Cost: Sendable, Equatable {
        package let roundTripCount: Int
        package let syncCount: Int
        package let byteCount: Int
    }

    private let layout: Layout
    private let shape: ClusterShape
    private let cluster: SimulatedCluster
    private let client: SampleClient

    /// Short enough for no speculative retry to be sent.
    private static let stepNanoseconds: UInt64 = 200_000

    package init(_ layout: Layout) throws {
        self.layout = layout
        self.shape =
            layout == .racks
            ? ClusterShape(threeRacksOf: 6) : ClusterShape(twoDatacentersOf: 6, replicationFactor: 3, rackCount: 3)
        self.cluster = try SimulatedCluster(seed: 1, shape: shape, settings: ["continuous_repair": "false"])
        self.client = SampleClient(cluster)
    }

    package func costs() throws -> [SampleRequest: Cost] {
        try cluster.run { [self] _ in
            try await client.start(Array(cluster.nodes.indices), replication: shape.replication)
            // This opens the connections, and writes the rows that the first reads find.
            _ = await client.load(
                through: coordinators, perSecond: 24, seconds: 1, isLocal: layout == .regionsAtLocalQuorum)
            // The estimates of the peers' health decay meanwhile, which would cause probes.
            try await cluster.clients.sleep(for: .seconds(20))
            let step: Duration = .nanoseconds(CostSurvey.stepNanoseconds)
            let trips: [SampleRequest: (steps: Int, bytes: Int)] = try await measure(link: step / 2, disk: .zero)
            let syncs: [SampleRequest: (steps: Int, bytes: Int)] = try await measure(link: .zero, disk: step)
            client.close()
            return Dictionary(
                uniqueKeysWithValues: SampleRequest.allCases.compactMap { kind in
                    guard let trips = trips[kind], let syncs = syncs[kind] else { return nil }
                    return (kind, Cost(roundTripCount: trips.steps, syncCount: syncs.steps, byteCount: trips.bytes))
                })
        }
    }

    private var coordinators: [Int] { shape.nodes(in: "dc1") }

    private func isCounted(from source: Int, to target: Int) -> Bool {
        layout == .racks || shape.locations[source].datacenter != shape.locations[target].datacenter
    }

    private func measure(link: Duration, disk: Duration) async throws -> [SampleRequest: (steps: Int, bytes: Int)] {
        cluster.world.network.defaultLink.latency = .none
        for (source, node) in cluster.nodes.enumerated() {
            node.machine.disk.faults.latency = SimulatedLatency(minimum: disk, maximum: disk)
            node.machine.disk.faults.cacheMissProbability = 0
            for (target, other) in cluster.nodes.enumerated() where isCounted(from: source, to: target) {
                cluster.world.network.changeLink(from: node.machine, to: other.machine) {
                    $0.latency = SimulatedLatency(minimum: link, maximum: link)
                }
            }
        }
        var highest: [SampleRequest: (steps: Int, bytes: Int)] = [:]
        for node in coordinators + coordinators {
            let number: Int32 = client.nextNumber()
            for kind in SampleRequest.allCases {
                let before: Int = try await sentByteCount()
                let request: TimedRequest = await client.send(
                    kind, number, kind.options(isLocal: layout == .regionsAtLocalQuorum), to: node)
                if let failure = request.failure { throw AdminRequestFailure(description: failure) }
                // The replicas outside the quorum answer meanwhile.
                try await cluster.clients.sleep(for: .milliseconds(20))
                let known: (steps: Int, bytes: Int) = highest[kind] ?? (0, 0)
                let steps = Int((request.nanoseconds + CostSurvey.stepNanoseconds - 1) / CostSurvey.stepNanoseconds)
                highest[kind] = (max(known.steps, steps), max(known.bytes, try await sentByteCount() - before))
            }
        }
        return highest
    }

    /// The size of all messages so far, before compression and without gossip and probes.
    private func sentByteCount() async throws -> Int {
        var total = 0
        for (source, node) in cluster.nodes.enumerated() {
            for traffic in try await node.perform({ await $0.services.messages.service.traffic() })
            where traffic.lane != .control {
                guard let target = cluster.nodes.firstIndex(where: { $0.running?.hostID == traffic.node.uuid }),
                    target != source, isCounted(from: source, to: target)
                else { continue }
                total += Int(traffic.counts.sentBytes) - Int(traffic.counts.probeBytes)
            }
        }
        return total
    }
}
