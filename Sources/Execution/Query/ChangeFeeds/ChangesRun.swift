import CQL
import ChangeFeeds
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Executes one page of a SELECT from `changes(table)`. Used on the executor's loop.
///
///     paging state := remaining limit i64 · position
struct ChangesRun {
    let plan: ChangesPlan
    let executor: ShardExecutor
    let context: RequestContext

    private static let maximumPageSize: Int = 5_000
    private static let snapshotReadAheadCount: Int = 1_000
    private static let pageByteLimit: Int = 4 << 20
    private static let eventsPerYield: Int = 64

    private var name: String {
        [plan.table.keyspace, plan.table.name].map { CQLIdentifier.quotedIfNeeded($0) }.joined(separator: ".")
    }

    func run(_ bindings: Bindings) async throws -> QueryResult {
        guard executor.replica.changes?.log(of: plan.table.definition.id) != nil else { throw missingFeedError }
        if try plan.startsInEndedFeed(bindings) { throw clientError(.otherFeed) }
        var request: FeedRequest = try plan.request(bindings)
        if let state = context.pagingState { try resume(&request, from: state) }
        if case .time(let time) = request.start { try checkFeedExisted(at: time) }
        let remaining: Int = request.limit
        request.limit = eventLimit(of: request)
        request.level = try level()
        request.timeout = context.timeout ?? executor.configuration.timeouts.read
        var permit: ReadPermit?
        defer { permit?.release() }
        let page: FeedPage = try await read(request, &permit)
        // Columns and masks may have changed during the wait.
        guard let table = executor.catalog.table(plan.table.keyspace, plan.table.name),
            table.definition.id == plan.table.definition.id
        else { throw clientError(.otherFeed) }
        let access: MaskAccess = try renewedContext().maskAccess(on: table, in: executor.catalog) { nil }
        try checkMaskedKeys(of: table, access, request, page.position)
        // Values may have expired during the wait. A wrong clock would omit live values from a snapshot forever.
        var currentBindings: Bindings = bindings
        if context.nowSeconds == nil { currentBindings.nowMicroseconds = executor.replica.trustedMicroseconds }
        let text: ChangeText = ChangeText(
            ChangeValues(table: table, showsMasks: access != .clear, bindings: currentBindings))
        return QueryResult(.rows(try await rows(of: page, text, remaining: remaining)))
    }

    private func checkFeedExisted(at time: Int64) throws(CQLError) {
        let log: TableDefinition? = executor.catalog.schema.table(
            plan.table.keyspace, plan.table.definition.changeLogName)
        guard let start = log?.changeFeed?.createdAt, time / 1_000 < start / 1_000 else { return }
        throw .invalid(
            message: "The change feed of \(name) begins at \(TimestampText.text(start / 1_000, separator: " ")). "
                + "Use a later time, 'oldest' or 'snapshot'")
    }

    /// Deleted rows in a snapshot are events too. A small remaining LIMIT would skip only a few of them per request.
    private func eventLimit(of request: FeedRequest) -> Int {
        let pageLimit: Int = min(ChangesRun.maximumPageSize, context.pageSize > 0 ? context.pageSize : .max)
        if context.pagingState != nil, case .after(let position) = request.start, position.snapshot != nil {
            return min(pageLimit, max(request.limit, ChangesRun.snapshotReadAheadCount))
        }
        return min(pageLimit, request.limit)
    }

    /// Memory is reserved only while changes are fetched, because a reader may wait long for them.
    private func read(_ request: FeedRequest, _ reserved: inout ReadPermit?) async throws -> FeedPage {
        var permit: ReadPermit? = context.permit
        defer { reserved = permit }
        do {
            var reader: FeedReader = try FeedReader(
                request, of: plan.table.definition, replication: plan.table.tableReplication,
                executor.group.coordination,
                executor.coordination, checkCancellation: { _ = try renewedContext() })
            return try await reader.read(
                stopsWaiting: { context.cancellation?.hasWaitEnded == true }, willWait: { permit?.release() },
                willRead: {
                    permit?.release()
                    permit = await executor.store.reads.reserve(
                        request.limit * 1_024, until: Deadline(request.timeout, executor.host.time).nanoseconds)
                    if permit == nil { throw CQLError.noReadMemory }
                })
        } catch let failure as FeedFailure {
            throw clientError(failure)
        } catch { throw executor.coordination.view.translated(error) }
    }

    /// Returns the context with the role's current permissions, which can change during a wait.
    ///
    /// - Throws: if the read was canceled or is no longer permitted.
    private func renewedContext() throws -> RequestContext {
        try context.cancellation?.check()
        var renewed: RequestContext = context
        if let earlier = context.login, let address = context.client {
            renewed.login = try executor.clientServices.value.renewLogin(earlier, address)
        }
        try renewed.login?.principal.require(.select, on: plan.table.accessResource)
        return renewed
    }

    private func rows(of page: FeedPage, _ text: ChangeText, remaining: Int) async throws -> QueryRows {
        var output: ByteWriter = ByteWriter()
        var (count, position, isCaughtUp): (Int, FeedPosition, Bool) = (0, page.position, page.isCaughtUp)
        for (index, event) in page.events.enumerated() {
            if try text.write(event, plan.columns, to: &output) { count += 1 }
            if count >= remaining || output.count >= ChangesRun.pageByteLimit, index + 1 < page.events.count {
                (position, isCaughtUp) = (event.position, false)
                break
            }
            if (index + 1) % ChangesRun.eventsPerYield == 0 { await Task.yield() }
        }
        guard isCaughtUp || count >= remaining || context.pageSize <= 0 else {
            var state: ByteWriter = ByteWriter()
            state.write(Int64(remaining - count))
            state.write(position.bytes)
            return QueryRows(metadata: plan.metadata, rowCount: count, taking: &output, pagingState: state.array())
        }
        ChangeText.writeProgress(position, isCaughtUp: isCaughtUp, plan.columns, to: &output)
        return QueryRows(metadata: plan.metadata, rowCount: count + 1, taking: &output)
    }

    private func resume(_ request: inout FeedRequest, from state: [UInt8]) throws(CQLError) {
        var reader: ByteReader = ByteReader(state.span.bytes)
        guard let remaining = try? reader.readInt64(), remaining > 0,
            let position = try? FeedPosition([UInt8](state.dropFirst(8)))
        else { throw .protocolError(message: "Invalid value for the paging state") }
        (request.start, request.limit, request.wait) = (.after(position), Int(remaining), .zero)
    }

    /// Reading less than a quorum could skip changes permanently, so the drivers' default levels are raised to QUORUM.
    private func level() throws(CQLError) -> Consistency {
        switch context.consistency {
        case .all, .eachQuorum, .localQuorum: return context.consistency
        case .one, .two, .three, .localOne, .quorum: return .quorum
        default: throw .invalid(message: "Read a change feed at QUORUM, LOCAL_QUORUM, EACH_QUORUM or ALL")
        }
    }

    /// Snapshot positions contain keys, and token ranges reveal them.
    private func checkMaskedKeys(
        of table: CompiledTable, _ access: MaskAccess, _ request: FeedRequest, _ end: FeedPosition
    )
        throws(CQLError)
    {
        if access == .clear { return }
        if end.tokens != Token.minimum...Token.maximum {
            try context.check(table.partitionKey.filter { $0.mask != nil }, of: table, access)
        }
        guard table.columns.contains(where: { $0.isPrimaryKey && $0.mask != nil }) else { return }
        switch request.start {
        case .snapshot: break
        case .after(let position) where position.snapshot != nil: break
        default: return
        }
        throw .unauthorized(
            message: "A snapshot of \(name) needs the UNMASK permission, because its primary key is masked")
    }

    private var missingFeedError: CQLError {
        let isPossible: Bool = !plan.table.definition.isView && !SystemKeyspaceNames.isSystem(plan.table.keyspace)
        let advice: String =
            isPossible
            ? "Start one with ALTER TABLE \(name) WITH cdc = true" : "Views and system tables cannot have one"
        return .invalid(message: "\(name) has no change feed. \(advice)")
    }

    private func clientError(_ failure: FeedFailure) -> CQLError {
        let restart: String = "Start again with position = 'snapshot', or accept the gap with 'oldest'"
        let message: String =
            switch failure {
            case .expired: "The position has expired: changes of \(name) after it have been deleted. \(restart)"
            case .otherFeed:
                "The position is not from the current change feed of \(name): it belongs to another table, "
                    + "or the table was recreated or restored, or cdc was turned off. \(restart)"
            case .gap:
                "The position has expired: changes of \(name) were deleted before a repair brought them to its replicas, "
                    + "which had missed their hints. Let a repair of the table finish. \(restart)"
            case .widerRange: "The token range must be within the one that the position was read for"
            case .future: "The position is in the future"
            }
        return .invalid(message: message)
    }
}
