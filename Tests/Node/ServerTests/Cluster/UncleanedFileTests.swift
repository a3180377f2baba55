import AntiEntropy
import Cluster
import DataModel
import Environment
import Primitives
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import NodeCore

/// An SSTable that is missing during a cleanup, and is put back later.
@Suite struct UncleanedFileTests {
    @Test(arguments: [false, true]) func itsOwnedRowsSurviveAndItsDeletedRowsDoNotReturn(isCorrupt: Bool) throws {
        try OperatedCluster.run(["a", "a"], replication: "2") { nodes in
            let table = try #require(nodes[0].running?.parts.metadata.current?.schema.table("k", "t")).id
            let disk = nodes[0].machine.disk
            try await nodes.fill(.all)
            let before = disk.files()
            try await nodes[0].perform { try await $0.parts.engine.flush(tables: [table]) }
            let path = try #require(disk.files().first { $0.hasSuffix(".sst") && !before.contains($0) })
            var bytes = try #require(disk.contents(of: path))
            if isCorrupt { bytes[100] ^= 1 }
            try await nodes.alter("1")
            try await nodes.settle()
            // As after a deletion of its rows and a purge.
            try await nodes[1].perform { try await $0.parts.engine.truncate(id: table) }
            let ownedCount = try await nodes.count(.all)
            try #require((1..<OperatedCluster.rowCount).contains(ownedCount))
            await nodes[0].stop()
            disk.deleteFile(path)
            try await nodes.restart(0)
            try await nodes.alter("2")
            try await nodes.letTimePass(.seconds(10))
            await nodes[0].stop()
            disk.putFile(bytes, at: path)
            try await nodes.restart(0)
            if isCorrupt {
                try await nodes.letTimePass(.seconds(30))
            } else {
                try await nodes.cluster.waitUntilHealed()
            }
            #expect(try nodes.isIncomplete(0) == isCorrupt)
            if isCorrupt { return }
            try await nodes.settle()
            #expect(try await nodes.count(.all) == ownedCount)
        }
    }
}
