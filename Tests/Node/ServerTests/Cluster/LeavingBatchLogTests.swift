import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import NodeCore

/// A node is decommissioned while it has the only copy of batches that were applied in part.
@Suite struct LeavingBatchLogTests {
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
            try await nodes[0].perform { try await $0.parts.engine.flush() }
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
            try await nodes[0].perform { $0.parts.coordination.batchLog.setThrottle(bytesPerSecond: bytesPerSecond) }
            try await nodes.restart(2)
            // The decommission begins after the first replay has.
            try await nodes.letTimePass(.seconds(12))
            #expect(try await nodes[0].perform { try await $0.decommission(isForced: true) })
            try await nodes.kill(0)
            #expect(try await nodes.count("j.t", at: 2, .all) == 12)
        }
    }
}
