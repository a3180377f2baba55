import AdminProtocol
import CQL
import Cluster
import DataModel
import Environment
import NodeCore
import NodeMetrics
import NodeRuntime
import Primitives
import Query
import SimulatedHost
import Testing

@testable import Simulation

/// `GET /history` on simulated clusters.
@Suite struct ClusterHistoryTests {
    private static let path = "/data/metric-history"
    private static let samplesPerSave = 12

    private struct History {
        let nodes: OperatedCluster
        let json: JSONValue

        init(_ nodes: OperatedCluster, at index: Int = 0, _ parameters: [(String, String)] = []) async throws {
            self.nodes = nodes
            json = try await nodes[index].request(.get, "/history", parameters, from: nodes.cluster.clients)
        }

        func node(_ index: Int) -> JSONValue {
            json["nodes"].elements.first { $0["address"].plainText == nodes[index].address.hostText } ?? .null
        }

        func values(_ column: String, of index: Int) -> [Int] {
            guard let position = json["columns"].elements.firstIndex(of: .string(column)) else { return [] }
            return node(index)["samples"].elements.map { $0.elements[position].integerValue }
        }

        func total(_ column: String, of index: Int) -> Int { values(column, of: index).reduce(0, +) }

        func events(_ kind: String) -> [String] {
            json["events"].elements.filter { $0["kind"].plainText == kind }.map { $0["text"].plainText }
        }
    }

    /// Lets every node end `count` sampling intervals, and send the samples to its mirrors.
    private static func letSamplesPass(_ count: Int, on nodes: OperatedCluster) async throws {
        try await nodes.letTimePass(.seconds(count * Int(MetricHistory.sampleSeconds) + 1))
    }

    @Test func anyNodeReportsTheRequestsAndEventsOfAll() throws {
        try OperatedCluster.run(["a", "a", "a"], running: 2, replication: "2", shardCount: 2) { nodes in
            try await nodes.fill(at: 1, .all)
            try await nodes[2].start()
            try await Self.letSamplesPass(3, on: nodes)
            for range in ["900", "3600", "86400"] {
                let history = try await History(nodes, at: 2, [("range", range)])
                #expect((0..<3).map { history.total("writes", of: $0) } == [0, OperatedCluster.rowCount, 0])
            }
            let history = try await History(nodes, at: 2)
            #expect(history.total("write_p99_us", of: 1) > 0)
            #expect(history.values("write_p99_us", of: 1).last == 0)
            #expect(history.events("schema") == ["Keyspace k created", "Table k.t created"])
            #expect(history.events("ring").count { $0 == "\(nodes[2].address.hostText) joined the ring" } == 1)
            #expect(history.events("up").isEmpty)
            let last: Int = try #require(history.values("time", of: 0).last)
            #expect(try await History(nodes, [("since", "\(last)")]).values("time", of: 0).first == last)
            await #expect(throws: AdminRequestFailure.self) { _ = try await History(nodes, [("range", "86401")]) }
        }
    }

    @Test(arguments: ["12s", "0s"]) func shedRequestsCountAsFailures(queueTimeout: String) throws {
        let settings = ["native_transport_max_request_data_in_flight_per_ip": "64KiB"]
        try OperatedCluster.run(["a"], replication: "1", settings: settings) { nodes in
            await nodes[0].stop()
            try nodes[0].configuration.set("native_transport_timeout", queueTimeout)
            try await nodes.restart(0)
            let client = try await nodes.cluster.clients.start(on: nodes[0], options: ["THROW_ON_OVERLOAD": "1"])
            let text = "UPDATE k.t SET v = 1 WHERE id = 1 IF EXISTS" + String(repeating: " ", count: 8_000)
            client.send(client.queries(Array(repeating: text, count: 40)))
            let refused: Int = try await client.next(40).count { $0.error?.code == 0x1001 }
            try await Self.letSamplesPass(1, on: nodes)
            #expect(refused > 0)
            #expect(try await History(nodes).total("failures", of: 0) == refused)
        }
    }

    @Test func anUnknownOutcomeCountsAsATimeout() {
        #expect(RequestStatistics.FailureKind(.casWriteUnknown(.serial, received: 1, required: 2)) == .timeout)
    }

    @Test func aBatchMessageWithAConditionIsAConditionalWrite() throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            let client = try await nodes.cluster.clients.start(on: nodes[0])
            let statements = [BatchedStatement(.text("INSERT INTO k.t (id) VALUES (1) IF NOT EXISTS"))]
            client.send(
                client.message(.batch, stream: 1) {
                    $0.writeBatch(.logged, statements: statements, options: QueryOptions(), version: client.version)
                })
            try await Self.letSamplesPass(1, on: nodes)
            let history = try await History(nodes)
            #expect(["writes", "conditional_writes"].map { history.total($0, of: 0) } == [0, 1])
        }
    }

    @Test func recordsWhenTheNodeRefusesClients() throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            for (path, value) in [("/binary/disable", 1), ("/binary/enable", 0)] {
                try await nodes[0].command(.post, path, from: nodes.cluster.clients)
                try await Self.letSamplesPass(1, on: nodes)
                #expect(try await History(nodes).values("refuses_clients", of: 0).last == value)
            }
        }
    }

    @Test func aKilledNodeKeepsItsHistoryAndLeavesAGap() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3", settings: ["hinted_handoff_enabled": "true"]) {
            nodes in
            try await nodes.fill(at: 2, .all)
            try await Self.letSamplesPass(1, on: nodes)
            try await nodes.kill(2)
            let error = await #expect(throws: CQLError.self) { try await nodes.fill(.all) }
            #expect(String(describing: error).contains("Cannot achieve consistency level ALL"))
            try await nodes.fill(.quorum)
            try await Self.letSamplesPass(6, on: nodes)
            let during = try await History(nodes, at: 1)
            #expect(during.node(2)["status"].plainText == "down")
            #expect(during.node(2)["age"].integerValue >= 30)
            #expect(during.total("writes", of: 2) == OperatedCluster.rowCount)
            #expect(["unavailables", "timeouts", "failures"].map { during.total($0, of: 0) } == [1, 0, 0])
            #expect(during.total("hint_bytes", of: 0) > 0)
            try await nodes.restart(2)
            try await Self.letSamplesPass(1, on: nodes)
            let after = try await History(nodes, at: 2)
            let times: [Int] = after.values("time", of: 2)
            #expect(zip(times, times.dropFirst()).contains { $1 - $0 >= 30 })
            #expect(after.total("writes", of: 2) == OperatedCluster.rowCount)
            #expect(after.events("down") == ["\(nodes[2].address.hostText) is down"])
            #expect(after.events("up").count == 1)
        }
    }

    @Test(arguments: [-42, 42]) func aSkewedNodeIsReportedOnTheClockOfTheAskedOne(skewSeconds: Int) throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            nodes[2].machine.time.jump(byMicroseconds: Int64(skewSeconds) * 1_000_000)
            try await Self.letSamplesPass(8, on: nodes)
            let history = try await History(nodes, [("range", "20")])
            let now: Int = history.json["now"].integerValue
            let times: [Int] = history.values("time", of: 2)
            #expect(times.count >= 3 && times.allSatisfy { $0.isMultiple(of: 5) && (now - 30...now).contains($0) })
            try await nodes.kill(2)
            let mirrored: Int = try #require(try await History(nodes).values("time", of: 2).last)
            #expect((now - 15...now).contains(mirrored))
        }
    }

    @Test func toleratesAFrozenNodeAndAnEarlierRelease() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            nodes[1].running?.services.messages.service.handle(.metricHistory) { _ in
                throw Refusal(code: TransportFailure.noHandler, reason: "unknown verb")
            }
            nodes[2].machine.suspend()
            let history = try await History(nodes)
            #expect((0..<3).map { history.node($0)["status"].plainText } == ["ok", "unsupported", "unresponsive"])
            // The stall.
            try await nodes.letTimePass(.seconds(20))
            nodes[2].machine.resume()
            try await Self.letSamplesPass(2, on: nodes)
            #expect(try await History(nodes).events("stalled").count == 1)
        }
    }

    @Test(arguments: [true, false]) func theFileSurvivesARestart(isClean: Bool) throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            try await nodes.fill(.one)
            try await Self.letSamplesPass(isClean ? 1 : Self.samplesPerSave + 1, on: nodes)
            if isClean { await nodes[0].stop() } else { nodes[0].crash() }
            try await nodes.restart(0)
            let history = try await History(nodes)
            #expect(history.total("writes", of: 0) == OperatedCluster.rowCount)
            #expect(history.events("started").count == 2)
            #expect(history.events("stopped").count == (isClean ? 1 : 0))
            #expect(history.events("schema").count == 2)
        }
    }

    @Test func aFailingReadingIsLoggedOnceUntilItRecovers() throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            for (probability, count) in [(1.0, 1), (0, 1), (1, 2)] {
                nodes[0].machine.disk.faults.failureProbability = probability
                try await Self.letSamplesPass(2, on: nodes)
                let lines = nodes[0].logLines.filter { $0.contains("Cannot read the free disk space") }
                #expect(lines.count == count && lines.allSatisfy { $0.contains("Input/output error") })
            }
        }
    }

    @Test func aFailingMirrorIsLoggedOnceAndAnEarlierReleaseIsNot() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            try await nodes.kill(2)
            for (code, count) in [(TransportFailure.noHandler, 0), (1, 1), (1, 1)] {
                nodes[1].running?.services.messages.service.handle(.metricHistory) { _ in
                    throw Refusal(code: code, reason: "out of order")
                }
                _ = try await History(nodes)
                #expect(nodes[0].logLines.count { $0.contains("a mirror") && $0.contains("out of order") } == count)
            }
        }
    }

    @Test func aCorruptOrUnwritableFileCostsOnlyTheHistory() throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            await nodes[0].stop()
            let disk = nodes[0].machine.disk
            disk.flipBit(0, ofByte: 12, in: Self.path)
            try await nodes.restart(0)
            disk.faults.failingPathPart = Self.path
            disk.faults.failureProbability = 1
            try await Self.letSamplesPass(2 * Self.samplesPerSave + 1, on: nodes)
            try await nodes.fill(.one)
            try await Self.letSamplesPass(1, on: nodes)
            #expect(try await History(nodes).total("writes", of: 0) == OperatedCluster.rowCount)
            for message in ["Cannot read the dashboard", "Cannot save the dashboard"] {
                #expect(nodes[0].logLines.count { $0.contains(message) } == 1)
            }
        }
    }
}
