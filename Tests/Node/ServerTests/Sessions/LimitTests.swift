import AdminProtocol
import CQL
import DataModel
import Driver
import Environment
import NodeCore
import Primitives
import SimulatedHost
import Simulation
import Testing

/// What bounds clients: the settings `native_transport_…`.
@Suite struct LimitTests {
    @Test(arguments: Dialect.all) func aMessageThatIsTooLargeIsRefusedAndTheConnectionGoesOn(dialect: Dialect) throws {
        let cluster = try NodeFixture.started(settings: ["native_transport_max_frame_size": "64KiB"])
        try cluster.run { cluster in
            let client = try await cluster.clients.start(
                on: cluster.node, version: dialect.version, compression: dialect.compression)
            let long = String(repeating: "x", count: 300_000)
            client.send(
                client.message(.query, stream: 3) { body in
                    body.writeQuery(
                        "SELECT v FROM k.t WHERE v = '\(long)'", options: QueryOptions(), version: dialect.version)
                })
            let refused = try await client.next()
            #expect(refused.error?.code == 0x2200 && refused.stream == 3)
            #expect(try await client.query("SELECT v FROM k.t", stream: 4).error == nil)
        }
    }

    @Test(arguments: [
        "native_transport_max_concurrent_connections", "native_transport_max_concurrent_connections_per_ip",
    ])
    func oneConnectionTooManyIsRefusedAndLoggedOnce(setting: String) throws {
        let cluster = try SimulatedCluster(seed: 1, settings: [setting: "2"])
        try cluster.start()
        try cluster.run { cluster in
            let first = try await cluster.clients.start(on: cluster.node)
            let second = try await cluster.clients.start(on: cluster.node)
            for _ in 0..<3 {
                let third = try await cluster.clients.open(to: cluster.node)
                await third.waitUntilClosed()
            }
            #expect(!first.isClosed && !second.isClosed)
            let lines = cluster.node.logLines.filter { $0.contains(setting) && $0.contains("WARNING") }
            // One for each shard at most: three connections are spread over two shards.
            #expect(lines.count >= 1 && lines.count <= 2, "\(lines)")
            first.close()
            await first.waitUntilClosed()
            try await cluster.clients.sleep(for: .milliseconds(10))
            _ = try await cluster.clients.start(on: cluster.node)
        }
    }

    @Test func noConnectionsMeansNone() throws {
        let cluster = try SimulatedCluster(seed: 1, settings: ["native_transport_max_concurrent_connections": "0"])
        try cluster.start()
        try cluster.run { cluster in
            let start: UInt64 = cluster.world.nowNanoseconds
            let client = try await cluster.clients.open(to: cluster.node)
            await client.waitUntilClosed()
            // Long before the handshake timeout, which closes a silent connection too.
            #expect(cluster.world.nowNanoseconds - start < 5_000_000_000)
        }
    }

    @Test func aSilentConnectionIsClosedAndABusyOneIsNot() throws {
        let cluster = try NodeFixture.started(settings: ["native_transport_idle_timeout": "1000ms"])
        try cluster.run { cluster in
            let silent = try await cluster.clients.start(on: cluster.node)
            let busy = try await cluster.clients.start(on: cluster.node)
            for _ in 0..<9 {
                try await cluster.clients.sleep(for: .milliseconds(300))
                busy.send(busy.message(.options, stream: 0))
                _ = try await busy.next()
            }
            #expect(silent.isClosed && !busy.isClosed)
            let since: UInt64 = cluster.world.nowNanoseconds
            await busy.waitUntilClosed()
            let waited: UInt64 = cluster.world.nowNanoseconds - since
            #expect(waited > 900_000_000 && waited < 1_100_000_000, "\(waited) ns")
        }
    }

    @Test func connectionsStayWhenNothingIsSaidOfIdleness() throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            try await cluster.clients.sleep(for: .seconds(3_000))
            #expect(try await client.query("SELECT v FROM k.t").error == nil)
        }
    }

    @Test func aConnectionThatNeverStartsIsClosed() throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.open(to: cluster.node)
            await client.waitUntilClosed()
            let waited: UInt64 = cluster.world.nowNanoseconds
            #expect(waited > 29_000_000_000 && waited < 32_000_000_000)
        }
    }

    @Test func olderVersionsAreRefusedWhereTheOperatorSaysSo() throws {
        let cluster = try SimulatedCluster(seed: 1, settings: ["native_transport_allow_older_protocols": "false"])
        try cluster.start()
        try cluster.run { cluster in
            for version in [ProtocolVersion.v3, .v4] {
                let client = try await cluster.clients.open(to: cluster.node, version: version)
                client.send(client.message(.startup, stream: 5) { $0.writeStartup() })
                let answer = try await client.next()
                #expect(answer.header.version == version && answer.stream == 5)
                let message: String = answer.error?.message ?? ""
                #expect(message.contains(version.name) && message.contains(ProtocolVersion.newest.name))
                await client.waitUntilClosed()
            }
            let connection = try await cluster.clients.connect(to: cluster.node)
            #expect(connection.version == .v5)
            let client = try await cluster.clients.open(to: cluster.node, version: .v6)
            client.send(client.message(.startup, stream: 5, flags: .useBeta) { $0.writeStartup() })
            #expect(try await client.next().header.opcode == .ready)
        }
    }

    /// More than the limits allow at once, as requests of the cold path that take a while.
    private func overload(_ dialect: Dialect, options: [String: String]) throws -> [WireResponse] {
        let cluster = try NodeFixture.started(
            settings: [
                "native_transport_max_request_data_in_flight_per_ip": "64KiB",
                "native_transport_max_request_data_in_flight": "128KiB",
            ])
        return try cluster.run { cluster in
            let client = try await cluster.clients.start(
                on: cluster.node, version: dialect.version, compression: dialect.compression, options: options)
            let padding = String(repeating: "y", count: 8_000)
            client.send(
                client.messages { write in
                    for key in 0..<100 {
                        write(.query, Int16(key), []) { body in
                            body.writeQuery(
                                "INSERT INTO k.t (id, v) VALUES (\(key), '\(padding)')", options: QueryOptions(),
                                version: dialect.version)
                        }
                    }
                })
            return try await client.next(100)
        }
    }

    @Test(arguments: Dialect.all) func aClientThatSendsTooMuchIsSlowedDown(dialect: Dialect) throws {
        let answers = try overload(dialect, options: [:])
        #expect(answers.allSatisfy { $0.error == nil })
    }

    @Test(arguments: Dialect.all) func aClientThatWantsToKnowIsToldOfOverload(dialect: Dialect) throws {
        let answers = try overload(dialect, options: ["THROW_ON_OVERLOAD": "1"])
        let refused = answers.filter { $0.error?.code == 0x1001 }
        let accepted = answers.filter { $0.error == nil }
        #expect(!refused.isEmpty && !accepted.isEmpty && refused.count + accepted.count == answers.count)
    }

    @Test(arguments: [false, true]) func replicatedWritesCountTowardTheBytesInFlight(throwsOnOverload: Bool) throws {
        let cluster = try SimulatedCluster(
            seed: 1, nodeCount: 3, shardCount: 1,
            settings: ["native_transport_max_request_data_in_flight_per_ip": "64KiB"])
        try cluster.start()
        let answers = try cluster.run { cluster in
            try await cluster.execute(
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
            try await cluster.execute(NodeFixture.table)
            let client = try await cluster.clients.start(
                on: cluster.node, version: .v5, compression: .none,
                options: throwsOnOverload ? ["THROW_ON_OVERLOAD": "1"] : [:])
            let insert = try await client.prepare(NodeFixture.insert)
            for node in cluster.nodes {
                node.machine.disk.faults.latency = SimulatedLatency(
                    minimum: .milliseconds(20), maximum: .milliseconds(20))
            }
            let value = NodeFixture.text(String(repeating: "y", count: 8_000))
            client.send(client.executions(insert, (0..<100).map { [NodeFixture.int($0), value] }))
            return try await client.next(100)
        }
        let refused = answers.filter { $0.error?.code == 0x1001 }
        #expect(refused.isEmpty != throwsOnOverload)
        #expect(answers.count { $0.error == nil } + refused.count == 100)
    }

    @Test(arguments: [false, true]) func writesWaitForRoomOnWhateverShardTheyAre(throwsOnOverload: Bool) throws {
        let cluster = try NodeFixture.started(shardCount: 2, settings: ["memtable_heap_space": "2MiB"])
        let answers = try cluster.run { cluster in
            let client = try await cluster.clients.start(
                on: cluster.node, version: .v5, compression: .none,
                options: throwsOnOverload ? ["THROW_ON_OVERLOAD": "1"] : [:])
            let insert = try await client.prepare(NodeFixture.insert)
            let value = NodeFixture.text(String(repeating: "y", count: 8_000))
            client.send(client.executions(insert, (0..<600).map { [NodeFixture.int($0), value] }))
            return try await client.next(600)
        }
        let refused = answers.filter { $0.error?.code == 0x1001 }
        #expect(refused.isEmpty != throwsOnOverload)
        #expect(answers.count { $0.error == nil } + refused.count == 600)
    }

    @Test(arguments: Dialect.all) func aClientThatDoesNotReadIsNotReadFrom(dialect: Dialect) throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            var link = LinkBehavior()
            link.windowByteCount = 16 << 10
            cluster.world.network.defaultLink = link
            let client = try await cluster.clients.start(
                on: cluster.node, version: dialect.version, compression: dialect.compression)
            let insert = try await client.prepare(NodeFixture.insert)
            let select = try await client.prepare(NodeFixture.select)
            // Random enough that compression does not help.
            var generator = SeededGenerator(seed: 1)
            let value = (0..<12_000).map { _ in String(UnicodeScalar(UInt8(33 + generator.below(90)))) }.joined()
            client.send(client.executions(insert, [[NodeFixture.int(1), NodeFixture.text(value)]]))
            _ = try await client.next()
            client.pause(true)
            let count = 2_000
            let bytes: [UInt8] = client.executions(select, (0..<count).map { _ in [NodeFixture.int(1)] })
            client.send(bytes)
            try await cluster.clients.sleep(for: .seconds(2))
            // More answers are due than are held for a client: the rest of the requests has not been taken. In v5 all of
            // them are in one segment, which is taken as a whole.
            if dialect.compression == .none, !dialect.version.hasSegments { #expect(client.unsentByteCount > 0) }
            client.pause(false)
            let answers = try await client.next(count)
            #expect(Set(answers.map(\.stream)).count == count)
            for answer in answers { #expect(answer.body.count > 12_000) }
        }
    }

    /// Some of these partitions are another shard's. All requests come in one piece.
    @Test(arguments: [1, 2, 3]) func slicesAreNotReadForAClientThatTakesNoAnswers(partition: Int) throws {
        try NodeFixture.started().run { cluster in
            let client = try await cluster.clients.start(on: cluster.node, version: .v4)
            let select = try await client.prepare("SELECT v FROM k.r WHERE p = ?")
            let value = String(repeating: "x", count: 100_000)
            for row in 0..<2 {
                _ = try await client.query("INSERT INTO k.r (p, c, v) VALUES (\(partition), \(row), '\(value)')")
            }
            client.pause(true)
            client.send(client.executions(select, Array(repeating: [NodeFixture.int(partition)], count: 200)))
            try await cluster.clients.sleep(for: .seconds(1))
            let admin = AdminClient("127.0.0.1", port: 7_199, host: cluster.node.machine.host)
            let stats = try await admin.get("/tablestats", [HTTPRequest.Parameter("name", "k.r")], as: Document.self)
                .json
            #expect((30...100).contains(stats["k"]["tables"]["r"]["local_read_count"].integerValue))
            client.pause(false)
            #expect(try await client.next(200).allSatisfy { try $0.rows().count == 2 })
        }
    }

    /// The session pauses for what has not left, and the network then takes all of it with one call.
    @Test(arguments: [ProtocolVersion.v4, .v5]) func manyLargeAnswersThatLeaveAtOnceDoNotEndTheTalk(
        version: ProtocolVersion
    ) throws {
        let cluster = try NodeFixture.started(shardCount: 1)
        try cluster.run { cluster in
            cluster.world.network.defaultLink.windowByteCount = 64 << 20
            let client = try await cluster.clients.start(on: cluster.node, version: version)
            let insert = try await client.prepare(NodeFixture.insert)
            let select = try await client.prepare(NodeFixture.select)
            let value = String(repeating: "x", count: 100_000)
            client.send(client.executions(insert, [[NodeFixture.int(1), NodeFixture.text(value)]]))
            _ = try await client.next()
            for _ in 0..<3 {
                client.send(client.executions(select, (0..<128).map { _ in [NodeFixture.int(1)] }))
                let answers = try await client.next(128)
                #expect(answers.allSatisfy { $0.body.count > 100_000 })
            }
        }
    }

    @Test(arguments: [1, 200]) func aClientThatEndsItsSideIsAnsweredFirst(count: Int) throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node, version: .v4)
            client.send(
                client.messages { write in
                    for stream in 0..<count {
                        write(.query, Int16(stream), []) { body in
                            let text = "INSERT INTO k.t (id, v) VALUES (\(stream), 'x')"
                            body.writeQuery(text, options: QueryOptions(), version: .v4)
                        }
                    }
                })
            client.endSending()
            let answers = try await client.next(count)
            #expect(answers.allSatisfy { $0.error == nil })
            await client.waitUntilClosed()
        }
    }
}
