import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// Reads one page of a SELECT from the replicas of its partitions and ranges.
///
///     parts, in order ─▶ requested concurrently ─▶ pages, consumed in order ─▶ SelectRun
///                                                    └─▶ further pages of a part, one at a time
///
/// The ranges of an aggregate are consumed concurrently instead, each by a reader of its own (`RangeAggregation`).
///
/// `Sendable` is unchecked because it is confined to its event loop.
final class ReplicaPageRead: @unchecked Sendable {
    private let proxy: ReadProxy
    private let read: SelectRead
    private let run: SelectRun
    private let table: CompiledTable
    private let level: Consistency
    private let trace: RequestTrace?
    private let statement: PreparedStatement?
    private let serial: SerialRead?
    /// The largest mean size of the rows of a page. A page has at least one row, whatever its limit.
    private var rowByteCount: Int = 0
    /// The number of parts that are being read at once.
    private var concurrentCount: Int = 1
    private var partSizes: ReadWindow.PartSizes = ReadWindow.PartSizes()
    /// By which factor the first pages of the window's parts are enlarged.
    private var firstGrowth: Int = 1
    /// When the last pages were requested.
    private var requestedNanoseconds: UInt64 = 0
    private var readAhead: ReadAhead = ReadAhead()
    /// Whether a window may have more parts than requests. False once a shared request has not returned all its parts.
    private var hasWideWindows: Bool
    /// Set if this reads one range for another reader.
    private let aggregation: RangeAggregation?

    init(_ proxy: ReadProxy, _ read: SelectRead, _ plan: SelectPlan, _ context: RequestContext) {
        self.proxy = proxy
        self.read = read
        self.run = read.run
        self.table = plan.table
        self.level = context.consistency
        self.trace = context.trace
        self.statement = context.statement
        self.serial = context.consistency.isSerial ? SerialRead(proxy: proxy, read: read, context: context) : nil
        self.hasWideWindows = !level.isSerial && proxy.coordination.view.messages.formats >= .pushdown
        self.aggregation = nil
        run.tombstones.leaveChecksToReplicas()
    }

    private init(_ whole: ReplicaPageRead, into run: SelectRun, for aggregation: RangeAggregation) {
        (proxy, read, table, level, trace) = (whole.proxy, whole.read, whole.table, whole.level, whole.trace)
        (statement, serial, hasWideWindows) = (whole.statement, nil, false)
        (self.run, self.aggregation) = (run, aggregation)
        (rowByteCount, concurrentCount) = (whole.rowByteCount, whole.concurrentCount)
        requestedNanoseconds = whole.requestedNanoseconds
        run.tombstones.leaveChecksToReplicas()
    }

    /// Reads parts until none remain or the page is full.
    func run(_ planned: [PlacedRead]) async throws {
        if read.isOneTransaction, try await readSnapshot(planned) { return }
        if try await readToEnd(planned) { read.isComplete = true }
    }

    /// Returns false if no more rows are needed before the last part has been read.
    private func readToEnd(_ planned: [PlacedRead]) async throws -> Bool {
        var parts: [PlacedRead] = planned
        var window: ReadWindow
        // The rows of earlier reads, and those that came with an index search, say nothing about these partitions.
        var earlierRowCount: Int = 0
        if case .one = parts.first?.command.partitions {
            window = ReadWindow(rows: run.missingRowCount)
            earlierRowCount = run.rowCount - read.agreedRowCount
        } else {
            trace?.add("Computing ranges to query: there are \(parts.count)")
            window = ReadWindow(readsAllParts: !run.endsByCount)
        }
        rowByteCount = proxy.coordination.replica.store.table(table.definition.id)?.expectedRowByteCount ?? 0
        rowByteCount = max(rowByteCount, read.agreedRows.rowByteCount)
        // The table's mean says little about the rows of one statement, so a few are read first.
        let probes: Bool = run.permit?.mayReadMegabytes == true && read.agreedRows.rowByteCount == 0
        var next = 0
        while next < parts.count {
            if try await read.consumeAgreedRows(before: parts[next].command) { return false }
            let limit: Int = next == 0 && probes ? 4 : parts.count
            let rowLimit: Int = min(window.neededCount, 1 + (2 << 20) / max(1, rowByteCount))
            let wanted: ArraySlice<PlacedRead> = parts[next...].prefix(min(rowLimit, limit))
            var count: Int = min(window.count, wanted.count)
            if hasWideWindows, wanted.count > count {
                count = max(count, RowLookups.countInWindow(of: wanted, in: table, rowLimit: rowLimit))
            }
            if parts.count > 1 { trace?.add("Reading \(count) of \(parts.count) ranges or partitions at once") }
            if next > 0 { endSlowPage() }
            firstGrowth = next > 0 ? min(partSizes.growth, growthLimit(of: count, at: firstGrowth)) : 1
            switch try await consume(parts[next..<(next + count)]) {
            case .needsMore: next += count
            case .stopped(let readCount): (next, count, hasWideWindows) = (next + readCount, readCount, false)
            case .satisfied: return false
            case .needsReplanning(let unread):
                trace?.add("The ring has changed, or a replica is failing: computing ranges to query again")
                let endsInside: Bool = parts.last?.endsInside ?? false
                parts = try proxy.placed(
                    unread + parts[(next + count)...].map(\.command), of: table, level)
                if endsInside, let last = parts.indices.last { parts[last].endsInside = true }
                next = 0
            }
            if run.isPageFull, next < parts.count { return false }
            guard count > 0 else { continue }
            let rowCount: Int = run.rowCount - read.agreedRowCount - earlierRowCount
            window.record(completedCount: count, rows: rowCount, missingRowCount: run.missingRowCount)
            window.record(partSizes)
        }
        return true
    }

    /// Returns false, with nothing consumed, if the parts must be read separately.
    private func readSnapshot(_ parts: [PlacedRead]) async throws -> Bool {
        let sizing: PageSizing = PageSizing(run.plan, perPartitionLimit: run.limits.perPartitionLimit, isRange: false)
        guard let pages = try await serial?.snapshot(of: parts, rowLimit: min(run.rowCountToFetch, sizing.rowLimit))
        else { return false }
        for (index, part) in parts.enumerated() {
            run.inputByteCount = 2 * pages[index].byteCount
            switch try await consume(part, first: { SizedPage(merged: pages[index], sizing: sizing) }) {
            case .needsMore, .stopped: if run.isPageFull, index + 1 < parts.count { return true }
            case .satisfied: return true
            case .needsReplanning(let unread):
                try await run(proxy.placed(unread + parts[(index + 1)...].map(\.command), of: table, level))
                return true
            }
        }
        read.isComplete = true
        return true
    }

    /// Requests several parts concurrently and consumes them in order.
    private func consume(_ parts: ArraySlice<PlacedRead>) async throws -> Progress {
        let byteLimit: Int = ReadWindow.byteLimit(of: parts.count)
        (run.inputByteCount, concurrentCount, partSizes) = (0, parts.count, ReadWindow.PartSizes())
        requestedNanoseconds = proxy.host.time.monotonicNanoseconds
        run.beginCommand()
        let tombstoneCount: Int = run.tombstones.pageCount
        if parts.count == 1, let only = parts.first {
            return try await consume(only) { try await self.firstPage(only, byteLimit, tombstoneCount: tombstoneCount) }
        }
        let targetRowCount: Int = run.rowCountToFetch
        let sources: [PageSource] = start(parts, byteLimit, tombstoneCount: tombstoneCount)
        let first: @Sendable (Int) async throws -> SizedPage = { [self] offset in
            try await page(at: offset, of: sources, for: parts[parts.startIndex + offset], targetRowCount)
        }
        if aggregation == nil, !level.isSerial, run.permit?.hasLowPriority != true, read.canAggregateInParts {
            return try await aggregate(parts, first: first)
        }
        for (offset, part) in parts.enumerated() {
            switch try await consume(part, first: { try await first(offset) }) {
            case .needsMore:
                if offset + 1 < parts.count, partSizes.exceed(windowOf: parts.count) {
                    return .stopped(count: offset + 1)
                }
            case .stopped: return .stopped(count: offset)
            case .satisfied: return .satisfied
            case .needsReplanning(let unread):
                return .needsReplanning(unread + parts.dropFirst(offset + 1).map(\.command))
            }
        }
        return .needsMore
    }

    /// Waits for the first page of a part. If its failure may be due to the other parts, it is read again alone.
    private func page(at offset: Int, of sources: [PageSource], for part: PlacedRead, _ targetRowCount: Int)
        async throws -> SizedPage
    {
        let byteLimit: Int = ReadWindow.byteLimit(of: sources.count)
        do {
            return try await sources[offset].page()
        } catch let error as CQLError where TombstoneReport.isCause(of: error) && run.rowCountToFetch < targetRowCount {
            // The tombstones may be beyond the rows that are still needed.
            return try await firstPage(part, byteLimit, tombstoneCount: run.tombstones.pageCount)
        } catch let failure as CQLError where ReplicaPageRead.mayBeCongestion(failure) {
            // Wait for the other reads. Each reports its error when its part is consumed.
            for other in sources { _ = try? await other.page() }
            if sources.count > ReadWindow.maximumCount, !read.deadline.hasPassed(proxy.host.time) {
                throw PageSource.NotRead()
            }
            trace?.add("A concurrent read has failed: reading its partition or range alone")
            do {
                return try await firstPage(part, byteLimit, tombstoneCount: run.tombstones.pageCount)
            } catch let retryError as CQLError where ReplicaPageRead.mayBeCongestion(retryError) {
                throw failure
            }
        }
    }

    private func aggregate(_ parts: ArraySlice<PlacedRead>, first: @escaping @Sendable (Int) async throws -> SizedPage)
        async throws -> Progress
    {
        let aggregation = RangeAggregation(parts, on: proxy)
        trace?.add("Aggregating \(aggregation.width) ranges at once")
        try await aggregation.merge(into: run) { [self] offset, partial in
            let reader = ReplicaPageRead(self, into: partial, for: aggregation)
            let progress: Progress = try await reader.consume(parts[parts.startIndex + offset]) {
                try await first(offset)
            }
            guard case .needsReplanning(let unread) = progress else { return }
            aggregation.hasReplanned = true
            _ = try await reader.readToEnd(proxy.placed(unread, of: table, level))
        } didMerge: { offset in
            read.noteProgress(through: parts[parts.startIndex + offset].command.partitions.end.token)
        }
        return aggregation.hasReplanned ? .needsReplanning([]) : .needsMore
    }

    private func start(_ parts: ArraySlice<PlacedRead>, _ byteLimit: Int, tombstoneCount: Int) -> [PageSource] {
        var grouped: [PageSource?] = Array(repeating: nil, count: parts.count)
        let mayGroup: Bool = !level.isSerial && proxy.coordination.view.messages.formats >= .groupedReads
        for group in mayGroup ? RowLookups.groups(of: parts, in: table) : [] {
            let work: LoopWork<[PageSource], any Error> = LoopWork("read rows", on: proxy.loop, of: proxy.host) {
                [self] in
                let sizing: PageSizing = PageSizing(
                    run.plan, perPartitionLimit: run.limits.perPartitionLimit, isRange: false)
                let pages: [MergedPage?] = try await pages(
                    of: group, ReadWindow.byteLimit(for: group.members.count, of: parts.count),
                    tombstoneCount: tombstoneCount)
                return zip(group.members, pages).map { member, page in
                    if let page { return .found(SizedPage(merged: page, sizing: sizing)) }
                    if parts.count > ReadWindow.maximumCount { return .unread }
                    return start(parts[member.index], byteLimit, tombstoneCount: tombstoneCount)
                }
            }
            for (index, member) in group.members.enumerated() {
                grouped[member.index - parts.startIndex] = .group(work, index: index)
            }
        }
        return zip(parts, grouped).map { $1 ?? start($0, byteLimit, tombstoneCount: tombstoneCount) }
    }

    private func start(_ part: PlacedRead, _ byteLimit: Int, tombstoneCount: Int) -> PageSource {
        .single(
            LoopWork("read from replicas", on: proxy.loop, of: proxy.host) { [self] in
                try await firstPage(part, byteLimit, tombstoneCount: tombstoneCount)
            })
    }

    /// A nil element marks a partition that has to be read separately.
    private func pages(of group: RowLookups, _ byteLimit: Int, tombstoneCount: Int) async throws -> [MergedPage?] {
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

    private func firstPage(_ part: PlacedRead, _ byteLimit: Int, tombstoneCount: Int) async throws -> SizedPage {
        var isRange = true
        if case .one = part.command.partitions { isRange = false }
        var sizing = PageSizing(run.plan, perPartitionLimit: run.limits.perPartitionLimit, isRange: isRange)
        if !isRange, byteLimit == PageRequest.defaultByteLimit { sizing.begin(withGrowth: firstGrowth) }
        if sizing.growth > 1 { return try await enlargedPage(part, part.command, sizing, byteLimit, tombstoneCount) }
        return try await page(part, part.command, sizing, byteLimit, tombstoneCount: tombstoneCount)
    }

    /// - Parameter tombstoneCount: the number of tombstones that already count against the limit.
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
        let page: MergedPage = try await proxy.page(request, plan, level, table, read.deadline(of: request), trace)
        // Cleanup may have deleted the local rows meanwhile. A remote replica rejects an outdated placement by itself.
        if plan.placement != proxy.coordination.view.placementEpoch, plan.localPosition >= 0,
            case .range = request.command.partitions,
            try !proxy.placements.entry(of: table).localTokens.contains(request.command.partitions.tokens)
        {
            throw PlacementMoved()
        }
        return page
    }

    /// Reads all pages of one part.
    private func consume(_ part: PlacedRead, first: () async throws -> SizedPage) async throws -> Progress {
        var command: ReadCommand = part.command
        if try await read.consumeAgreedRows(before: command) { return .satisfied }
        run.beginCommand()
        do {
            var (sized, byteCount, sentTotal): (SizedPage, Int, Int) = (try await first(), 0, 0)
            while true {
                let page: MergedPage = sized.merged
                byteCount += page.storedByteCount / max(1, page.pages.count)
                let (earlierRowCount, earlierByteCount): (Int, Int) = (run.rowCount, run.resultByteCount)
                let reportedCount: Int = run.tombstoneCount + page.reportedTombstoneCount
                run.tombstones.add(omitted: page.omittedTombstoneCount, counted: page.reportedTombstoneCount)
                let endsInside: Bool = page.covered?.clustering != nil || part.endsInside
                if let summary = page.summary {
                    trace?.add(
                        "A replica has filtered out \(summary.rejectedRowCount) rows and aggregated "
                            + "\(summary.rowCount - summary.rejectedRowCount)")
                }
                let isSatisfied: Bool = try await read.drive(run, page, endsInside: endsInside)
                run.tombstones.report(atLeast: reportedCount)
                if isSatisfied { return .satisfied }
                readAhead.record(page, returnedCount: run.rowCount - earlierRowCount)
                let sent: Int = sized.reducedByteCount(
                    from: part.plan, level, used: run.resultByteCount - earlierByteCount)
                sentTotal += sent
                if aggregation == nil {
                    read.noteProgress(through: page.covered?.token ?? command.partitions.end.token)
                }
                guard let rest = run.rest(of: command, after: page.covered) else {
                    if !part.endsInside { try run.leavePartition() }
                    partSizes.add(byteCount: byteCount, sentByteCount: sentTotal, wasCut: sized.sizing.isContinued)
                    return .needsMore
                }
                if run.isPageFull { return .satisfied }
                command = rest
                run.inputByteCount -= 2 * page.byteCount
                var sizing: PageSizing = sized.sizing
                sizing.record(rowCount: run.rowCount - earlierRowCount, skipsRest: run.canSkipRestOfPartition)
                sized = try await nextPage(part, command, sizing, after: page, sent)
            }
        } catch is PlacementMoved {
            return .needsReplanning([command])
        } catch is PageSource.NotRead {
            return .stopped(count: 0)
        }
    }

    private func nextPage(
        _ part: PlacedRead, _ command: ReadCommand, _ last: PageSizing, after page: MergedPage, _ sentByteCount: Int
    ) async throws -> SizedPage {
        endSlowPage()
        let byteLimit: Int = ReadWindow.byteLimit(of: aggregation?.width ?? 1)
        var sizing: PageSizing = last
        if page.storedByteCount >= byteLimit || run.rowCountToFetch == SelectRun.maximumInnerPageSize {
            let limit: Int = growthLimit(of: aggregation?.width ?? 1, at: last.growth)
            sizing.grow(sentByteCount: sentByteCount, byteLimit: byteLimit, upTo: limit)
        }
        requestedNanoseconds = proxy.host.time.monotonicNanoseconds
        return try await enlargedPage(part, command, sizing, byteLimit, run.tombstones.pageCount)
    }

    private func endSlowPage() { if run === read.run, run.limits.pageByteCount < .max { read.endSlowPage() } }

    private func growthLimit(of width: Int, at growth: Int) -> Int {
        guard !level.isSerial, run.permit?.hasLowPriority != true, case let time = proxy.host.time else { return 1 }
        let memory: Int = proxy.coordination.replica.store.reads.coordinators.limit
        let timely: Int = ReadWindow.growthLimit(
            after: time.monotonicNanoseconds - requestedNanoseconds, at: growth, within: read.deadline.remaining(time))
        return max(1, min(timely, ReadWindow.growthLimit(of: width, memoryByteCount: memory)))
    }

    /// Reads a page at its growth if that is possible, and otherwise an ordinary one.
    private func enlargedPage(
        _ part: PlacedRead, _ command: ReadCommand, _ wanted: PageSizing, _ byteLimit: Int, _ tombstoneCount: Int
    ) async throws -> SizedPage {
        var sizing: PageSizing = wanted
        // The next rows may all be returned, so the whole page counts until it has arrived.
        var hasFailed: Bool = false
        if case let enlarged = sizing.growth * byteLimit, enlarged > byteLimit, run.permit?.claim(enlarged) != false {
            defer { run.permit?.use(-enlarged) }
            do { return try await self.page(part, command, sizing, enlarged, tombstoneCount: tombstoneCount) } catch {
                guard read.mayRetryEnlargedPage(after: error) else { throw error }
                endSlowPage()
                hasFailed = true
            }
        }
        sizing.endGrowth(hasFailed: hasFailed)
        return try await self.page(part, command, sizing, byteLimit, tombstoneCount: tombstoneCount)
    }
}
