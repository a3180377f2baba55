import CQL
import DataModel
import Driver
import SimulatedHost

/// Deletions that are applied to a view page by page.
extension AvailabilityRun {
    private static let deletionsPerSecond: Int = 4
    private static let deletedRowCount: Int = 300

    func checkViewDeletions(_ node: Int, _ fault: Fault) async throws {
        let others: [Int] = cluster.nodes.indices.filter { $0 != node }
        let (rate, grace): (Int, Int) = (AvailabilityRun.deletionsPerSecond, AvailabilityRun.graceSeconds)
        let (sickCount, deadCount): (Int, Int) = (rate * (grace + 10), rate * 4)
        try await client.start(Array(cluster.nodes.indices), replication: shape.replication)
        try await fillPartitions(count: sickCount + deadCount, on: others[0])
        let sick: [TimedRequest] = await during([fault], seconds: grace + 11) {
            await delete(0..<sickCount, through: others)
        }
        cluster.nodes[node].kill()
        await cluster.clients.pause(for: .seconds(grace))
        violations += AvailabilityChecker.violations(
            besideSick: Array(sick.sorted { $0.sentAt < $1.sentAt }.dropFirst(rate * grace)),
            besideDead: await delete(sickCount..<(sickCount + deadCount), through: others))
    }

    private func fillPartitions(count: Int, on node: Int) async throws {
        try await client.execute("CREATE TABLE sim.wide (k int, c int, v int, PRIMARY KEY (k, c))", at: .all, on: node)
        try await client.execute(
            "CREATE MATERIALIZED VIEW sim.narrow AS SELECT k, c, v FROM sim.wide "
                + "WHERE k IS NOT NULL AND c IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, k, c)", at: .all, on: node)
        try await cluster.clients.sleep(for: .seconds(3))
        for key in 0..<count {
            let rows: [String] = (0..<AvailabilityRun.deletedRowCount).map {
                "INSERT INTO sim.wide (k, c, v) VALUES (\(key), \($0), \($0));"
            }
            try await client.execute("BEGIN UNLOGGED BATCH \(rows.joined()) APPLY BATCH", at: .all, on: node)
        }
    }

    private func delete(_ keys: Range<Int>, through nodes: [Int]) async -> [TimedRequest] {
        await withTaskGroup(of: TimedRequest.self) { group in
            for key in keys {
                group.addTask { await self.delete(key, on: nodes[key % nodes.count]) }
                await cluster.clients.pause(for: .seconds(1) / AvailabilityRun.deletionsPerSecond)
            }
            return await group.reduce(into: []) { $0.append($1) }
        }
    }

    private func delete(_ key: Int, on node: Int) async -> TimedRequest {
        let start: UInt64 = cluster.world.nowNanoseconds
        var failure: String?
        do { try await client.execute("DELETE FROM sim.wide WHERE k = \(key)", at: .quorum, on: node) } catch {
            failure = "\(error)"
        }
        return TimedRequest(
            .viewUpdate, sentAt: start, nanoseconds: cluster.world.nowNanoseconds - start, failure: failure)
    }
}
