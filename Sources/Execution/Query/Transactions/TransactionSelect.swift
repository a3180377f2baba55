import Consensus
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// One SELECT of a running transaction: the reads that it needs, and its rows once the pages have arrived.
struct TransactionSelect: Sendable {
    /// The plan, with the column masks that apply to the client.
    let plan: SelectPlan
    private var bindings: Bindings
    private let context: RequestContext
    private var tombstones: TombstoneLimit
    private let host: Host
    private let resultLimit: Int
    private var budget: TransactionBudget

    init(
        _ plan: SelectPlan, _ bindings: Bindings, _ context: RequestContext, _ budget: TransactionBudget,
        _ executor: ShardExecutor
    ) throws {
        self.budget = budget
        self.resultLimit = executor.store.reads.coordinators.resultLimit
        self.plan = try context.visible(plan, bindings, in: executor.catalog)
        self.bindings = bindings
        self.context = context.forTransactionReads
        (tombstones, host) = (TombstoneLimit(plan.table, context, executor.node), executor.host)
        // A transaction cannot be paged, and its budget bounds what it reads.
        tombstones.isEnforced = false
    }

    /// Returns the SELECT at the commit time.
    func timed(_ bindings: Bindings, _ budget: TransactionBudget) -> TransactionSelect {
        var timed: TransactionSelect = self
        (timed.bindings, timed.budget) = (bindings, budget)
        return timed
    }

    /// Whether it may select other rows of the same partitions at another time.
    var hasVolatileRows: Bool { plan.restrictions.clusteringExpressions.contains(where: \.isVolatile) }

    /// Returns one command per partition, each for all columns.
    func commands() throws -> [ReadCommand] {
        var own: Bindings = bindings
        own.meter = WorkMeter()
        // Invalid values must be reported before the transaction waits for its partitions.
        _ = try SelectRead.offset(plan, own, limit: try SelectRead.limit(plan.limit, own))
        _ = try SelectRead.limit(plan.perPartitionLimit, own)
        for filter in plan.restrictions.filters { try filter.checkValues(own) }
        let slices: [ClusteringSlice] = try plan.restrictions.slices(plan.table, own)
        return try plan.partitionKeys(own).map { (key: [UInt8]) in
            ReadCommand(
                partitions: .one(token: Token(ofKey: key.span.bytes), key: key), slices: slices,
                isReversed: plan.isReversed)
        }
    }

    /// The clustering key, if a command reads exactly one row.
    func row(of command: ReadCommand) -> [UInt8]? {
        let isWholeKey: Bool = plan.restrictions.exactClusteringCount == plan.table.clustering.count
        return isWholeKey && command.slices.count == 1 ? command.slices[0].start : nil
    }

    /// Reads as many pages as the limit needs.
    func read(_ command: ReadCommand) throws -> PartitionRead {
        let first: SelectRun = try makeRead().run
        let sizing: PageSizing = PageSizing(plan, perPartitionLimit: first.limits.perPartitionLimit, isRange: false)
        let page: PageRequest = plan.table.pageRequest(
            command, nowSeconds: bindings.nowSeconds, rowLimit: min(first.rowCountToFetch, sizing.rowLimit))
        let mayEndEarly: Bool = plan.isDistinct || plan.limit != nil || plan.perPartitionLimit != nil
        return budget.read(page) { (pages: [MergedPage]) in
            guard mayEndEarly, pages.last?.covered != nil else { return false }
            let run: SelectRun = try makeRead().run
            try drive(run, over: pages, until: budget.evaluationDeadline())
            return run.isDone || run.canSkipRestOfPartition
        }
    }

    /// - Parameter partitions: the pages of each command.
    func finishedRead(of partitions: [[MergedPage]], until deadline: Deadline) throws -> SelectRead {
        let read: SelectRead = try makeRead()
        for pages in partitions where !read.run.isDone {
            read.run.beginCommand()
            try drive(read.run, over: pages, until: deadline)
            if read.run.isInsidePartition { try read.run.leavePartition() }
        }
        try read.run.finish()
        return read
    }

    private func drive(_ run: SelectRun, over pages: [MergedPage], until deadline: Deadline) throws {
        for (index, page) in pages.enumerated() where !run.isDone {
            let cursor: ReadCursor = page.cursor(isReversed: plan.isReversed)
            let endsInside: Bool = index + 1 < pages.count || page.covered?.clustering != nil
            // The pages are in memory, so the cursor never blocks.
            repeat {
                try budget.check(deadline)
                try TransactionBudget.check(byteCount: run.rows.count)
            } while try run.drive(cursor, endsInside: endsInside) == .yielding
        }
    }

    /// Each read has its own work meter, because it may run on another shard, and runs once per attempt.
    private func makeRead() throws -> SelectRead {
        var selectBindings: Bindings = bindings
        selectBindings.meter = WorkMeter()
        return try SelectRead(
            plan, selectBindings, context, tombstones: tombstones, RequestTimeouts(), host,
            memory: ResultMemory(byteLimit: resultLimit, permit: nil))
    }
}

extension CompiledTable {
    func pageRequest(_ command: ReadCommand, nowSeconds: Int64, rowLimit: Int) -> PageRequest {
        PageRequest(
            table: definition.id, command: command, nowSeconds: nowSeconds,
            graceStart: definition.options.graceStart(at: nowSeconds), rowLimit: rowLimit)
    }
}
