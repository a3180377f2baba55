import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Learns when all nodes have built a view. Until then, the reads that this node coordinates carry a warning.
///
/// Confined to loop 0; `Sendable` is unchecked for that reason.
final class BuildWatcher: @unchecked Sendable {
    private let registry: ViewRegistry
    /// Called after each poll, so that the view of a small table does not wait for a timer.
    var onPoll: () -> Void = {}

    init(_ registry: ViewRegistry) { self.registry = registry }

    /// Applies what was known before the last restart.
    func load() async {
        for entry in registry.entries where entry.build.isBuiltEverywhere { await markComplete(entry) }
    }

    func start() {
        for entry in registry.entries where !entry.isComplete {
            registry.tasks.start("watch a view build", key: "\(entry.id)") { [self] in
                if !entry.isComplete { await watch(entry) }
            }
        }
    }

    func builds(of view: UUID, on nodes: [NodeID]) async -> [Result<BuildProgress, any Error>] {
        let request: [UInt8] = StatusRequest(view: view, kind: .buildStatus).bytes
        return await registry.concurrently(nodes) { [registry] node in
            let response: [UInt8] = try await registry.sendRequest(
                node, .viewStatus, request, timeout: StatusRequest.timeout)
            var reader: ByteReader = ByteReader(response.span.bytes)
            return try BuildProgress(from: &reader)
        }
    }

    private func watch(_ entry: ViewRegistry.Entry) async {
        var backoff = Backoff(from: .milliseconds(4), to: .seconds(2))
        repeat {
            guard await registry.host.time.tick(backoff.next()) else { return }
        } while await !isBuiltEverywhere(entry)
        if entry.build.isBuilt { entry.build.placementEpoch = nil }
        await markComplete(entry)
    }

    private func isBuiltEverywhere(_ entry: ViewRegistry.Entry) async -> Bool {
        let epoch: UInt64 = registry.topology.epoch
        var nodes: [NodeID] =
            (try? registry.scope(of: entry.id, without: registry.lostNodes).participants()) ?? registry.members
        let count: Int = nodes.count
        // While this node is building, it only needs to know whether the view was complete before it joined.
        if entry.build.position != nil {
            nodes = Array(nodes.filter(registry.node.services.liveness.isAlive).prefix(3))
        }
        let builds: [BuildProgress] = await builds(of: entry.id, on: nodes).compactMap { try? $0.get() }.filter {
            $0.belongs(to: entry.projection.view)
        }
        entry.isScanned = nodes.count == count && builds.allSatisfy { $0.position == nil }
        onPoll()
        // Builds under different placements may not cover the ring. The check after the ring change completes them.
        return builds.contains(where: \.isBuiltEverywhere)
            || builds.count(where: { $0.isBuilt && $0.placementEpoch == epoch }) == count
    }

    private func markComplete(_ entry: ViewRegistry.Entry) async {
        let view: TableDefinition = entry.projection.view
        for (shard, writer) in zip(registry.node.replica.shards, registry.writers) {
            await shard.store.loop.value { writer.markComplete(view) }
        }
        entry.isComplete = true
    }
}
