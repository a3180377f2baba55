import CQL
import DataModel
import Driver
import Environment
import NodeCore
import SimulatedHost
import Simulation
import Storage
import Testing

/// A node one of whose files has bytes that nobody wrote there.
@Suite struct CorruptionTests {
    @Test(arguments: [true, false]) func aDamagedFileIsMendedFromTheOtherReplicas(isMissing: Bool) throws {
        let cluster = try SimulatedCluster(seed: 5, nodeCount: 3)
        try cluster.start()
        try cluster.run { cluster in
            let connection = try await cluster.clients.connect(to: cluster.nodes[0])
            _ = try await connection.query(
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
            _ = try await connection.query("CREATE TABLE k.t (id int PRIMARY KEY, v text)")
            for id in 0..<200 {
                let value = String(repeating: "\(id * 7_919) ", count: 60)
                _ = try await connection.query(
                    "INSERT INTO k.t (id, v) VALUES (\(id), '\(value)')", options: QueryOptions(consistency: .all))
            }
            connection.close()
            let broken: SimulatedNode = cluster.nodes[1]
            await broken.stop()
            let disk: SimulatedDisk = broken.machine.disk
            let files: [String] = disk.files().filter { $0.hasSuffix(".sst") }
            let path: String = try #require(files.max { disk.size(of: $0) < disk.size(of: $1) })
            if isMissing { disk.deleteFile(path) } else { disk.flipBit(3, ofByte: 600, in: path) }
            try await broken.restart()
            // Whoever asks this node gets every row, from others as long as it does not have it.
            for _ in 0..<2 {
                let reader = try await cluster.clients.connect(to: broken)
                #expect(try await reader.query("SELECT id FROM k.t").rows.count == 200)
                for id in 0..<200 {
                    let found = try await reader.query("SELECT id FROM k.t WHERE id = \(id)")
                    #expect(found.rows.count == 1, "row \(id)")
                }
                reader.close()
                try await cluster.waitUntil("the file is healed", within: 60) {
                    try await broken.perform { $0.engine.health.quarantinedSSTables.isEmpty }
                }
            }
            #expect(broken.logLines.contains { $0.contains("Restored the data of a corrupt SSTable") })
        }
    }

    @Test func metadataThatIsMendedFromItsCopyIsNamedInTheLog() throws {
        try NodeFixture.started().run { cluster in
            await cluster.node.stop()
            let disk: SimulatedDisk = cluster.node.machine.disk
            disk.flipBit(3, ofByte: 20, in: "/data/metadata/cluster")
            try await cluster.node.restart()
            let lines = cluster.node.logLines.filter { $0.contains("from its redundant copy") }
            #expect(lines.count == 1)
            #expect(lines.first?.contains("metadata/cluster") == true)
        }
    }
}
