import CQL
import Primitives
import SimulatedHost
import Simulation
import Testing

/// Prepared statements of single rows, which most requests of most clients are.
@Suite struct HotPathTests {
    @Test(arguments: Dialect.all) func manyRequestsInOnePieceAreAllAnswered(dialect: Dialect) throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(
                on: cluster.node, version: dialect.version, compression: dialect.compression)
            let insert = try await client.prepare(NodeFixture.insert)
            let select = try await client.prepare(NodeFixture.select)
            let keys = Array(0..<200)
            client.send(client.executions(insert, keys.map { [NodeFixture.int($0), NodeFixture.text("value \($0)")] }))
            let written = try await client.next(keys.count)
            #expect(written.map(\.stream).sorted() == keys.map { Int16($0) })
            for answer in written { #expect(try answer.decoded() == .void) }

            client.send(client.executions(select, keys.map { [NodeFixture.int($0)] }))
            let read = try await client.next(keys.count)
            for answer in read {
                let rows = try answer.rows()
                #expect(rows == [[Array("value \(answer.stream)".utf8)]])
            }
            // Half of the keys are another shard's, so that their answers come later than those of this one.
            #expect(read.map(\.stream) != read.map(\.stream).sorted())
        }
    }

    /// From some megabytes on, requests are looked at before their turn.
    @Test(arguments: [ProtocolVersion.v4, .v5]) func aLookAheadChangesNoAnswer(version: ProtocolVersion) throws {
        try NodeFixture.started(shardCount: 1).run { cluster in
            let client = try await cluster.clients.start(on: cluster.node, version: version)
            let (insert, select) = (
                try await client.prepare(NodeFixture.insert), try await client.prepare(NodeFixture.select)
            )
            let other = try await client.prepare("SELECT v FROM k.r WHERE p = ?")
            let padding = String(repeating: "x", count: 4_000)
            for start in stride(from: 0, to: 1_200, by: 20) {
                client.send(
                    client.executions(
                        insert,
                        (start..<(start + 20)).map { [NodeFixture.int($0), NodeFixture.text("\($0)" + padding)] }))
                for answer in try await client.next(20) { #expect(answer.error == nil) }
            }
            let unusual: [Int: (PreparedResult, [BoundValue])] = [
                3: (select, [.null]), 5: (select, []), 7: (insert, [.unset, .null]), 25: (other, [NodeFixture.int(1)]),
            ]
            client.send(
                client.messages { write in
                    for position in 0..<40 {
                        let (statement, values) = unusual[position] ?? (select, [NodeFixture.int(position * 40)])
                        write(.execute, Int16(position), []) {
                            $0.writeExecute(
                                statementID: statement.statementID, resultMetadataID: statement.resultMetadataID,
                                options: QueryOptions(), values: values, version: version)
                        }
                    }
                })
            for answer in try await client.next(40) {
                let position = Int(answer.stream)
                #expect((answer.error != nil) == [3, 5, 7].contains(position))
                let isThere: Bool = unusual[position] == nil && position < 30
                #expect(try answer.rows() == (isThere ? [[Array(("\(position * 40)" + padding).utf8)]] : []))
            }
        }
    }

    /// Others are a statement of the general way, whose task waits for the loop. The client has said at once that this is all.
    @Test(arguments: Dialect.all, [1, 2]) func slicesThatComeTogetherLetOthersIn(dialect: Dialect, shards: Int) throws {
        try NodeFixture.started(shardCount: shards).run { cluster in
            let client = try await cluster.clients.start(
                on: cluster.node, version: dialect.version, compression: dialect.compression)
            let insert = try await client.prepare("INSERT INTO k.r (p, c) VALUES (?, ?)")
            let select = try await client.prepare("SELECT c FROM k.r WHERE p = ?")
            client.send(client.executions(insert, (0..<800).map { [NodeFixture.int($0 % 4), NodeFixture.int($0)] }))
            for answer in try await client.next(800) { #expect(answer.error == nil) }
            client.send(
                client.messages { write in
                    for stream in Int16(0)..<200 {
                        write(.execute, stream, []) {
                            $0.writeExecute(
                                statementID: select.statementID, resultMetadataID: select.resultMetadataID,
                                options: QueryOptions(), values: [NodeFixture.int(Int(stream) % 4)],
                                version: dialect.version)
                        }
                        guard stream == 0 else { continue }
                        write(.query, 200, []) {
                            $0.writeQuery("USE k", options: QueryOptions(), version: dialect.version)
                        }
                    }
                })
            client.endSending()
            let answers = try await client.next(201)
            #expect(try answers.filter { $0.stream < 200 }.allSatisfy { try $0.rows().count == 200 })
            #expect(try #require(answers.firstIndex { $0.stream == 200 }) < 190)
            await client.waitUntilClosed()
        }
    }

    @Test func whoSendsNoMoreAndReadsLateGetsAllAnswers() throws {
        try NodeFixture.started(shardCount: 1).run { cluster in
            let client = try await cluster.clients.start(on: cluster.node, version: .v4)
            let select = try await client.prepare(NodeFixture.select)
            _ = try await client.query("INSERT INTO k.t (id, v) VALUES (1, '\(String(repeating: "x", count: 20_000))')")
            client.pause(true)
            client.send(client.executions(select, Array(repeating: [NodeFixture.int(1)], count: 100)))
            try await cluster.clients.sleep(for: .milliseconds(100))
            client.endSending()
            try await cluster.clients.sleep(for: .milliseconds(100))
            client.pause(false)
            #expect(try await client.next(100).allSatisfy { try $0.rows().count == 1 })
            await client.waitUntilClosed()
        }
    }

    @Test(arguments: ["batch", "group", "periodic"]) func everyModeOfTheLogAcknowledges(mode: String) throws {
        let cluster = try NodeFixture.started(settings: ["commitlog_sync": mode])
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let insert = try await client.prepare(NodeFixture.insert)
            for round in 0..<20 {
                let keys = (0..<(round + 1)).map { [NodeFixture.int($0), NodeFixture.text("\(round)")] }
                client.send(client.executions(insert, keys))
                for answer in try await client.next(keys.count) { #expect(try answer.decoded() == .void) }
            }
            let rows = try await client.query("SELECT id FROM k.t").rows()
            #expect(rows.count == 20)
        }
    }

    @Test(arguments: Dialect.all) func messagesMayBeCutAtEveryByte(dialect: Dialect) throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(
                on: cluster.node, version: dialect.version, compression: dialect.compression)
            let insert = try await client.prepare(NodeFixture.insert)
            let values = [0, 1].map { [NodeFixture.int($0), NodeFixture.text("cut")] }
            let bytes: [UInt8] = client.executions(insert, values)
            for cut in 1..<bytes.count {
                client.send(Array(bytes[..<cut]))
                try await cluster.clients.sleep(for: .milliseconds(2))
                client.send(Array(bytes[cut...]))
                let answers = try await client.next(2)
                #expect(answers.map(\.stream).sorted() == [0, 1], "cut behind byte \(cut)")
                for answer in answers { #expect(answer.error == nil, "cut behind byte \(cut)") }
            }
            for byte in bytes {
                client.send([byte])
                try await cluster.clients.sleep(for: .milliseconds(1))
            }
            #expect(try await client.next(2).allSatisfy { $0.error == nil })
        }
    }

    @Test func writesThatAreFasterThanTheDiskWaitAndAreAllTaken() throws {
        let settings = ["commitlog_sync": "periodic", "memtable_heap_space": "4MiB"]
        try NodeFixture.started(settings: settings).run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let insert = try await client.prepare(NodeFixture.insert)
            cluster.node.machine.disk.faults.latency = SimulatedLatency(
                minimum: .milliseconds(5), maximum: .milliseconds(10))
            let value = NodeFixture.text(String(repeating: "v", count: 10_000))
            for round in 0..<25 {
                client.send(client.executions(insert, (0..<40).map { [NodeFixture.int(round * 40 + $0), value] }))
                for answer in try await client.next(40) { #expect(answer.error == nil) }
            }
            #expect(try await client.query("SELECT id FROM k.t").rows().count == 1_000)
        }
    }

    /// What a conditional write answers has other columns from time to time: a client must not keep them.
    @Test func aConditionalWriteTellsItsColumnsAndNoChangeOfThem() throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let insert = try await client.prepare(NodeFixture.insert + " IF NOT EXISTS")
            var options = QueryOptions()
            options.skipsMetadata = true
            for columnCount in [1, 3] {
                let values: [BoundValue] = [NodeFixture.int(1), NodeFixture.text("a")]
                client.send(client.executions(insert, [values], options: options))
                let answer: WireResponse = try await client.next()
                guard case .rows(let rows) = try answer.decoded() else {
                    Issue.record("no rows")
                    return
                }
                #expect(rows.metadata.changedID == nil)
                #expect(rows.metadata.columns.count == columnCount)
            }
        }
    }

    @Test func aRowThatIsNotThereHasNoRows() throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let select = try await client.prepare(NodeFixture.select)
            client.send(client.executions(select, (0..<8).map { [NodeFixture.int($0)] }))
            for answer in try await client.next(8) { #expect(try answer.rows().isEmpty) }
        }
    }

    @Test func nullAndUnsetValuesAreWhatTheyAre() throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let insert = try await client.prepare(NodeFixture.insert)
            for key in 0..<4 {
                client.send(client.executions(insert, [[NodeFixture.int(key), NodeFixture.text("old")]]))
                _ = try await client.next()
            }
            client.send(
                client.executions(
                    insert, (0..<4).map { [NodeFixture.int($0), $0 % 2 == 0 ? .null : .unset] }))
            for answer in try await client.next(4) { #expect(answer.error == nil) }
            for key in 0..<4 {
                let rows = try await client.query("SELECT v FROM k.t WHERE id = \(key)").rows()
                #expect(rows == [[key % 2 == 0 ? nil : Array("old".utf8)]])
            }
        }
    }

    /// In v3 they take the general way.
    @Test(arguments: [ProtocolVersion.v3, .v5]) func deletionsTakeWhatTheyNameAndNoMore(version: ProtocolVersion) throws
    {
        try NodeFixture.started().run { cluster in
            let client = try await cluster.clients.start(on: cluster.node, version: version)
            _ = try await client.query(
                "CREATE TABLE k.d (p int, c int, d int, s int static, v int, PRIMARY KEY (p, c, d))")
            // What is left: rows, and in how many of them `s` and `v` are.
            let cases: [(String, [UInt8])] = [
                ("FROM k.d WHERE p = ?", [0, 0, 0]), ("FROM k.d WHERE p = ? AND c = 1 AND d = 1", [2, 2, 2]),
                ("FROM k.d WHERE p = ? AND c = 1", [1, 1, 1]), ("FROM k.d WHERE p = ? AND c > 1", [2, 2, 2]),
                ("FROM k.d WHERE p = ? AND (c, d) = (1, 2)", [2, 2, 2]), ("s FROM k.d WHERE p = ?", [3, 0, 3]),
                ("v FROM k.d WHERE p = ? AND c = 1 AND d = 1", [3, 3, 2]),
                ("FROM k.d USING TIMESTAMP 9 WHERE p = ?", [3, 3, 3]),
                ("FROM k.d USING TIMESTAMP 10 WHERE p = ? AND c = 2 AND d = 1", [2, 2, 2]),
            ]
            for (key, (text, left)) in cases.enumerated() {
                for row in ["1, 1", "1, 2", "2, 1"] {
                    _ = try await client.query(
                        "INSERT INTO k.d (p, c, d, s, v) VALUES (\(key), \(row), 0, 0) USING TIMESTAMP 10")
                }
                client.send(
                    client.executions(try await client.prepare("DELETE " + text), [[NodeFixture.int(key)], [.null]]))
                for answer in try await client.next(2) {
                    #expect(
                        answer.error?.message
                            == (answer.stream == 0 ? nil : "Invalid null value in condition for column p"))
                }
                let counts = try await client.query("SELECT count(*), count(s), count(v) FROM k.d WHERE p = \(key)")
                    .rows()
                #expect(counts.joined().map { $0?.last } == left, "\(text)")
            }
        }
    }

    @Test func aWrongRequestFailsAloneAmongOthers() throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let insert = try await client.prepare(NodeFixture.insert)
            let good: [BoundValue] = [NodeFixture.int(1), NodeFixture.text("good")]
            client.send(
                client.executions(
                    insert, [good, [.null, NodeFixture.text("x")], good, [.bytes([1]), NodeFixture.text("x")], good]))
            let failed = try await client.next(5).filter { $0.error != nil }.map(\.stream)
            #expect(failed.sorted() == [1, 3])
        }
    }

    @Test func aStatementThatNobodyPreparedIsAskedFor() throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            var unprepared = try await client.prepare(NodeFixture.select)
            unprepared.statementID = Array(0..<16)
            client.send(client.executions(unprepared, [[NodeFixture.int(1)]]))
            guard case .unprepared(_, let id)? = try await client.next().error else {
                Issue.record("an unknown statement was executed")
                return
            }
            #expect(id == Array(0..<16))
        }
    }

    @Test func statementsSurviveARestart() throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let first = try await cluster.clients.start(on: cluster.node)
            let select = try await first.prepare(NodeFixture.select)
            try await cluster.node.restart()
            let second = try await cluster.clients.start(on: cluster.node)
            second.send(second.executions(select, (0..<8).map { [NodeFixture.int($0)] }))
            for answer in try await second.next(8) { #expect(answer.error == nil) }
        }
    }
}
