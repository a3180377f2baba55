import CQL
import Cluster
import Consensus
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Executes SELECT statements, on the replicas or, if this node is the only replica, on its own shards.
///
/// `Sendable` is unchecked because it is confined to its event loop.
final class ShardReader: @unchecked Sendable {
    let index: Int
    let loop: any Loop
    let host: Host
    let store: ShardStore
    unowned let group: ShardGroup
    let coordination: ShardCoordination
    let proxy: ReadProxy
    private let node: NodeContext
    let configuration: ShardConfiguration
    private let identifiers: TimeUUIDSource

    init(
        index: Int, store: ShardStore, host: Host, node: NodeContext, group: ShardGroup,
        coordination: ShardCoordination, proxy: ReadProxy, configuration: ShardConfiguration,
        identifiers: TimeUUIDSource
    ) {
        self.index = index
        self.loop = host.loops[index]
        self.host = host
        self.store = store
        self.group = group
        self.coordination = coordination
        self.proxy = proxy
        self.node = node
        self.configuration = configuration
        self.identifiers = identifiers
    }

    func bindings(_ values: [TermValue], _ context: RequestContext) -> Bindings {
        context.bindings(values, host.time, identifiers)
    }

    /// Builds the read commands of a plan and validates the consistency level.
    func makeRead(
        _ plan: SelectPlan, _ bindings: Bindings, _ context: RequestContext, besides byText: SelectRead? = nil
    ) throws -> SelectRead {
        // Sorting holds a further copy of the result.
        let byteLimit: Int = store.reads.coordinators.resultLimit / (plan.sortsRows ? 2 : 1)
        let read = try SelectRead(
            plan, bindings, context, tombstones: TombstoneLimit(plan.table, context, node), configuration.timeouts,
            host, memory: ResultMemory(byteLimit: byteLimit, permit: context.permit),
            besides: byText
        )
        try ConsistencyCheck.validateRead(context.consistency)
        // Only a session tells the read when its client has gone.
        if plan.aggregatesRange, context.timeout == nil, context.permit != nil, !plan.callsUserFunctions {
            read.overtime = Overtime(stepTimeout: configuration.timeouts.range, group.overtimeSlots)
        }
        return read
    }

    /// - Parameter text: the statement, for use in warnings.
    func select(_ plan: SelectPlan, _ values: [TermValue], _ context: RequestContext, text: String) async throws
        -> QueryResult
    {
        do {
            return try await select(plan, values, context, text: text, mayScanLocally: true)
        } catch let error as CQLError where error == ResultMemory.shortage {
            let timeouts: RequestTimeouts = configuration.timeouts
            let deadline = Deadline(
                plan.restrictions.namesPartitions ? timeouts.read : timeouts.range, requested: context.timeout,
                host.time)
            guard await context.permit?.waitForOverdraft(until: deadline.nanoseconds) == true else { throw error }
            return try await select(plan, values, context, text: text, mayScanLocally: true)
        }
    }

    /// - Parameter mayScanLocally: false after a read of the local SSTables has failed.
    private func select(
        _ requestedPlan: SelectPlan, _ values: [TermValue], _ context: RequestContext, text: String,
        mayScanLocally: Bool
    ) async throws -> QueryResult {
        let bindings = self.bindings(values, context)
        let plan: SelectPlan = try context.visible(requestedPlan, bindings, in: configuration.catalog)
        guard let read = try makeRead(plan, bindings, context).keptIfMemoryAllows() else {
            let deadline: Deadline = Deadline(context.timeout ?? configuration.timeouts.read, host.time)
            guard await context.permit?.waitForMemory(until: deadline.nanoseconds) == true else {
                throw CQLError.noReadMemory
            }
            return try await select(requestedPlan, values, context, text: text, mayScanLocally: mayScanLocally)
        }
        if read.isEmpty {
            // An aggregate returns a row even for empty input.
            try read.run.finish()
            return QueryResult(.rows(read.result(complete: true)), warnings: plan.warnings)
        }
        try await read.expect(byteCount: store.table(plan.table.definition.id)?.readReservation ?? 0)
        read.mayScanLocalReplica = mayScanLocally && !plan.isRanked && context.trace == nil && store.log.failure == nil
        let isUnbuilt: Bool = store.table(plan.table.definition.id)?.isUnbuiltView ?? false
        let isAcrossPartitions: Bool = read.commands.count > 1 || !plan.restrictions.namesPartitions
        if !plan.table.isComputed { read.uncheckedPlacement = try? proxy.placements.entry(of: plan.table).placement }
        let deferredCount: Int = node.deferredTombstones.take(for: read.commands, of: plan.table)
        defer { if plan.restrictions.allowsFiltering, !read.hasPassedOverIndex { noteFiltering(read, plan, context) } }
        do {
            try await execute(read, plan, bindings, context)
            read.run.tombstones.report(atLeast: deferredCount)
            try checkPlacement(of: read)
        } catch is RangesHandedOver {
            context.trace?.add("This node has handed ranges over during the read: reading again")
            return try await select(requestedPlan, values, context, text: text, mayScanLocally: mayScanLocally)
        } catch is StorageError where read.scansLocalReplica {
            return try await select(requestedPlan, values, context, text: text, mayScanLocally: false)
        } catch {
            if TombstoneReport.isCause(of: error) {
                node.reportTombstones(TombstoneReport(read, plan, context, isFailure: true))
            }
            throw error
        }
        let warnings: [String] = read.run.tombstoneWarnings(text, limit: node.limits.tombstoneWarnCount)
        if !warnings.isEmpty { node.reportTombstones(TombstoneReport(read, plan, context, isFailure: false)) }
        let rows: QueryRows = read.result(complete: read.isComplete)
        var notes: [String] = read.run.bindings.texts?.warnings ?? []
        if isUnbuilt {
            notes.append(
                "The materialized view \(plan.table.keyspace).\(plan.table.name) is being built and may lack rows; "
                    + "see nodetool viewbuildstatus."
            )
        }
        if context.consistency.isSerial, isAcrossPartitions,
            !read.isOneTransaction || !plan.restrictions.namesPartitions || rows.pagingState != nil,
            !plan.table.isComputed, !plan.table.isNodeLocal
        {
            notes.append(SerialRead.warning(for: plan))
        }
        return QueryResult(.rows(rows), warnings: plan.warnings + warnings + notes)
    }

    private struct RangesHandedOver: Error {}

    /// Fails if cleanup may have deleted local rows that a read had yet to reach. Remote replicas reject a request
    /// planned with an outdated placement, but the local shards have no such check.
    private func checkPlacement(of read: SelectRead) throws(RangesHandedOver) {
        guard let previous = read.uncheckedPlacement,
            let current = try? proxy.placements.entry(of: read.run.plan.table), current.placement !== previous
        else { return }
        guard current.localTokens.contains(TokenRanges(previous.ranges(of: coordination.view.local))) else {
            throw RangesHandedOver()
        }
        // The comparison walks the ring, so it is made once for each change.
        read.uncheckedPlacement = current.placement
    }

    private func execute(
        _ read: SelectRead, _ plan: SelectPlan, _ bindings: Bindings, _ context: RequestContext
    ) async throws {
        if plan.table.isComputed {
            var estimates: [SizeEstimate] = []
            if SystemKeyspaceTables.isEstimatesTable(plan.table.definition) {
                estimates = try await SizeEstimator(view: coordination.view, group: group)
                    .estimates(read.commands, of: plan.table, in: configuration.catalog.schema)
            }
            let rows: Memtable = try node.computedRows(
                plan.table, configuration.catalog.schema, read.commands, sizeEstimates: estimates,
                live: try await liveRows(of: plan.table, read.commands, context))
            read.isComplete = true
            for command in read.commands {
                let cursor = ReadCursor(sources: [rows.makeCursor(command)], isReversed: command.isReversed)
                if try await read.drive(read.run, cursor) {
                    read.isComplete = false
                    break
                }
            }
        } else if try await !readIndexed(read, plan, bindings, context) {
            if context.consistency.isSerial, context.pagingState == nil, plan.table.transactionalMode == .full,
                !plan.restrictions.namesPartitions, read.commands.count == 1,
                let found = try await SerialRead(proxy: proxy, read: read, context: context).partitions(
                    of: read.commands[0]), found.count > 1
            {
                // It can still miss a partition that is being inserted, so it keeps its warning.
                read.setCommands(found, endsInside: false)
            }
            read.isOneTransaction =
                context.consistency.isSerial && context.pagingState == nil
                && (2...SerialRead.partitionLimit).contains(read.commands.count)
            if try await readStored(read, plan, context) == .pages, !plan.restrictions.namesPartitions,
                !context.consistency.isSerial
            {
                read.uncheckedPlacement = nil
            }
        }
        try read.run.finish()
    }

    private func noteFiltering(_ read: SelectRead, _ plan: SelectPlan, _ context: RequestContext) {
        node.costlyReads.noteFiltering(read, plan, context) {
            (store.table(plan.table.definition.id)?.leastPartitionCount ?? 0) * group.executors.count
        }
    }

    private func liveRows(
        of table: CompiledTable, _ commands: [ReadCommand], _ context: RequestContext
    ) async throws -> [NodeStateTables.Row] {
        if table.definition.id == SystemKeyspaceTables.topPartitions.id {
            return try await node.sources.liveRows(table.name).filter { row in
                guard case .text(let keyspace)? = row["keyspace_name"], case .text(let name)? = row["table_name"] else {
                    return false
                }
                return context.login?.principal.mayReadKeys(keyspace, name, in: configuration.catalog.schema) ?? true
            }
        }
        guard NodeStateTables.contains(table.keyspace, table.name) else { return [] }
        switch table.name {
        case RunningStatementsTable.definition.name:
            return try await RunningStatementsTable(group: group, context: context).rows()
        case OpenTransactionsTable.definition.name:
            return await group.consensus.transactions.sweeper.openIntents().map(OpenTransactionsTable.row)
        case AvailabilityTable.definition.name:
            return try await AvailabilityTable.rows(commands, context, on: group.executors[index])
        case "system_logs":
            let showsKeys: Bool = context.login?.principal.isUnrestricted ?? true
            return try await node.sources.liveRows(table.name).map { event in
                var row: NodeStateTables.Row = event
                if let full = row.removeValue(forKey: "full_message"), showsKeys { row["message"] = full }
                return row
            }
        default: return try await node.sources.liveRows(table.name)
        }
    }

    private enum RowSource { case pages, localShards }

    /// Reads one page of stored rows.
    @discardableResult
    private func readStored(_ read: SelectRead, _ plan: SelectPlan, _ context: RequestContext) async throws -> RowSource
    {
        // Only a read of pages puts agreed rows between its own.
        let placed: [PlacedRead]? =
            read.agreedRows.isEmpty
            ? try proxy.placedParts(read.commands, plan, context.consistency)
            : try proxy.placed(read.commands, of: plan.table, context.consistency)
        read.scansLocalReplica = false
        if let placed, read.mayScanLocalReplica, case .range? = read.commands.first?.partitions {
            read.scansLocalReplica = placed.allSatisfy {
                $0.plan.canReadLocally(at: context.consistency)
                    && !proxy.coordination.view.readsElsewhere($0.plan, at: context.consistency)
            }
        }
        if var parts = placed, !read.scansLocalReplica {
            if read.commands.count == 1 { parts = try proxy.joined(parts, of: plan.table, context.consistency) }
            if read.commands.count == 1, read.canAggregateInParts, let density = density(of: plan) {
                parts = parts.flatMap {
                    $0.divided(byShare: density.share(ofRows: internalLimit(100_000, small: 7), orBytes: 16 << 20))
                }
            }
            if read.endsInside, let last = parts.indices.last { parts[last].endsInside = true }
            try await ReplicaPageRead(proxy, read, plan, context).run(parts)
            return .pages
        }
        try await readLocalShards(read, plan, context)
        return .localShards
    }

    private func readLocalShards(_ read: SelectRead, _ plan: SelectPlan, _ context: RequestContext) async throws {
        context.trace?.addRead(read.commands, of: plan.table)
        defer { context.trace?.addRows(live: read.run.rowCount, tombstones: read.run.tombstoneCount) }
        let reader = FragmentReader(
            plan.table.definition.id, on: coordination.reads.node, from: coordination.replica,
            into: SelectConsumer(read, into: read.run))
        do {
            let isSatisfied: Bool =
                plan.aggregatesRange && read.commands.count == 1
                ? try await aggregate(read, by: reader)
                : try await reader.read(read.commands, endsInside: read.endsInside)
            if !isSatisfied { read.isComplete = true }
        } catch ReplicaError.unknownTable { throw CQLError.invalid(message: "table \(plan.table.name) does not exist") }
    }

    /// Reads a range in slices. A cursor keeps its memtables and SSTables from being freed, and progress is known only
    /// between slices. Returns true if no more rows are needed.
    @inline(never)
    private func aggregate(_ read: SelectRead, by reader: FragmentReader) async throws -> Bool {
        let (rows, bytes): (Int, Int) = (internalLimit(1 << 20, small: 5), 8 << 20)
        let share: Double? = density(of: read.run.plan)?
            .share(ofRows: rows * group.slices.count, orBytes: bytes * group.slices.count)
        let slices: [ReadCommand] = share.map(read.commands[0].divided(byShare:)) ?? read.commands
        for (index, slice) in slices.enumerated() {
            read.noteProgress(through: slice.partitions.start.token)
            // A long aggregate must not finish a scan whose result will be discarded.
            try checkPlacement(of: read)
            if try await reader.read([slice], endsInside: read.endsInside && index == slices.count - 1) { return true }
            guard index + 1 < slices.count else { break }
            await Task.yield()
            try read.check()
        }
        return false
    }

    /// Estimates the size of a table in the whole ring.
    func density(of plan: SelectPlan) -> TableDensity? { store.table(plan.table.definition.id).map(TableDensity.init) }

    /// Reads the given commands instead of the statement's own, for each group of rows that an index has found.
    ///
    /// - Parameter endsInside: whether a later call may continue the last partition.
    func read(
        _ commands: [ReadCommand], endsInside: Bool, _ read: SelectRead, _ plan: SelectPlan, _ context: RequestContext
    ) async throws {
        read.setCommands(commands, endsInside: endsInside)
        try await readStored(read, plan, context)
        read.isComplete = false
    }
}
