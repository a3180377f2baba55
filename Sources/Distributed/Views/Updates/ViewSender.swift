import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Sends view mutations to this node's paired view replicas, each from its token's shard. A replica that fails gets a
/// hint.
struct ViewSender: Sendable {
    unowned let node: NodeCoordination

    private typealias Update = (mutation: [UInt8], batch: ViewBatch)
    private static let timeoutMilliseconds: UInt32 = 5_000

    /// Returns whether every partner has acknowledged. Called on any loop.
    func send(_ batches: [ViewBatch]) async -> Bool {
        var byShard: [[Update]] = Array(repeating: [], count: node.shards.count)
        for batch in batches {
            for mutation in batch.mutations {
                let token: Token = Token(ofMutation: mutation.span.bytes) ?? .minimum
                byShard[node.replica.slices.shard(of: token)].append((mutation, batch))
            }
        }
        let tasks: [LoopWork<Bool, any Error>] = zip(node.shards, byShard).compactMap { [node] shard, updates in
            if updates.isEmpty { return nil }
            return LoopWork("send view updates", on: shard.replica.store.loop, of: node.services.host) {
                await ViewSender(node: node).send(updates, from: shard)
            }
        }
        var isComplete: Bool = true
        for work in tasks {
            do { isComplete = try await work.value() && isComplete } catch { isComplete = false }
        }
        return isComplete
    }

    /// The replicas of a view partition, and the positions that this node updates; nil if the view has been dropped.
    func route(
        to view: UUID, _ token: Token, from baseToken: Token, on shard: ShardCoordination
    ) throws -> (plan: ReplicaPlan, positions: UInt64)? {
        guard let replication = node.tables.find(view) else { return nil }
        let base: ReplicaPlan = try shard.view.plan(for: replication, baseToken)
        let plan: ReplicaPlan = try shard.view.plan(for: replication, token)
        let partner: Int? = ViewPairing.partner(of: shard.view.local, base: base.set, view: plan.set)
        return (plan, partner.map { 1 << UInt64($0) } ?? plan.allPositions)
    }

    private func send(_ updates: [Update], from shard: ShardCoordination) async -> Bool {
        let outcome: Acknowledgements = Acknowledgements(count: updates.count)
        for (index, update) in updates.enumerated() {
            let mutation: [UInt8] = update.mutation
            do {
                guard let view = UUID(mutation.span.bytes), let token = Token(ofMutation: mutation.span.bytes),
                    let (plan, positions) = try route(to: view, token, from: update.batch.baseToken, on: shard),
                    positions != 0
                else {
                    outcome.coordinatedWriteEnded(0, nil)
                    continue
                }
                shard.writes.write(
                    mutation.span.bytes, to: shard.replica.store.table(view), plan, positions: positions,
                    ticket: update.batch.ticket, timeoutMilliseconds: ViewSender.timeoutMilliseconds,
                    observer: outcome, tag: 0)
            } catch { outcome.coordinatedWriteEnded(0, error) }
            if index % 32 == 31 { await Task.yield() }
        }
        return await outcome.wait()
    }
}

/// Finishes with whether all writes succeeded. Confined to its loop; `Sendable` is unchecked for that reason.
private final class Acknowledgements: Awaited<Bool>, WriteObserver, @unchecked Sendable {
    private var pendingCount: Int
    private var isComplete: Bool = true

    init(count: Int) {
        self.pendingCount = count
    }

    func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?) {
        if failure != nil { isComplete = false }
        pendingCount -= 1
        if pendingCount == 0 { finish(isComplete) }
    }
}
