import CQL
import Cluster
import Consensus
import Coordination
import DataModel
import Environment
import Storage

/// Fetches the pages of a SELECT at a serial level. Used on the proxy's loop.
struct SerialRead: Sendable {
    let proxy: ReadProxy
    let read: SelectRead
    let context: RequestContext

    /// Beyond these limits, the partitions of an IN are read one by one.
    static let partitionLimit: Int = 1_000
    private static let byteLimit: Int = 16 << 20

    private var table: CompiledTable { read.run.plan.table }

    static func warning(for plan: SelectPlan) -> String {
        "This read is not serial across partitions, and may have seen part of a transaction, because it "
            + (plan.restrictions.namesPartitions
                ? "needs more than one page or an index, or is too large or contended" : "is a scan")
            + ". Name the partitions in BEGIN TRANSACTION to read them as one step"
    }

    func page(_ request: PageRequest, _ plan: ReplicaPlan) async throws -> MergedPage {
        read.isOneTransaction = false
        if read.commands.count > 1, read.deadline.hasPassed(proxy.host.time) {
            throw CQLError.readTimeout(
                context.consistency, received: 0, required: plan.readRule(context.consistency).needed,
                isDataPresent: false)
        }
        let plain: MergedPage? = try await plainPage(request, plan)
        let page: MergedPage = try await proxy.page(
            request, plan, context.consistency, table, read.deadline, context.trace)
        try advanceTime(past: [page])
        return merged(page, plain)
    }

    /// Returns a command for each partition that a scan finds, or nil if it finds more rows than a transaction has partitions.
    func partitions(of scan: ReadCommand) async throws -> [ReadCommand]? {
        var (commands, rowCount): ([ReadCommand], Int) = ([], 0)
        for part in try proxy.joined(
            proxy.placed([scan], of: table, context.consistency), of: table, context.consistency)
        {
            var request: PageRequest = table.pageRequest(
                part.command, nowSeconds: read.run.now, rowLimit: TransactionRun.partitionLimit + 1 - rowCount)
            (request.command.columns, request.byteLimit) = (nil, 24 << 10)
            // The scan itself retries or reports a failure.
            guard
                let page = try? await proxy.page(
                    request, part.plan, context.consistency, table, read.deadline, context.trace), page.covered == nil
            else { return nil }
            let cursor: ReadCursor = page.cursor(isReversed: false)
            while case let step = try cursor.step(), step != .end {
                guard step == .partition else {
                    rowCount += 1
                    continue
                }
                let key: [UInt8] = [UInt8](cursor.key)
                commands.append(
                    ReadCommand(partitions: .one(token: Token(ofKey: key.span.bytes), key: key), slices: scan.slices))
            }
            if max(rowCount, commands.count) > TransactionRun.partitionLimit { return nil }
        }
        return commands
    }

    /// Reads the start of each partition in one read-only transaction. Returns nil if they must be read separately.
    func snapshot(of parts: [PlacedRead], rowLimit: Int) async throws -> [MergedPage]? {
        let budget: TransactionBudget = TransactionBudget(proxy.host.time, permit: context.permit)
        let (share, readsAllRows): (Int, Bool) = (SerialRead.byteLimit / parts.count, read.run.plan.isAggregate)
        if proxy.coordination.replica.store.table(table.definition.id)?.expectedRowByteCount ?? 0 > share { return nil }
        var (partitions, requests): ([TransactionRequest.Partition], [PageRequest]) = ([], [])
        for part in parts {
            guard case .one(_, let key) = part.command.partitions else { return nil }
            var request: PageRequest = table.pageRequest(part.command, nowSeconds: read.run.now, rowLimit: rowLimit)
            (request.command.columns, request.tombstoneLimit) = (nil, read.run.replicaTombstoneLimit(after: 0))
            request.byteLimit = min(request.byteLimit, share)
            let pages: PartitionRead = budget.read(request) { (pages: [MergedPage]) in
                pages.reduce(0) { $0 + $1.byteCount } >= share
                    || !readsAllRows && pages.reduce(0) { $0 + ($1.pages.map(\.liveRowCount).min() ?? 0) } >= rowLimit
            }
            partitions.append(
                TransactionRequest.Partition(table: request.table, key: key, reads: [pages], isReadOnly: true))
            requests.append(request)
        }
        let plain: [MergedPage?] = try await plainPages(requests, parts)
        guard let pages = try await run(partitions) else { return nil }
        try advanceTime(past: pages)
        return zip(pages, plain).map(merged)
    }

    private func run(_ partitions: [TransactionRequest.Partition]) async throws -> [MergedPage]? {
        let options: PaxosOptions = PaxosOptions(
            serial: context.consistency, commit: .any, schemaEpoch: proxy.configuration.catalog.epoch,
            timeout: read.deadline.requestedRemaining(proxy.host.time), permit: context.permit)
        let request: TransactionRequest = TransactionRequest(
            partitions, options, proxy.configuration.timeouts, context.trace)
        do {
            return try await proxy.group.consensus.transactions.run(request) { attempt in
                (
                    [],
                    attempt.snapshots.map {
                        MergedPage(pages: $0.pages[0].flatMap(\.pages), covered: $0.pages[0].last?.covered)
                    }
                )
            }
        } catch CoordinationFailure.contended(_, let received, let required, _), CoordinationFailure.writeTimedOut(
            _, _, let received, let required)
        {
            if partitions.count > TransactionRun.partitionLimit || !read.run.plan.restrictions.namesPartitions {
                return nil
            }
            throw CQLError.readTimeout(
                context.consistency, received: received, required: required, isDataPresent: false)
        } catch CoordinationFailure.writeFailed, CQLError.invalid, ReplicaError.unknownTable {
            // Too many bytes or tombstones may lie beyond the needed rows. Any other cause fails the separate reads too.
            return nil
        } catch { throw proxy.coordination.view.translated(error) }
    }

    /// The client's own level, unless a serial quorum meets it.
    private func plainLevel(_ plan: ReplicaPlan) -> Consistency? {
        context.plainConsistency.flatMap { plan.readRule(context.consistency).implies(plan.readRule($0)) ? nil : $0 }
    }

    /// It must precede the serial read. It then adds only writes from outside the serial order.
    private func plainPage(_ request: PageRequest, _ plan: ReplicaPlan) async throws -> MergedPage? {
        guard let level = plainLevel(plan) else { return nil }
        return try await proxy.page(request, plan, level, table, read.deadline, context.trace)
    }

    private func plainPages(_ requests: [PageRequest], _ parts: [PlacedRead]) async throws -> [MergedPage?] {
        if parts.allSatisfy({ plainLevel($0.plan) == nil }) { return parts.map { _ in nil } }
        try await read.expect(byteCount: requests.reduce(0) { $0 + $1.byteLimit } / 2)
        var pages: [MergedPage?] = []
        while pages.count < parts.count {
            let window: [Int] = Array(parts.indices.dropFirst(pages.count).prefix(ReadWindow.maximumCount))
            let reads: RequestFanOut<Int, MergedPage?> = RequestFanOut(
                "read from replicas", to: window, on: proxy.loop, of: proxy.host
            ) {
                try await plainPage(requests[$0], parts[$0].plan)
            }
            pages += try await reads.results().map { try $0.get() }
        }
        return pages
    }

    private func merged(_ serial: MergedPage, _ plain: MergedPage?) -> MergedPage {
        guard let plain else { return serial }
        return MergedPage(
            pages: serial.pages + plain.pages,
            covered: .earliest([serial.covered, plain.covered], isReversed: read.run.plan.isReversed))
    }

    /// A read that has waited takes effect when the newest of its rows was written. Values that had expired by then stay expired.
    private func advanceTime(past pages: [MergedPage]) throws {
        let now: Int64 = proxy.coordination.view.clock.data.current
        guard context.nowSeconds == nil, read.run.rowCount == 0, now / 1_000_000 > read.run.now else { return }
        var times: StoredTimes = StoredTimes()
        for page in pages { try times.add(page) }
        read.run.setTime(max(read.run.bindings.nowMicroseconds, min(now, times.next(static: true, rows: true))))
    }
}
