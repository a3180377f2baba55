import DataModel
import Primitives
import Simulation
import Testing

/// Random writes with colliding timestamps, of which base tables and views lose some.
@Suite struct RandomViewCheckTests {
    private static func write(_ random: inout SeededGenerator) -> String {
        func pick(_ count: Int) -> Int { Int.random(in: 0..<count, using: &random) }
        let (p, c, time) = (pick(4), ["1.0", "2.50", "3"][pick(3)], "USING TIMESTAMP \(pick(30))")
        let (row, using) = ("WHERE p = \(p) AND c = \(c)", time + ["", "", " AND TTL 9000", " AND TTL 1"][pick(4)])
        let (v, n) = (["''", "'x'", "'y'"][pick(3)], pick(3))
        let statements: [String] = [
            "INSERT INTO k.r (p, c, v, w) VALUES (\(p), \(c), \(v), \(n)) \(using)",
            "INSERT INTO k.r (p, c) VALUES (\(p), \(c)) \(using)", "UPDATE k.r \(using) SET v = \(v) \(row)",
            "UPDATE k.r \(using) SET w = \(n) \(row)", "UPDATE k.r \(using) SET s = s + {\(n)} \(row)",
            "UPDATE k.r \(using) SET s = {\(n)} \(row)", "DELETE \(["v", "w", "s"][n]) FROM k.r \(time) \(row)",
            "DELETE FROM k.r \(time) WHERE p = \(p)" + [" AND c = \(c)", " AND c > \(c)", ""][n],
        ]
        return statements[pick(statements.count)]
    }

    @Test(arguments: UInt64(1)...3) func oneCheckMakesEveryReplicaOfAViewMatch(seed: UInt64) throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "\(1 + seed % 3)", shardCount: 2) { nodes in
            let keys = "FROM k.r WHERE p IS NOT NULL AND c IS NOT NULL"
            try await nodes.query(
                "CREATE TABLE k.r (p int, c decimal, v text, w int, s set<int>, PRIMARY KEY (p, c))",
                "CREATE MATERIALIZED VIEW k.keyed AS SELECT * \(keys) AND v IS NOT NULL PRIMARY KEY (v, c, p)",
                "CREATE MATERIALIZED VIEW k.part AS SELECT p, c, w \(keys) PRIMARY KEY (c, p)")
            try await nodes.waitUntilViewsAreBuilt()
            var random = SeededGenerator(seed: seed)
            for round in 0..<12 {
                for _ in 0..<30 { try await nodes.query(Self.write(&random), at: 0, .all) }
                let victims = (0..<3).filter { _ in Int.random(in: 0..<4, using: &random) > 0 }
                try await nodes.loseRows(of: ["r", "keyed", "r", "part"][round % 4], on: victims)
                try await nodes.setViewUpdates(round % 3 > 0, of: "r", on: victims)
                for _ in 0..<15 { try await nodes.query(Self.write(&random), at: 0, .all) }
                // The values with the short TTL expire.
                try await nodes.letTimePass(.seconds(3))
                // The base rows that the first check repairs also update the second view.
                for (view, columns) in [("part", "p, c, w"), ("keyed", "p, c, v, w, s")] {
                    _ = try await nodes.checkView(view)
                    #expect(try await nodes.checkView(view) == 0, "round \(round), \(view)")
                    let stored = try await nodes.lines(columns, of: view, at: round % 3, .one)
                    let base = try await nodes.lines(columns, of: "r", .all).filter { !$0.contains("\"v\": null") }
                    #expect(stored == base, "round \(round), \(view)")
                }
            }
        }
    }
}
