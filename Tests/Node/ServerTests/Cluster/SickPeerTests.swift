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
import Testing
import Views

/// Requests beside a sick node, in shapes that the availability checker does not draw.
@Suite struct SickPeerTests {
    private func started(nodeCount: Int, factor: Int, _ statements: String..., settings: [String: String] = [:])
        throws -> SimulatedCluster
    {
        let cluster = try SimulatedCluster(seed: 1, nodeCount: nodeCount, shardCount: 1, settings: settings)
        try cluster.start()
        try cluster.run { cluster in
            try await cluster.execute(
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': \(factor)}")
            for text in [WriteFixture.table] + statements { try await cluster.execute(text) }
            try await cluster.letTimePass(.seconds(3))
        }
        return cluster
    }

    @Test func aLoggedBatchAtAnyNeedsNoPeerWhoseDiskHangs() throws {
        try started(nodeCount: 2, factor: 2).run { cluster in
            cluster.nodes[1].machine.disk.faults.isHung = true
            try await cluster.execute("INSERT INTO k.t (id, c, v) VALUES (0, 0, 'v')", .one)
            try await cluster.letTimePass(.seconds(5))
            let inserts = (1...2).map { "INSERT INTO k.t (id, c, v) VALUES (\($0), 0, 'v');" }.joined()
            try await cluster.execute("BEGIN BATCH \(inserts) APPLY BATCH", .any)
            #expect(try await cluster.execute("SELECT v FROM k.t WHERE id IN (1, 2)", .one).count == 2)
            cluster.nodes[1].machine.disk.faults.isHung = false
        }
    }

    @Test func aPeerWithAFullBacklogGetsTheWritesThatAHungOneCannotAnswer() throws {
        try started(nodeCount: 3, factor: 3, settings: ["memtable_heap_space": "24MiB"]).run { cluster in
            cluster.world.network.changeLink(from: cluster.nodes[1].machine, to: cluster.nodes[0].machine) {
                $0.latency = SimulatedLatency(minimum: .milliseconds(800), maximum: .milliseconds(800))
            }
            cluster.nodes[2].machine.disk.faults.isHung = true
            let connection = try await cluster.clients.connect(to: cluster.nodes[0])
            let insert = try await connection.prepare("INSERT INTO k.t (id, c, v) VALUES (?, 0, ?)")
            try await withThrowingTaskGroup(of: Void.self) { group in
                for step in 0..<2_000 {
                    let isQuorum = step % 2 == 0 && step >= 1_000
                    let value = String(repeating: "x", count: step < 1_000 || isQuorum ? 1 : 200_000)
                    group.addTask {
                        _ = try await connection.execute(
                            insert, values: [Int32(step % 50), value],
                            options: QueryOptions(consistency: isQuorum ? .quorum : .one))
                    }
                    try await cluster.letTimePass(.milliseconds(6))
                }
                try await group.waitForAll()
            }
            cluster.nodes[2].machine.disk.faults.isHung = false
        }
    }

    @Test func aSpareBatchlogEndpointThatHangsTooIsReplaced() throws {
        try started(nodeCount: 7, factor: 7).run { cluster in
            for node in cluster.nodes[3...] { node.machine.disk.faults.isHung = true }
            let connection = try await cluster.clients.connect(to: cluster.nodes[0])
            try await withThrowingTaskGroup(of: Void.self) { group in
                for _ in 0..<12 {
                    group.addTask {
                        _ = try await connection.query(Self.batch(2), options: QueryOptions(consistency: .one))
                    }
                }
                try await group.waitForAll()
            }
            for node in cluster.nodes { node.machine.disk.faults.isHung = false }
        }
    }

    private static func batch(_ count: Int) -> String {
        "BEGIN BATCH \((1...count).map { "INSERT INTO k.t (id, c, v) VALUES (\($0), 0, 'v');" }.joined()) APPLY BATCH"
    }

    @Test func writesWithAViewThatWaitForAHungDiskDoNotBlockTheirClient() throws {
        let settings = ["native_transport_max_request_data_in_flight_per_ip": "1MiB"]
        try started(nodeCount: 3, factor: 3, Self.view, settings: settings).run { cluster in
            let connection = try await cluster.clients.connect(to: cluster.nodes[0])
            let insert = try await connection.prepare("INSERT INTO k.t (id, c, v) VALUES (?, 0, ?)")
            cluster.nodes[0].machine.disk.faults.isHung = true
            for step in 0..<600 {
                _ = try await connection.execute(
                    insert, values: [Int32(step), String(repeating: "x", count: 3_000)],
                    options: QueryOptions(consistency: .quorum))
            }
            cluster.nodes[0].machine.disk.faults.isHung = false
        }
    }

    private static let view =
        "CREATE MATERIALIZED VIEW k.m AS SELECT * FROM k.t WHERE id IS NOT NULL AND c IS NOT NULL "
        + "PRIMARY KEY (c, id)"

    /// With two nodes, the coordinator has no peer in its datacenter.
    @Test(arguments: [(6, Consistency.quorum), (2, .one)])
    func aCoordinatorWithASlowDiskReadsFromAnotherRegion(nodeCount: Int, level: Consistency) throws {
        try twoRegions(nodeCount: nodeCount, WriteFixture.table, settings: ["file_cache_size": "0MiB"]).run { cluster in
            try await cluster.execute("INSERT INTO k.t (id, c, v) VALUES (0, 0, 'v')", .all)
            try await cluster.nodes[0].perform { try await $0.services.engine.flush() }
            let connection = try await cluster.clients.connect(to: cluster.nodes[0])
            cluster.nodes[0].machine.disk.faults.latency = SimulatedLatency(
                minimum: .milliseconds(400), maximum: .milliseconds(400))
            var slowCount = 0
            for _ in 0..<100 {
                let start = cluster.world.nowNanoseconds
                _ = try await connection.query(
                    "SELECT v FROM k.t WHERE id = 0", options: QueryOptions(consistency: level))
                if cluster.world.nowNanoseconds - start > 100_000_000 { slowCount += 1 }
                try await cluster.letTimePass(.milliseconds(50))
            }
            // The node tries its disk again every few seconds.
            #expect((1...15).contains(slowCount))
        }
    }

    @Test func batchesForASlowRegionLeaveTheWindowToLocalOnes() throws {
        try twoRegions(nodeCount: 6, WriteFixture.table).run { cluster in
            for node in cluster.nodes[3...] {
                cluster.world.network.changeLink(from: node.machine, to: cluster.nodes[0].machine) {
                    $0.latency = SimulatedLatency(minimum: .seconds(1), maximum: .seconds(1))
                }
            }
            let (distant, local) = (
                try await cluster.clients.connect(to: cluster.nodes[0]),
                try await cluster.clients.connect(to: cluster.nodes[0])
            )
            await withTaskGroup(of: Void.self) { group in
                for step in 0..<800 {
                    group.addTask {
                        _ = try? await distant.query(Self.batch(20), options: QueryOptions(consistency: .quorum))
                    }
                    try? await cluster.letTimePass(.milliseconds(5))
                    guard step % 20 == 0 else { continue }
                    let start = cluster.world.nowNanoseconds
                    let result = try? await local.query(Self.batch(2), options: QueryOptions(consistency: .localQuorum))
                    #expect(result != nil && cluster.world.nowNanoseconds - start < 20_000_000)
                }
            }
        }
    }

    private func twoRegions(nodeCount: Int, _ table: String, settings: [String: String] = [:]) throws
        -> SimulatedCluster
    {
        let shape = ClusterShape(twoDatacentersOf: nodeCount, replicationFactor: 3, rackCount: 3)
        let cluster = try SimulatedCluster(seed: 1, shape: shape, shardCount: 1, settings: settings)
        try cluster.start()
        try cluster.run { cluster in
            try await cluster.execute("CREATE KEYSPACE k WITH replication = \(shape.replication)")
            try await cluster.execute(table)
            try await cluster.letTimePass(.seconds(3))
        }
        return cluster
    }

    @Test func smallWritesForASlowRegionLeaveRequestSlotsForLocalOnes() throws {
        try twoRegions(nodeCount: 6, WriteFixture.table).run { cluster in
            for node in cluster.nodes[3...] {
                cluster.world.network.changeLink(from: node.machine, to: cluster.nodes[0].machine) {
                    $0.latency = SimulatedLatency(minimum: .milliseconds(1_800), maximum: .milliseconds(1_800))
                }
            }
            let connection = try await cluster.clients.connect(to: cluster.nodes[0])
            let insert = try await connection.prepare("INSERT INTO k.t (id, c, v) VALUES (?, 0, 'v')")
            try await withThrowingTaskGroup(of: Void.self) { group in
                for worker in 0..<256 {
                    group.addTask {
                        for _ in 0..<100 {
                            _ = try await connection.execute(
                                insert, values: [Int32(worker)], options: QueryOptions(consistency: .localQuorum))
                        }
                    }
                }
                try await group.waitForAll()
            }
        }
    }

    /// Nodes 0 and 3 are in one rack, so they share no range, and node 0 sees only the counter updates that node 3 leads.
    @Test(arguments: [false, true]) func countersAvoidASlowLeaderInAnotherRange(hasSlowDisk: Bool) throws {
        try twoRegions(nodeCount: 12, "CREATE TABLE k.t (id int PRIMARY KEY, n counter)").run { cluster in
            let slow = SimulatedLatency(minimum: .milliseconds(400), maximum: .milliseconds(400))
            if hasSlowDisk { cluster.nodes[3].machine.disk.faults.latency = slow }
            for node in cluster.nodes where !hasSlowDisk && node !== cluster.nodes[3] {
                cluster.world.network.changeLink(from: cluster.nodes[3].machine, to: node.machine) { $0.latency = slow }
            }
            let connection = try await cluster.clients.connect(to: cluster.nodes[0])
            let update = try await connection.prepare("UPDATE k.t SET n = n + 1 WHERE id = ?")
            for step in 0..<600 {
                let start = cluster.world.nowNanoseconds
                _ = try await connection.execute(
                    update, values: [Int32(step)], options: QueryOptions(consistency: .quorum))
                try #require(step < 300 || cluster.world.nowNanoseconds - start < 100_000_000)
                try await cluster.letTimePass(.milliseconds(20))
            }
        }
    }

    /// Node 0 has timed its peers while they were fast, and then only stores what node 1 writes to one partition.
    @Test(arguments: [(false, false, 6), (true, false, 6), (true, true, 6), (false, false, 14)])
    func aNodeThatCoordinatesNoWritesGivesWayOnlyIfItsReplicasAreFaster(
        isAlone: Bool, hasHungStranger: Bool, count: Int
    ) throws {
        try started(nodeCount: count, factor: 3).run { cluster in
            var key: UInt8 = 0
            while try await !Self.replicas(of: key, in: cluster).contains(0) { key += 1 }
            let replicas = try await Self.replicas(of: key, in: cluster)
            let stranger = cluster.nodes[try #require((2..<count).first { !replicas.contains($0) })]
            for id in 0..<20 { try await cluster.execute("INSERT INTO k.t (id, c, v) VALUES (\(id), 0, 'v')", .all) }
            stranger.machine.disk.faults.isHung = hasHungStranger
            defer { stranger.machine.disk.faults.isHung = false }
            try await cluster.letTimePass(.seconds(hasHungStranger ? 20 : 4))
            for node in cluster.nodes.prefix(isAlone ? 1 : count) {
                node.machine.disk.faults.latency = SimulatedLatency(
                    minimum: .milliseconds(150), maximum: .milliseconds(150))
            }
            for step in 0..<40 {
                try await cluster.execute("INSERT INTO k.t (id, c, v) VALUES (\(key), 0, 'v')", at: 1, .all)
                let isHealthy = try await cluster.nodes[0].perform {
                    $0.services.coordination.shards[0].view.localHealth == .healthy
                }
                try #require(step < 10 || isHealthy != isAlone, "step \(step)")
            }
        }
    }

    @Test func aCounterUpdateSucceedsIfAllItsReplicasAreSlow() throws {
        try twoRegions(nodeCount: 18, "CREATE TABLE k.t (id int PRIMARY KEY, n counter)").run { cluster in
            let replicas = try await Self.replicas(of: 0, in: cluster)
            let coordinator = try #require(cluster.nodes.indices.first { !replicas.contains($0) })
            for index in replicas where index < 9 {
                cluster.nodes[index].machine.disk.faults.latency = SimulatedLatency(
                    minimum: .milliseconds(150), maximum: .milliseconds(150))
            }
            for step in 0..<40 {
                for index in replicas.prefix(3) {
                    try await cluster.execute("SELECT n FROM k.t WHERE id = \(step)", at: index, .localQuorum)
                }
                try await cluster.execute("UPDATE k.t SET n = n + 1 WHERE id = 0", at: coordinator)
            }
            #expect(try await cluster.execute("SELECT n FROM k.t WHERE id = 0", .quorum) == ["40"])
        }
    }

    @Test func termStatisticsAvoidASlowNodeInAnotherRange() throws {
        try twoRegions(nodeCount: 12, "CREATE TABLE k.t (id int, c int, v text, PRIMARY KEY (id, c))").run { cluster in
            try await cluster.execute(
                "CREATE INDEX ON k.t (v) USING 'sai' WITH OPTIONS = {'index_analyzer': 'english'}")
            try await cluster.execute("INSERT INTO k.t (id, c, v) VALUES (0, 0, 'word')", .all)
            try await cluster.letTimePass(.seconds(10))
            let coordinator = try await Self.replicas(of: 0, in: cluster)[0]
            for node in cluster.nodes where node !== cluster.nodes[(coordinator + 3) % 6] {
                cluster.world.network.changeLink(from: cluster.nodes[(coordinator + 3) % 6].machine, to: node.machine) {
                    $0.latency = SimulatedLatency(minimum: .milliseconds(400), maximum: .milliseconds(400))
                }
            }
            let connection = try await cluster.clients.connect(to: cluster.nodes[coordinator])
            for step in 0..<100 {
                let start = cluster.world.nowNanoseconds
                _ = try await connection.query(
                    "SELECT c FROM k.t WHERE id = 0 ORDER BY v BM25 OF 'word\(step)' LIMIT 1",
                    options: QueryOptions(consistency: .localOne))
                try #require(step < 30 || cluster.world.nowNanoseconds - start < 200_000_000)
                try await cluster.letTimePass(.milliseconds(50))
            }
        }
    }

    /// The indexes of the nodes, ascending.
    private static func replicas(of id: UInt8, in cluster: SimulatedCluster) async throws -> [Int] {
        let found = try await cluster.nodes[0].perform { node in
            let key: [UInt8] = [0, 0, 0, id]
            let token = Token(ofKey: key.span.bytes)
            return try node.services.repair.topology()?.sharedPlacement(of: "k", replication: [:]).replicas(of: token)
                .natural
        }
        return cluster.nodes.indices.filter { index in
            cluster.nodes[index].running.map { found?.contains(NodeID($0.services.local.hostID)) == true } == true
        }
    }

    @Test(arguments: [70_000, 200_000]) func largeUpdatesForASlowReplicaDoNotFillTheViewBacklog(size: Int) throws {
        try started(nodeCount: 4, factor: 3, Self.view).run { cluster in
            for node in cluster.nodes[..<3] {
                cluster.world.network.changeLink(from: cluster.nodes[3].machine, to: node.machine) {
                    $0.latency = SimulatedLatency(minimum: .milliseconds(1_800), maximum: .milliseconds(1_800))
                }
            }
            let connection = try await cluster.clients.connect(to: cluster.nodes[0])
            let insert = try await connection.prepare("INSERT INTO k.t (id, c, v) VALUES (?, ?, ?)")
            var largest = 0
            for step in 0..<400 {
                let value = String(repeating: "x", count: step < 200 ? 1 : size)
                _ = try await connection.execute(
                    insert, values: [Int32(step), Int32(step + 1_000), value],
                    options: QueryOptions(consistency: .quorum))
                try await cluster.letTimePass(.milliseconds(step < 200 ? 25 : 10))
                for node in cluster.nodes[..<3] {
                    let statuses = try await node.perform { await $0.services.views.statuses() }
                    largest = max(largest, statuses[0].backlogByteCount)
                }
            }
            // This is the smallest capacity that a backlog can have.
            #expect(largest < 4 << 20)
        }
    }
}
