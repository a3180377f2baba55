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

    package init(shards: [ReplicaShard], host: Host, handover: [HandoverWrites] = []) {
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

    /// Reads a page from all relevant shards.
    ///
    /// - Throws: `ReplicaError`.
    package func page(_ request: PageRequest, _ trace: RequestTrace? = nil, within milliseconds: UInt32 = 60_000)
        async throws -> ReadPage
    {
        let reads: ReadScheduler = shards[0].store.reads
        let permit: ReadPermit = ReadPermit(reads, reads.replicas, shares: request.shares)
        defer { permit.release() }
        let deadline: UInt64 = host.time.monotonicNanoseconds + UInt64(milliseconds) * 1_000_000
        let admission = ReplicaAdmission(permit: permit, deadline: deadline, time: host.time)
        guard let token = request.spreadingToken else { return try await page(request, trace, admission: admission) }
        return try await run(on: slices.shard(of: token)) { [self] replica in
            let whole: ReadPage = try await page(request, trace, admission: admission)
            do throws(StorageError) { return try await replica.reduced(whole, for: request, admission) } catch {
                throw ReplicaError.storage(error)
            }
        }
    }

    func page(_ request: PageRequest, _ trace: RequestTrace?, admission: ReplicaAdmission) async throws -> ReadPage {
        // Get the stamp first, so that all rows are read after that truncation.
        let truncation: Int64 = truncations?.finished(request.table) ?? 0
        let writer = PageWriter(request)
        writer.admission = admission
        let reservation: Int =
            shards.first { $0.store.loop.isCurrent }?.store.table(request.table)?.readReservation ?? 0
        do { try await admission.expect(reservation) } catch { throw ReplicaError.storage(error) }
        var part: PageRequest = request
        part.further = []
        for index in 0...request.further.count {
            if index > 0 { part.command = request.further[index - 1] }
            if writer.isFull { break }
            // Reading a single row never yields.
            if index % 32 == 31 {
                await admission.permit.yield()
                do { try admission.checkDeadline() } catch { throw ReplicaError.storage(error) }
            }
            if case .one(let token, _) = part.command.partitions {
                try await fill(writer, part, on: slices.shard(of: token), trace)
            } else {
                try await scan(writer, part, trace)
            }
            if writer.hasTooManyTombstones { throw ReplicaError.tooManyTombstones }
        }
        var page: ReadPage = writer.page()
        page.truncation = truncation
        trace?.addRows(live: page.liveRowCount, tombstones: page.tombstoneCount)
        return page
    }

    private func fill(_ writer: PageWriter, _ part: PageRequest, on shard: Int, _ trace: RequestTrace?) async throws {
        if shards[shard].store.loop.isCurrent { return try await shards[shard].fill(writer, part, trace) }
        try await run(on: shard) { replica in try await replica.fill(writer, part, trace) }
    }

    private func scan(_ writer: PageWriter, _ request: PageRequest, _ trace: RequestTrace?) async throws {
        var reader: ShardScan.Reader = ShardScan.Reader()
        (reader.liveRowCount, reader.trace) = (max(1, request.partitionRowLimit ?? .max), trace)
        reader.permit = writer.admission?.permit
        reader.check = { [admission = writer.admission] in try admission?.checkDeadline() }
        let scan: ShardScan = ShardScan(
            request.command, of: request.table, on: self, nowSeconds: request.nowSeconds, for: reader)
        // The shards copy about a page of rows before the writer sees any.
        do {
            try await writer.admission?.expect(min(writer.freeByteCount, min(request.rowLimit, 1 << 20) * 1_024))
        } catch {
            throw ReplicaError.storage(error)
        }
        while !writer.isFull, !writer.hasTooManyTombstones,
            let step = try await scan.next(
                rowCount: request.rowLimit - writer.counts.rows, byteCount: max(16 << 10, writer.freeByteCount))
        {
            switch step {
            case .shard(let index, let command):
                var part: PageRequest = request
                part.command = command
                try await fill(writer, part, on: index, trace)
            case .gathered(let cursor):
                do throws(StorageError) { try await writer.fill(from: cursor) } catch {
                    throw ReplicaError.storage(error)
                }
            }
        }
    }
}
