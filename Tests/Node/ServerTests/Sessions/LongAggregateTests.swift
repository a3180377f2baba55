import CQL
import DataModel
import Driver
import Environment
import SimulatedHost
import Simulation
import Testing

/// An aggregate that takes far longer than the timeout of a scan.
@Suite struct LongAggregateTests {
    private static let count = "SELECT count(*) FROM k.r"

    /// Returns nodes on which the count takes several seconds, in steps of less than one.
    private static func started(nodeCount: Int, spareCount: Int = 0, timeout: String = "1s") throws -> SimulatedCluster
    {
        let cluster = try SimulatedCluster(
            seed: 1, nodeCount: nodeCount + spareCount,
            settings: ["range_request_timeout": timeout, "file_cache_size": "8MiB"])
        try cluster.run { cluster in
            for node in cluster.nodes.prefix(nodeCount) { try await node.start() }
            try await cluster.execute(NodeFixture.keyspace)
            try await cluster.execute(NodeFixture.rows + " WITH compression = {'enabled': 'false'}")
            let (value, rows) = (
                String(repeating: "v", count: 4_000), (0..<50).map(String.init).joined(separator: ", ")
            )
            for key in 0..<400 {
                try await cluster.execute("UPDATE k.r SET v = '\(value)' WHERE p = \(key) AND c IN (\(rows))")
            }
            for node in cluster.nodes.prefix(nodeCount) { await node.stop() }
            for node in cluster.nodes.prefix(nodeCount) { try await node.restart() }
            try await cluster.letTimePass(.seconds(5))
        }
        for node in cluster.nodes.prefix(nodeCount) {
            node.machine.disk.faults.latency = SimulatedLatency(minimum: .milliseconds(40), maximum: .milliseconds(40))
            node.machine.disk.faults.cacheMissProbability = 1
        }
        return cluster
    }

    private static func progress(_ cluster: SimulatedCluster) async throws -> [String] {
        try await cluster.execute("SELECT progress_percent FROM system_views.running_statements", .one)
    }

    @Test(arguments: [1, 3]) func itFinishesAndShowsItsProgress(nodeCount: Int) throws {
        try Self.started(nodeCount: nodeCount).run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            #expect(try await client.query(Self.count + " USING TIMEOUT 1s").error?.code == 0x1200)
            let start = cluster.world.nowNanoseconds
            client.send(client.queries([Self.count]))
            var percents: [Int] = []
            repeat {
                try await cluster.letTimePass(.milliseconds(200))
            } while try await Self.progress(cluster).first.map({
                percents.append(try #require(Int($0)))
            }) != nil
            #expect(try await client.next().rows() == [[[0, 0, 0, 0, 0, 0, 0x4E, 0x20]]])
            #expect(cluster.world.nowNanoseconds - start > 2_000_000_000)
            #expect(percents == percents.sorted() && Set(percents).count > 2, "\(percents)")
        }
    }

    /// A single node scans its own shards, and has to start again. With more nodes the count continues.
    @Test(arguments: [1, 2]) func itSurvivesAHandoverOfItsRanges(nodeCount: Int) throws {
        try Self.started(nodeCount: nodeCount, spareCount: 1, timeout: "30s").run { cluster in
            let (client, host) = (try await cluster.clients.start(on: cluster.node), cluster.clients.host)
            let join = LoopWork<Void, any Error>("join", on: host.loops[0], of: host) {
                try await cluster.nodes[nodeCount].start()
            }
            var (restartCount, hasJoined, longest) = (0, false, 0)
            // Counts follow each other without a pause, so that one of them meets the handover.
            while !hasJoined {
                hasJoined = cluster.nodes[nodeCount].isUp
                client.send(client.queries([Self.count]))
                var percents: [Int] = []
                repeat {
                    try await cluster.letTimePass(.milliseconds(20))
                } while try await Self.progress(cluster).first.map({ percents.append(try #require(Int($0))) }) != nil
                #expect(try await client.next().rows() == [[[0, 0, 0, 0, 0, 0, 0x4E, 0x20]]])
                restartCount += zip(percents, percents.dropFirst()).count { $1 < $0 }
                longest = max(longest, percents.count)
            }
            try await join.value()
            #expect(restartCount == (nodeCount == 1 ? 1 : 0) && longest > 20)
        }
    }

    @Test func onlyFourRunBeyondTheTimeout() throws {
        try Self.started(nodeCount: 1).run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            for _ in 0..<2 {
                client.send(client.queries(Array(repeating: Self.count, count: 6)))
                let codes = try await client.next(6).map(\.error?.code)
                #expect(codes == [0x1200, 0x1200, nil, nil, nil, nil])
            }
        }
    }

    @Test func itEndsSoonAfterItsClientHasGone() throws {
        try Self.started(nodeCount: 1).run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            client.send(client.queries([Self.count]))
            try await cluster.letTimePass(.milliseconds(1_200))
            #expect(try await Self.progress(cluster).count == 1)
            client.close()
            try await cluster.letTimePass(.milliseconds(300))
            #expect(try await Self.progress(cluster).isEmpty)
        }
    }
}
