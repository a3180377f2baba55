import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Sends view mutations to this node's paired view replicas, each from its token's shard. A replica that fails gets a
/// hint.
struct ViewSender: Sendable {
    unowned let node: NodeCoordination

    enum Recipients: Sendable { case partners, backups, all }

    private typealias Update = (mutation: [UInt8], batch: ViewBatch)
    private static let timeoutMilliseconds: UInt32 = 5_000

    /// Returns whether every recipient has acknowledged. Called on any loop.
    func send(_ batches: [ViewBatch], to recipients: Recipients = .all) async -> Bool {
        await withUnsafeContinuation { waiter in send(batches, to: recipients) { waiter.resume(returning: $0) } }
    }

    /// Like `send`, without a task. `completion` runs on any loop, possibly before this returns.
    func send(_ batches: [ViewBatch], to recipients: Recipients, completion: @escaping @Sendable (Bool) -> Void) {
        let updates: [Update] = batches.flatMap { batch in batch.mutations.map { ($0, batch) } }
        let tokens: [Token] = updates.map { Token(ofMutation: $0.mutation.span.bytes) ?? .minimum }
        WriteFanOut.run(tokens, on: node.replica) { [node] index, shard, observer in
            try ViewSender(node: node).send(
                updates[index], to: recipients, from: node.shards[shard], observer, tag: UInt64(index))
        } completion: { failures in
            completion(failures.allSatisfy { $0 == nil })
        }
    }

    /// The replicas of a view partition, and the positions that this node updates; nil if the view has been dropped.
    func route(
        to view: UUID, _ token: Token, from baseToken: Token, on shard: ShardCoordination
    ) throws -> (plan: ReplicaPlan, targets: ViewPairing.Targets)? {
        guard let replication = node.tables.find(view) else { return nil }
        let base: ReplicaPlan = try shard.view.plan(for: replication, baseToken)
        let plan: ReplicaPlan = try shard.view.plan(for: replication, token)
        let targets: ViewPairing.Targets? = ViewPairing.targets(
            of: shard.view.local, base: base.set, view: plan.set, live: base.writable(shard.view.liveness))
        // An incomplete base replica cannot derive all updates of its partner.
        if node.incomplete.includesAny(of: base.set.natural) {
            return (plan, ViewPairing.Targets(partners: plan.allPositions))
        }
        return (plan, targets ?? ViewPairing.Targets(partners: plan.allPositions))
    }

    /// Whether this node is a backup sender for any mutation of a batch.
    func hasBackups(for batch: ViewBatch, on shard: ShardCoordination) -> Bool {
        batch.mutations.contains { (mutation: [UInt8]) in
            guard let view = UUID(mutation.span.bytes), let token = Token(ofMutation: mutation.span.bytes) else {
                return false
            }
            return (try? route(to: view, token, from: batch.baseToken, on: shard))?.targets.backups != 0
        }
    }

    private func send(
        _ update: Update, to recipients: Recipients, from shard: ShardCoordination, _ observer: any WriteObserver,
        tag: UInt64
    )
        throws
    {
        let mutation: [UInt8] = update.mutation
        guard let view = UUID(mutation.span.bytes), let token = Token(ofMutation: mutation.span.bytes),
            let (plan, targets) = try route(to: view, token, from: update.batch.baseToken, on: shard),
            case let positions = (recipients == .backups ? 0 : targets.partners)
                | (recipients == .partners ? 0 : targets.backups), positions != 0
        else { return observer.coordinatedWriteEnded(tag, nil) }
        shard.writes.write(
            mutation.span.bytes, to: shard.replica.store.table(view), plan, positions: positions,
            ticket: update.batch.ticket, timeoutMilliseconds: ViewSender.timeoutMilliseconds, observer: observer,
            tag: tag)
    }
}
