package import CQL
import Cluster
import DataModel
import Primitives
import Storage

/// A BATCH of prepared simple writes, or a write with a list of partitions, as one mutation per partition.
///
/// Hot: runs once per statement. It allocates per partition, not per row.
package struct SimpleBatch: Sendable {
    package fileprivate(set) var statements: [PreparedStatement] = []
    fileprivate(set) var workItems: [PartitionWork] = []
    /// Indexes into `workItems`, by a hash of table and token. The first partitions are in `firstHashes` instead.
    private var workIndexes: [UInt64: Int] = [:]
    private var firstHashes = SIMD4<UInt64>()
    /// The indexes of the mutations that have more than rows, to which no row can be appended.
    private var closedIndexes: Set<Int> = []
    /// The shortest USING TIMEOUT of its statements or, if they have none, that of the service level; otherwise `.max`.
    private(set) var timeoutNanoseconds: UInt64 = .max
    let schemaEpoch: UInt64
    private let statementCount: Int

    private static let reservedByteLimit: Int = 16 << 10
    private static let reservedPartitionLimit: Int = 12

    init(statementCount: Int, schemaEpoch: UInt64) {
        self.schemaEpoch = schemaEpoch
        self.statementCount = statementCount
    }

    /// Returns nil if a statement is not simple, or on any error.
    ///
    /// - Parameter listsStatements: whether to fill `statements`, which only the general path and the audit log need.
    static func encoding(
        _ request: BatchRequest, _ body: UnsafeRawBufferPointer, _ version: ProtocolVersion, clientTimestamp: Int64?,
        _ login: Login?, listsStatements: Bool, on executor: ShardExecutor
    ) -> SimpleBatch? {
        var statementRequest = FastRequest(request.parameters, body: body, version: version)
        guard statementRequest.isSupported, request.type != .counter, !request.parameters.hasNames else { return nil }
        let timestamp: Int64 = clientTimestamp ?? executor.nextTimestamp()
        if clientTimestamp == nil, executor.dataClock.needsSlowPath { return nil }
        var batch = SimpleBatch(statementCount: request.statementCount, schemaEpoch: executor.catalog.epoch)
        if listsStatements { batch.statements.reserveCapacity(request.statementCount) }
        // All statements together have one limit on their work, which the general path enforces.
        let stepLimit: Int = executor.hotPath.turnStepCount + 4 * ReadCursor.stepsPerYield
        var cursor: BatchCursor = request.statements(version: version)
        let bytes = unsafe RawSpan(_unsafeBytes: body)
        var last: (id: StatementID, statement: FastStatement)?
        while let entry = cursor.next(in: bytes) {
            guard entry.isPrepared, let id = StatementID(bytes.bytes(of: entry.queryOrID)) else { return nil }
            if last?.id != id {
                guard let next = executor.fastStatement(id), next.kind == .write, !next.isCounter,
                    login?.permits(next.prepared) ?? true
                else {
                    return nil
                }
                last = (id, next)
            }
            guard let statement = last?.statement else { return nil }
            statementRequest.body = UnsafeRawBufferPointer(rebasing: body[entry.valuesOffset..<cursor.offset])
            (statementRequest.parameters.valuesOffset, statementRequest.parameters.valueCount) = (0, entry.valueCount)
            if statement.timeout != nil {
                guard let own = executor.hotPath.timeoutNanoseconds(of: statement, statementRequest, or: .max) else {
                    return nil
                }
                batch.timeoutNanoseconds = min(batch.timeoutNanoseconds, own)
            }
            guard executor.hotPath.turnStepCount < stepLimit,
                !statement.computesValues || executor.hotPath.bind(&statementRequest, statement)
            else {
                return nil
            }
            if executor.hasGuardrails, executor.mayViolateGuardrails(statement, statementRequest, login) { return nil }
            guard let token = try? executor.hotPath.encodeWrite(statement, statementRequest, timestamp: timestamp),
                batch.add(executor.hotPath.buffers, statement, token)
            else { return nil }
            if listsStatements { batch.statements.append(statement.prepared) }
        }
        if batch.timeoutNanoseconds == .max, let milliseconds = login?.serviceLevel.timeoutMilliseconds {
            batch.timeoutNanoseconds = UInt64(milliseconds) * 1_000_000
        }
        return batch
    }

    package var timeout: Duration? { timeoutNanoseconds == .max ? nil : .nanoseconds(timeoutNanoseconds) }

    /// Adds one statement's mutation. Returns false if it cannot be merged with its partition's existing mutation.
    mutating func add(_ buffers: FastBuffers, _ statement: FastStatement, _ token: Token) -> Bool {
        let table: CompiledTable = statement.table
        let isOneRow: Bool = statement.copiesOneRow || statement.write?.isOneRow == true
        let mutation: UnsafeRawBufferPointer = buffers.mutation.unsafeBytes
        let hash: UInt64 = token.ordinal ^ table.definition.id.low ^ table.definition.id.high
        guard let workIndex = workIndex(of: hash) else {
            var bytes: [UInt8] = []
            if workItems.isEmpty {
                bytes.reserveCapacity(min(mutation.count * statementCount, SimpleBatch.reservedByteLimit))
                if statementCount <= 4 { workItems.reserveCapacity(statementCount) }
            } else if workItems.count == 1 {
                workItems.reserveCapacity(min(statementCount, SimpleBatch.reservedPartitionLimit))
            }
            if workItems.count < firstHashes.scalarCount {
                firstHashes[workItems.count] = hash
            } else {
                if workIndexes.isEmpty { workIndexes.reserveCapacity(SimpleBatch.reservedPartitionLimit) }
                workIndexes[hash] = workItems.count
            }
            bytes.append(contentsOf: mutation)
            if !isOneRow { closedIndexes.insert(workItems.count) }
            workItems.append(PartitionWork(table: table, key: buffers.key.array(), token: token, mutation: bytes))
            return true
        }
        guard isOneRow, !closedIndexes.contains(workIndex) else { return false }
        workItems[workIndex].encodedStatementCount += 1
        return workItems[workIndex].mutation?.joinRow(mutation, keyByteCount: buffers.key.count) ?? false
    }

    private func workIndex(of hash: UInt64) -> Int? {
        for index in 0..<min(workItems.count, firstHashes.scalarCount) where firstHashes[index] == hash { return index }
        return workIndexes[hash]
    }

    /// Whether there is no memory for the view updates. The batch must then take the general path, which returns the
    /// memory of its statements before it waits. Otherwise batches would wait for memory that they hold themselves.
    fileprivate func mustWaitForMemory(of writer: ShardWriter) -> Bool {
        !writer.group.writeMemory.isBelow(2 * writer.writeMemoryLimit) && WriteMemory.viewByteCount(of: workItems) > 0
    }
}

extension [UInt8] {
    /// Appends the single row of another mutation. Returns false unless both are for the same partition and neither
    /// deletes it. Both must have the layout of `MutationWriter`, without range tombstones.
    fileprivate mutating func joinRow(_ other: UnsafeRawBufferPointer, keyByteCount: Int) -> Bool {
        let rowCountOffset: Int = 27 + keyByteCount
        let header = UnsafeRawBufferPointer(rebasing: other[..<rowCountOffset])
        let isJoined: Bool = withUnsafeMutableBytes { encodedBytes in
            guard header.last == 0, encodedBytes.count > header.count,
                ByteOrder.compare(UnsafeRawBufferPointer(rebasing: encodedBytes[..<rowCountOffset]), header) == 0
            else { return false }
            let rowCount = UInt32(
                bigEndian: encodedBytes.loadUnaligned(fromByteOffset: rowCountOffset, as: UInt32.self))
            encodedBytes.storeBytes(of: (rowCount + 1).bigEndian, toByteOffset: rowCountOffset, as: UInt32.self)
            return true
        }
        guard isJoined else { return false }
        removeLast(4)
        append(contentsOf: UnsafeRawBufferPointer(rebasing: other[(rowCountOffset + 4)...]))
        return true
    }
}

extension ShardExecutor {
    /// Returns nil if a statement is not simple, if the batch must wait, or on any error, which the general path then reports.
    package func simpleBatch(
        _ request: BatchRequest, _ body: UnsafeRawBufferPointer, _ version: ProtocolVersion, _ context: RequestContext
    ) -> SimpleBatch? {
        let batch: SimpleBatch? = SimpleBatch.encoding(
            request, body, version, clientTimestamp: context.timestamp, context.login, listsStatements: true, on: self)
        return batch?.mustWaitForMemory(of: writer) == true ? nil : batch
    }

    package func write(
        _ batch: SimpleBatch, _ kind: BatchStatement.Kind, _ context: RequestContext
    ) async throws -> QueryResult {
        try rejectWriteIfStale(context, to: batch.workItems.map(\.table.definition.id))
        if hasGuardrails {
            try chargeRole(context, statementCount: batch.statements.count)
            try chargeWrites(batch.workItems, context)
        }
        defer { requests.recordBatch(kind.statisticsIndex, partitions: batch.workItems.count) }
        guard let timeout = context.timeout else {
            return try await writer.write(encoded: batch.workItems, kind, context)
        }
        return try await writer.within(timeout, batch.workItems, kind, isConditional: false, context) { [writer] in
            try await writer.write(encoded: batch.workItems, kind, context)
        }
    }
}

extension ShardWriter {
    fileprivate func write(encoded workItems: [PartitionWork], _ kind: BatchStatement.Kind, _ context: RequestContext)
        async throws -> QueryResult
    {
        let charge: WriteMemory.Charge = try await charge(
            WriteMemory.viewByteCount(of: workItems), for: workItems, at: context.consistency, timeout: context.timeout)
        defer { release(charge) }
        guard writesToFeed(workItems) else { return try await writeUnconditionally(workItems, kind, context) }
        return try await betweenTruncations(of: workItems, context) {
            try await writeUnconditionally(workItems, kind, context)
        }
    }
}
