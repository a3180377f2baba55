package import Cluster
package import DataModel
package import Environment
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
    private let host: Host

    /// - Parameter writers: indexed by shard.
    package init(node: NodeReplica, writers: [WriteCoordinator], host: Host) {
        self.node = node
        self.writers = writers
        self.host = host
    }

    /// Performs all writes and waits for them.
    ///
    /// - Returns: The failure of each write in input order, or nil where it succeeded.
    package func write(
        _ writes: [PartitionWrite], _ level: Consistency, _ kind: WriteKind,
        ticket: WriteTicket = WriteTicket(.client), timeoutMilliseconds: UInt32, trace: RequestTrace? = nil
    ) async -> [CoordinationFailure?] {
        let unknownFailure = CoordinationFailure.writeFailed(kind, level, received: 0, required: 1, failures: [:])
        if let writer = commonWriter(writes), writer.replica.store.loop.isCurrent {
            return await PartitionWrites.write(writes, by: writer, level, kind, ticket, timeoutMilliseconds, trace)
                .map { error in error.map { $0 as? CoordinationFailure ?? unknownFailure } }
        }
        var indexesByShard: [[Int]] = Array(repeating: [], count: writers.count)
        for index in writes.indices { indexesByShard[node.slices.shard(of: writes[index].token)].append(index) }
        let shards: [Int] = indexesByShard.indices.filter { !indexesByShard[$0].isEmpty }
        let tasks: [LoopWork<[(any Error)?], any Error>] = shards.map { shard in
            let (writer, shardWrites): (WriteCoordinator, [PartitionWrite]) = (
                writers[shard], indexesByShard[shard].map { writes[$0] }
            )
            return LoopWork("write partitions", on: writer.replica.store.loop, of: host) {
                await PartitionWrites.write(shardWrites, by: writer, level, kind, ticket, timeoutMilliseconds, trace)
            }
        }
        var failures: [CoordinationFailure?] = Array(repeating: unknownFailure, count: writes.count)
        for (shard, work) in zip(shards, tasks) {
            // If the work did not run to completion, all of its writes count as failed.
            for (index, error) in zip(indexesByShard[shard], (try? await work.value()) ?? []) {
                failures[index] = error.map { $0 as? CoordinationFailure ?? unknownFailure }
            }
        }
        return failures
    }

    /// Returns nil unless all writes belong to the same shard.
    private func commonWriter(_ writes: [PartitionWrite]) -> WriteCoordinator? {
        guard let shard = writes.first.map({ node.slices.shard(of: $0.token) }) else { return nil }
        return writes.allSatisfy { node.slices.shard(of: $0.token) == shard } ? writers[shard] : nil
    }

    /// Must run on the shard that owns all of the writes.
    private static func write(
        _ writes: [PartitionWrite], by writer: WriteCoordinator, _ level: Consistency, _ kind: WriteKind,
        _ ticket: WriteTicket, _ timeoutMilliseconds: UInt32, _ trace: RequestTrace?
    ) async -> [(any Error)?] {
        let outcomes = AwaitedWrites(count: writes.count)
        for (index, write) in writes.enumerated() {
            do {
                let plan: ReplicaPlan = try writer.view.plan(for: write.replication, write.token)
                let table: TableStore? = UUID(write.mutation.span.bytes).flatMap { writer.replica.store.table($0) }
                try writer.write(
                    write.mutation.span.bytes, to: table, plan, level, kind, ticket: ticket,
                    timeoutMilliseconds: timeoutMilliseconds,
                    observer: outcomes, tag: UInt64(index), trace: trace)
            } catch { outcomes.coordinatedWriteEnded(UInt64(index), error) }
            if index % writesPerYield == writesPerYield - 1 { await Task.yield() }
        }
        return await outcomes.wait()
    }

    private static let writesPerYield = 32
}

/// Waits for coordinated writes whose tags count from 0. Confined to its loop; `Sendable` is unchecked for that reason.
private final class AwaitedWrites: Awaited<[(any Error)?]>, WriteObserver, @unchecked Sendable {
    private var failures: [(any Error)?]
    private var pendingCount: Int

    /// - Parameter count: must be at least 1.
    init(count: Int) {
        self.failures = Array(repeating: nil, count: count)
        self.pendingCount = count
    }

    func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?) {
        failures[Int(tag)] = failure
        pendingCount -= 1
        if pendingCount == 0 { finish(failures) }
    }
}
