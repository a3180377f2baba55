import MartletClient
import Testing

@Suite struct ConsistencyTests {
    @Test func aLevelAppliesToOneRequestAndKeepsTheOtherDefaults() throws {
        var options = ClusterOptions()
        options.requestDefaults.timestamp = 77
        try ClientWorld.run(schema: ["CREATE TABLE t (id int PRIMARY KEY, v int)"], options: options) { session, _ in
            let insert = try await session.prepare("INSERT INTO t (id, v) VALUES (?, 1)")
            let select = try await session.prepare("SELECT v FROM t")
            let requests: [(Consistency) async throws -> Void] = [
                { try await session.execute("INSERT INTO t (id, v) VALUES (\(1), 1)", consistency: $0) },
                { try await session.query("INSERT INTO t (id, v) VALUES (2, 1)", consistency: $0) },
                { try await session.batch(["INSERT INTO t (id, v) VALUES (\(3), 1)"], consistency: $0) },
                { try await session.execute(insert, values: [4], consistency: $0) },
                { for try await _ in session.rows("SELECT v FROM t", consistency: $0) {} },
                { for try await _ in session.pages(select, consistency: $0) {} },
                { try await session.query("SELECT v FROM t WHERE id = ?", values: [Int32(1)], consistency: $0) },
                { for try await _ in session.pages("SELECT v FROM t", values: [], consistency: $0) {} },
                { try await session.batch([BatchStatement(insert, values: [4])], consistency: $0) },
            ]
            for request in requests {
                try await request(.all)
                #expect(await errorMessage { try await request(.two) }?.contains("consistency level TWO") == true)
            }
            let times = try await session.execute("SELECT writetime(v) FROM t").rows.map { try $0.decode(Int.self) }
            #expect(times == [77, 77, 77, 77])
        }
    }
}
