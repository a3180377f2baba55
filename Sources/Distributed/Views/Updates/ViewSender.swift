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

    enum Recipients: Sendable {
        case partners, backups, all
        /// The partners, but the other view replicas of this datacenter instead of those that lag.
        case substitutes
        /// All, with substitutes. Those that are far behind get a hint, so that a sequence of batches keeps its pace.
        case prompt
    }

    private typealias Update = (mutation: [UInt8], batch: ViewBatch)
    private static let timeoutMilliseconds: UInt32 = 5_000

    /// Returns whether every recipient has acknowledged. Called on any loop.
    func send(_ batches: [ViewBatch], to recipients: Recipients = .all) async -> Bool {
        await withUnsafeContinuation { waiter in send(batches, to: recipients) { waiter.resume(returning: $0) } }
    }

    /// Like `send`, without a task. `completion` runs on any loop, possibly before this returns.
    func send(_ batches: [ViewBatch], to recipients: Recipients, completion: @escaping @Sendable (Bool) -> Void) {
        let updates: [Update] = batches.flatMap { batch in batch.mutations.map { ($0, batch) } }
        WriteFanOut.run(count: updates.count, on: node.replica) { index in
            let mutation: [UInt8] = updates[index].mutation
            return Token(ofMutation: mutation.span.bytes) ?? .minimum
        } start: { [node] index, shard, observer in
            try ViewSender(node: node).send(
                updates[index], to: recipients, from: node.shards[shard], observer, tag: UInt64(index))
        } completion: { failures in
            completion(failures.isEmpty)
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

    /// Returns the recipients of a batch that its write waits for. If it waited for backups or for a partner that
    /// lags, one slow view replica would delay a whole quorum.
    func awaitedRecipients(of batch: ViewBatch, on shard: ShardCoordination) -> Recipients {
        var awaited: Recipients = .all
        for mutation in batch.mutations {
            guard let view = UUID(mutation.span.bytes), let token = Token(ofMutation: mutation.span.bytes),
                let (plan, targets) = try? route(to: view, token, from: batch.baseToken, on: shard)
            else { continue }
            if targets.partners & dispensable(in: plan, on: shard) != 0 { return .substitutes }
            if targets.backups != 0 { awaited = .partners }
        }
        return awaited
    }

    /// Returns the view replicas that lag, or none if a quorum read could miss an update that was not sent to them.
    private func dispensable(in plan: ReplicaPlan, on shard: ShardCoordination) -> UInt64 {
        let behind: UInt64 = shard.view.slowWriters(of: plan)
        if behind == 0 { return 0 }
        let prompt: UInt64 = plan.writable(shard.view.liveness) & ~behind
        let localCount: Int = plan.set.natural.indices.count { plan.set.isLocal[$0] && prompt & 1 << UInt64($0) != 0 }
        guard 2 * localCount > plan.set.local.natural else { return 0 }
        // In the worst case, the base quorum consists of whole datacenters, and only a majority of each has the update.
        let quorum: Int = plan.set.natural.count / 2 + 1
        var (missingCount, updatedCount): (Int, Int) = (quorum, 0)
        for count in plan.set.counts.map(\.natural).sorted(by: >) {
            updatedCount += min(missingCount, count / 2 + 1)
            missingCount -= min(missingCount, count)
        }
        return updatedCount + quorum > plan.set.natural.count ? behind : 0
    }

    private func positions(
        of recipients: Recipients, _ targets: ViewPairing.Targets, _ plan: ReplicaPlan, on shard: ShardCoordination
    ) -> (sent: UInt64, hinted: UInt64) {
        let all: UInt64 = targets.partners | targets.backups
        switch recipients {
        case .partners: return (targets.partners, 0)
        case .backups: return (targets.backups, 0)
        case .all: return (all, 0)
        case .substitutes, .prompt:
            // No write waits for the pages of a large deletion, so they need no quorum.
            let behind: UInt64 =
                recipients == .prompt
                ? shard.view.slowWriters(of: plan, onlyFarBehind: true) : dispensable(in: plan, on: shard)
            var sent: UInt64 = recipients == .prompt ? all : targets.partners
            if targets.partners & behind != 0 {
                for index in plan.set.natural.indices where plan.set.isLocal[index] { sent |= 1 << UInt64(index) }
            }
            guard recipients == .prompt else { return (sent & ~behind, 0) }
            return sent & ~behind == 0 ? (all, 0) : (sent & ~behind, all & behind)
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
            case (let sent, let hinted) = positions(of: recipients, targets, plan, on: shard), sent != 0
        else { return observer.coordinatedWriteEnded(tag, nil) }
        shard.writes.write(
            mutation.span.bytes, to: shard.replica.store.table(view), plan, positions: sent, hinted: hinted,
            ticket: update.batch.ticket, timeoutMilliseconds: ViewSender.timeoutMilliseconds, observer: observer,
            tag: tag)
    }
}
