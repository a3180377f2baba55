import CQL
import DataModel
import Environment
import Primitives
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import Coordination
@testable import NodeCore

@Suite struct FullDiskTests {
    /// Another program takes the space above the floor, on all nodes.
    @Test func aFullClusterTakesDeletionsAndStoresNoHints() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3", shardCount: 1) { nodes in
            try await nodes.fillLarge(rowCount: 200)
            for index in 0..<3 { try await nodes[index].perform { try await $0.services.engine.flush() } }
            try await nodes.letTimePass(.seconds(30))
            for index in 0..<3 {
                let disk = nodes[index].machine.disk
                var free = 4 << 20
                repeat {
                    free -= 32 << 10
                    disk.faults.capacityByteCount = disk.usedByteCount + free
                } while try await nodes[index].perform({ try await $0.services.engine.ledger.measure().pressure })
                    == .none
            }
            try await nodes.letTimePass(.seconds(15))
            await #expect(throws: CQLError.self) {
                try await nodes.query("INSERT INTO k.large (id, v) VALUES (0, 'x')")
            }
            #expect(try await nodes[0].perform { await $0.services.hints.currentCounters().created } == 0)
            for id in 0..<100 { try await nodes.query("DELETE FROM k.large WHERE id = \(id)", at: 0, .all) }
            try await nodes.query("DELETE FROM k.large WHERE id IN (100, 101, 102)", at: 0, .all)
            for index in 0..<3 { nodes[index].machine.disk.faults.capacityByteCount = nil }
            try await nodes.letTimePass(.seconds(10))
            try await nodes.query("INSERT INTO k.large (id, v) VALUES (0, 'x')", at: 0, .all)
            #expect(try await nodes.count("k.large", .one) == 98)
        }
    }
}
