import CQL
import Coordination
import DataModel
import Environment
public import Primitives
import Storage

/// Single-row reads, copied directly from memory into the response.
///
/// Hot: `Benchmarks/InProcess` counts their instructions and allocations.
extension HotPath {
    /// Executes a read if it is simple enough.
    ///
    /// - Parameter observer: notified of completion if the outcome is `.pending`, always after this call returns.
    public func read(
        _ statement: FastStatement, _ request: FastRequest, observer: any FastObserver, into output: inout ByteWriter
    ) throws -> FastOutcome {
        guard request.isSupported, statement.isRead else { return .notFast }
        guard statement.isOneRow, !request.parameters.pagingState.hasBytes else {
            return readSlice(statement, request, observer, into: &output)
        }
        let level: Consistency = request.parameters.consistency
        try buffers.locate(request, statement)
        try ConsistencyCheck.validateRead(level)
        guard try buffers.encodeKeys(of: statement) else { return .notFast }
        let token = buffers.token
        let shard: Int = slices.shard(of: token)
        if shard != index { return .elsewhere(shard) }
        if !statement.ring.isKnownToReadLocally(token, at: level) || coordination.view.localHealth != .healthy {
            let plan: ReplicaPlan = statement.ring.plan(of: token)
            guard plan.canReadLocally(at: level), !coordination.view.readsElsewhere(plan, at: level) else {
                return try readWithPeers(statement, request, plan, token, observer)
            }
        }
        let now: Int64? = statement.store.hasLargeRows ? time.wallMicroseconds : nil
        let result: SingleRowResult = try readRow(statement, token, at: now.map { $0 / 1_000_000 } ?? .max)
        guard mayRespond(result, request) else { return outcome(ofDeclined: result) }
        guard store.isLastReadDurable else {
            return try replyWhenDurable(store.lastReadPosition, request, statement.ring.plan(of: token), observer) {
                try respond(result, statement, request, now: now, into: &$0)
            }
        }
        try respond(result, statement, request, now: now, into: &output)
        return .replied
    }

    @inline(__always)
    private func readRow(_ statement: FastStatement, _ token: Token, at nowSeconds: Int64) throws(StorageError)
        -> SingleRowResult
    {
        let buffers: FastBuffers = self.buffers
        return try statement.store.readRow(
            token: token, key: buffers.key.span, clustering: buffers.clustering.span,
            columns: statement.fetchedColumnIDs, at: nowSeconds,
            scratch: &buffers.row)
    }

    /// Returns whether a response of this size may be built now, without waiting for memory.
    @inline(__always)
    func mayRespond(byteCount: Int, _ request: FastRequest) -> Bool {
        if byteCount <= ReadMemory.smallByteCount { return true }
        return byteCount * request.partCount <= ResultMemory.hotPathByteLimit && !store.reads.coordinators.isExhausted
    }

    @inline(__always)
    private func mayRespond(_ result: SingleRowResult, _ request: FastRequest) -> Bool {
        switch result {
        case .none: return true
        case .needsCursor: return false
        case .row(let row):
            turnStepCount &+= row.count >> 10
            return mayRespond(byteCount: row.count, request)
        }
    }

    @inline(never)
    private func outcome(ofDeclined result: SingleRowResult) -> FastOutcome {
        guard case .needsCursor = result, store.loader.hasMissingBlock else { return .notFast }
        turnStepCount &+= 32
        return .blocked
    }

    /// Loads the block that a read has just missed, as `BlockLoader` does. Returns false if it needs the general path.
    ///
    /// - Parameter attempt: how many blocks the read has loaded so far.
    package func loadMissingBlock(
        of statement: FastStatement, attempt: Int, completion: @escaping @Sendable (Bool) -> Void
    ) -> Bool {
        guard attempt < BlockLoader.attemptLimit else {
            statement.pages.recordMiss()
            return false
        }
        let isSequential: Bool = attempt > 0 && !statement.isOneRow && statement.read?.plan.isReversed == false
        return store.loader.load(
            for: statement.store, readAheadByteCount: isSequential ? 8_192 << min(attempt, 4) : 0,
            completion: completion)
    }

    /// Holds back the response until the data that was read is durable. Otherwise a client could see a row that a power
    /// failure then loses.
    @inline(never)
    func replyWhenDurable(
        _ position: LogPosition, _ request: FastRequest, _ plan: ReplicaPlan, _ observer: any FastObserver,
        _ reply: (inout ByteWriter) throws -> Void
    ) rethrows -> FastOutcome {
        guard store.log.failure == nil, let pending = coordination.rowReads.take() else { return .notFast }
        do {
            try reply(&pending.reply)
        } catch {
            coordination.rowReads.giveBack(pending)
            throw error
        }
        if request.partCount == 0 { pending.request.write(request.body) }
        coordination.rowReads.wait(pending, for: position, plan, observer: observer, tag: request.tag)
        return .pending
    }

    /// Reads the local version of the row and compares it with the digests of other replicas.
    @inline(never)
    private func readWithPeers(
        _ statement: FastStatement, _ request: FastRequest, _ plan: ReplicaPlan, _ token: Token,
        _ observer: any FastObserver
    ) throws -> FastOutcome {
        let level: Consistency = request.parameters.consistency
        let isLeftOut: Bool = coordination.view.readsElsewhere(plan, at: level)
        guard plan.canCompareLocally(at: level), !isLeftOut else {
            guard plan.localPosition < 0 || isLeftOut else { return .notFast }
            return PeerRead(self, statement, plan, observer).fetchRow(request, token)
        }
        let (group, alive) = (plan.readGroup(level), coordination.view.alive(of: plan))
        guard group.isMet(by: alive) else {
            throw CQLError.unavailable(level, required: group.needed, alive: (alive & group.members).nonzeroBitCount)
        }
        let nowMicroseconds: Int64 = time.wallMicroseconds
        let now: Int64 = nowMicroseconds / 1_000_000
        let result: SingleRowResult = try readRow(statement, token, at: now)
        guard mayRespond(result, request) else { return outcome(ofDeclined: result) }
        guard !store.isLastReadNeverDurable, let pending = coordination.rowReads.take() else { return .notFast }
        let buffers: FastBuffers = self.buffers
        let frame = RowDigest.Frame(
            columns: statement.comparedColumns, nowSeconds: now,
            graceStart: statement.table.definition.options.graceStart(at: now))
        let parameters = RowReads.Parameters(
            table: statement.table.definition.id, token: token, group: group,
            speculation: statement.speculation, slot: statement.slot,
            timeoutMilliseconds: readMilliseconds(for: request))
        do {
            try respond(result, statement, request, now: nowMicroseconds, into: &pending.reply)
            if request.partCount == 0 { pending.request.write(request.body) }
            var localRow: UnsafeRawBufferPointer?
            if case .row(let row) = result { localRow = row }
            try coordination.rowReads.begin(
                pending, parameters, plan, row: localRow, shadow: store.lastShadow, position: store.lastReadPosition,
                key: buffers.key.span, clustering: buffers.clustering.span, frame, alive: alive, observer: observer,
                tag: request.tag)
        } catch {
            coordination.rowReads.giveBack(pending)
            throw error
        }
        return .pending
    }

    /// Appends the body of the response.
    ///
    /// - Parameter now: microseconds since 1970, or nil to read the clock only if the row needs it.
    @inline(never)
    func respond(
        _ result: SingleRowResult, _ statement: FastStatement, _ request: FastRequest, now: Int64?,
        into output: inout ByteWriter
    ) throws {
        let count = output.beginRows(
            statement.result, version: request.version, isSkipped: request.parameters.skipsMetadata,
            isChanged: request.hasOwnMetadata)
        guard case .row(let row) = result else { return output.endRows(count, rowCount: 0) }
        let isLive: Bool =
            try statement.projection?.write(
                key: buffers.key.unsafeBytes, clustering: buffers.clustering.unsafeBytes, row, to: &output) ?? false
            || evaluateRow(row, statement, request, now: now ?? time.wallMicroseconds, &output)
        output.endRows(count, rowCount: isLive ? 1 : 0)
    }

    /// Appends a row that cannot be copied. Returns false if it is not live.
    @inline(never)
    private func evaluateRow(
        _ row: UnsafeRawBufferPointer, _ statement: FastStatement, _ request: FastRequest, now: Int64,
        _ output: inout ByteWriter
    ) throws -> Bool {
        guard let run = statement.run else { return false }
        run.setTime(now)
        run.position.enterKeys(buffers.key.unsafeBytes, buffers.clustering.unsafeBytes)
        try run.position.regulars.fill(row, now: run.now)
        let isLive: Bool = run.position.regulars.isLive
        if request.partCount > 0,
            !isBelowTombstoneWarning(run.position.regulars.tombstoneCount, request)
        {
            throw CQLError.invalid(message: "The general path counts the tombstones of all partitions")
        }
        guard isLive else { return false }
        defer { turnStepCount &+= run.bindings.meter.reset() >> 9 }
        let start: Int = output.count
        try run.writeOutputs(to: &output)
        // Selectors can make the result far larger than the stored row.
        turnStepCount &+= (output.count &- start) >> 12
        guard mayRespond(byteCount: output.count &- start, request) else { throw run.tooLarge }
        return true
    }

    func isBelowTombstoneWarning(_ count: Int, _ request: FastRequest) -> Bool {
        count == 0 || count * max(1, request.partCount) <= node.limits.tombstoneWarnCount
    }
}
