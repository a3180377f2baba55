import CQL
import DataModel
import Driver
import SimulatedHost

/// The phase after the faults have ended.
extension SimulationRun {
    /// Longer than it takes to detect that a node is back and to deliver its hints.
    private static let hintMilliseconds = 20_000
    private static let attemptLimit = 40
    /// More attempts for ring changes, because a permanently dead node takes a while to be marked as down.
    private static let ringAttemptLimit = 240

    func settle() async {
        driver.heal()
        if let mover,
            await !retryUntil(
                "the ring stands still", attemptCount: SimulationRun.ringAttemptLimit, { mover.isSettled })
        {
            return
        }
        guard await waitForNodes() else { return }
        clock.note("all nodes are up")
        await sleep(milliseconds: SimulationRun.hintMilliseconds)
        let client: WorkloadClient = clients[0]
        // If no process was terminated, hints alone must have updated all replicas. This excludes ring changes, because
        // a hint is not delivered to a node that takes over from its target.
        if !plan.terminatesNodes, cluster.nodes.count > 1, mover == nil {
            for rows in rows {
                guard await retryUntil("replicas answer", { await self.readReplicas(of: rows) }) else { return }
                violations += rows.violations()
            }
            if !violations.isEmpty { return }
        }
        for rows in rows {
            guard await retryUntil("all replicas answer reads at ALL", { await rows.repair(client) }) else { return }
        }
        for workload in workloads {
            guard await retryUntil("everything can be read", { await workload.finalRead(client) }) else { return }
        }
        for rows in rows { _ = await retryUntil("replicas answer", { await self.readReplicas(of: rows) }) }
    }

    private func waitForNodes() async -> Bool {
        for _ in 0..<600 {
            if supervisor.areAllUp { return true }
            await sleep(milliseconds: 100)
        }
        let down: [String] = cluster.present.map { cluster.nodes[$0] }.filter { !$0.isUp }.map(\.machine.name)
        violations.append(
            Violation(
                .clusterRecovers, subject: down.joined(separator: ", "), reason: "the nodes do not start",
                history: supervisor.failedStarts.suffix(5)
                    + cluster.nodes.flatMap { $0.isUp ? [] : $0.logLines.suffix(5) })
        )
        return false
    }

    private func retryUntil(
        _ goal: String, attemptCount: Int = SimulationRun.attemptLimit, _ body: () async -> Bool
    ) async -> Bool {
        for _ in 0..<attemptCount {
            if await body() { return true }
            await sleep(milliseconds: 500)
        }
        violations.append(
            Violation(
                .clusterRecovers, subject: "cluster", reason: "it is not so that \(goal)",
                history: Array(clock.lines.suffix(5))))
        return false
    }

    /// Queries each node for its tokens.
    private func observeRing() async throws -> ObservedRing {
        var tokens: [(token: Int64, node: Int)] = []
        for index in cluster.present {
            let connection = try await cluster.clients.connect(to: cluster.nodes[index])
            let result = try await connection.query("SELECT tokens FROM system.local")
            for row in result.rows {
                for text in try row[0, as: Set<String>.self] ?? [] {
                    if let token = Int64(text) { tokens.append((token, index + 1)) }
                }
            }
            connection.close()
        }
        return ObservedRing(tokens, shape)
    }

    /// Queries each replica for its local data.
    private func readReplicas(of rows: RowWorkload) async -> Bool {
        rows.forgetReadings()
        var options = QueryOptions(consistency: .nodeLocal)
        options.pageSize = nil
        let ring: ObservedRing
        do {
            ring = try await observeRing()
        } catch {
            clock.note("the ring can not be seen: \(error)")
            return false
        }
        for index in cluster.present {
            do {
                let connection = try await cluster.clients.connect(to: cluster.nodes[index])
                for partition in rows.partitions where ring.replicas(of: partition).contains(index + 1) {
                    let result = try await connection.query(
                        rows.selectPartition, values: [Int32(truncatingIfNeeded: partition)], options: options)
                    try rows.note(result, of: partition, heldBy: index + 1)
                }
                connection.close()
            } catch {
                clock.note("node \(index + 1) does not show what it holds: \(error)")
                return false
            }
        }
        return true
    }
}
