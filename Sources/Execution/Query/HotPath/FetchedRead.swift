import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// A simple read on a coordinator that is not a replica, or is far behind. It builds the response from one replica's data once enough
/// digests match. Any other outcome except a timeout falls back to the general path, which repeats the read.
///
/// Hot: allocated once per such read. Confined to its event loop.
private final class FetchedRead: RowReadObserver {
    private let hotPath: HotPath
    private let statement: FastStatement
    /// The request without its body.
    private var request: FastRequest
    /// Nil for a single-row read.
    private let page: PageOptions?
    private let token: Token
    private let observer: any FastObserver
    let nowMicroseconds: Int64

    init(
        _ hotPath: HotPath, _ statement: FastStatement, _ request: FastRequest, page: PageOptions?,
        _ token: Token, _ observer: any FastObserver
    ) {
        self.hotPath = hotPath
        self.statement = statement
        self.request = request
        self.request.body = UnsafeRawBufferPointer(start: nil, count: 0)
        self.page = page
        self.token = token
        self.observer = observer
        self.nowMicroseconds = hotPath.time.wallMicroseconds
    }

    var nowSeconds: Int64 { nowMicroseconds / 1_000_000 }
    var graceStart: Int64 { statement.table.definition.options.graceStart(at: nowSeconds) }

    func rowReadEnded(_ read: RowRead, _ end: RowReadOutcome) {
        let end: RowReadOutcome = end == .agreed && (try? writeReply(read)) != true ? .unsettled : end
        if end != .agreed { statement.pages.recordMiss() } else { statement.pages.recordHit() }
        observer.rowReadEnded(read, end)
    }

    private func writeReply(_ read: RowRead) throws -> Bool {
        if let page {
            let fetched: ReadPage = try read.fetchedPage()
            if hotPath.deferTombstoneWarning(fetched.reportedTombstoneCount, statement, token) { return false }
            return hotPath.respond(
                fetched, statement, request, page, nowMicroseconds: nowMicroseconds,
                into: &read.reply)
        }
        let (row, buffers) = (read.fetchedRow, hotPath.buffers)
        buffers.key.removeAll()
        buffers.key.write(row.key)
        buffers.clustering.removeAll()
        buffers.clustering.write(row.clustering)
        try hotPath.respond(
            row.body.map(SingleRowResult.row) ?? .none, statement, request, now: nowMicroseconds, into: &read.reply)
        return true
    }
}

/// Starts the reads that do not use a replica on this node.
struct ReplicaFetcher {
    let hotPath: HotPath

    /// The largest page that is fetched without a task. For larger pages the general path's overhead is negligible.
    private static var fetchedLimit: (rowCount: Int, byteCount: Int) { (internalLimit(5_000, small: 4), 256 << 10) }

    /// Requests the row whose keys are in the buffers from the replicas.
    @inline(never)
    func fetchRow(
        _ statement: FastStatement, _ request: FastRequest, _ plan: ReplicaPlan, _ token: Token,
        _ observer: any FastObserver
    ) -> FastOutcome {
        guard plan.canFetch(at: request.parameters.consistency), statement.pages.isWorthTrying(),
            let (pending, parameters, alive) = startFetch(statement, request, plan, token)
        else { return .notFast }
        let (read, buffers) = (FetchedRead(hotPath, statement, request, page: nil, token, observer), hotPath.buffers)
        let frame = RowDigest.Frame(
            columns: statement.comparedColumns, nowSeconds: read.nowSeconds, graceStart: read.graceStart)
        hotPath.coordination.rowReads.fetch(
            pending, parameters, plan, key: buffers.key.span, clustering: buffers.clustering.span, frame, alive: alive,
            observer: read, tag: request.tag)
        return .pending
    }

    /// Requests a page of a slice from the replicas.
    @inline(never)
    func fetchPage(
        _ statement: FastStatement, _ request: FastRequest, _ plan: ReplicaPlan, _ command: ReadCommand,
        _ page: PageOptions,
        _ observer: any FastObserver
    ) -> FastOutcome {
        let token: Token = command.partitions.start.token
        guard let (pending, parameters, alive) = startFetch(statement, request, plan, token)
        else { return .notFast }
        let read = FetchedRead(hotPath, statement, request, page: page, token, observer)
        let neededCount: Int =
            statement.read?.plan.returnsEveryRow == true
            ? min(page.resuming?.remaining ?? page.limit, page.pageSize > 0 ? page.pageSize : .max) : .max
        var pageRequest = PageRequest(
            table: parameters.table, command: command, nowSeconds: read.nowSeconds, graceStart: read.graceStart,
            rowLimit: min(neededCount, ReplicaFetcher.fetchedLimit.rowCount),
            byteLimit: max(4 << 10, ReplicaFetcher.fetchedLimit.byteCount / max(1, request.partCount)),
            tombstoneLimit: statement.run?.tombstoneLimit.remaining(after: 0))
        // With a column filter, replicas may stop at different SSTables, and their digests would differ.
        pageRequest.command.columns = nil
        pageRequest.omitsDeadRows = hotPath.coordination.view.messages.formats >= .liveRows
        if hotPath.coordination.view.messages.formats >= .pushdown {
            pageRequest.pushdown = Pushdown(columns: statement.fetchedColumnIDs)
        }
        hotPath.coordination.rowReads.fetch(
            pending, parameters, plan, pageRequest, alive: alive, observer: read, tag: request.tag)
        return .pending
    }

    /// Returns nil if too few replicas are up, or too many reads are in flight.
    private func startFetch(
        _ statement: FastStatement, _ request: FastRequest, _ plan: ReplicaPlan, _ token: Token
    ) -> (RowRead, RowReads.Parameters, alive: UInt64)? {
        let (group, alive) = (
            plan.readGroup(request.parameters.consistency), hotPath.coordination.view.alive(of: plan)
        )
        guard group.isMet(by: alive), let pending = hotPath.coordination.rowReads.take() else { return nil }
        if request.partCount == 0 { pending.request.write(request.body) }
        let parameters = RowReads.Parameters(
            table: statement.table.definition.id, token: token, group: group,
            speculation: statement.speculation, slot: statement.slot,
            timeoutMilliseconds: hotPath.readMilliseconds(for: request))
        return (pending, parameters, alive)
    }
}
