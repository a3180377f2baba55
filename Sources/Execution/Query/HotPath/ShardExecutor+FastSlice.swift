import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
public import Storage

/// Reads the first page of one partition without a task. Either the local data is in memory, and is sufficient or is
/// compared with other replicas' digests, or this node is not a replica (`FetchedRead`).
///
/// It never fails. Errors, long reads and warnings fall back to the general path, which repeats the read.
extension ShardExecutor {
    /// The number of `SelectRun.drive` calls without yielding: enough for 5,000 small rows, or 1,000 that need merging.
    /// A read that also computes a digest gets a quarter of that, and at most `digestStepLimit` steps for the digest.
    private static let sliceTurnLimit = (local: 8, compared: 2)
    private static var digestStepLimit: Int { internalLimit(2_048, small: 8) }

    /// Called when a group of requests that arrived together starts to run.
    @inlinable
    package func beginTurn() { turnStepCount = 0 }

    /// Whether the group's slice reads have taken about a millisecond, so that its remaining requests must wait.
    @inlinable
    package var isTurnOver: Bool { turnStepCount >= ReadCursor.stepsPerYield }

    @inline(never)
    func readSlice(
        _ statement: FastStatement, _ request: FastRequest, _ observer: any FastObserver,
        into output: inout ByteWriter
    ) -> FastOutcome {
        let level: Consistency = request.parameters.consistency
        guard level != .any, let run = statement.run, let read = statement.prepared.fastRead,
            (try? buffers.locate(request, expecting: statement.prepared.markerNames.count)) != nil,
            (try? buffers.encodeKeys(of: statement)) == true
        else { return .notFast }
        let token = buffers.token
        let plan: ReplicaPlan = statement.ring.plan(of: token)
        let isLocalRead: Bool = plan.canReadLocally(at: level)
        guard isLocalRead || plan.canCompareLocally(at: level) || plan.isFetched(at: level) else { return .notFast }
        if slices.shard(of: token) != index { return .elsewhere(slices.shard(of: token)) }
        guard statement.pages.isWorthTrying() else { return .notFast }
        turnStepCount &+= 16
        guard let slice = slice(of: read, statement.table), let limit = limit(of: read) else { return .notFast }
        let command = ReadCommand(
            partitions: .one(token: token, key: buffers.key.array()), slices: [slice], isReversed: run.plan.isReversed,
            columns: statement.fetchedColumnIDs)
        if plan.localPosition < 0 { return fetchPage(statement, request, plan, command, limit: limit, observer) }
        let cursor: ReadCursor = statement.store.cursor(command)
        lendRows(to: run)
        defer { reclaimRows(from: run) }
        run.restart(
            nowMicroseconds: time.wallMicroseconds, limit: limit, pageSize: Int(request.parameters.pageSize))
        let turns: (local: Int, compared: Int) = ShardExecutor.sliceTurnLimit
        guard let hasMore = drive(run, cursor, turnLimit: isLocalRead ? turns.local : turns.compared) else {
            cursor.abandon()
            statement.pages.recordMiss()
            return .notFast
        }
        func reply(_ output: inout ByteWriter) {
            output.writeRows(
                statement.result, version: request.version,
                pagingState: hasMore ? run.pagingState.encoded : nil,
                isSkipped: request.parameters.skipsMetadata, isChanged: request.hasOwnMetadata, rowCount: run.rowCount,
                rows: run.rows)
        }
        var outcome: FastOutcome = .replied
        if !isLocalRead {
            outcome = compare(run, of: statement, command, cursor.lastPosition, request, plan, observer, reply)
        } else if store.isDurable(cursor.lastPosition) {
            reply(&output)
        } else {
            outcome = replyWhenDurable(cursor.lastPosition, request, plan, observer, reply)
        }
        if case .notFast = outcome {
            cursor.abandon()
            statement.pages.recordMiss()
        } else {
            statement.pages.recordHit()
            cursor.recordCompletion(rows: run.rowCount, tombstones: run.tombstoneCount)
        }
        return outcome
    }

    /// Writes the response from a replica's page. Returns false if that page does not cover the client's page.
    func respond(
        _ page: ReadPage, _ statement: FastStatement, _ request: FastRequest, limit: Int, nowMicroseconds: Int64,
        into output: inout ByteWriter
    ) -> Bool {
        guard let run = statement.run, !page.isDigest else { return false }
        lendRows(to: run)
        defer { reclaimRows(from: run) }
        run.restart(nowMicroseconds: nowMicroseconds, limit: limit, pageSize: Int(request.parameters.pageSize))
        run.tombstones.add(page.omitted.tombstoneCount)
        let cursor: ReadCursor = MergedPage(pages: [page], covered: nil).cursor(isReversed: run.plan.isReversed)
        guard let hasMore = drive(run, cursor, turnLimit: ShardExecutor.sliceTurnLimit.local) else { return false }
        if let last = page.covered?.clustering {
            guard run.isDone || run.isPageFull, last.elementsEqual(run.last.clustering.unsafeBytes) else {
                return false
            }
        }
        output.writeRows(
            statement.result, version: request.version, pagingState: hasMore ? run.pagingState.encoded : nil,
            isSkipped: request.parameters.skipsMetadata, isChanged: request.hasOwnMetadata, rowCount: run.rowCount,
            rows: run.rows)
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
    private func drive(_ run: SelectRun, _ cursor: ReadCursor, turnLimit: Int) -> Bool? {
        defer { turnStepCount &+= run.rowCount / 4 &+ run.rows.count >> 10 &+ run.tombstoneCount }
        for _ in 0..<turnLimit {
            guard let progress = try? run.drive(cursor), run.tombstoneCount <= node.limits.tombstoneWarnCount else {
                break
            }
            switch progress {
            case .finished: return false
            case .pageIsFull: return !run.isDone
            case .yielding where run.rows.count < 2 << 20: turnStepCount &+= SelectRun.stepsPerYield
            case .yielding, .blocked: return nil
            }
        }
        return nil
    }

    /// Holds back the response until other replicas' digests match for the rows that the run has read.
    @inline(never)
    private func compare(
        _ run: SelectRun, of statement: FastStatement, _ command: ReadCommand, _ position: LogPosition,
        _ request: FastRequest, _ plan: ReplicaPlan, _ observer: any FastObserver, _ reply: (inout ByteWriter) -> Void
    ) -> FastOutcome {
        let (group, alive) = (plan.readGroup(request.parameters.consistency), coordination.view.alive(of: plan))
        guard group.isMet(by: alive), store.log.failure == nil else { return .notFast }
        let hasStopped: Bool = run.isDone || run.isPageFull
        var pageRequest = PageRequest(
            table: statement.table.definition.id, command: command, nowSeconds: run.now,
            graceStart: statement.table.definition.options.graceStart(at: run.now),
            rowLimit: hasStopped ? run.rowCount : run.rowCount + 1, isDigest: true,
            tombstoneLimit: run.tombstoneLimit.remaining(after: 0))
        // With a column filter, replicas may stop at different SSTables, and their digests would differ.
        pageRequest.command.columns = nil
        pageRequest.omitsDeadRows = coordination.view.messages.formats >= .liveRows
        let (writer, cursor) = (
            buffers.pageWriter(for: pageRequest), statement.store.unmeteredCursor(pageRequest.command)
        )
        let progress: PageWriter.Progress? = try? writer.fill(from: cursor, stepLimit: ShardExecutor.digestStepLimit)
        turnStepCount &+= writer.stepCount
        guard progress == .finished, !writer.hasTooManyTombstones else { return .notFast }
        let page: ReadPage = writer.page()
        // The digest must cover the returned rows. It does not if they are large, or if some rows are hidden.
        if let covered = page.covered {
            guard hasStopped, covered.clustering?.elementsEqual(run.last.clustering.unsafeBytes) == true else {
                return .notFast
            }
        }
        guard let pending = coordination.rowReads.take() else { return .notFast }
        reply(&pending.reply)
        pending.request.write(request.body)
        let parameters = RowReads.Parameters(
            table: pageRequest.table, token: command.partitions.start.token, group: group,
            speculation: statement.speculation, slot: statement.slot, timeoutMilliseconds: readTimeoutMilliseconds)
        coordination.rowReads.begin(
            pending, parameters, plan, pageRequest, page, position: max(position, cursor.lastPosition), alive: alive,
            observer: observer, tag: request.tag)
        return .pending
    }

    /// Returns the requested slice, under the clustering prefix that is in the buffer.
    private func slice(of read: FastRead, _ table: CompiledTable) -> ClusteringSlice? {
        if read.clustering.count == table.clustering.count { return .row(buffers.clustering.array()) }
        if read.clustering.isEmpty, read.start == nil, read.end == nil { return .everything }
        func encodedBound(_ bound: FastRead.Bound?, isEnd: Bool) -> [UInt8]? {
            let prefixByteCount: Int = buffers.clustering.count
            defer { buffers.clustering.truncate(to: prefixByteCount) }
            if let bound, (try? buffers.appendClustering(bound.value)) == nil { return nil }
            if (bound?.isInclusive ?? true) == isEnd { buffers.clustering.write(ClusteringBound.afterEverything) }
            return buffers.clustering.array()
        }
        guard let start = encodedBound(read.start, isEnd: false), let end = encodedBound(read.end, isEnd: true),
            ByteOrder.precedes(start, end)
        else { return nil }
        return ClusteringSlice(start: start, end: end)
    }

    private func limit(of read: FastRead) -> Int? {
        guard let source = read.limit else { return Int(Int32.max) }
        let limit: Int32? = try? buffers.withBytes(of: source) { bytes in
            bytes.byteCount == 4 ? Int32(bigEndian: unsafe bytes.unsafeLoadUnaligned(as: Int32.self)) : 0
        }
        return limit.flatMap { $0 > 0 ? Int($0) : nil }
    }
}
