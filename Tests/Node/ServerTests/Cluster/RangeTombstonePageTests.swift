import DataModel
import Environment
import Primitives
import Query
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import Coordination
@testable import NodeCore

@Suite struct RangeTombstonePageTests {
    /// The replicas flush at different times, so each has loaded other range tombstones where a page ends.
    @Test func replicasWithDifferentSSTablesHaveEqualDigests() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3", shardCount: 1) { nodes in
            try await nodes.query("CREATE TABLE k.w (id int, c int, PRIMARY KEY (id, c))")
            var random = SeededGenerator(seed: 1)
            for _ in 0..<120 {
                let (start, width) = (random.next(upperBound: UInt64(200)), random.next(upperBound: UInt64(30)))
                try await nodes.query(
                    "DELETE FROM k.w WHERE id = 1 AND c >= \(start) AND c <= \(start + width)",
                    "INSERT INTO k.w (id, c) VALUES (1, \(random.next(upperBound: UInt64(200))))", at: 0, .all)
                guard width < 3 else { continue }
                try await nodes[Int(width)].perform { try await $0.services.engine.flush() }
            }
            for limit in 1...12 {
                for order in ["ASC", "DESC"] {
                    let rows = "k.w WHERE id = 1 ORDER BY c \(order) LIMIT \(limit)"
                    #expect(try await nodes.count(rows, .all) == limit)
                }
            }
            let mismatchCount = try await nodes[0].perform { node in
                try await node.services.group.run(on: 0) { $0.coordination.reads.repairCounts.attempted }
            }
            #expect(mismatchCount == 0)
        }
    }
}
