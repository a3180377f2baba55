import MartletClient
import Simulation
import Testing

@Suite struct TableChangesTests {
    private struct Order: Codable, Equatable {
        var id: Int
        var itemCount: Int?
    }

    private static let schema: [String] = [
        "CREATE TABLE t (id int PRIMARY KEY) WITH cdc = true", "INSERT INTO t (id) VALUES (1)",
    ]

    @Test func changesDecodeAsRowsDo() throws {
        let schema: [String] =
            RowDecodingTests.schema + [
                "ALTER TABLE t WITH cdc = {'preimage': true}",
                """
                INSERT INTO t (id, tiny, short, long, huge, half, exact, price, is_open, name, size, bytes, host, span, opening,
                    counts, home, place, vector) VALUES (1, 2, 3, 4, 5, 0.1, Infinity, 1.50, true, '', 'small', 0x01, '::1', 1h,
                    '12:00:00', {'a': 1}, {street: 'é'}, (1.5, 'b'), [1, 2, 3])
                """,
            ]
        let values: [RowDecodingTests.Everything] = try ClientWorld.run(schema: schema) { session, _ in
            var (options, values): (ChangeFeedOptions, [RowDecodingTests.Everything]) = (ChangeFeedOptions(), [])
            options.follows = false
            for try await change in session.changes(of: "t", options: options) {
                if let value = try change.decode(RowDecodingTests.Everything.self) { values.append(value) }
            }
            for try await row in session.rows("SELECT * FROM t") {
                values.append(try row.decode(RowDecodingTests.Everything.self))
            }
            return values
        }
        #expect(values.count == 2 && values[0] == values[1])
    }

    @Test func aSnapshotDecodesShortTuples() throws {
        struct Route: Decodable, Equatable {
            var start: [Int?]
            var stops: [[Int?]]
        }
        let schema: [String] = [
            "CREATE TABLE t (id int PRIMARY KEY, start tuple<int, int, int>, stops list<tuple<int, int, int>>, "
                + "fares map<tuple<text, int, int>, int>) WITH cdc = true",
            "INSERT INTO t (id, start, stops, fares) VALUES (1, (1, 2), [(3, 4)], {('a', 6): 5})",
        ]
        let route: Route? = try ClientWorld.run(schema: schema) { session, _ in
            for try await change in session.changes(of: "t", from: .snapshot) where change.operation == .snapshot {
                return try change.decode(Route.self)
            }
            return nil
        }
        #expect(route == Route(start: [1, 2, nil], stops: [[3, 4, nil]]))
    }

    @Test func aReaderOutlastsANewColumnAndANodeFailure() throws {
        let orders: [Order] = try ClientWorld.run(nodes: 3, schema: Self.schema) { session, cluster in
            var orders: [Order] = []
            for try await change in session.changes(of: "k.t") {
                guard let order = try change.decode(Order.self) else { continue }
                orders.append(order)
                if orders.count == 2 { break }
                try await session.execute("ALTER TABLE t ADD item_count int")
                try await session.execute("UPDATE t SET item_count = 7 WHERE id = 2", consistency: .all)
                cluster.node.kill()
            }
            return orders
        }
        #expect(orders == [Order(id: 1), Order(id: 2, itemCount: 7)])
    }

    @Test func anIdleReaderWaitsLessThanTheRequestTimeout() throws {
        var hasty: ClusterOptions = ClusterOptions()
        hasty.connection.requestTimeout = .seconds(1)
        let count: Int = try ClientWorld.run(schema: Self.schema, options: hasty) { session, _ in
            var (options, count): (ChangeFeedOptions, Int) = (ChangeFeedOptions(), 0)
            options.retryTimeout = .zero
            for try await change in session.changes(of: "t", from: .now, options: options) {
                guard change.operation == .progress, count < 3 else { break }
                count += 1
            }
            return count
        }
        #expect(count == 3)
    }

    @Test(arguments: [true, false])
    func retriesEndWithTheSessionOrAtTheirTimeout(_ closes: Bool) throws {
        let error: String? = try ClientWorld.run(schema: Self.schema) { session, cluster in
            var options: ChangeFeedOptions = ChangeFeedOptions()
            options.retryTimeout = closes ? nil : .seconds(20)
            if closes { session.close() } else { cluster.node.kill() }
            return await errorMessage { for try await _ in session.changes(of: "t", options: options) {} }
        }
        #expect(error != nil)
    }
}
