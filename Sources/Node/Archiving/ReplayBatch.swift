package import Coordination
import DataModel
package import Primitives

/// The mutations of one archived block that a restore replays, with their original table IDs.
package struct ReplayBatch: Sendable {
    /// A mutation belongs to a table that has no target.
    package struct UnknownTable: Error {}

    let mutations: [[UInt8]]

    package var isEmpty: Bool { mutations.isEmpty }

    package var byteCount: Int { mutations.reduce(0) { $0 + $1.count } }

    /// Writes the mutations to this node's shards.
    ///
    /// - Parameter targets: the ID of the table to write to, by original table ID.
    package func apply(to targets: [UUID: UUID], on replica: NodeReplica) async throws {
        var batches: [[[UInt8]]] = replica.shards.map { _ in [] }
        for mutation in mutations {
            let head: MutationReader = try MutationReader(mutation.span.bytes)
            guard let id = targets[head.table]?.bytes else { throw UnknownTable() }
            // This cluster may have a lower limit than the one that wrote the archive.
            batches[replica.slices.shard(of: head.token)] += try MutationSplitter.split(
                id + mutation.dropFirst(id.count), byteLimit: replica.mutationLimit)
        }
        for (index, batch) in batches.enumerated() where !batch.isEmpty {
            try await replica.run(on: index) { shard in
                for (count, mutation) in batch.enumerated() {
                    try await shard.apply(mutation, WriteTicket(.import))
                    if count % 64 == 63 { await Task.yield() }
                }
            }
        }
    }
}
