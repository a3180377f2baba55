package import Cluster
package import DataModel
package import Environment
package import Primitives
package import Storage

/// This node as a replica, across all of its shards. It serves the requests that are not on a hot path.
package final class NodeReplica: Sendable {
    package let shards: [ReplicaShard]
    package let slices: ShardSlices
    let host: Host
    /// The truncations that this node has performed; nil if tables are never truncated.
    package let truncations: TruncationTimes?
    /// Indexed by shard; empty if partition ownership never changes.
    private let handover: [HandoverWrites]

    package init(shards: [ReplicaShard], host: Host, handover: [HandoverWrites] = []) {
        self.shards = shards
        self.handover = handover
        self.truncations = shards[0].admission.truncations
        self.slices = ShardSlices(count: shards.count)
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

    /// Searches an index on all relevant shards.
    ///
    /// - Throws: `ReplicaError`.
    package func searchIndex(_ request: IndexSearchRequest) async throws -> IndexResponse {
        if !request.command.isInOrder { return try await searchAllShards(request) }
        var found: [IndexedRowKey] = []
        var command: IndexCommand = request.command
        for shard in command.partitions.shards(slices) {
            let (id, shardCommand): (UUID, IndexCommand) = (request.table, command)
            let response: IndexResponse = try await run(on: shard) { replica in
                do throws(StorageError) {
                    return try await replica.store.table(id)?.searchIndex(shardCommand) ?? .tooMany
                } catch { throw ReplicaError.storage(error) }
            }
            guard case .places(let rowKeys, let isComplete, _) = response else { return response }
            found += rowKeys
            guard isComplete else { return .places(found, isComplete: false) }
            command.placeLimit -= rowKeys.count
            if command.placeLimit <= 0, shard < command.partitions.shards(slices).upperBound {
                return .places(found, isComplete: false)
            }
        }
        return .places(found, isComplete: true)
    }

    /// Searches all shards concurrently, for queries whose best matches may be on any shard.
    private func searchAllShards(_ request: IndexSearchRequest) async throws -> IndexResponse {
        let (id, command): (UUID, IndexCommand) = (request.table, request.command)
        let tasks: [LoopWork<IndexResponse, any Error>] = command.partitions.shards(slices).map { shard in
            let replica: ReplicaShard = shards[shard]
            return LoopWork("search an index", on: replica.store.loop, of: host) {
                do throws(StorageError) {
                    return try await replica.store.table(id)?.searchIndex(command) ?? .tooMany
                } catch { throw ReplicaError.storage(error) }
            }
        }
        var responses: [IndexResponse] = []
        for work in tasks { responses.append(try await work.value()) }
        let response: IndexResponse = IndexResponse(joining: responses)
        guard case .ranked(let rowKeys) = response else { return response }
        return .ranked(RankedRowKey.best(rowKeys, limit: command.placeLimit))
    }

    /// Reads a page from all relevant shards.
    ///
    /// - Throws: `ReplicaError`.
    package func page(_ request: PageRequest, _ trace: RequestTrace? = nil) async throws -> ReadPage {
        // Get the stamp first, so that all rows are read after that truncation.
        let truncation: Int64 = truncations?.finished(request.table) ?? 0
        let writer = PageWriter(request)
        var part: PageRequest = request
        part.further = []
        for index in 0...request.further.count {
            if index > 0 { part.command = request.further[index - 1] }
            for shard in part.command.partitions.shards(slices) where !writer.isFull {
                if shards[shard].store.loop.isCurrent {
                    try await shards[shard].fill(writer, part, trace)
                } else {
                    try await run(on: shard) { [part] replica in try await replica.fill(writer, part, trace) }
                }
                if writer.hasTooManyTombstones { throw ReplicaError.tooManyTombstones }
            }
        }
        var page: ReadPage = writer.page()
        page.truncation = truncation
        trace?.addRows(live: page.liveRowCount, tombstones: page.tombstoneCount)
        return page
    }
}
