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
                #expect(await words { try await request(.two) }?.contains("consistency level TWO") == true)
            }
            let times = try await session.execute("SELECT writetime(v) FROM t").rows.map { try $0.decode(Int.self) }
            #expect(times == [77, 77, 77, 77])
        }
    }

    @Test func everyKindOfRequestUsesTheLevelOfTheSession() throws {
        var options = ClusterOptions()
        options.requestDefaults.consistency = .two
        try ClientWorld.run(schema: ["CREATE TABLE t (id int PRIMARY KEY)"], options: options) { session, _ in
            let text: String = "SELECT id FROM t"
            let select = try await session.prepare(text)
            let requests: [() async throws -> Void] = [
                { _ = try await session.query(text) },
                { _ = try await session.execute(select) },
                { _ = try await session.batch([BatchStatement("INSERT INTO t (id) VALUES (1)")]) },
                { for try await _ in session.pages(text) {} },
                { for try await _ in session.pages(select) {} },
            ]
            for request in requests {
                #expect(await words { try await request() }?.contains("consistency level TWO") == true)
            }
        }
    }
}
