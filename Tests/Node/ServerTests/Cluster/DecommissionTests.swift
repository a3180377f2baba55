import CQL
import Cluster
import Coordination
import DataModel
import Driver
import Environment
import Primitives
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import NodeCore

/// Work that is unfinished when a node is decommissioned.
@Suite struct DecommissionTests {
    // MARK: Requests

    // Requests that are in flight when a decommission ends.

    /// Writes and reads until the node has left, and returns the errors that the coordinator sent.
    private func errors(_ nodes: OperatedCluster, at index: Int, key: Int, _ level: Consistency) async throws
        -> [String]
    {
        let client = try await nodes.cluster.clients.connect(to: nodes[index])
        defer { client.close() }
        let statements = [
            "UPDATE k.t SET v = 2 WHERE id = \(key)", "SELECT v FROM k.t WHERE id = \(key)", "SELECT id FROM k.t",
        ]
        var errors: [String] = []
        while nodes[index].running?.owners.count == 4 {
            // A request that is still on the wire when its coordinator leaves is never read.
            let hasArrived = Awaited<Bool>()
            _ = nodes.cluster.clients.host.loops[0].schedule(after: .milliseconds(1)) {
                hasArrived.finish(index != 3 || nodes[index].running?.owners.count == 4)
            }
            do {
                _ = try await client.query(statements[key % 3], options: QueryOptions(consistency: level))
            } catch {
                if await hasArrived.wait() { errors.append("\(statements[key % 3]): \(error)") }
            }
        }
        return errors
    }

    @Test func aNodeThatHasLeftDeletesNothing() throws {
        try OperatedCluster.run(["a", "a"], replication: "1") { nodes in
            let owned = nodes[1].running?.services.metadata.current?.ranges(ownedBy: try nodes.id(1))["k"]
            #expect(try await nodes[1].perform { try await $0.decommission() })
            try await nodes.letTimePass(.seconds(100))
            let services = try #require(nodes[1].running).services
            let table = try #require(services.metadata.current?.schema.table("k", "t"))
            #expect(services.engine.health.states(of: table.id).tokens { $0 == .retained(.handover) } == owned)
        }
    }

    @Test(arguments: [(3, Consistency.quorum), (3, .all), (0, .all)])
    func requestsInFlightSucceed(coordinator: Int, level: Consistency) throws {
        try OperatedCluster.run(["a", "a", "a", "a"], replication: "3") { nodes in
            try await nodes.fill(.all)
            for source in nodes.cluster.nodes {
                for target in nodes.cluster.nodes where source !== target {
                    nodes.cluster.world.network.changeLink(from: source.machine, to: target.machine) {
                        $0.latency = SimulatedLatency(minimum: .milliseconds(5), maximum: .milliseconds(30))
                    }
                }
            }
            let host = nodes.cluster.clients.host
            let clients: [LoopWork<[String], any Error>] = (0..<24).map { key in
                LoopWork("client", on: host.loops[0], of: host) {
                    try await errors(nodes, at: coordinator, key: key, level)
                }
            }
            #expect(try await nodes[3].perform { try await $0.decommission() })
            for client in clients { for error in try await client.value() { Issue.record("\(error)") } }
        }
    }

    @Test func aNodeThatHasLeftIsDisconnectedLater() throws {
        try OperatedCluster.run(["a", "a"], replication: "1") { nodes in
            let (services, left) = (try #require(nodes[0].running).services, try nodes.id(1))
            #expect(try await nodes[1].perform { try await $0.decommission() })
            try await nodes.cluster.waitUntil("the node is disconnected", within: 31) {
                !services.coordination.services.messages.shards[0].knows(left)
            }
            #expect(!services.gossip.liveness.isAlive(left))
        }
    }

    // MARK: Logged batches

    // A node is decommissioned while it has the only copy of batches that were applied in part.

    /// Writes batches that reach `k.t` on node 1, but not `j.t` on node 2. Node 0 keeps them.
    private func interruptBatches(_ count: Int, _ nodes: OperatedCluster) async throws {
        try await nodes.query(
            "CREATE KEYSPACE j WITH replication = \(OperatedCluster.options("'c': 1"))",
            "CREATE TABLE j.t (id int PRIMARY KEY, v text)")
        try await nodes.kill(2)
        for id in 0..<count {
            let value = String(repeating: "x", count: 2_000)
            try? await nodes.query(
                "BEGIN BATCH INSERT INTO k.t (id, v) VALUES (\(id), 1); "
                    + "INSERT INTO j.t (id, v) VALUES (\(id), '\(value)'); APPLY BATCH", at: 0, .any)
        }
        #expect(try await nodes.count(at: 1, .all) == count)
    }

    @Test(arguments: [false, true]) func itWaitsForBatchesThatItCannotReadYet(isCorrupt: Bool) throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'b': 1") { nodes in
            let disk = nodes[0].machine.disk
            try await interruptBatches(40, nodes)
            try await nodes[0].perform { try await $0.services.engine.flush() }
            await nodes[0].stop()
            try await nodes.restart(2)
            let first = try #require(disk.files().first { $0.hasSuffix(".sst") })
            if isCorrupt { disk.flipBit(0, ofByte: 30, in: first) }
            try await nodes.restart(0)
            #expect(try await nodes[0].perform { try await $0.decommission(isForced: true) })
            try await nodes.kill(0)
            // Only the batches in the corrupt block are lost.
            let count = try await nodes.count("j.t", at: 2, .all)
            #expect(count >= (isCorrupt ? 20 : 40))
        }
    }

    @Test(arguments: [0, 1_024]) func itWaitsForAThrottledReplay(bytesPerSecond: Int) throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'b': 1") { nodes in
            try await interruptBatches(12, nodes)
            try await nodes[0].perform { $0.services.coordination.batchLog.setThrottle(bytesPerSecond: bytesPerSecond) }
            try await nodes.restart(2)
            // The decommission begins after the first replay has.
            try await nodes.letTimePass(.seconds(12))
            #expect(try await nodes[0].perform { try await $0.decommission(isForced: true) })
            try await nodes.kill(0)
            #expect(try await nodes.count("j.t", at: 2, .all) == 12)
        }
    }
}
