import AdminProtocol
import AntiEntropy
import CQL
import Cluster
import Coordination
import DataModel
import Driver
import Environment
import NodeCore
import NodeRuntime
import SimulatedHost
import Simulation
import Storage
import TestSupport
import Testing

/// Repair, hints and schema changes cost what the difference costs. The limits in these tests are budgets.
@Suite struct BackgroundCostTests {
    private static let roundTrip: Duration = .milliseconds(80)

    private func started(_ nodeCount: Int = 3, _ settings: [String: String] = [:], shardCount: Int = 1) throws
        -> SimulatedCluster
    {
        let cluster = try SimulatedCluster(
            seed: 1, nodeCount: nodeCount, shardCount: shardCount,
            settings: ["continuous_repair": "false", "num_tokens": "16"].merging(settings) { $1 })
        try cluster.start()
        try cluster.run { cluster in
            try await cluster.execute(
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
            try await cluster.execute(WriteFixture.table)
        }
        return cluster
    }

    @Test(arguments: ["1", "16"]) func scatteredDifferencesShareTheirRoundTrips(tokenCount: String) throws {
        let count = runsLongTests ? 200_000 : 20_000
        try started(3, ["hinted_handoff_enabled": "false", "num_tokens": tokenCount]).run { cluster in
            try await cluster.insert((0..<count).map { ($0, 0) }, "old")
            cluster.setLinks(roundTrip: Self.roundTrip)
            let equal = try await cluster.duration { try await cluster.repair() }
            cluster.setLinks(roundTrip: .zero)
            try await cluster.whileDown(2) {
                try await cluster.insert(stride(from: 0, to: count, by: count / 200).map { ($0, 0) }, "new")
            }
            cluster.setLinks(roundTrip: Self.roundTrip)
            let differing = try await cluster.duration {
                let result = try await cluster.repair()
                #expect(result["rows_streamed"] == .integer(200))
            }
            #expect((differing - equal) / Self.roundTrip <= 20)
        }
    }

    @Test func oneRowOfAWidePartitionCostsLittle() throws {
        try started(3, ["hinted_handoff_enabled": "false"]).run { cluster in
            let value = String(repeating: "x", count: runsLongTests ? 1_000 : 1)
            try await cluster.insert((0..<200_000).map { (1, $0) }, value)
            try await cluster.whileDown(2) { try await cluster.insert([(1, 77_777)], "new") }
            let before = try await cluster.traffic()
            #expect(try await cluster.repair()["rows_streamed"] == .integer(1))
            #expect(try await cluster.traffic().bytes - before.bytes <= 1_000_000)
        }
    }

    @Test func emptyTablesAreComparedTogether() throws {
        try started().run { cluster in
            var (counts, historyCounts): ([Int], [Int]) = ([], [])
            for added in [0, 299] {
                for number in 0..<added { try await cluster.execute("CREATE TABLE k.t\(number) (id int PRIMARY KEY)") }
                let (before, writes) = (try await cluster.traffic(), try await cluster.traffic(.data))
                #expect(try await cluster.repair()["ranges"].integerValue > added)
                historyCounts.append(try await cluster.traffic(.data).messages - writes.messages)
                counts.append(try await cluster.traffic().messages - before.messages)
            }
            #expect(counts[1] <= 3 * counts[0], "\(counts)")
            // `repair_history` has a partition for each table, which costs a write to two peers and their answers.
            #expect(historyCounts[1] - historyCounts[0] <= 4 * 299 + 20, "\(historyCounts)")
        }
    }

    @Test func hintsFillALongLink() throws {
        let (count, value) = (25_000, String(repeating: "x", count: 10_000))
        try started(3, ["hinted_handoff_throttle": "0KiB", "internode_compression": "none"]).run { cluster in
            try await cluster.admin(0).post("/hints/pause", [])
            try await cluster.whileDown(2) { try await cluster.insert((0..<count).map { ($0, 0) }, value) }
            _ = try await cluster.nodes[0].perform { await $0.services.hints.flush() }
            cluster.setLinks(roundTrip: Self.roundTrip, bytesPerSecond: 50_000_000)
            let taken = try await cluster.duration {
                try await cluster.admin(0).post("/hints/resume", [])
                try await cluster.waitUntil("the hints are delivered", within: 600) {
                    try await cluster.nodes[0].perform { await $0.services.hints.backlog().isEmpty }
                }
            }
            #expect(taken / .seconds(Double(count * value.count) / 50_000_000) <= 1.25)
        }
    }

    /// Opening the session and the files takes about 25 round trips, so the budget holds from about 400 MB.
    @Test(.enabled(if: runsLongTests)) func aStreamFillsALongLink() throws {
        let settings = [
            "hinted_handoff_enabled": "false", "internode_compression": "none", "stream_throughput_outbound": "0MiB/s",
        ]
        let (count, value) = (5_000, String(repeating: "x", count: 100_000))
        try started(3, settings).run { cluster in
            try await cluster.execute("ALTER TABLE k.t WITH compression = {'enabled': false}")
            try await cluster.whileDown(2) { try await cluster.insert((0..<count).map { ($0, 0) }, value) }
            // A second source would be compared afterward, which takes the time of the disks.
            cluster.nodes[1].kill()
            try await cluster.waitUntilSeenDown([1])
            cluster.setLinks(roundTrip: Self.roundTrip, bytesPerSecond: 50_000_000)
            let before = try await cluster.traffic()
            let taken = try await cluster.duration {
                let report = try await cluster.admin(2).operate("/ring/rebuild", [.init("keyspace", "k")]) { _ in }
                #expect(report.state == .done)
            }
            #expect(try await cluster.traffic().bytes - before.bytes >= count * value.count)
            #expect(taken / .seconds(Double(count * value.count) / 50_000_000) <= 1.25)
        }
    }

    @Test(arguments: [false, true]) func aCrashMarksOnlyWhereWritesCanBeLost(hasCoordinated: Bool) throws {
        try started(6).run { cluster in
            try await cluster.execute("CREATE TABLE k.quiet (id int PRIMARY KEY)")
            try await cluster.insert((0..<50).map { ($0, 0) }, "v", through: hasCoordinated ? 5 : 0)
            try await cluster.letTimePass(.seconds(1))
            try await cluster.whileDown(5) {}
            let marked = try await cluster.nodes[5].perform { node in
                let repair = node.services.repair
                return repair.tables().filter { $0.keyspace == "k" }.map {
                    TokenRanges(repair.missed.tokens(of: $0.id)).share
                }
            }
            // The tables are `quiet` and `t`, and the node replicates about half of the ring.
            #expect((0.3...0.7).contains(marked[0]))
            #expect(hasCoordinated ? marked[1] > 0.99 : marked[1] == marked[0])
        }
    }

    @Test(arguments: ["", " IF NOT EXISTS"]) func aCrashRightAfterTheFirstWriteMarksItsTable(condition: String) throws {
        let shape = ClusterShape(twoDatacentersOf: 6, replicationFactor: 3, rackCount: 3)
        let cluster = try SimulatedCluster(
            seed: 1, shape: shape, shardCount: 1, settings: ["continuous_repair": "false"])
        try cluster.start()
        try cluster.run { cluster in
            try await cluster.execute(
                "CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 3}")
            try await cluster.execute(WriteFixture.table)
            cluster.nodes[0].kill()
            try await cluster.letTimePass(.seconds(30))
            let disk = cluster.nodes[5].machine.disk
            disk.faults.latency = SimulatedLatency(minimum: .milliseconds(10), maximum: .milliseconds(10))
            try await cluster.execute("INSERT INTO k.t (id, c, v) VALUES (1, 0, 'v')" + condition, at: 5)
            cluster.nodes[5].crash()
            disk.faults = DiskFaults()
            try await cluster.nodes[5].restart()
            let marked = try await cluster.nodes[5].perform { node in
                let repair = node.services.repair
                return repair.tables().filter { $0.keyspace == "k" }.map {
                    TokenRanges(repair.missed.tokens(of: $0.id)).share
                }
            }
            #expect(marked.count == 1 && marked[0] > 0.99)
        }
    }

    @Test func theReportsOfSeveralNodesLeadToOneRepair() throws {
        try started(6, ["continuous_repair": "true", "continuous_repair_window": "1000h"]).run { cluster in
            @Sendable func verifiedCount() async throws -> Int {
                var count = 0
                for node in cluster.nodes {
                    count +=
                        try await node.perform { $0.services.repair.current?.continuous.counters.rangesVerified } ?? 0
                }
                return count
            }
            try await cluster.letTimePass(.seconds(30))
            let before = try await verifiedCount()
            for node in cluster.nodes {
                try await node.perform { node in
                    let repair = node.services.repair
                    for table in repair.tables() where table.keyspace == "k" {
                        repair.missed.noteCrash(table.id, in: .all)
                    }
                }
            }
            try await cluster.letTimePass(.seconds(60))
            for node in cluster.nodes { #expect(try await node.perform { $0.services.repair.missed.isEmpty }) }
            // The ring has 96 tokens, and one range wraps.
            #expect((48...2 * 97).contains(try await verifiedCount() - before))
        }
    }

    @Test func aFailedStartKeepsTheMarksOfACrash() throws {
        try started().run { cluster in
            let node = cluster.nodes[2]
            let working = node.configuration
            try node.configuration.set("native_transport_port", "7000")
            await #expect(throws: NetworkError.self) { try await node.restart() }
            node.configuration = working
            try await node.restart()
            #expect(try await node.perform { !$0.services.repair.missed.isEmpty })
        }
    }

    @Test func aManualRepairClearsTheMarksOfANodeWithoutContinuousRepair() throws {
        try started(6).run { cluster in
            @Sendable func markedShare() async throws -> Double {
                try await cluster.nodes[5].perform { node in
                    let repair = node.services.repair
                    let tables = repair.tables().filter { $0.keyspace == "k" }
                    return TokenRanges(repair.missed.tokens(of: tables[0].id)).share
                }
            }
            try await cluster.insert((0..<50).map { ($0, 0) }, "v", through: 5)
            try await cluster.whileDown(5) {}
            #expect(try await markedShare() > 0.99)
            try await cluster.letTimePass(.seconds(10))
            try await cluster.repair(at: "/repair/cluster")
            try await cluster.waitUntil("the marks are cleared", within: 10) { try await markedShare() == 0 }
        }
    }

    /// Each shard has long runs of leaves, of which it hashes a few in a time slice.
    @Test func aThrottledRepairReadsItsDataAboutOnce() throws {
        let (count, value) = (8_000, String(repeating: "x", count: 1_000))
        try started(3, ["repair_throughput": "16KiB/s"], shardCount: 8).run { cluster in
            try await cluster.insert((0..<count).map { ($0, 0) }, value)
            let read = try await cluster.repair([.init("kind", "full")])["bytes_read"].integerValue
            #expect(read <= 2 * 3 * count * value.count)
        }
    }

    /// The rows would fit into one page of hashes, which the throttle would hold back beyond the timeout.
    @Test func largeRowsAreComparedInSeveralPages() throws {
        try started(3, ["hinted_handoff_enabled": "false"]).run { cluster in
            let value = String(repeating: "x", count: 1 << 20)
            try await cluster.whileDown(2) {
                for id in 0..<5 { try await cluster.insert((0..<8).map { (id, $0) }, value) }
            }
            let pages = try await cluster.nodes[0].perform { node in
                let services = node.services
                let table = try #require(services.metadata.current?.schema.table("k", "t")).id
                return try await services.coordination.replica.run(on: 0) { shard in
                    let frame = HashFrame(nowSeconds: 0, purgeSeconds: HashFrame.hashesAll)
                    let writer = RowHashPageWriter(frame, after: nil)
                    try await writer.fill(
                        from: try #require(shard.store.table(table)).cursor(ReadCommand(partitions: .all)))
                    return writer.page()
                }
            }
            #expect(pages.covered != nil && pages.partitions.flatMap(\.rows).count == 32)
            #expect(try await cluster.repair()["rows_streamed"] == .integer(40))
        }
    }

    @Test(.enabled(if: runsLongTests)) func repliesThatFillASendQueueDoNotStallARepair() throws {
        try started(3, ["hinted_handoff_enabled": "false", "internode_compression": "none"]).run { cluster in
            try await cluster.whileDown(2) {
                for id in 0..<12 {
                    try await cluster.insert((0..<16).map { (id, $0) }, String(repeating: "x", count: 1 << 20))
                }
            }
            cluster.setLinks(roundTrip: Self.roundTrip, bytesPerSecond: 10_000_000)
            #expect(try await cluster.duration { try await cluster.repair([.init("jobs", "4")]) } < .seconds(300))
        }
    }

    @Test func aTypeAndItsTableCanBeCreatedAtOnceOnOneNode() throws {
        try started(1).run { cluster in
            let connection = try await cluster.clients.connect(to: cluster.nodes[0])
            let texts = [
                "TABLE k.a (id int PRIMARY KEY)", "TABLE k.b (id int PRIMARY KEY)", "TYPE k.u (f int)",
                "TABLE k.c (id int PRIMARY KEY, v frozen<u>)",
            ]
            let step = SimulatedLatency(minimum: .milliseconds(20), maximum: .milliseconds(20))
            cluster.nodes[0].machine.disk.faults.latency = step
            try await withThrowingTaskGroup(of: Void.self) { group in
                for text in texts {
                    group.addTask { _ = try await connection.query("CREATE " + text) }
                    try await cluster.letTimePass(.milliseconds(2))
                }
                try await group.waitForAll()
            }
            #expect(try await cluster.execute("SELECT v FROM k.c", .one).isEmpty)
        }
    }

    @Test(arguments: [.zero, roundTrip]) func concurrentSchemaChangesAllSucceedBesideAHungNode(delay: Duration) throws {
        let nodeCount = runsLongTests ? 20 : 6
        try started(nodeCount, ["num_tokens": "2"]).run { cluster in
            let first = try await cluster.nodes[0].perform { $0.services.metadata.epoch }
            // The others would queue at this node.
            let usher = try await cluster.nodes[0].perform { $0.services.metadata.current?.voters.first }
            var live = Array(cluster.nodes.indices)
            let hung = cluster.nodes[
                try #require(cluster.nodes.firstIndex { $0.running.map { NodeID($0.services.local.hostID) } == usher })]
            live.removeAll { cluster.nodes[$0] === hung }
            if delay > .zero { cluster.setLinks(roundTrip: delay) }
            hung.machine.suspend()
            try await withThrowingTaskGroup(of: Void.self) { group in
                for number in 0..<200 {
                    group.addTask { [live] in
                        try await cluster.execute(
                            "CREATE TABLE k.t\(number) (id int PRIMARY KEY)", at: live[number % live.count])
                    }
                }
                try await group.waitForAll()
            }
            hung.machine.resume()
            try await cluster.waitUntilMembersAgree()
            #expect(
                try await cluster.execute("SELECT table_name FROM system_schema.tables WHERE keyspace_name = 'k'").count
                    == 201)
            #expect(try await cluster.nodes[0].perform { $0.services.metadata.epoch } - first < 100)
        }
    }

    @Test func keyspacesAndEpochsShareAPlacement() throws {
        try started().run { cluster in
            @Sendable func placement(_ keyspace: String) async throws -> Placement? {
                try await cluster.nodes[1].perform {
                    try $0.services.repair.topology()?.sharedPlacement(of: keyspace, replication: [:])
                }
            }
            let first = try #require(try await placement("k"))
            try await cluster.execute(
                "CREATE KEYSPACE l WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
            try await cluster.waitUntilMembersAgree()
            #expect(try await placement("l") === first)
        }
    }
}

extension SimulatedCluster {
    func admin(_ node: Int) -> AdminClient { AdminClient("127.0.0.1", port: 7_199, host: nodes[node].machine.host) }

    @discardableResult
    fileprivate func repair(_ options: [HTTPRequest.Parameter] = [], at path: String = "/repair") async throws
        -> JSONValue
    {
        let report = try await admin(0).operate(path, [.init("keyspace", "k")] + options) { _ in }
        #expect(report.state == .done)
        return report.result
    }

    fileprivate func insert(_ keys: [(id: Int, c: Int)], _ value: String, through node: Int = 0) async throws {
        let connection = try await clients.connect(to: nodes[node])
        defer { connection.close() }
        let statement = try await connection.prepare("INSERT INTO k.t (id, c, v) VALUES (?, ?, ?)")
        try await withThrowingTaskGroup(of: Void.self) { group in
            for worker in 0..<64 {
                group.addTask {
                    for index in stride(from: worker, to: keys.count, by: 64) {
                        _ = try await connection.execute(
                            statement, values: [Int32(keys[index].id), Int32(keys[index].c), value],
                            options: QueryOptions(consistency: .quorum))
                    }
                }
            }
            try await group.waitForAll()
        }
        try await letTimePass(.seconds(1))
    }

    fileprivate func whileDown(_ node: Int, _ body: () async throws -> Void) async throws {
        nodes[node].kill()
        try await waitUntilSeenDown([node])
        try await body()
        try await nodes[node].restart()
        try await waitUntilMembersAgree()
    }

    fileprivate func setLinks(roundTrip: Duration, bytesPerSecond: Int? = nil) {
        for source in nodes {
            for target in nodes where target !== source {
                world.network.changeLink(from: source.machine, to: target.machine) { link in
                    link.latency = SimulatedLatency(minimum: roundTrip / 2, maximum: roundTrip / 2)
                    (link.windowByteCount, link.splitProbability) = (16 << 20, 0)
                    link.line = bytesPerSecond.map(SimulatedLine.init)
                }
            }
        }
    }

    fileprivate func duration(_ body: () async throws -> Void) async throws -> Duration {
        let start = nodes[0].machine.host.time.monotonicNanoseconds
        try await body()
        return .nanoseconds(nodes[0].machine.host.time.monotonicNanoseconds - start)
    }

    fileprivate func traffic(_ lane: Lane = .bulk) async throws -> (messages: Int, bytes: Int) {
        var total = (messages: 0, bytes: 0)
        for node in nodes where node.running != nil {
            for link in try await node.perform({ await $0.services.messages.service.traffic() })
            where link.lane == lane {
                total = (total.messages + Int(link.counts.sentMessages), total.bytes + Int(link.counts.sentBytes))
            }
        }
        return total
    }
}
