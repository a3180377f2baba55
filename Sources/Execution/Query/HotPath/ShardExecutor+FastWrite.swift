import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Single-row writes, encoded directly from the request's bytes into the memtable.
///
/// Hot: `Benchmarks/InProcess` counts their instructions and allocations.
extension ShardExecutor {
    /// Executes a write if it is simple enough.
    ///
    /// - Parameter observer: notified of completion if the outcome is `.pending`, possibly before this call returns.
    public func writeFast(
        _ statement: FastStatement, _ request: FastRequest, observer: any FastObserver
    ) throws -> FastOutcome {
        guard request.isSupported, !statement.isRead else { return .notFast }
        let level: Consistency = request.parameters.consistency
        let buffers: FastBuffers = self.buffers
        try buffers.locate(request, expecting: statement.prepared.markerNames.count)
        try ConsistencyCheck.validateWrite(level, statement.table)
        guard try buffers.encodeKeys(of: statement) else { return .notFast }
        let token = buffers.token
        let shard: Int = slices.shard(of: token)
        if shard != index { return .elsewhere(shard) }
        if statement.store.writeStages.contains(.feed), isTruncating(statement) { return .notFast }
        let plan: ReplicaPlan = statement.ring.plan(of: token)
        guard let times = try times(statement, token, request.parameters.timestamp),
            try buffers.encodeMutation(statement, token, times)
        else { return .notFast }
        if statement.isCounter { return try updateCountersFast(statement, token, level, observer, request.tag) }
        guard plan.canWriteLocally(at: level) else {
            return try writeWithPeers(statement, plan, level, observer, request.tag)
        }
        do throws(ReplicaError) {
            // Planned and applied in one iteration of the event loop, so the ticket needs no epochs.
            var ticket: WriteTicket = WriteTicket(.client)
            ticket.isSoleReplica = true
            guard let position = try replica.writeImmediately(buffers.mutation.span, to: statement.store, ticket) else {
                return .notFast
            }
            return .written(position)
        } catch {
            if case .storage(.overloaded) = error { return .noRoom }
            throw coordination.view.rejectionError(error, statement.table, .simple, level)
        }
    }

    /// Encodes a batch statement's mutation into the buffer, for any shard. Returns nil if it needs the general path.
    func encodeWrite(_ statement: FastStatement, _ request: FastRequest, timestamp: Int64) throws -> Token? {
        let buffers: FastBuffers = self.buffers
        try buffers.locate(request, expecting: statement.prepared.markerNames.count)
        try ConsistencyCheck.validateWrite(request.parameters.consistency, statement.table)
        guard try buffers.encodeKeys(of: statement), case let token = buffers.token,
            let times = try times(statement, token, timestamp), try buffers.encodeMutation(statement, token, times)
        else { return nil }
        return token
    }

    @inline(never)
    private func isTruncating(_ statement: FastStatement) -> Bool {
        replica.changes?.gate.isClosed(statement.store.id) == true
    }

    @inline(never)
    private func writeWithPeers(
        _ statement: FastStatement, _ plan: ReplicaPlan, _ level: Consistency, _ observer: any FastObserver,
        _ tag: UInt64
    ) throws -> FastOutcome {
        let buffers: FastBuffers = self.buffers
        do {
            try coordination.writes.write(
                buffers.mutation.span, to: statement.store, plan, level, .simple,
                timeoutMilliseconds: writeTimeoutMilliseconds, observer: observer, tag: tag)
        } catch let failure as CoordinationFailure { throw coordination.view.cqlError(failure) }
        return .pending
    }

    /// Returns nil if the write needs the general path.
    @inline(never)
    private func times(_ statement: FastStatement, _ token: Token, _ requestTimestamp: Int64) throws(CQLError)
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

extension FastBuffers {
    /// Reads the statement's USING TIMESTAMP and TTL. Returns false if one of its values needs sorting first.
    @inline(never)
    fileprivate func readUsingClause(
        _ statement: FastStatement, _ timestamp: inout Int64, _ timeToLive: inout UInt32
    ) throws(CQLError) -> Bool {
        guard let write = statement.prepared.fastWrite else { return false }
        for value in write.unordered {
            guard try isNormal(value) else { return false }
        }
        if let source = write.timestamp {
            if isNull(source) { throw .invalid(message: "Invalid null value of timestamp") }
            timestamp =
                try withBytes(of: source) { bytes throws(CQLError) in try WriteTimes.timestamp(bytes) } ?? timestamp
        }
        if let source = write.timeToLive {
            if isNull(source) { timeToLive = 0 }
            timeToLive =
                try withBytes(of: source) { bytes throws(CQLError) in try WriteTimes.timeToLive(bytes) } ?? timeToLive
        }
        return true
    }

    /// Encodes the mutation into its buffer. Returns false if it sets nothing, or a collection needs the general path.
    @inline(never)
    fileprivate func encodeMutation(_ statement: FastStatement, _ token: Token, _ times: WriteTimes) throws(CQLError)
        -> Bool
    {
        mutation.removeAll(keepingAtMost: FastBuffers.retainedBufferByteCount)
        if let deleted = statement.deleted {
            encodeDeletion(of: deleted, statement.table.definition.id, token, times.deletion)
            return true
        }
        let start: Int = MutationWriter.beginSingleRow(
            table: statement.table.definition.id, token: token, key: key.unsafeBytes,
            clustering: clustering.unsafeBytes,
            to: &mutation)
        var row = RowWriter(
            marker: statement.writesMarker ? times.marker : nil, baseTimestamp: times.timestamp, deletion: .none,
            to: &mutation)
        let cellsOffset: Int = mutation.count
        var index = 0
        while index < statement.cells.count {
            if times.timeToLive == 0, !statement.isCounter { index = encodePlainCells(statement.cells, from: index) }
            if index < statement.cells.count, try !encodeCell(index, statement, times, &row) { return false }
            index &+= 1
        }
        guard statement.writesMarker || mutation.count > cellsOffset else { return false }
        row.finish(&mutation)
        MutationWriter.endSingleRow(start, &mutation)
        return true
    }

    @inline(never)
    private func encodeDeletion(of deleted: FastWrite.Deleted, _ table: UUID, _ token: Token, _ deletion: Deletion) {
        var writer = MutationWriter(table: table, token: token, key: key.span, to: &mutation)
        if deleted == .partition { writer.partitionDeletion(deletion, to: &mutation) }
        writer.beginRows(&mutation)
        if deleted == .row {
            let start: Int = writer.beginRow(clustering: clustering.span, to: &mutation)
            let row = RowWriter(marker: nil, baseTimestamp: deletion.timestamp, deletion: deletion, to: &mutation)
            row.finish(&mutation)
            writer.endBody(start, &mutation)
        }
        writer.beginRanges(&mutation)
        writer.finish(&mutation)
    }

    /// Encodes cells while their values are bound, short and trivially valid. Returns the index where it stops.
    @inline(never)
    private func encodePlainCells(_ cells: UnsafeMutableBufferPointer<FastCell>, from first: Int) -> Int {
        guard let start = body.baseAddress, let base = cells.baseAddress else { return first }
        // Each value occurs once in the request, preceded by four bytes.
        var room: ReservedBytes = mutation.room(for: body.count &+ cells.count)
        var cell: UnsafeMutablePointer<FastCell> = unsafe base + first
        while unsafe cell < base + cells.count, unsafe cell.pointee.source >= 0 {
            let wire: WireValue = unsafe value(Int(cell.pointee.source))
            guard UInt(bitPattern: wire.byteCount) < 0x4000 else { break }
            let value: UnsafeRawPointer = unsafe start + wire.offset
            guard unsafe cell.pointee.kind == .blob || FastBuffers.isPlain(value, wire.byteCount, cell.pointee.kind)
            else { break }
            unsafe RowWriter.putUniform(
                column: cell.pointee.column, value: value, byteCount: wire.byteCount, into: &room)
            unsafe cell += 1
        }
        mutation.take(room)
        return unsafe cell - base
    }

    @inline(never)
    private static func isPlain(_ value: UnsafeRawPointer, _ byteCount: Int, _ kind: ValueKind) -> Bool {
        ValueValidator.isPlain(unsafe RawSpan(_unsafeStart: value, byteCount: byteCount), kind)
    }

    @inline(never)
    private func encodeCell(
        _ index: Int, _ statement: FastStatement, _ times: WriteTimes, _ row: inout RowWriter
    ) throws(CQLError) -> Bool {
        let cell: FastCell = statement.cells[index]
        let source: FastSource =
            cell.source >= 0
            ? .marker(Int(cell.source))
            : .constant(statement.prepared.fastWrite?.constants[-1 - Int(cell.source)] ?? [])
        if statement.isCounter { return try encodeDelta(cell, source, times, &row) }
        guard cell.change == .whole else { return encodeCollection(index, source, statement, times, &row) }
        if isNull(source) {
            row.tombstone(
                column: cell.column, timestamp: times.timestamp, deletedSeconds: times.nowSeconds, to: &mutation)
        }
        try withBytes(of: source) { bytes throws(CQLError) in
            if cell.source >= 0, !ValueValidator.isPlain(bytes, cell.kind), let write = statement.prepared.fastWrite {
                try FastBuffers.check(bytes, write.columns[index])
            }
            row.live(
                column: cell.column, timestamp: times.timestamp, ttl: times.timeToLive, expiresSeconds: times.expires,
                value: bytes, to: &mutation)
        }
        return true
    }
}
