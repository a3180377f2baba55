package import Cluster
package import DataModel
package import Environment
package import Primitives
import Storage

/// This node as a replica, across all of its shards. It serves the requests that are not on a hot path.
package final class NodeReplica: Sendable {
    package let shards: [ReplicaShard]
    package let slices: ShardSlices
    let host: Host
    /// The truncations that this node has performed; nil if tables are never truncated.
    package let truncations: TruncationTimes?
    /// Indexed by shard; empty if partition ownership never changes.
    private let handover: [HandoverWrites]
    let tables: TableLookup

    package init(
        shards: [ReplicaShard], host: Host, handover: [HandoverWrites] = [],
        tables: @escaping TableLookup = { _ in nil }
    ) {
        self.tables = tables
        self.shards = shards
        self.handover = handover
        self.truncations = shards[0].admission.truncations
        self.slices = shards[0].store.slices
        self.host = host
    }

    /// Runs `body` on a shard's loop, directly if the caller is already there.
    package func run<Value: Sendable>(
        on shard: Int, _ body: @escaping @Sendable (ReplicaShard) async throws -> Value
    ) async throws -> Value {
        let replica: ReplicaShard = shards[shard]
        if replica.store.loop.isCurrent { return try await body(replica) }
        return try await LoopWork("replica work", on: replica.store.loop, of: host) { try await body(replica) }.value()
    }

    /// Runs `body` on several shards concurrently, and returns their results in the same order.
    package func run<Value: Sendable>(
        onEach chosen: [Int], _ body: @escaping @Sendable (ReplicaShard) async throws -> Value
    ) async throws -> [Value] {
        let own: Int? = chosen.firstIndex { shards[$0].store.loop.isCurrent }
        let tasks: [LoopWork<Value, any Error>] = chosen.indices.filter { $0 != own }.map { index in
            let replica: ReplicaShard = shards[chosen[index]]
            return LoopWork("replica work", on: replica.store.loop, of: host) { try await body(replica) }
        }
        var values: [Value] = []
        if let own { values.append(try await body(shards[chosen[own]])) }
        for work in tasks { values.append(try await work.value()) }
        if let own { values.insert(values.removeFirst(), at: own) }
        return values
    }

    /// Applies a mutation; it may be acknowledged when this returns.
    ///
    /// - Throws: `ReplicaError`.
    package func apply(
        _ mutation: [UInt8], _ ticket: WriteTicket = WriteTicket(.client), _ trace: RequestTrace? = nil
    ) async throws {
        let bytes: [UInt8] = mutation
        let token: Token
        do {
            token = try MutationReader(bytes.span.bytes).token
        } catch { throw ReplicaError.storage(.decoding(error)) }
        try await run(on: slices.shard(of: token)) { shard in try await shard.apply(bytes, ticket, trace) }
    }

    /// Applies a hint as durably as a write, or forwards it if this node no longer owns the partition. A hint that can
    /// never be applied is discarded, so that it does not block later ones.
    ///
    /// - Throws: `ReplicaError` if the hint should be resent later.
    package func apply(_ hint: Hint) async throws {
        guard let token = Token(ofMutation: hint.mutation.span.bytes) else { return }
        let index: Int = slices.shard(of: token)
        try await run(on: index) { [self] shard in
            if try await shard.isForFormerTable(hint) { return }
            try shard.admission.checkBeforeForwarding(hint)
            guard handover.isEmpty || handover[index].isForThisNode(hint) else { return }
            if !handover.isEmpty, handover[index].isFromFinishedRingChange(hint) {
                shard.missed?.note(hint.mutation.span.bytes)
                return
            }
            do throws(ReplicaError) {
                try await shard.apply(hint.mutation, hint.ticket)
            } catch {
                switch error {
                case .unknownTable, .staleSchema: return
                case .obsolete, .storage(.tooLarge), .storage(.decoding): shard.missed?.note(hint.mutation.span.bytes)
                default: throw error
                }
                return
            }
            // This node may have lost a tombstone that covers the row. Self-healing allows for that only after a repair.
            if let table = UUID(hint.mutation.span.bytes),
                hint.createdMicroseconds / 1_000_000 < shard.repairWatermark(table, token)
            {
                shard.missed?.note(table, token)
            }
            // The partition may have moved while the hint waited.
            if !handover.isEmpty, handover[index].isForThisNode(hint) { handover[index].forwardToPendingOwners(hint) }
        }
    }

    /// Returns the ticket for outgoing hints of a table; nil until the cluster's format has tickets. On loop 0.
    package func hintTicket(for table: UUID) -> WriteTicket? {
        let admission: WriteAdmission = shards[0].admission
        guard admission.view.messages.checksWrites else { return nil }
        return WriteTicket(.hint, schemaEpoch: admission.schemaEpoch, truncation: truncations?.started(table) ?? 0)
    }

    /// Forwards rows that a repair applied here to the partition's pending owners. On the shard's loop.
    package func forwardToPendingOwners(_ mutation: [UInt8], on shard: Int, madeAt: Int64? = nil) {
        if !handover.isEmpty { handover[shard].forwardToPendingOwners(mutation, madeAt: madeAt) }
    }
}
