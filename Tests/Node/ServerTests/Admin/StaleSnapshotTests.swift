import CQL
import DataModel
import Environment
import Simulation
import Storage
import Testing

@testable import NodeCore

@Suite struct StaleSnapshotTests {
    @Test(arguments: [[], ["keyspace", "table"]]) func rowsOfARangeThatWasHandedOverAreNotImported(names: [String])
        throws
    {
        try OperatedCluster.run(["a", "b", "c"], replication: "'a': 1, 'b': 1") { nodes in
            try await nodes.fill(.all)
            try await nodes[1].perform { try await $0.services.engine.snapshot(named: "owner") }
            try await nodes.kill(1)
            try await nodes.alter("'a': 1")
            try await nodes.settle()
            try await nodes.restart(1)
            try await nodes.letTimePass(.seconds(3))
            let snapshots = try await nodes[1].perform {
                try await $0.services.engine.snapshot(named: "retained")
                return try await $0.services.engine.snapshots()
            }
            try await nodes.query("TRUNCATE k.t")
            try await nodes.alter("'a': 1, 'b': 1")
            try await nodes.settle()
            for (name, count) in [("retained", 0), ("owner", OperatedCluster.rowCount)] {
                let snapshot = try #require(snapshots.first { $0.name == name && $0.table == "t" })
                try await nodes[1].command(
                    .work, "/import", [("directory", snapshot.folder)] + zip(names, ["k", "t"]),
                    from: nodes.cluster.clients)
                #expect(try await nodes.count(.all) == count)
            }
        }
    }

    @Test func onlyAWholeListOfTokensIsAccepted() {
        #expect(
            StaleTokensFile.tokens(in: "-5 7\r\n9 9\nend") == TokenRanges([Token(-5)...Token(7), Token(9)...Token(9)]))
        for text in ["", "end", "1 2\n", "2 1\nend", "1\nend", "1 x\nend"] {
            #expect(StaleTokensFile.tokens(in: text) == nil)
        }
    }
}
