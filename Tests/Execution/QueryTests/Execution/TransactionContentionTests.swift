import CQL
import Cluster
import DataModel
import Environment
import SimulatedHost
import TestSupport
import Testing

@testable import Query

/// More transactions on a few partitions than can finish within the contention timeout.
@Suite struct TransactionContentionTests {
    /// Used by one thread at a time, as everything in a simulated world.
    private final class Load: @unchecked Sendable {
        var isStopped = false
        var timeoutCount = 0
        var mostAttempts = 0
    }

    private static let accounts = 0..<10
    private static let context = RequestContext(consistency: .quorum, keyspace: "ks")
    private static let balances =
        "BEGIN TRANSACTION SELECT v FROM t WHERE k IN (\(accounts.map(String.init).joined(separator: ", "))); "
        + "COMMIT TRANSACTION"

    /// Sends a statement until it has a result, to each node in turn, as drivers do.
    @discardableResult
    private static func retried(_ text: String, _ nodes: [ClusterNode], first: Int, _ load: Load) async throws
        -> QueryResult?
    {
        for attempt in 1...40 {
            load.mostAttempts = max(load.mostAttempts, attempt)
            do {
                return try await nodes[(first + attempt) % nodes.count].execute(text, [], context)
            } catch { load.timeoutCount += 1 }
        }
        return nil
    }

    private static func transfer(as client: Int, _ nodes: [ClusterNode], _ host: Host, _ load: Load) async throws {
        while !load.isStopped {
            let id = String(1_000_000_000_000 + host.entropy.next() % 1_000_000_000_000).dropFirst()
            let text = """
                BEGIN TRANSACTION USING ID 00000000-0000-4000-8000-\(id)
                UPDATE t SET v -= 1 WHERE k = \(host.entropy.next() % UInt64(accounts.count));
                UPDATE t SET v += 1 WHERE k = \(host.entropy.next() % UInt64(accounts.count));
                COMMIT TRANSACTION
                """
            try await retried(text, nodes, first: client, load)
        }
    }

    @Test(arguments: [false, true]) func readersShareAPartition(isRewritten: Bool) throws {
        let durations = try [false, true].map { isShared in
            let cluster = try ClusterUnderTest(formats: .newest, "CREATE TABLE t (k int PRIMARY KEY, v int)")
            cluster.world.network.defaultLink.latency = SimulatedLatency(
                minimum: .milliseconds(2), maximum: .milliseconds(4))
            let (nodes, host, start) = (
                cluster.nodes.compactMap(\.self), cluster.machines[0].host, cluster.world.nowNanoseconds
            )
            try cluster.world.run(on: host.loops[0]) {
                let clients = (1...24).map { client in
                    LoopWork("client", on: host.loops[0], of: host) {
                        for round in 0..<20 {
                            let text =
                                isRewritten && client == 1 && round % 8 == 4
                                ? "INSERT INTO t (k, v) VALUES (0, 1) IF NOT EXISTS"
                                : "BEGIN TRANSACTION LET tariff = (SELECT v FROM t WHERE k = \(isShared ? 0 : -client)); "
                                    + "UPDATE t SET v = tariff.v WHERE k = \(client); COMMIT TRANSACTION"
                            _ = try await nodes[client % 3].execute(text, [], Self.context)
                        }
                    }
                }
                for client in clients { try await client.value() }
            }
            return cluster.world.nowNanoseconds - start
        }
        #expect(durations[1] < 2 * durations[0], "in simulated time")
    }

    /// The load goes to the first `loadedCount` nodes, and the other requests to each node.
    @Test(arguments: cases([2], long: [1, 3])) func noRequestStarvesUnderOverload(loadedCount: Int) throws {
        let cluster = try ClusterUnderTest(formats: .newest, "CREATE TABLE t (k int PRIMARY KEY, v int, w int)")
        for key in Self.accounts { try cluster.run("INSERT INTO t (k, v) VALUES (\(key), 100)", .all) }
        cluster.world.network.defaultLink.latency = SimulatedLatency(
            minimum: .milliseconds(10), maximum: .milliseconds(20))
        let nodes = cluster.nodes.compactMap(\.self)
        let (host, load, loaded) = (cluster.machines[0].host, Load(), Array(nodes.prefix(loadedCount)))
        let sums = try cluster.world.run(on: host.loops[0]) {
            let clients = (0..<128).map { client in
                LoopWork("client", on: host.loops[0], of: host) {
                    try await Self.transfer(as: client, loaded, host, load)
                }
            }
            try await host.time.sleep(for: .seconds(5))
            var sums: [Int] = []
            for node in nodes {
                try await Self.retried("UPDATE t SET w = 1 WHERE k = 1 IF EXISTS", [node], first: 0, load)
                guard case .rows(let rows)? = try await Self.retried(Self.balances, [node], first: 0, load)?.kind else {
                    break
                }
                sums.append(NodeUnderTest.texts(rows).compactMap { Int($0) }.reduce(0, +))
            }
            load.isStopped = true
            for client in clients { try await client.value() }
            return sums
        }
        #expect(sums == [1_000, 1_000, 1_000])
        #expect(load.timeoutCount > 128, "the cluster is overloaded")
        #expect(load.mostAttempts <= 15)
    }
}
