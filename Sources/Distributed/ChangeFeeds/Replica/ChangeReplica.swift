import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Serves the requests of readers and publishers. It keeps no state between them.
struct ChangeReplica: Sendable {
    let node: NodeCoordination
    let ledger: ChangeLedger

    private static let rowsPerYield: Int = 128
    private static let drainNanoseconds: UInt64 = 1_000_000_000

    func status(_ request: StatusRequest) async -> FeedStatus {
        let isDrained: Bool = await applyGateRequest(request)
        // In this order, every change from before the truncation is at most `newest`.
        let truncation: Int64 = node.services.truncations.started(request.base)
        // Deleted changes count too, or a new position could begin before the horizon.
        var newest: Int64 = ledger.clock.horizons[request.log] ?? 0
        for shard in node.replica.shards {
            let read: @Sendable () -> Int64 = { shard.store.table(request.log)?.newestTimestamp ?? 0 }
            newest = max(newest, shard.store.loop.isCurrent ? read() : await shard.store.loop.value(read))
        }
        let clock: ChangeClock = ledger.clock
        let (now, settled): (Int64, Int64) = clock.advance(to: max(request.time, newest))
        return FeedStatus(
            now: now, settled: isDrained ? settled : 0, closed: clock.closed, newest: newest,
            horizon: clock.horizons[request.log] ?? 0,
            truncation: truncation, isTruncating: node.truncation.isTruncating(request.base),
            gaps: clock.gaps.all[request.base] ?? [])
    }

    /// Returns false if writes that had passed a closed gate have yet to reach all their replicas.
    private func applyGateRequest(_ request: StatusRequest) async -> Bool {
        guard let (lease, isClosed) = request.gate else { return true }
        for shard in node.replica.shards {
            await shard.store.loop.value { () -> Void in
                guard let gate = shard.changes?.gate else { return }
                if isClosed { gate.close(request.base, lease: lease) } else { gate.open(lease: lease) }
            }
        }
        guard isClosed else { return true }
        var lastStamp: Int64?
        let isDrained: Bool? = try? await node.services.host.time.poll(
            every: .milliseconds(2), within: .nanoseconds(ChangeReplica.drainNanoseconds)
        ) {
            if lastStamp == nil, await isIdle(request.base) { lastStamp = ledger.clock.advance(to: 0).now }
            return lastStamp.map { ledger.clock.advance(to: 0).settled >= $0 } ?? false
        }
        return isDrained ?? false
    }

    private func isIdle(_ base: UUID) async -> Bool {
        for shard in node.replica.shards {
            guard await shard.store.loop.value({ () -> Bool in shard.changes?.gate.isIdle(base) ?? true }) else {
                return false
            }
        }
        return true
    }

    func store(_ request: PublishRequest) async throws -> [UInt8] {
        do {
            try await node.replica.run(on: node.replica.slices.shard(of: request.record.token)) { shard in
                guard let changes = shard.changes else { throw StorageError.closed }
                try await changes.store(request.record, in: request.log, placementEpoch: request.placementEpoch)
            }
            return []
        } catch ReplicaError.lateChange {
            var writer: ByteWriter = ByteWriter(capacity: 8)
            writer.write(ledger.clock.closed)
            return writer.array()
        }
    }

    func lookUp(_ request: LookupRequest) async throws -> [UInt8] {
        var answer: [UInt8] = request.rows.map { _ in 0 }
        let byShard: [Int: [Int]] = Dictionary(grouping: answer.indices) {
            node.replica.slices.shard(of: request.rows[$0].token)
        }
        for (shard, indexes) in byShard.sorted(by: { $0.key < $1.key }) {
            let stored: [Int] = try await node.replica.run(on: shard) { replica in
                guard let log = replica.store.table(request.log) else { throw ReplicaError.unknownTable(request.log) }
                var scratch: ByteWriter = ByteWriter()
                var found: [Int] = []
                for (step, index) in indexes.enumerated() {
                    if try await ChangeReplica.record(at: request.rows[index], in: log, &scratch) != nil {
                        found.append(index)
                    }
                    if (step + 1) % ChangeReplica.rowsPerYield == 0 { await Task.yield() }
                }
                return found
            }
            for index in stored { answer[index] = 1 }
        }
        return answer
    }

    func read(_ request: ReadRequest) async throws -> ChangeReadResponse {
        try await ledger.close(request.through)

        let shards: [Int] = node.shards.indices.filter { node.replica.shards[$0].store.hasTokens(in: request.tokens) }
        var page: SharedRead = SharedRead(shards.map { _ in (request, 1 / Double(shards.count)) })
        var asked: [Int] = Array(shards.indices)
        while !asked.isEmpty {
            let tasks: [LoopWork<ChangeReadResponse, any Error>] = asked.map { source in
                let (shard, part): (ShardCoordination, ReadRequest) = (
                    node.shards[shards[source]], page.requests[source]
                )
                return LoopWork("read changes", on: shard.replica.store.loop, of: node.services.host) {
                    try await ChangeReplica.read(part, on: shard)
                }
            }
            for (source, work) in zip(asked, tasks) { page.add(try await work.value(), from: source) }
            asked = page.nextRound()
        }
        var response: ChangeReadResponse = ChangeReadResponse(through: min(request.through, page.through))
        for case let part? in page.responses {
            response.schemaEpoch = max(response.schemaEpoch, part.schemaEpoch)
            response.incomplete = response.incomplete.union(part.incomplete)
            response.records += part.records.filter { [through = response.through] in $0.time <= through }
        }
        response.records.sort { $0.time < $1.time }
        // Last, because changes can expire during the read.
        response.horizon = ledger.clock.horizons[request.log] ?? 0
        return response
    }

    private static func read(_ request: ReadRequest, on shard: ShardCoordination) async throws
        -> ChangeReadResponse
    {
        let store: ShardStore = shard.replica.store
        guard let log = store.table(request.log), log.writeStages.contains(.feed) else {
            throw ReplicaError.unknownTable(request.log)
        }
        guard shard.view.placementEpoch == request.placementEpoch else { throw ReplicaError.otherPlacement }
        var response: ChangeReadResponse = ChangeReadResponse(
            through: request.through, schemaEpoch: shard.replica.schemaEpoch, incomplete: log.incompleteRanges)
        guard request.start <= request.through else { return response }
        let tokens: TokenRanges = TokenRanges(request.tokens.runs.flatMap { response.incomplete.missing(in: $0) })
        if tokens.isEmpty { return response }
        let page: TimelinePage = try await log.timeline(
            request.start...request.through, in: tokens, limit: request.limit)
        let position: LogPosition = store.log.lastPosition
        response.through = page.through
        var scratch: ByteWriter = ByteWriter()
        var byteCount: Int = 0
        for (index, entry) in page.entries.enumerated() where entry.time <= response.through {
            guard let bytes = try await record(at: entry.rowKey, in: log, &scratch) else { continue }
            response.records.append((entry.time, bytes))
            byteCount += bytes.count
            if byteCount >= request.byteLimit { response.through = entry.time }
            if (index + 1) % rowsPerYield == 0 { await Task.yield() }
        }
        if !response.records.isEmpty { try await shard.replica.waitUntilDurable(position) }
        // Rows that were missing may have been cleaned up, dropped or lost meanwhile.
        guard shard.view.placementEpoch == request.placementEpoch else { throw ReplicaError.otherPlacement }
        if log.isDropped { throw ReplicaError.unknownTable(request.log) }
        response.incomplete = response.incomplete.union(log.incompleteRanges)
        response.schemaEpoch = shard.replica.schemaEpoch
        return response
    }

    private static func record(at rowKey: IndexedRowKey, in log: TableStore, _ scratch: inout ByteWriter) async throws
        -> [UInt8]?
    {
        let (key, clustering): ([UInt8], [UInt8]) = (rowKey.key, rowKey.clustering)
        scratch.removeAll()
        switch try log.readRow(
            token: rowKey.token, key: key.span.bytes, clustering: clustering.span.bytes, columns: nil, scratch: &scratch
        )
        {
        case .none: return nil
        case .row(let row): return try ChangeRecord.bytes(inRow: unsafe RawSpan(_unsafeBytes: row))
        case .needsCursor: break
        }
        let cursor: ReadCursor = log.unmeteredCursor(
            ReadCommand(partitions: .one(token: rowKey.token, key: key), slices: [.row(clustering)]))
        var found: StoredPartition = StoredPartition()
        while try !found.consume(cursor) { try await cursor.load() }
        guard let row = found.rows[clustering] else { return nil }
        return try ChangeRecord.bytes(inRow: row.span.bytes)
    }
}
