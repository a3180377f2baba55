package import Cluster
import Coordination
import Environment

extension NodeCoordination: PlacementControl {
    private static let settlePollInterval: Duration = .milliseconds(5)
    /// Polling backs off because each check of the hints flushes them to disk.
    private static let maximumArrivalPollInterval: Duration = .milliseconds(160)

    package func settle(at epoch: UInt64, within limit: Duration) async -> Bool {
        let time: any TimeSource = services.host.time
        let end: UInt64 = time.monotonicNanoseconds &+ UInt64(max(0, limit / .nanoseconds(1)))
        while await !isSettled(at: epoch) {
            guard time.monotonicNanoseconds < end else { return false }
            do { try await time.sleep(for: NodeCoordination.settlePollInterval) } catch { return false }
        }
        return true
    }

    private func isSettled(at epoch: UInt64) async -> Bool {
        await allShardsSatisfy { $0.view.placementEpoch >= epoch && $0.writes.hasEnded(before: epoch) }
    }

    package func arrive(at nodes: Set<NodeID>, within limit: Duration) async -> Bool {
        let time: any TimeSource = services.host.time
        let start: UInt64 = time.monotonicNanoseconds
        let end: UInt64 = start &+ UInt64(max(0, limit / .nanoseconds(1)))
        var pause: Duration = NodeCoordination.settlePollInterval
        while await !hasArrived(at: nodes, startedBefore: start) {
            guard time.monotonicNanoseconds < end else { return false }
            do { try await time.sleep(for: pause) } catch { return false }
            pause = min(pause * 2, NodeCoordination.maximumArrivalPollInterval)
        }
        return true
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
