import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// Requests single pages for a `ReplicaPageRead`, within the statement's memory, and repeats those that cannot be used.
///
/// `Sendable` is unchecked because it is confined to its event loop.
final class PageFetcher: @unchecked Sendable {
    private let proxy: ReadProxy
    private let read: SelectRead
    private let run: SelectRun
    private let table: CompiledTable
    private let level: Consistency
    private let trace: RequestTrace?
    private let statement: PreparedStatement?
    let serial: SerialRead?
    /// Set if the pages are those of one range of an aggregate.
    let aggregation: RangeAggregation?
    /// The largest mean size of the rows of a page. A page has at least one row, whatever its limit.
    var rowByteCount: Int = 0
    /// The number of parts that are being read at once.
    var concurrentCount: Int = 1
    var readAhead: ReadAhead = ReadAhead()

    init(_ proxy: ReadProxy, _ read: SelectRead, _ table: CompiledTable, _ context: RequestContext) {
        (self.proxy, self.read, self.run, self.table) = (proxy, read, read.run, table)
        (level, trace, statement, aggregation) = (context.consistency, context.trace, context.statement, nil)
        self.serial = context.consistency.isSerial ? SerialRead(proxy: proxy, read: read, context: context) : nil
    }

    init(_ whole: PageFetcher, into run: SelectRun, for aggregation: RangeAggregation) {
        (proxy, read, table, level, trace) = (whole.proxy, whole.read, whole.table, whole.level, whole.trace)
        (self.run, self.aggregation, statement, serial) = (run, aggregation, whole.statement, nil)
        (rowByteCount, concurrentCount) = (whole.rowByteCount, whole.concurrentCount)
    }

    /// A nil element marks a partition that has to be read separately.
    func pages(of group: RowLookups, _ byteLimit: Int, tombstoneCount: Int) async throws -> [MergedPage?] {
        try read.cancellation?.check()
        let commands: [ReadCommand] = group.members.map(\.command)
        var request: PageRequest = table.pageRequest(commands[0], nowSeconds: run.now, rowLimit: Int(Int32.max))
        (request.byteLimit, request.tombstoneLimit) = (byteLimit, run.replicaTombstoneLimit(after: tombstoneCount))
        request.further = Array(commands.dropFirst())
        request.pushdown = proxy.pushdown(of: nil, for: run, level)
        do {
            return try await send(request, to: group.plan).split(
                among: commands, graceStart: request.graceStart)
        } catch let error as CQLError where TombstoneReport.isCause(of: error) {
            // The tombstones may be beyond the rows that are needed.
            return commands.map { _ in nil }
        }
    }

    /// Reads a page at its growth if that is possible, and otherwise an ordinary one.
    ///
    /// - Parameter tombstoneCount: the number of tombstones that already count against the limit.
    func page(
        of part: PlacedRead, _ command: ReadCommand, _ wanted: PageSizing, _ byteLimit: Int, tombstoneCount: Int
    ) async throws -> SizedPage {
        var sizing: PageSizing = wanted
        // The next rows may all be returned, so the whole page counts until it has arrived.
        var hasFailed: Bool = false
        if case let enlarged = sizing.growth.factor * byteLimit, enlarged > byteLimit,
            run.permit?.claim(enlarged) != false
        {
            defer { run.permit?.use(-enlarged) }
            do { return try await self.page(part, command, sizing, enlarged, tombstoneCount: tombstoneCount) } catch {
                guard mayRetryEnlargedPage(after: error) else { throw error }
                if run === read.run { read.endSlowPage() }
                hasFailed = true
            }
        }
        sizing.growth.end(hasFailed: hasFailed)
        return try await self.page(part, command, sizing, byteLimit, tombstoneCount: tombstoneCount)
    }

    /// An enlarged page leaves a paged read time for an ordinary one. Its rows may be on disk, after others that were not.
    /// A filter without any match yet would gain nothing from that, because its page cannot end early.
    private func deadline(of request: PageRequest) -> Deadline {
        guard request.isEnlarged, read.run.limits.mayEndEarly,
            run.rowCount > 0 || run.plan.restrictions.filters.isEmpty
        else { return read.deadline }
        return Deadline(read.deadline.remaining(proxy.host.time) / 2, proxy.host.time)
    }

    /// It may have met more tombstones than an ordinary page may, have overflowed a link, or have been too slow.
    private func mayRetryEnlargedPage(after error: any Error) -> Bool {
        switch error {
        case CQLError.readFailure: true
        case CQLError.readTimeout: !read.deadline.hasPassed(proxy.host.time)
        default: false
        }
    }

    private func page(
        _ part: PlacedRead, _ command: ReadCommand, _ sizing: PageSizing, _ byteLimit: Int, tombstoneCount: Int
    ) async throws -> SizedPage {
        var sizing: PageSizing = sizing
        let request: PageRequest = request(command, sizing, byteLimit, tombstoneCount)
        guard let quota = sizing.partitionRowLimit else {
            return SizedPage(merged: try await fetch(request, sizing, for: part), sizing: sizing)
        }
        let limited: MergedPage
        do { limited = try await fetch(request, sizing, for: part) } catch let error as CQLError {
            // Replicas of release 1.4 fail such requests.
            guard case .readFailure = error, !TombstoneReport.isCause(of: error) else { throw error }
            trace?.add("Reading again without a per-partition limit")
            sizing.disablePartitionLimit()
            return try await page(part, command, sizing, byteLimit, tombstoneCount: tombstoneCount)
        }
        let mayGroup: Bool = !level.isSerial && proxy.coordination.view.messages.formats >= .pushdown
        let short = ShortPartitions(run: run, quota: quota, groupLimit: mayGroup ? ReadWindow.maximumLookupCount : 1)
        let whole: MergedPage = try await short.complete(limited, for: request, refillLimit: &sizing.refillLimit) {
            try read.cancellation?.check()
            trace?.add("Short read: reading \(1 + $0.further.count) partitions again")
            return try await send($0, for: part)
        }
        return SizedPage(merged: whole, sizing: sizing)
    }

    private func request(_ command: ReadCommand, _ sizing: PageSizing, _ byteLimit: Int, _ tombstoneCount: Int)
        -> PageRequest
    {
        var fullRowCommand: ReadCommand = command
        // With a column filter, replicas may stop at different SSTables, and their digests would differ.
        fullRowCommand.columns = nil
        var request = PageRequest(
            table: table.definition.id, command: fullRowCommand, nowSeconds: run.now,
            graceStart: table.definition.options.graceStart(at: run.now),
            rowLimit: ShortReads(run).rowLimit(for: command, sizing),
            byteLimit: byteLimit, tombstoneLimit: run.replicaTombstoneLimit(after: tombstoneCount))
        request.omitsDeadRows = !level.isSerial
        request.partitionRowLimit = sizing.partitionRowLimit
        request.pushdown = proxy.pushdown(of: command.isSingleRow ? nil : statement, for: run, level)
        return request
    }

    private func fetch(_ first: PageRequest, _ sizing: PageSizing, for part: PlacedRead) async throws -> MergedPage {
        var request: PageRequest = first
        let neededCount: Int = min(run.rowCountToFetch, sizing.rowLimit)
        do {
            return try await fetchWholePartitions(&request, sizing, for: part)
        } catch let error as CQLError where TombstoneReport.isCause(of: error) {
            guard ShortReads(run).mayExceed(neededCount, in: request) else { throw error }
            trace?.add("The tombstones may be beyond the rows that are needed: reading only those")
            (request.rowLimit, readAhead) = (neededCount, ReadAhead())
            return try await send(request, for: part)
        }
    }

    /// Raises the request's row limit after each short read.
    private func fetchWholePartitions(_ request: inout PageRequest, _ sizing: PageSizing, for part: PlacedRead)
        async throws -> MergedPage
    {
        let target: Int = request.rowLimit
        request.rowLimit = readAhead.rowLimit(for: request, sizing)
        while true {
            try read.cancellation?.check()
            if aggregation?.hasEnded == true { throw CancellationError() }
            let page: MergedPage = try await send(request, for: part)
            if page.summary == nil, request.pushdown?.statement.isEmpty == false, page.byteCount >= 4 << 10 {
                trace?.add("No replica has filtered or aggregated this page of \(page.byteCount) bytes")
            }
            if let usable = try ShortReads(run).usablePart(of: page, for: request, target: target) {
                return usable
            }
            request.rowLimit = min(SelectRun.maximumInnerPageSize, request.rowLimit * 4)
            trace?.add("Short read: reading again with a limit of \(request.rowLimit) rows")
        }
    }

    private func send(_ request: PageRequest, for part: PlacedRead) async throws -> MergedPage {
        if part.separate.isEmpty { return try await send(request, to: part.plan) }
        return try await proxy.attempt(joined: part, level, read.deadline) { [self] in
            try await send(request, to: part.plan)
        }
    }

    private func send(_ request: PageRequest, to plan: ReplicaPlan) async throws -> MergedPage {
        var request: PageRequest = request
        if let permit = run.permit, permit.hasLowPriority, !level.isSerial {
            request.shares = permit.shares
            if !namesOnePartition { request.byteLimit = min(request.byteLimit, 256 << 10) }
        }
        while true {
            // Without a reservation, concurrent parts ask only for what a small read may hold. A page that is cut short by that
            // is read again, because continuing it could see half of a write.
            var affordable: PageRequest = request
            if concurrentCount > 1, run.permit?.reservedByteCount == 0 {
                affordable.byteLimit = min(
                    request.byteLimit, max(4 << 10, (64 << 10) / concurrentCount) * (1 + request.further.count))
            }
            if case let page = try await page(affordable, from: plan),
                affordable.byteLimit == request.byteLimit || page.covered == nil
                    || page.storedByteCount < affordable.byteLimit,
                run.permit?.mayKeep(byteCount: page.byteCount) ?? true
            {
                if let first = page.pages.first, first.liveRowCount > 0 {
                    rowByteCount = max(rowByteCount, page.storedByteCount / first.liveRowCount)
                }
                // A page counts twice, as on its replica, so that both take the same reads for large.
                run.inputByteCount += 2 * page.byteCount
                _ = run.reportMemory()
                return page
            }
            // The request has ended without needing this part.
            if run.permit?.isReleased == true { throw CancellationError() }
            trace?.add("Waiting for memory, and then reading again")
            try await read.waitForMemory()
        }
    }

    /// Whether the statement is isolated up to the full size of a page (docs/concepts/guarantees.md).
    private var namesOnePartition: Bool { run.plan.restrictions.namesPartitions && read.commands.count == 1 }

    private func page(_ request: PageRequest, from plan: ReplicaPlan) async throws -> MergedPage {
        if let serial { return try await serial.page(request, plan) }
        let page: MergedPage = try await proxy.page(request, plan, level, table, deadline(of: request), trace)
        // Cleanup may have deleted the local rows meanwhile. A remote replica rejects an outdated placement by itself.
        if plan.placement != proxy.coordination.view.placementEpoch, plan.localPosition >= 0,
            case .range = request.command.partitions,
            try !proxy.placements.entry(of: table).localTokens.contains(request.command.partitions.tokens)
        {
            throw PlacementMoved()
        }
        return page
    }
}
