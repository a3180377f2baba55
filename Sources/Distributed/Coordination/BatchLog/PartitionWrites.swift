package import Cluster
package import DataModel
import Primitives
import Storage

/// One mutation of a multi-partition write, with the replication of its table.
package struct PartitionWrite: Sendable {
    package let mutation: [UInt8]
    package let replication: TableReplication

    package init(mutation: [UInt8], replication: TableReplication) {
        self.mutation = mutation
        self.replication = replication
    }

    /// The mutation was built locally. If it is malformed, it gets the minimum token and fails when applied.
    var token: Token { Token(ofMutation: mutation.span.bytes) ?? .minimum }
}

/// Writes to several partitions concurrently, coordinating each on the shard that owns its token.
package final class PartitionWrites: Sendable {
    private let node: NodeReplica
    private let writers: [WriteCoordinator]

    /// - Parameter writers: indexed by shard.
    package init(node: NodeReplica, writers: [WriteCoordinator]) {
        self.node = node
        self.writers = writers
    }

    /// Performs all writes and waits for them.
    ///
    /// - Returns: The failures, in the order of their writes.
    package func write(
        _ writes: [PartitionWrite], _ level: Consistency, _ kind: WriteKind,
        ticket: WriteTicket = WriteTicket(.client), timeoutMilliseconds: UInt32, trace: RequestTrace? = nil
    ) async -> [CoordinationFailure] {
        await withUnsafeContinuation { waiter in
            write(writes, level, kind, ticket: ticket, timeoutMilliseconds: timeoutMilliseconds, trace: trace) {
                waiter.resume(returning: $0)
            }
        }
    }

    /// The same without a task. The completion runs on any loop, possibly before this returns.
    func write(
        _ writes: [PartitionWrite], _ level: Consistency, _ kind: WriteKind, ticket: WriteTicket,
        timeoutMilliseconds: UInt32,
        trace: RequestTrace?, _ completion: @escaping @Sendable ([CoordinationFailure]) -> Void
    ) {
        WriteFanOut.run(count: writes.count, on: node) {
            writes[$0].token
        } start: { [writers] index, shard, observer in
            let (write, writer): (PartitionWrite, WriteCoordinator) = (writes[index], writers[shard])
            let plan: ReplicaPlan = try writer.view.plan(for: write.replication, write.token)
            let table: TableStore? = UUID(write.mutation.span.bytes).flatMap { writer.replica.store.table($0) }
            if !plan.isLocalOnly { writer.view.messages.renewClock() }
            try writer.write(
                write.mutation.span.bytes, to: table, plan, level, kind, ticket: ticket,
                timeoutMilliseconds: timeoutMilliseconds, observer: observer, tag: UInt64(index), trace: trace)
        } completion: { errors in
            completion(
                errors.map {
                    $0 as? CoordinationFailure ?? .writeFailed(kind, level, received: 0, required: 1, failures: [:])
                })
        }
    }
}
