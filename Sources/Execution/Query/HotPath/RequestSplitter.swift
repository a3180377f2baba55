package import CQL
import Cluster
import Coordination
package import DataModel
import Environment
package import Primitives
import Storage

/// A write that runs as independent parts, on the shards of its partitions.
package final class SplitWrite: Sendable {
    fileprivate let batch: SimpleBatch
    package let level: Consistency
    /// Whether it goes through the batchlog. It then has a single part.
    fileprivate let isLogged: Bool
    /// Set if its parts need tasks.
    fileprivate let memory: SplitWriteCharge?
    package let byteCount: Int

    fileprivate init(_ batch: SimpleBatch, _ level: Consistency, isLogged: Bool, memory: SplitWriteCharge?) {
        (self.batch, self.level, self.isLogged, self.memory) = (batch, level, isLogged, memory)
        self.byteCount = batch.workItems.reduce(0) { $0 + ($1.mutation?.count ?? 0) }
    }

    package var partCount: Int { isLogged ? 1 : batch.workItems.count }

    /// Empty unless they were asked for.
    package var statements: [PreparedStatement] { batch.statements }

    /// The table of each partition.
    package var tables: [TableDefinition] { batch.workItems.map { $0.table.definition } }

    fileprivate var kind: WriteKind { WriteKind(unfinishedPartitionCount: batch.workItems.count, isLogged: isLogged) }

    /// The timeout of a BATCH message, or `.max` for the configured one.
    package var timeoutNanoseconds: UInt64 { batch.timeoutNanoseconds }

    /// The error for a part that does not become durable in time.
    package var timeout: CQLError { .writeTimeout(kind.writeType, level, received: 0, required: 1) }
}

/// Splits batches, and statements with a list of partitions, into one request for each partition.
package struct RequestSplitter {
    let executor: ShardExecutor

    private var hotPath: HotPath { executor.hotPath }

    private static var partLimit: Int { internalLimit(256, small: 3) }

    /// Returns false if the request lists a single partition, which the hot path finds by itself.
    package func mustSplit(_ statement: FastStatement, _ request: FastRequest) -> Bool {
        statement.keyList == nil || (try? hotPath.buffers.locateBoundValues(request, statement)) == nil
            || hotPath.buffers.soleKey(of: statement) == nil
    }

    /// Returns the partitions of a request in the order of their rows, or nil if it needs the general path.
    package func partitionKeys(of statement: FastStatement, _ request: FastRequest) -> [[UInt8]]? {
        guard request.isSupported, !request.parameters.pagingState.hasBytes, request.body.count <= 16 << 10,
            statement.splits.isWorthTrying(), (try? hotPath.buffers.locate(request, statement)) != nil
        else { return nil }
        defer { hotPath.countEvaluation() }
        hotPath.buffers.copyValues(0..<statement.markerCount, nowMicroseconds: executor.time.wallMicroseconds)
        let keys: [[UInt8]]? =
            try? statement.read?.plan.restrictions.partitionKeys(statement.table, hotPath.buffers.bindings)
            ?? statement.write?.plan.restrictions.partitionKeys(statement.table, hotPath.buffers.bindings)
        guard let keys, (1...RequestSplitter.partLimit).contains(keys.count) else { return nil }
        if let read = statement.read,
            hotPath.limit(read.limit) ?? 0 < keys.count || hotPath.isCongested
                || statement.splitReads.count >= statement.splitReads.limit
                || keys.count > 1 && keys.count * statement.store.expectedRowByteCount > 256 << 10
        {
            return nil
        }
        hotPath.turnStepCount &+= 4 * keys.count
        if statement.isRead { statement.splitReads.count += 1 }
        return keys
    }

    /// Call once for each read for which `partitionKeys` has returned keys.
    package func endRead(of statement: FastStatement, hasAllParts: Bool) {
        statement.splitReads = (
            statement.splitReads.count - 1, hasAllParts ? min(statement.splitReads.limit + 8, 1 << 16) : 2
        )
    }

    package func shard(ofKey key: [UInt8]) -> Int { executor.slices.shard(of: Token(ofKey: key.span.bytes)) }

    /// Appends the response to a split read. Returns false if the read needs the general path.
    ///
    /// - Parameter parts: the parts' responses, without metadata; nil if one of them was declined.
    package func join(
        _ parts: [UnsafeRawBufferPointer]?, of statement: FastStatement, _ request: FastRequest,
        into output: inout ByteWriter
    ) -> Bool {
        // The kind, the flags and the column count precede the row count.
        let rowCount: Int =
            parts?.reduce(0) { $0 + Int(UInt32(bigEndian: $1.loadUnaligned(fromByteOffset: 12, as: UInt32.self))) } ?? 0
        guard let parts, request.parameters.pageSize <= 0 || rowCount < request.parameters.pageSize,
            (try? hotPath.buffers.locate(request, statement)) != nil,
            let limit = statement.read.flatMap({ hotPath.limit($0.limit) }),
            rowCount <= limit
        else {
            statement.splits.recordMiss()
            return false
        }
        statement.splits.recordHit()
        let start = output.beginRows(
            statement.result, version: request.version, isSkipped: request.parameters.skipsMetadata,
            isChanged: request.hasOwnMetadata)
        for part in parts { output.write(UnsafeRawBufferPointer(rebasing: part[16...])) }
        output.endRows(start, rowCount: rowCount)
        return true
    }

    /// Encodes a write for each of its partitions. Returns nil if it needs the general path.
    package func splitWrite(_ statement: FastStatement, _ request: FastRequest) -> SplitWrite? {
        guard let keys = partitionKeys(of: statement, request),
            keys.count * statement.prepared.text.utf8.count <= 1 << 20
        else { return nil }
        var (part, timestamp): (FastRequest, Int64) = (request, request.parameters.timestamp)
        if timestamp == QueryParameters.noTimestamp {
            timestamp = executor.nextTimestamp()
            if executor.dataClock.needsSlowPath { return nil }
        }
        var batch: SimpleBatch = SimpleBatch(statementCount: 1, schemaEpoch: executor.catalog.epoch)
        let stepLimit: Int = hotPath.turnStepCount + 4 * ReadCursor.stepsPerYield
        for key in keys {
            let token: Token? = key.withUnsafeBytes { key in
                part.partitionKey = key
                return try? hotPath.encodeWrite(statement, part, timestamp: timestamp)
            }
            guard let token, hotPath.turnStepCount < stepLimit, batch.add(hotPath.buffers, statement, token) else {
                return nil
            }
        }
        return split(batch, request.parameters.consistency, isLogged: false)
    }

    /// Returns nil if a batch needs the general path, which also words its warnings.
    ///
    /// - Parameter textByteLimit: if set, the write lists its statements, whose texts may have this size in all.
    package func splitBatch(
        _ request: BatchRequest, _ body: UnsafeRawBufferPointer, _ version: ProtocolVersion, _ login: Login?,
        textByteLimit: Int? = nil
    ) -> SplitWrite? {
        guard !executor.hasGuardrails, request.statementCount <= RequestSplitter.partLimit,
            request.type != .logged || executor.admitsLargeWrite(at: request.parameters.consistency),
            hotPath.batchSplits.isWorthTrying()
        else {
            return nil
        }
        hotPath.turnStepCount &+= 2 * request.statementCount
        let kind: BatchStatement.Kind = request.type == .logged ? .logged : .unlogged
        let timestamp: Int64 = request.parameters.timestamp
        guard
            let batch = SimpleBatch.encoding(
                request, body, version, clientTimestamp: timestamp == QueryParameters.noTimestamp ? nil : timestamp,
                login, listsStatements: textByteLimit != nil, on: executor),
            batch.statements.reduce(0, { $0 + $1.text.utf8.count }) <= textByteLimit ?? 0,
            case let count = batch.workItems.count,
            let write = split(batch, request.parameters.consistency, isLogged: kind == .logged && count > 1),
            count == 1
                || BatchWarnings.isWithinLimits(
                    kind, partitionCount: count, byteCount: write.byteCount, executor.writer.limits)
        else {
            // A full window says nothing about the next batch, which may need no memory.
            if executor.admitsLargeWrite(at: request.parameters.consistency) { hotPath.batchSplits.recordMiss() }
            return nil
        }
        hotPath.batchSplits.recordHit()
        executor.requests.recordBatch(kind.statisticsIndex, partitions: count)
        return write
    }

    private func split(_ batch: SimpleBatch, _ level: Consistency, isLogged: Bool) -> SplitWrite? {
        let viewByteCount: Int = isLogged ? 0 : WriteMemory.viewByteCount(of: batch.workItems)
        // Parts do not adjust the window of `WriteMemory`.
        if viewByteCount > 32 << 10 { return nil }
        guard !batch.workItems.isEmpty, !executor.writer.writesToFeed(batch.workItems),
            (try? executor.writer.checkLiveReplicas(batch.workItems, level)) != nil
        else { return nil }
        guard isLogged || viewByteCount > 0 else { return SplitWrite(batch, level, isLogged: false, memory: nil) }
        guard let memory = SplitWriteCharge(batch.workItems, level, executor.writer) else { return nil }
        return SplitWrite(batch, level, isLogged: isLogged, memory: memory)
    }

    /// The error for a write whose deadline has passed while it waited for this node.
    package func timeoutError(of write: SplitWrite) -> CQLError {
        let (table, token): (CompiledTable, Token) = (write.batch.workItems[0].table, write.batch.workItems[0].token)
        guard let plan = try? executor.placements.replicaPlan(of: table, token) else { return write.timeout }
        return .writeTimeout(
            write.kind.writeType, write.level, received: 0, required: plan.writeRule(write.level).needed)
    }

    package func shard(ofPart part: Int, of write: SplitWrite) -> Int {
        executor.slices.shard(of: write.batch.workItems[part].token)
    }

    /// Runs one part on its shard. Other parts may be applied, so it cannot fall back to the general path.
    package func write(part: Int, of write: SplitWrite, _ request: FastRequest, observer: any FastObserver, tag: UInt64)
        throws -> FastOutcome
    {
        var ticket: WriteTicket = WriteTicket(.client, schemaEpoch: write.batch.schemaEpoch)
        if write.isLogged, let memory = write.memory {
            if executor.coordination.writes.gate(for: write.level).mustWait { return .noRoom }
            let ended: (CoordinationFailure?) -> Void = { [executor, byteCount = write.byteCount] failure in
                executor.writer.noteEnd(of: memory.charge)
                executor.hotPath.endWriteTask(byteCount: byteCount, observer, tag, failure)
            }
            hotPath.beginWriteTask(byteCount: write.byteCount, observer)
            do {
                try executor.writer.writeLogged(
                    encoded: write.batch.workItems, write.level, ticket,
                    timeoutMilliseconds: max(1, hotPath.writeMilliseconds(for: request)), ended)
            } catch { hotPath.endWriteTask(byteCount: write.byteCount, observer, tag, error) }
            return .pending
        }
        let compiled: CompiledTable = write.batch.workItems[part].table
        let plan: ReplicaPlan = try executor.placements.replicaPlan(of: compiled, write.batch.workItems[part].token)
        if let table = executor.store.table(compiled.definition.id), let mutation = write.batch.workItems[part].mutation
        {
            guard plan.isLocalOnly else {
                if executor.coordination.writes.mustWait(byteCount: mutation.count, plan, write.level) {
                    return .noRoom
                }
                do {
                    try executor.coordination.writes.write(
                        mutation.span.bytes, to: table, plan, write.level, write.kind, ticket: ticket,
                        timeoutMilliseconds: hotPath.writeMilliseconds(for: request), observer: observer, tag: tag)
                } catch { throw executor.coordination.view.translated(error) }
                return .pending
            }
            (ticket.placementEpoch, ticket.isSoleReplica) = (executor.coordination.view.placementEpoch, true)
            // A rejected write was not applied. The task waits, or reports the error.
            if let position = try? executor.replica.writeImmediately(mutation.span.bytes, to: table, ticket) {
                return .written(position)
            }
        }
        return hotPath.continueInTask(
            write.batch.workItems[part], write.level, write.kind, schemaEpoch: write.batch.schemaEpoch,
            request.deadline, observer, tag)
    }
}

extension ShardExecutor {
    package var splitter: RequestSplitter { RequestSplitter(executor: self) }
}
