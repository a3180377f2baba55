import Cluster
package import Coordination
import Environment
import Primitives
import Storage

/// Paxos and transactions on this node, over all its shards (docs/decisions/transactions.md).
///
///     conditional write, serial read ─▶ PaxosCoordinator ─┬─▶ PaxosReplica of this node
///     transaction ─▶ TransactionCoordinator ─────┘        └─▶ messages ─▶ PaxosVerbs of other nodes
package final class NodeConsensus: Sendable {
    package let shards: [PaxosCoordinator]
    package let transactions: TransactionCoordinator
    package let intents: IntentBarrier

    /// Registers the handlers of its messages, so it must be created before any arrives.
    ///
    /// - Parameter table: stores this node's Paxos state.
    package init(_ coordination: NodeCoordination, table: PaxosTable) {
        let (services, tables): (NodeCoordination.Services, TableDirectory) = (
            coordination.services, coordination.tables
        )
        let host: Host = services.host
        shards = coordination.shards.map { (shard: ShardCoordination) in
            let loop: any Loop = shard.replica.store.loop
            let placement = PaxosPlacement(
                view: shard.view, tables: { tables.find($0) }, applied: services.applied, loop: loop)
            return PaxosCoordinator(
                view: shard.view,
                replica: PaxosReplica(shard: shard.replica, table: table, placement: placement, lag: coordination.lag),
                hints: services.makeHintWriter(shard.replica), host: host, loop: loop)
        }
        transactions = TransactionCoordinator(TransactionResolver(shards, coordination.replica.slices, host))
        intents = IntentBarrier(transactions.sweeper, shards, services.messages, host)
        PaxosVerbs.register(on: services.messages.shards, coordination.replica, shards.map(\.replica), host)
        intents.register()
        coordination.truncation.fencing.set { [intents] table, timeout in
            guard let lease = await intents.raise(on: [table], timeout: timeout) else { return nil }
            return (lease.failures, { intents.lift(lease) })
        }
    }
}
