import Cluster
import DataModel
import Environment
import NodeCore
import Primitives
import SimulatedHost

/// Six nodes in three racks, of which one loses power during a ring change.
extension AvailabilityRun {
    private static let memberCount = 6

    func checkRackOutage() async throws {
        let members = Array(0..<AvailabilityRun.memberCount)
        try await client.start(members, replication: shape.replication)
        let value = String(decoding: (0..<4_000).map { _ in UInt8(48 + generator.below(64)) }, as: UTF8.self)
        for key in 1...Int32(600) {
            try await client.execute("INSERT INTO sim.rows (k, c, v) VALUES (?, 0, ?)", [-key, value], at: .all, on: 0)
        }
        let rack: Int = generator.below(3)
        let coordinators: [Int] = members.filter { $0 % 3 != rack }
        let changeCount: Int = try beginChanges(in: rack)
        while cluster.nodes[coordinators[0]].running?.services.metadata.current?.changes.count != changeCount {
            try await cluster.clients.sleep(for: .milliseconds(100))
        }
        try await cluster.clients.sleep(for: .seconds(1))
        for node in cluster.nodes.indices where node % 3 == rack { cluster.nodes[node].crash() }
        let start: UInt64 = cluster.world.nowNanoseconds + UInt64(AvailabilityRun.graceSeconds) * 1_000_000_000
        // The rack is marked down after nine seconds, and its joining node is rolled back later.
        let requests: [TimedRequest] = await client.load(through: coordinators, perSecond: 10, seconds: 20)
        violations += AvailabilityChecker.failures(
            in: requests.filter { $0.sentAt >= start || $0.failure?.contains("navailable") == true })
    }

    /// Starts changes, of which at least one is in the rack that will go down. Returns their number.
    private func beginChanges(in rack: Int) throws -> Int {
        let spares = Array(AvailabilityRun.memberCount..<shape.nodeCount)
        switch situation {
        case .rackInJoin:
            for spare in spares { inBackground { try await self.cluster.nodes[spare].start() } }
            return spares.count
        case .rackInDecommission:
            for node in 0..<3 {
                inBackground { try await self.cluster.nodes[node].perform { _ = try await $0.decommission() } }
            }
            return 3
        case .rackInMove:
            let tokens: [Token] = (0..<16).map { _ in Token(Int64(bitPattern: generator.next())) }
            inBackground { try await self.cluster.nodes[rack].perform { _ = try await $0.move(to: tokens) } }
            return 1
        default:
            let successor: SimulatedNode = cluster.nodes[spares[rack]]
            cluster.nodes[rack].crash()
            try successor.configuration.set("replace_address_first_boot", cluster.nodes[rack].address.hostText)
            inBackground { try await successor.start() }
            return 1
        }
    }

    /// A command never returns if its node loses power.
    private func inBackground(_ command: @escaping @Sendable () async throws -> Void) {
        cluster.clients.host.background.run("change the ring", on: cluster.clients.host.loops[0]) { [clock] in
            do { try await command() } catch { clock.note("the change has failed: \(error)") }
        }
    }
}
