import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Writes to one partition, encoded directly from the request's bytes into the memtable.
///
/// Hot: `Benchmarks/InProcess` counts their instructions and allocations.
extension HotPath {
    /// Executes a write if it is simple enough.
    ///
    /// - Parameter observer: notified of completion if the outcome is `.pending`, possibly before this call returns.
    public func write(
        _ statement: FastStatement, _ request: FastRequest, observer: any FastObserver
    ) throws -> FastOutcome {
        guard request.isSupported, !statement.isRead, !statement.isConditional else { return .notFast }
        let level: Consistency = request.parameters.consistency
        let buffers: FastBuffers = self.buffers
        try buffers.locate(request, statement)
        try ConsistencyCheck.validateWrite(level, statement.table)
        guard try buffers.encodeKeys(of: statement) else { return .notFast }
        let token = buffers.token
        let shard: Int = slices.shard(of: token)
        if shard != index { return .elsewhere(shard) }
        if statement.store.writeStages.contains(.feed), isTruncating(statement) { return .notFast }
        let plan: ReplicaPlan = statement.ring.plan(of: token)
        guard let times = try times(statement, token, request.parameters.timestamp),
            try encodeMutation(statement, token, times)
        else { return .notFast }
        if statement.isCounter { return continueInTask(statement, token, request, observer) }
        guard plan.canWriteLocally(at: level) else {
            return try writeWithPeers(statement, plan, level, writeMilliseconds(for: request), observer, request.tag)
        }
        do throws(ReplicaError) {
            // Planned and applied in one iteration of the event loop, so the ticket needs no epochs.
            var ticket: WriteTicket = WriteTicket(.client)
            ticket.isSoleReplica = true
            guard let position = try replica.writeImmediately(buffers.mutation.span, to: statement.store, ticket) else {
                return try writeWithViews(statement, token, ticket, request, observer)
            }
            return .written(position)
        } catch {
            if case .storage(.overloaded) = error { return .noRoom }
            throw coordination.view.rejectionError(error, statement.table, .simple, level)
        }
    }

    @inline(__always)
    func encodeMutation(_ statement: FastStatement, _ token: Token, _ times: WriteTimes) throws(CQLError)
        -> Bool
    {
        statement.copiesOneRow
            ? try buffers.encodeSingleRow(statement, token, times) : try encodeOtherMutation(statement, token, times)
    }

    @inline(never)
    private func encodeOtherMutation(_ statement: FastStatement, _ token: Token, _ times: WriteTimes) throws(CQLError)
        -> Bool
    {
        guard let write = statement.write else { return false }
        defer { countEvaluation() }
        if write.evaluatesValues { buffers.copyValues(write.evaluatedMarkers, nowMicroseconds: time.wallMicroseconds) }
        guard try buffers.encodeMutation(statement, write, token, times) else { return false }
        // No key of a view can be too long if all values together are short.
        return statement.table.views.keyLimits.isEmpty
            || buffers.mutation.count + buffers.body.count < PartitionKey.maximumByteCount / 2
    }

    /// Encodes a batch statement's mutation into the buffer, for any shard. Returns nil if it needs the general path.
    func encodeWrite(_ statement: FastStatement, _ request: FastRequest, timestamp: Int64) throws -> Token? {
        let buffers: FastBuffers = self.buffers
        try buffers.locate(request, statement)
        try ConsistencyCheck.validateWrite(request.parameters.consistency, statement.table)
        guard try buffers.encodeKeys(of: statement), case let token = buffers.token,
            let times = try times(statement, token, timestamp), try encodeMutation(statement, token, times)
        else { return nil }
        return token
    }

    @inline(never)
    private func isTruncating(_ statement: FastStatement) -> Bool {
        replica.changes?.gate.isClosed(statement.store.id) == true
    }

    @inline(never)
    private func writeWithPeers(
        _ statement: FastStatement, _ plan: ReplicaPlan, _ level: Consistency, _ timeoutMilliseconds: UInt32,
        _ observer: any FastObserver, _ tag: UInt64
    ) throws -> FastOutcome {
        let buffers: FastBuffers = self.buffers
        if coordination.writes.mustWait(byteCount: buffers.mutation.count, plan, level) { return .noRoom }
        do {
            try coordination.writes.write(
                buffers.mutation.span, to: statement.store, plan, level, .simple,
                timeoutMilliseconds: timeoutMilliseconds, observer: observer, tag: tag)
        } catch let failure as CoordinationFailure { throw coordination.view.cqlError(failure) }
        return .pending
    }

    /// Returns nil if the write needs the general path.
    @inline(never)
    func times(_ statement: FastStatement, _ token: Token, _ requestTimestamp: Int64) throws(CQLError)
        -> WriteTimes?
    {
        var timestamp: Int64 = requestTimestamp
        var timeToLive = UInt32(clamping: statement.table.definition.options.defaultTimeToLive)
        if !statement.isPlainWrite, try !buffers.readUsingClause(statement, &timestamp, &timeToLive) { return nil }
        let now: Int64 = time.wallMicroseconds
        if timestamp == QueryParameters.noTimestamp {
            timestamp = dataClock.next(atWall: now, after: &latestTimestamps[Int(token.ordinal & 63)])
        } else if timestampLimit.isExceeded(by: timestamp, now: now) {
            return nil
        }
        // By now the clock has detected whether it was set back.
        if requestTimestamp == QueryParameters.noTimestamp ? dataClock.needsSlowPath : dataClock.isOutvoted {
            return nil
        }
        return WriteTimes(timestamp: timestamp, timeToLive: timeToLive, nowSeconds: now / 1_000_000)
    }
}
