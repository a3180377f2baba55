package import Cluster
import Coordination
import Environment

extension NodeCoordination: PlacementControl {
    package func settle(at epoch: UInt64, within limit: Duration) async -> Bool {
        (try? await services.host.time.poll(every: .milliseconds(5), within: limit) { await isSettled(at: epoch) })
            == true
    }

    private func isSettled(at epoch: UInt64) async -> Bool {
        await allShardsSatisfy { $0.view.placementEpoch >= epoch && $0.writes.hasEnded(before: epoch) }
    }

    package func arrive(at nodes: Set<NodeID>, within limit: Duration) async -> Bool {
        let start: UInt64 = services.host.time.monotonicNanoseconds
        // Each check of the hints flushes them to disk.
        let isDone: Bool? = try? await services.host.time.poll(
            every: .milliseconds(5), to: .milliseconds(160), within: limit
        ) { await hasArrived(at: nodes, startedBefore: start) }
        return isDone == true
    }

    private func hasArrived(at nodes: Set<NodeID>, startedBefore start: UInt64) async -> Bool {
        guard await allShardsSatisfy({ $0.writes.hasEnded(startedBefore: start) }) else { return false }
        return await !services.hints.hasHints(for: nodes)
    }

    /// Evaluates `predicate` on each shard's loop. Returns false if the node is stopping.
    private func allShardsSatisfy(_ predicate: @escaping @Sendable (ShardCoordination) -> Bool) async -> Bool {
        for (index, shard) in shards.enumerated() {
            do {
                guard try await replica.run(on: index, { _ in predicate(shard) }) else { return false }
            } catch { return false }
        }
        return true
    }

    package func seal(_ epoch: UInt64) async {
        await services.messages.requirePlacement(of: epoch)
    }
}
