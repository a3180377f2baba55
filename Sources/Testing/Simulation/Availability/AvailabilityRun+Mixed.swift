import Primitives
import SimulatedHost

/// One sick node in a situation that the seed combines, so that no layout or kind of request depends on a handwritten case.
extension AvailabilityRun {
    private static let measuredSeconds = 5

    static func mixedShape(_ generator: inout SeededGenerator) -> ClusterShape {
        generator.oneIn(2)
            ? ClusterShape(threeRacksOf: generator.pick([3, 4, 6, 9]))
            : ClusterShape(twoDatacentersOf: generator.pick([6, 8, 12]), replicationFactor: 3, rackCount: 3)
    }

    ///     healthy ─▶ sick ─▶ measured ─▶ killed ─▶ measured
    func checkMixture(_ node: Int) async throws {
        let all = Array(cluster.nodes.indices)
        let fault: Fault = generator.pick([
            .distance(nodes: [node], milliseconds: generator.pick([100, 450])),
            .stutter(node: node, periodMilliseconds: 450), .packetLoss(node: node),
            .slowDisk(node: node, milliseconds: 300), .hungDisk(node: node),
        ])
        // Few kinds, because each would otherwise learn about the node from the others.
        let kinds = Array(SampleRequest.allCases.shuffled(using: &generator).prefix(1 + generator.below(3)))
        let isLocal: Bool = shape.datacenters.count > 1 && generator.oneIn(2)
        let home: [Int] = shape.nodes(in: generator.pick(shape.datacenters))
        let others: [Int] = home.filter { $0 != node }
        let healthy: [Int] = generator.oneIn(2) ? others : [generator.pick(others)]
        var coordinators: [Int] = healthy
        if case .hungDisk = fault, home.contains(node), generator.oneIn(2) { coordinators = [node] }
        let isCold: Bool = generator.oneIn(2)
        clock.note(
            "\(kinds.map(\.rawValue)) through \(coordinators.map { $0 + 1 }), local levels: \(isLocal), cold: \(isCold)"
        )
        if isCold {
            try await startWithColdCaches()
        } else {
            try await client.start(all, replication: shape.replication)
        }
        func load(through nodes: [Int], seconds: Int) async -> [TimedRequest] {
            await client.load(kinds, through: nodes, perSecond: 60, seconds: seconds, isLocal: isLocal)
        }
        let (grace, seconds): (Int, Int) = (AvailabilityRun.graceSeconds, AvailabilityRun.measuredSeconds)
        let regions: [Fault] = shape.datacenters.dropFirst().map {
            .distance(nodes: shape.nodes(in: $0), milliseconds: 40)
        }
        await during(regions, seconds: regions.isEmpty ? 0 : 40) {
            violations += AvailabilityChecker.failures(in: await load(through: coordinators, seconds: 2))
            let start: UInt64 = cluster.world.nowNanoseconds + UInt64(grace) * 1_000_000_000
            let sick: [TimedRequest] = await during([fault], seconds: grace + seconds + 2) {
                await load(through: coordinators, seconds: grace + seconds)
            }
            cluster.nodes[node].kill()
            _ = await load(through: healthy, seconds: grace)
            compare(
                sick.filter { $0.sentAt >= start }, with: await load(through: healthy, seconds: seconds),
                isCoordinatorHung: coordinators == [node])
        }
    }
}
