import CQL
import DataModel
import Driver
import SimulatedHost
import Simulation
import Testing

/// What a quorum of view replicas knows when a write is acknowledged.
@Suite struct ViewQuorumTests {
    /// Two of a view's three replicas can lag, as the base replicas on the near side see it.
    @Test(arguments: [12, 60]) func aQuorumReadSeesEveryWriteAcrossASlowLink(milliseconds: Int) throws {
        let cluster = try SimulatedCluster(seed: 1, nodeCount: 4, settings: ["continuous_repair": "false"])
        try cluster.start()
        try cluster.run { cluster in
            for text in [
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
                "CREATE TABLE k.t (id int PRIMARY KEY, v int)",
                "CREATE MATERIALIZED VIEW k.by_v AS SELECT id, v FROM k.t WHERE id IS NOT NULL AND v IS NOT NULL "
                    + "PRIMARY KEY (v, id)",
            ] { try await cluster.execute(text) }
            try await cluster.letTimePass(.seconds(10))
            for (near, far) in [(0, 2), (0, 3), (1, 2), (1, 3)] {
                cluster.delay(from: near, to: far, milliseconds: milliseconds)
                cluster.delay(from: far, to: near, milliseconds: milliseconds)
            }
            var missed: [Int] = []
            for id in 0..<300 {
                try await cluster.execute("INSERT INTO k.t (id, v) VALUES (\(id), \(id + 1_000))")
                let found = try await cluster.execute("SELECT id FROM k.by_v WHERE v = \(id + 1_000)", at: 3)
                if found.isEmpty { missed.append(id) }
            }
            #expect(missed == [])
        }
    }
}
