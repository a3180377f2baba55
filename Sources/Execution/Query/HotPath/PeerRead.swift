import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Starts a hot path read that needs other replicas. A page is requested and evaluated in the same way whether this
/// node or another one reads it.
struct PeerRead {
    private let hotPath: HotPath
    private let statement: FastStatement
    private let plan: ReplicaPlan
    private let observer: any FastObserver

    /// The largest page that is fetched without a task. For larger pages the general path's overhead is negligible.
    private static var pageLimit: (rowCount: Int, byteCount: Int) { (internalLimit(5_000, small: 4), 256 << 10) }

    init(_ hotPath: HotPath, _ statement: FastStatement, _ plan: ReplicaPlan, _ observer: any FastObserver) {
        (self.hotPath, self.statement, self.plan, self.observer) = (hotPath, statement, plan, observer)
    }

    /// Requests the row whose keys are in the buffers from the replicas.
    @inline(never)
    func fetchRow(_ request: FastRequest, _ token: Token) -> FastOutcome {
        guard plan.canFetch(at: request.parameters.consistency), statement.pages.isWorthTrying(),
            let (pending, parameters, alive) = begin(request, token)
        else { return .notFast }
        let (read, buffers) = (FetchedRead(hotPath, statement, request, page: nil, token, observer), hotPath.buffers)
        let now: Int64 = read.nowMicroseconds / 1_000_000
        let frame = RowDigest.Frame(
            columns: statement.comparedColumns, nowSeconds: now,
            graceStart: statement.table.definition.options.graceStart(at: now))
        hotPath.coordination.rowReads.fetch(
            pending, parameters, plan, key: buffers.key.span, clustering: buffers.clustering.span, frame, alive: alive,
            observer: read, tag: request.tag)
        return .pending
    }

    /// Requests a page from the best replica, and digests from others.
    @inline(never)
    func fetchPage(_ request: FastRequest, _ command: ReadCommand, _ options: PageOptions) -> FastOutcome {
        let token: Token = command.partitions.start.token
        guard let (pending, parameters, alive) = begin(request, token) else { return .notFast }
        let read = FetchedRead(hotPath, statement, request, page: options, token, observer)
        var pageRequest: PageRequest = pageRequest(request, command, options, nowMicroseconds: read.nowMicroseconds)
        if hotPath.coordination.view.messages.formats >= .pushdown {
            pageRequest.pushdown = Pushdown(columns: statement.fetchedColumnIDs)
        }
        hotPath.coordination.rowReads.fetch(
            pending, parameters, plan, pageRequest, alive: alive, observer: read, tag: request.tag)
        return .pending
    }

    /// Reads the page on this shard, and holds back the response until the digests of other replicas match.
    @inline(never)
    func comparePage(_ request: FastRequest, _ command: ReadCommand, _ options: PageOptions) -> FastOutcome {
        guard hotPath.store.log.failure == nil,
            let (pending, parameters, alive) = begin(request, command.partitions.start.token)
        else { return .notFast }
        let (now, table): (Int64, TableStore) = (hotPath.time.wallMicroseconds, statement.store)
        var pageRequest: PageRequest = pageRequest(request, command, options, nowMicroseconds: now)
        // Only digests cross the network, and `respond` limits what is kept.
        pageRequest.byteLimit = PageRequest.defaultByteLimit
        // Small rows are copied faster than they are rewritten.
        if table.hasLargeRows { pageRequest.pushdown = Pushdown(columns: statement.fetchedColumnIDs) }
        let writer: PageWriter = hotPath.buffers.pageWriter(for: pageRequest)
        let cursor: ReadCursor = table.cursor(pageRequest.command(for: table))
        let progress: PageWriter.Progress? = try? writer.fill(from: cursor, stepLimit: internalLimit(2_048, small: 8))
        hotPath.turnStepCount &+= writer.stepCount
        guard progress == .finished, !writer.hasTooManyTombstones, case let page = writer.page(),
            hotPath.isBelowTombstoneWarning(page.reportedTombstoneCount, request),
            hotPath.respond(
                page, statement, request, options, nowMicroseconds: now, isLocal: true, into: &pending.reply)
        else {
            hotPath.coordination.rowReads.giveBack(pending)
            return hotPath.giveUp(cursor, of: statement, byteCount: writer.storedByteCount)
        }
        statement.pages.recordHit()
        cursor.recordCompletion(rows: page.liveRowCount, tombstones: page.tombstoneCount)
        (pageRequest.isDigest, pageRequest.pushdown) = (true, nil)
        hotPath.coordination.rowReads.begin(
            pending, parameters, plan, pageRequest, page, position: cursor.lastPosition, alive: alive,
            observer: observer, tag: request.tag)
        return .pending
    }

    private func pageRequest(
        _ request: FastRequest, _ command: ReadCommand, _ options: PageOptions, nowMicroseconds: Int64
    ) -> PageRequest {
        var rowLimit: Int = PeerRead.pageLimit.rowCount
        if statement.run?.plan.returnsEveryRow == true {
            rowLimit = min(
                rowLimit, options.resuming?.remaining ?? options.limit, options.pageSize > 0 ? options.pageSize : .max,
                max(1, options.resuming?.remainingInPartition ?? options.perPartitionLimit))
        }
        var page: PageRequest = statement.table.pageRequest(
            command, nowSeconds: nowMicroseconds / 1_000_000, rowLimit: rowLimit)
        page.byteLimit = max(4 << 10, PeerRead.pageLimit.byteCount / max(1, request.partCount))
        page.tombstoneLimit = statement.run?.tombstoneLimit.remaining(after: 0)
        // With a column filter, replicas may stop at different SSTables, and their digests would differ.
        page.command.columns = nil
        page.omitsDeadRows = hotPath.coordination.view.messages.formats >= .liveRows
        return page
    }

    /// Returns nil if too few replicas are up, or too many reads are in flight.
    private func begin(_ request: FastRequest, _ token: Token) -> (RowRead, RowReads.Parameters, alive: UInt64)? {
        let (group, alive) = (
            plan.readGroup(request.parameters.consistency), hotPath.coordination.view.alive(of: plan)
        )
        guard group.isMet(by: alive), let pending = hotPath.coordination.rowReads.take() else { return nil }
        if request.partCount == 0 { pending.request.write(request.body) }
        let parameters = RowReads.Parameters(
            table: statement.table.definition.id, token: token, group: group, speculation: statement.speculation,
            slot: statement.slot, timeoutMilliseconds: hotPath.readMilliseconds(for: request))
        return (pending, parameters, alive)
    }
}
