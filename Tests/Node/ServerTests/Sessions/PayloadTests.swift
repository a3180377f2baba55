import CQL
import DataModel
import SimulatedHost
import Simulation
import Testing

/// A custom payload comes back with the result of its own request, whichever way that takes.
@Suite struct PayloadTests {
    private static func payload(_ stream: Int, round: Int) -> [String: [UInt8]?] {
        switch (stream + round) % 5 {
        case 0: [:]
        case 1: ["large": Array(repeating: UInt8(stream), count: 600)]
        case 2: ["naïve": [UInt8(round)], "nothing": nil]
        default: ["traceparent": Array("\(round) \(stream)".utf8), "nothing": nil]
        }
    }

    /// Sends one request on each of 40 streams, and returns the answers in their order.
    private static func send(
        _ statement: PreparedResult, _ level: Consistency, round: Int, _ client: WireClient,
        _ values: @escaping (Int) -> [BoundValue]
    ) async throws -> [WireResponse] {
        client.send(
            client.messages { write in
                for stream in 0..<40 {
                    let payload: [String: [UInt8]?] = payload(stream, round: round)
                    write(.execute, Int16(stream), payload.isEmpty ? [] : .customPayload) { body in
                        if !payload.isEmpty { body.writeBytesMap(payload) }
                        body.writeExecute(
                            statementID: statement.statementID, resultMetadataID: statement.resultMetadataID,
                            options: QueryOptions(consistency: level), values: values(stream), version: client.version)
                    }
                }
            })
        let answers: [WireResponse] = try await client.next(40).sorted { $0.header.stream < $1.header.stream }
        for (stream, answer) in answers.enumerated() {
            #expect(try answer.prefix().customPayload == (answer.error == nil ? payload(stream, round: round) : [:]))
        }
        return answers
    }

    @Test(arguments: Dialect.all.filter { $0.version != .v3 }, [1, 3])
    func itComesBackWithItsResultAndWithNoOther(dialect: Dialect, nodeCount: Int) throws {
        let cluster = try SimulatedCluster(seed: 1, nodeCount: nodeCount, shardCount: 2)
        try cluster.start()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(
                on: cluster.node, version: dialect.version, compression: dialect.compression)
            _ = try await client.query(
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': \(min(nodeCount, 2))}"
            )
            _ = try await client.query(NodeFixture.table)
            try await cluster.waitUntilMembersAgree()
            let (insert, select) = (
                try await client.prepare(NodeFixture.insert), try await client.prepare(NodeFixture.select)
            )
            let written = try await PayloadTests.send(insert, .all, round: 0, client) {
                [NodeFixture.int($0), $0 % 7 == 0 ? .bytes([0xFF]) : NodeFixture.text("v\($0)")]
            }
            #expect(written.map { $0.error != nil } == (0..<40).map { $0 % 7 == 0 })
            for (round, level): (Int, Consistency) in [(1, .one), (2, .all), (3, .serial), (4, .one)] {
                let read = try await PayloadTests.send(select, level, round: round, client) { [NodeFixture.int($0)] }
                #expect(try read.map { try $0.rows() } == (0..<40).map { $0 % 7 == 0 ? [] : [[Array("v\($0)".utf8)]] })
            }
        }
    }
}
