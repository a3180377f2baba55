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
/// `PageFetcher` makes the requests.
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
    private let fetcher: PageFetcher
    private var partSizes: ReadWindow.PartSizes = ReadWindow.PartSizes()
    /// By which factor the first pages of the window's parts are enlarged.
    private var firstGrowth: Int = 1
    /// When the last pages were requested.
    private var requestedNanoseconds: UInt64 = 0
    /// Whether a window may have more parts than requests. False once a shared request has not returned all its parts.
    private var hasWideWindows: Bool
    /// Set if this reads one range for another reader.
    private var aggregation: RangeAggregation? { fetcher.aggregation }

    /// The outcome of reading a part.
    private enum Progress {
        case needsMore
        /// No more rows are needed.
        case satisfied
        /// The placement has changed or a joined read has failed. The commands remain to be read.
        case needsReplanning([ReadCommand])
        /// Only this many parts were read, because the window was too wide for their size.
        case stopped(count: Int)
    }

    init(_ proxy: ReadProxy, _ read: SelectRead, _ plan: SelectPlan, _ context: RequestContext) {
        self.proxy = proxy
        self.read = read
        self.run = read.run
        self.table = plan.table
        self.level = context.consistency
        self.trace = context.trace
        self.fetcher = PageFetcher(proxy, read, plan.table, context)
        self.hasWideWindows = !level.isSerial && proxy.coordination.view.messages.formats >= .pushdown
        run.tombstones.leaveChecksToReplicas()
    }

    private init(_ whole: ReplicaPageRead, into run: SelectRun, for aggregation: RangeAggregation) {
        (proxy, read, table, level, trace) = (whole.proxy, whole.read, whole.table, whole.level, whole.trace)
        self.fetcher = PageFetcher(whole.fetcher, into: run, for: aggregation)
        (self.run, hasWideWindows) = (run, false)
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
        let expected: Int = proxy.coordination.replica.store.table(table.definition.id)?.expectedRowByteCount ?? 0
        fetcher.rowByteCount = max(expected, read.agreedRows.rowByteCount)
        // The table's mean says little about the rows of one statement, so a few are read first.
        let probes: Bool = run.permit?.mayReadMegabytes == true && read.agreedRows.rowByteCount == 0
        var next = 0
        while next < parts.count {
            if try await read.consumeAgreedRows(before: parts[next].command) { return false }
            let limit: Int = next == 0 && probes ? 4 : parts.count
            let rowLimit: Int = min(window.neededCount, 1 + (2 << 20) / max(1, fetcher.rowByteCount))
            let wanted: ArraySlice<PlacedRead> = parts[next...].prefix(min(rowLimit, limit))
            var count: Int = min(window.count, wanted.count)
            if hasWideWindows, wanted.count > count {
                count = max(count, RowLookups.countInWindow(of: wanted, in: table, rowLimit: rowLimit))
            }
            if parts.count > 1 { trace?.add("Reading \(count) of \(parts.count) ranges or partitions at once") }
            if next > 0, endLatePage() { return false }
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
        let rowLimit: Int = min(run.rowCountToFetch, sizing.rowLimit)
        guard let pages = try await fetcher.serial?.snapshot(of: parts, rowLimit: rowLimit) else { return false }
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
        (run.inputByteCount, fetcher.concurrentCount, partSizes) = (0, parts.count, ReadWindow.PartSizes())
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
                let pages: [MergedPage?] = try await fetcher.pages(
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

    private func firstPage(_ part: PlacedRead, _ byteLimit: Int, tombstoneCount: Int) async throws -> SizedPage {
        var isRange = true
        if case .one = part.command.partitions { isRange = false }
        var sizing = PageSizing(run.plan, perPartitionLimit: run.limits.perPartitionLimit, isRange: isRange)
        if !isRange, byteLimit == PageRequest.defaultByteLimit { sizing.growth.begin(at: firstGrowth) }
        return try await fetcher.page(of: part, part.command, sizing, byteLimit, tombstoneCount: tombstoneCount)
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
                fetcher.readAhead.record(page, returnedCount: run.rowCount - earlierRowCount)
                let sent: Int = sized.reducedByteCount(
                    from: part.plan, level, used: run.resultByteCount - earlierByteCount)
                sentTotal += sent
                if aggregation == nil {
                    read.noteProgress(through: page.covered?.token ?? command.partitions.end.token)
                }
                guard let rest = rest(of: command, after: page.covered) else {
                    if !part.endsInside { try run.leavePartition() }
                    partSizes.add(byteCount: byteCount, sentByteCount: sentTotal, wasCut: sized.sizing.isContinued)
                    return .needsMore
                }
                if run.isPageFull || endLatePage() { return .satisfied }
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
        } catch CQLError.readTimeout where endLatePage() {
            return .satisfied
        }
    }

    /// Returns the unread remainder of a command, or nil if there is none.
    private func rest(of command: ReadCommand, after covered: ReadMark?) -> ReadCommand? {
        guard var mark = covered else { return nil }
        if run.canSkipRestOfPartition, mark.key.withUnsafeBytes({ run.held.hasKey($0) }) { mark.clustering = nil }
        if case .one = command.partitions, mark.clustering == nil { return nil }
        let rest: ReadCommand = command.after(mark)
        if case .one = rest.partitions { return rest.slices.isEmpty ? nil : rest }
        return rest.partitions.start < rest.partitions.end ? rest : nil
    }

    private func nextPage(
        _ part: PlacedRead, _ command: ReadCommand, _ last: PageSizing, after page: MergedPage, _ sentByteCount: Int
    ) async throws -> SizedPage {
        let width: Int = aggregation?.width ?? 1
        let byteLimit: Int = ReadWindow.byteLimit(of: width)
        var sizing: PageSizing = last
        if page.storedByteCount >= byteLimit || run.rowCountToFetch == SelectRun.maximumInnerPageSize {
            let limit: Int = growthLimit(of: width, at: last.growth.factor)
            sizing.growth.record(sentByteCount: sentByteCount, byteLimit: byteLimit, upTo: limit)
        }
        requestedNanoseconds = proxy.host.time.monotonicNanoseconds
        return try await fetcher.page(of: part, command, sizing, byteLimit, tombstoneCount: run.tombstones.pageCount)
    }

    /// Returns true if the client's page ends here, because its time is nearly over.
    private func endLatePage() -> Bool { run === read.run && read.endLatePage() }

    private func growthLimit(of width: Int, at factor: Int) -> Int {
        guard !level.isSerial, run.permit?.hasLowPriority != true, case let time = proxy.host.time else { return 1 }
        let memory: Int = proxy.coordination.replica.store.reads.coordinators.limit
        let timely: Int = PageGrowth.limit(
            after: time.monotonicNanoseconds - requestedNanoseconds, at: factor, within: read.deadline.remaining(time))
        return max(1, min(timely, PageGrowth.limit(of: width, memoryByteCount: memory)))
    }

    /// A page holds at least one row regardless of its byte limit, so concurrent large rows can overflow a send queue.
    private static func mayBeCongestion(_ error: CQLError) -> Bool {
        switch error {
        case .readFailure, .readTimeout: !TombstoneReport.isCause(of: error)
        default: false
        }
    }
}
