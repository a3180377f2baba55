import CQL
import Cluster
import Consensus
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// The end of a conditional write on the hot path.
package enum ConditionalOutcome {
    case decided(QueryRows)
    case failed(any Error)
    /// Nothing was written. The request's body is valid during the call.
    case needsGeneralPath(UnsafeRawBufferPointer)
}

package protocol ConditionalObserver: FastObserver {
    func conditionalWriteEnded(_ tag: UInt64, _ outcome: ConditionalOutcome)
}

extension HotPath {
    /// Further conditional writes take the general path, whose queues keep them from delaying other requests.
    private static var conditionalLimit: Int { internalLimit(512, small: 3) }
    /// The general path charges larger ones to `WriteMemory`.
    private static var conditionalByteLimit: Int { 8 << 10 }

    /// Starts a write to one row that has a condition.
    ///
    /// - Parameter observer: notified if the outcome is `.pending`, possibly before this call returns.
    @inline(never)
    package func writeConditionally(
        _ statement: FastStatement, _ request: FastRequest, observer: any ConditionalObserver
    )
        throws -> FastOutcome
    {
        let (level, serial): (Consistency, Consistency) = (
            request.parameters.consistency, request.parameters.serialConsistency
        )
        guard request.isSupported, !request.hasDeadline, serial.isSerial,
            request.body.count <= HotPath.conditionalByteLimit
        else { return .notFast }
        try buffers.locate(request, statement)
        try ConsistencyCheck.validateWrite(level, statement.table, isConditional: true)
        guard try buffers.encodeKeys(of: statement) else { return .notFast }
        let token: Token = buffers.token
        if case let shard = slices.shard(of: token), shard != index { return .elsewhere(shard) }
        // This trial finds the values that the general path must report or convert.
        guard conditionalCount < HotPath.conditionalLimit, statement.store.readReservation == 0,
            !statement.store.hasLargeRows, store.reads.coordinators.hasSmallSlot(), statement.pages.isWorthTrying(),
            !statement.hasReadLargeRow || store.reads.coordinators.hasCapacity,
            !statement.store.writeStages.contains(.feed), !dataClock.needsSlowPath,
            let times = try times(statement, token, request.parameters.timestamp),
            try encodeMutation(statement, token, times)
        else { return .notFast }
        let key: [UInt8] = buffers.key.array()
        let read: ReadCommand = ReadCommand(
            partitions: .one(token: token, key: key), slices: [.row(buffers.clustering.array())])
        let paxosRequest: PaxosRequest = PaxosRequest(
            key: key, token: token, plan: statement.ring.plan(of: token), serial: serial, commit: level,
            read: statement.table.pageRequest(read, nowSeconds: times.nowSeconds, rowLimit: StoredPartition.rowLimit),
            timeouts: configuration.timeouts.paxos(requested: nil))
        conditionalCount += 1
        observer.holds(byteCount: request.body.count)
        writer.proxy.paxos.decide(
            paxosRequest, for: ConditionalWrite(statement, request, token, times.timeToLive, self, observer))
        return .pending
    }
}

/// A conditional write on the hot path, while Paxos decides it. It has the result and the mutation of `ShardWriter.decide`.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
private final class ConditionalWrite: PaxosCaller, @unchecked Sendable {
    /// The values need a conversion, the statement has read its first large row, or the table has gained a change feed.
    private struct NeedsGeneralPath: Error {}

    private let statement: FastStatement
    private let request: FastRequest
    private let body: [UInt8]
    private let token: Token
    private let timeToLive: UInt32
    private let schemaEpoch: UInt64
    private let hotPath: HotPath
    private let observer: any ConditionalObserver
    /// The results of the ballots under which the condition has failed.
    private var refusals: [(ballot: Ballot, rows: QueryRows)] = []
    /// The last mutation that it has chosen.
    private var written: [UInt8] = []
    /// Set once it has read a row that is too large to go uncounted.
    private var permit: ReadPermit?

    init(
        _ statement: FastStatement, _ request: FastRequest, _ token: Token, _ timeToLive: UInt32, _ hotPath: HotPath,
        _ observer: any ConditionalObserver
    ) {
        (self.statement, self.request, body) = (statement, request, [UInt8](request.body))
        (self.token, self.timeToLive, schemaEpoch) = (token, timeToLive, hotPath.configuration.catalog.epoch)
        (self.hotPath, self.observer) = (hotPath, observer)
    }

    func choose(_ pages: [MergedPage], under ballot: Ballot, tie: UInt64) throws -> [UInt8] {
        guard hotPath.replica.changes?.log(of: statement.store.id) == nil else { throw NeedsGeneralPath() }
        try count(pages)
        return try body.withUnsafeBytes { (bytes: UnsafeRawBufferPointer) in
            var own: FastRequest = request
            own.body = bytes
            let buffers: FastBuffers = hotPath.buffers
            try buffers.locate(own, statement)
            guard try buffers.encodeKeys(of: statement) else { throw NeedsGeneralPath() }
            let now: Int64 = CommitTime.timestamp(hotPath.dataClock)
            if let rows = try refusal(pages, nowMicroseconds: now) {
                refusals.append((ballot, rows))
                return []
            }
            let times: WriteTimes = WriteTimes(
                timestamp: max(now, try StoredTimes(pages).next(static: false)), timeToLive: timeToLive,
                nowSeconds: now / 1_000_000)
            guard try hotPath.encodeMutation(statement, token, times) else { throw NeedsGeneralPath() }
            let mutation: [UInt8] = buffers.mutation.array()
            try hotPath.writer.checkProposal(
                mutation, keyByteCount: buffers.key.count, statement.table, request.parameters.serialConsistency,
                schemaEpoch: schemaEpoch)
            written = mutation
            return mutation
        }
    }

    /// Counts a large row as the general path does. Starting again there would waste a round for each request to a hot row.
    ///
    /// Only a statement's first such request does, so that admission learns its size and queues it when memory is short.
    private func count(_ pages: [MergedPage]) throws {
        let byteCount: Int = pages.reduce(0) { $0 + $1.byteCount }
        guard byteCount > ReadMemory.smallReadByteCount / 2 else { return statement.pages.recordHit() }
        guard permit == nil, case let reads = hotPath.store.reads else { return }
        statement.pages.recordMiss()
        guard exchange(&statement.hasReadLargeRow, with: true) else { throw NeedsGeneralPath() }
        permit = ReadPermit(reads, reads.coordinators, shares: ServiceLevel.fullShares)
        permit?.use(TransactionBudget.copyCount * byteCount)
    }

    /// Returns the result if the condition fails.
    private func refusal(_ pages: [MergedPage], nowMicroseconds: Int64) throws -> QueryRows? {
        guard let write = statement.write, let condition = write.condition else { throw NeedsGeneralPath() }
        let (buffers, now): (FastBuffers, Int64) = (hotPath.buffers, nowMicroseconds / 1_000_000)
        if pages.count == 1,
            try pages[0].withSoleRow({ try condition.isKnownToHold(on: $0, buffers, now: now) }) == true
        {
            return nil
        }
        buffers.copyValues(0..<statement.markerCount, nowMicroseconds: nowMicroseconds)
        var bindings: Bindings = buffers.bindings
        // The shared meter has the hot path's limit, and this request cannot leave it any more.
        bindings.meter = WorkMeter()
        let step: ModificationExecution = ModificationExecution(
            plan: write.plan, bindings: bindings,
            times: WriteTimes(timestamp: nowMicroseconds, timeToLive: timeToLive, nowSeconds: now))
        let work: PartitionWork = PartitionWork(table: statement.table, key: buffers.key.array(), steps: [step])
        let decision: ConditionDecision = try ConditionDecision(work, try StoredPartition(pages), isBatch: false)
        return decision.isApplied ? nil : decision.rows
    }

    func decided(under ballot: Ballot) {
        if let refusal = refusals.last(where: { $0.ballot == ballot }) { return end(.decided(refusal.rows)) }
        guard let rows = statement.write?.condition?.appliedRows else { return }
        let (replica, serial): (ReplicaShard, Consistency) = (hotPath.replica, request.parameters.serialConsistency)
        guard replica.mayBeStale(at: hotPath.time.monotonicNanoseconds) || replica.schemaEpoch != schemaEpoch else {
            return end(.decided(rows))
        }
        hotPath.host.background.run("confirm the schema of a write", on: hotPath.loop) { [self] in
            do { try await hotPath.writer.confirmSchema(of: written, serial, schemaEpoch: schemaEpoch) } catch {
                return end(.failed(error))
            }
            end(.decided(rows))
        }
    }

    func failed(_ error: any Error) {
        guard error is NeedsGeneralPath else { return end(.failed(error)) }
        body.withUnsafeBytes { end(.needsGeneralPath($0)) }
    }

    private func end(_ outcome: ConditionalOutcome) {
        hotPath.conditionalCount -= 1
        permit.take()?.release()
        observer.holds(byteCount: -body.count)
        observer.conditionalWriteEnded(request.tag, outcome)
    }
}

extension MergedPage {
    /// Calls `use` with the row of a read of one row, or with no bytes if there is none. Returns nil if that needs a merge.
    fileprivate func withSoleRow(_ use: (UnsafeRawBufferPointer) throws -> Bool) throws -> Bool? {
        guard pages.count == 1 else { return nil }
        let fragments: [UInt8] = pages[0].fragments
        if fragments.isEmpty { return try use(UnsafeRawBufferPointer(start: nil, count: 0)) }
        var reader: ByteReader = ByteReader(fragments.span.bytes)
        var mutation: MutationReader = try MutationReader(try reader.readBytes(Int(try reader.readUInt32())))
        // A replica has left out what its own deletions cover.
        guard let row = try mutation.nextRow() else { return try use(UnsafeRawBufferPointer(start: nil, count: 0)) }
        return try use(row.body.unsafeBytes)
    }
}
