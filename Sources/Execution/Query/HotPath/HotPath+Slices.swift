import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Reads a page of one partition without a task: from this shard's memory if no other replica is needed, and otherwise
/// from one replica's page, which the digests of others confirm (`PeerRead`).
///
/// It never fails. Errors, long reads and warnings fall back to the general path, which repeats the read.
extension HotPath {
    /// The number of `SelectRun.drive` calls without yielding: enough for 5,000 small rows, or 1,000 that need merging.
    private static var sliceTurnLimit: Int { 8 }

    @inline(never)
    func readSlice(
        _ statement: FastStatement, _ request: FastRequest, _ observer: any FastObserver, into output: inout ByteWriter
    ) -> FastOutcome {
        let level: Consistency = request.parameters.consistency
        guard level != .any, let run = statement.run, (try? buffers.locate(request, statement)) != nil,
            (try? buffers.encodeKeys(of: statement)) == true
        else { return .notFast }
        let token = buffers.token
        let plan: ReplicaPlan = statement.ring.plan(of: token)
        let isLocalRead: Bool = plan.canReadLocally(at: level)
        guard isLocalRead || plan.canCompareLocally(at: level) || plan.isFetched(at: level) else { return .notFast }
        // The session's shard declines too, so that a refusal under overload needs no other shard.
        guard statement.pages.isWorthTrying() else { return .notFast }
        turnStepCount &+= 16
        if slices.shard(of: token) != index { return .elsewhere(slices.shard(of: token)) }
        if statement.hasIndex, AccessEstimate.prefersSearch(in: statement.store) { return .notFast }
        guard let (command, page) = try? bindSlice(statement, request, token) else { return .notFast }
        if plan.localPosition < 0 || coordination.view.readsElsewhere(plan, at: level) {
            // A fetched page has the rows that an index would skip.
            guard plan.canFetch(at: level), !statement.hasIndex else { return .notFast }
            return PeerRead(self, statement, plan, observer).fetchPage(request, command, page)
        }
        guard isLocalRead else { return PeerRead(self, statement, plan, observer).comparePage(request, command, page) }
        lendRows(to: run)
        defer { reclaimRows(from: run) }
        run.restart(page, nowMicroseconds: time.wallMicroseconds)
        let cursor: ReadCursor = statement.store.cursor(command, selecting: run.selection(in: statement.store))
        guard let hasMore = drive(run, cursor, request) else {
            return giveUp(cursor, of: statement, byteCount: run.rows.count)
        }
        func reply(_ output: inout ByteWriter) { writeRows(of: run, statement, request, hasMore: hasMore, to: &output) }
        var outcome: FastOutcome = .replied
        if store.isDurable(cursor.lastPosition) {
            reply(&output)
        } else {
            outcome = replyWhenDurable(cursor.lastPosition, request, plan, observer, reply)
            if case .notFast = outcome { return giveUp(cursor, of: statement, byteCount: .max) }
        }
        statement.pages.recordHit()
        cursor.recordCompletion(rows: run.rowCount, tombstones: run.tombstoneCount)
        return outcome
    }

    /// Ends a read that cannot be answered now.
    ///
    /// - Parameter byteCount: how much it has read.
    @inline(never)
    func giveUp(_ cursor: ReadCursor, of statement: FastStatement, byteCount: Int) -> FastOutcome {
        cursor.abandon()
        // Only a task loads several blocks at once.
        if cursor.loadsSeveralBlocks { return .notFast }
        // Repeating a long read would cost more than a task.
        if cursor.needsDisk, store.loader.hasMissingBlock, byteCount < 64 << 10 { return .blocked }
        statement.pages.recordMiss()
        return .notFast
    }

    /// Evaluates which rows a request reads, and the limits of its page. Its keys must be in the buffers.
    private func bindSlice(_ statement: FastStatement, _ request: FastRequest, _ token: Token) throws -> (
        ReadCommand, PageOptions
    )? {
        guard let read = statement.read, let limit = limit(read.limit),
            let perPartitionLimit = self.limit(read.perPartitionLimit)
        else { return nil }
        let (plan, key): (SelectPlan, [UInt8]) = (read.plan, buffers.key.array())
        var page: PageOptions = PageOptions(
            limit: limit, pageSize: Int(request.parameters.pageSize), perPartitionLimit: perPartitionLimit)
        if read.evaluatesValues || !read.keys.isOneSlice {
            buffers.copyValues(0..<statement.markerCount, nowMicroseconds: time.wallMicroseconds)
        }
        defer { countEvaluation() }
        if read.evaluatesValues {
            page.values = buffers.bindings.values
            for filter in plan.restrictions.filters { try filter.checkValues(buffers.bindings) }
        }
        var slices: [ClusteringSlice] =
            read.keys.isOneSlice
            ? buffers.slice(of: read.keys, statement.table).map { [$0] } ?? []
            : try plan.restrictions.slices(statement.table, buffers.bindings)
        if request.parameters.pagingState.hasBytes {
            let bytes: UnsafeRawBufferPointer = buffers.bytes(request.parameters.pagingState)
            let state: PagingState = try PagingState(decoding: bytes.bytes)
            guard state.partitionKey == key, !state.rowMark.isEmpty else { return nil }
            (slices, page.resuming) = (plan.rest(of: slices, after: state.rowMark), state)
        }
        guard (1...1_024).contains(slices.count) else { return nil }
        let pageSize: Int = Int(request.parameters.pageSize)
        var command: ReadCommand = ReadCommand(
            partitions: .one(token: token, key: key), slices: slices, isReversed: plan.isReversed,
            columns: statement.fetchedColumnIDs)
        command.expectPage(
            rowCount: min(limit, pageSize > 0 ? pageSize : .max, plan.returnsEveryRow ? perPartitionLimit : .max))
        return (command, page)
    }

    private func writeRows(
        of run: SelectRun, _ statement: FastStatement, _ request: FastRequest, hasMore: Bool,
        to output: inout ByteWriter
    ) {
        output.writeRows(
            statement.result, version: request.version, pagingState: hasMore ? run.pagingState.encoded : nil,
            isSkipped: request.parameters.skipsMetadata, isChanged: request.hasOwnMetadata, rowCount: run.rowCount,
            rows: run.rows)
    }

    /// Writes the response from a replica's page. Returns false if that page does not cover the client's page.
    func respond(
        _ page: ReadPage, _ statement: FastStatement, _ request: FastRequest, _ options: PageOptions,
        nowMicroseconds: Int64, isLocal: Bool, into output: inout ByteWriter
    ) -> Bool {
        guard let run = statement.run, !page.isDigest else { return false }
        lendRows(to: run)
        defer { reclaimRows(from: run) }
        run.restart(options, nowMicroseconds: nowMicroseconds)
        run.tombstones.add(page.omitted.tombstoneCount)
        let cursor: ReadCursor = buffers.cursor(over: page, isReversed: run.plan.isReversed, isLocal: isLocal)
        guard let hasMore = drive(run, cursor, request) else { return false }
        if let last = page.covered?.clustering {
            guard run.hasStoppedAtLastRow, last.elementsEqual(run.last.clustering.unsafeBytes) else { return false }
        }
        writeRows(of: run, statement, request, hasMore: hasMore, to: &output)
        return true
    }

    /// Returns whether a fetched page needs a warning. If so, leaves its count for the general path, which repeats the read.
    func deferTombstoneWarning(_ count: Int, _ statement: FastStatement, _ token: Token) -> Bool {
        guard count > node.limits.tombstoneWarnCount else { return false }
        node.deferredTombstones.add(count, table: statement.table.definition.id, token: token)
        return true
    }

    /// All statements share one row buffer.
    private func lendRows(to run: SelectRun) { swap(&run.rows, &buffers.row) }

    private func reclaimRows(from run: SelectRun) {
        swap(&run.rows, &buffers.row)
        buffers.row.removeAll(keepingAtMost: FastBuffers.retainedBufferByteCount)
        run.releaseRowMemory()
    }

    /// Fills the page. Returns whether another page may follow, or nil if the read needs the general path.
    private func drive(_ run: SelectRun, _ cursor: ReadCursor, _ request: FastRequest) -> Bool? {
        defer { turnStepCount &+= run.rowCount / 4 &+ run.rows.count >> 10 &+ run.tombstoneCount }
        for turn in 1...HotPath.sliceTurnLimit {
            guard let progress = try? run.drive(cursor), isBelowTombstoneWarning(run.tombstoneCount, request),
                mayRespond(byteCount: run.rows.count, request), !node.costlyReads.lacksFiltering(of: run, progress),
                run.rejectedRowCount == 0 || !AccessEstimate.prefersSearch(to: run, afterTurn: turn)
            else { break }
            switch progress {
            case .finished: return (try? run.finish()) == nil ? nil : false
            case .pageIsFull: return run.isDone ? false : request.partCount == 0 ? true : nil
            case .yielding where run.rows.count < 2 << 20: turnStepCount &+= SelectRun.stepsPerYield
            case .yielding, .blocked: return nil
            }
        }
        return nil
    }

    /// Returns nil if the value is not a valid limit.
    func limit(_ source: FastSource?) -> Int? {
        guard let source else { return Int(Int32.max) }
        let limit: Int32? = try? buffers.withBytes(of: source) { bytes in
            bytes.byteCount == 4 ? Int32(bigEndian: unsafe bytes.unsafeLoadUnaligned(as: Int32.self)) : 0
        }
        return limit.flatMap { $0 > 0 ? Int($0) : nil }
    }
}
