import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// Executes writes beyond a single simple row: collections, ranges, batches, counters and conditions.
///
/// `Sendable` is unchecked because it is confined to its event loop.
final class ShardWriter: @unchecked Sendable {
    let index: Int
    let loop: any Loop
    let host: Host
    let store: ShardStore
    unowned let group: ShardGroup
    let coordination: ShardCoordination
    let replica: ReplicaShard
    let proxy: ReadProxy
    let placements: PlacementCache
    let configuration: ShardConfiguration
    let dataClock: DataClock
    private let slices: ShardSlices
    let limits: QueryLimits
    var timestampLimit: TimestampLimit
    private let identifiers: TimeUUIDSource
    private let locks = PartitionLocks()

    init(
        index: Int, store: ShardStore, host: Host, limits: QueryLimits, group: ShardGroup,
        coordination: ShardCoordination, proxy: ReadProxy, configuration: ShardConfiguration,
        identifiers: TimeUUIDSource
    ) {
        self.index = index
        self.loop = host.loops[index]
        self.host = host
        self.store = store
        self.group = group
        self.coordination = coordination
        self.replica = coordination.replica
        self.proxy = proxy
        self.placements = proxy.placements
        self.configuration = configuration
        self.dataClock = coordination.view.clock.data
        self.slices = group.slices
        self.limits = limits
        self.timestampLimit = TimestampLimit(limits.guardrails)
        self.identifiers = identifiers
    }

    /// Binds statements and groups them by partition.
    ///
    /// - Parameters:
    ///   - workItems: receives the partitions. After an error it holds those found so far.
    ///   - bound: called once for each statement.
    func partition(
        _ statements: [(plan: ModificationPlan, values: [TermValue])], _ kind: BatchStatement.Kind?,
        isConditional: Bool, _ context: RequestContext, into workItems: inout [PartitionWork],
        bound: (ModificationExecution) -> Void = { _ in }
    ) throws {
        let timestamp: Int64 = context.timestamp ?? context.reservedTimestamp ?? dataClock.next()
        var positions: [PartitionWork.PartitionID: Int] = [:]
        var meter: WorkMeter?
        for statement in statements {
            let plan: ModificationPlan = statement.plan
            try ConsistencyCheck.validateWrite(context.consistency, plan.table, isConditional: isConditional)
            var bindings: Bindings = context.bindings(statement.values, host.time, identifiers)
            // A slow clock would shorten TTLs, and would date tombstones before a repair that has not seen them.
            if dataClock.isOutvoted, context.nowSeconds == nil {
                bindings.nowMicroseconds = max(bindings.nowMicroseconds, dataClock.agreed)
            }
            if let meter { bindings.meter = meter } else { meter = bindings.meter }
            let times = try WriteTimes(plan, bindings, defaultTimestamp: timestamp)
            let usesServerTimestamp: Bool = context.timestamp == nil && times.usesDefaultTimestamp
            if !usesServerTimestamp,
                let violation = timestampLimit.violation(times.timestamp, now: host.time.wallMicroseconds, plan.table)
            {
                group.guardrails.record(violation)
                throw CQLError.invalid(message: violation.message)
            }
            if usesServerTimestamp || isConditional || plan.table.transactionalMode != .off {
                try checkClock(plan.table)
            }
            if case .equal(.documentField(let document, let field))? = plan.restrictions.partitionKey.first {
                bindings.document = try field.parse(document, bindings)
            }
            let step = ModificationExecution(plan: try plan.withStableKeys(bindings), bindings: bindings, times: times)
            bound(step)
            let keys: [[UInt8]] = try step.plan.restrictions.partitionKeys(plan.table, bindings)
            try checkPartitionCount(keys.count, of: step, isInBatch: kind != nil, isConditional: isConditional)
            for key in keys {
                if statements.count == 1, keys.count == 1 {
                    workItems.append(PartitionWork(table: plan.table, key: key, steps: [step]))
                    continue
                }
                let partitionID = PartitionWork.PartitionID(table: ObjectIdentifier(plan.table), key: key)
                if let position = positions[partitionID] {
                    workItems[position].steps.append(step)
                } else {
                    positions[partitionID] = workItems.count
                    workItems.append(PartitionWork(table: plan.table, key: key, steps: [step]))
                }
            }
        }
    }

    private func checkPartitionCount(
        _ count: Int, of step: ModificationExecution, isInBatch: Bool, isConditional: Bool
    ) throws {
        // With an empty IN there would be no partition in which to evaluate the condition.
        if count != 1, step.plan.condition.isPresent {
            throw CQLError.invalid(
                message: isInBatch
                    ? "Batch with conditions cannot span multiple partitions "
                        + "(you cannot use IN on the partition key)"
                    : "IN on the partition key is not supported with conditional "
                        + (step.plan.kind == .delete ? "deletions" : "updates"))
        }
        // A transaction has a lower limit of its own, and may not know its rows yet.
        if count > 1, !isConditional {
            // Every partition gets every row, so both limits together would still let one statement run for hours.
            try Restrictions.checkCombinations(count, try step.clusteringKeys().count)
        }
    }

    /// Writes partitions, within the request's own timeout if it has one.
    func modify(
        _ workItems: [PartitionWork], _ kind: BatchStatement.Kind?, isConditional: Bool, _ context: RequestContext
    ) async throws -> QueryResult {
        guard let timeout = context.timeout else {
            return try await dispatch(workItems, kind, isConditional: isConditional, context)
        }
        return try await within(timeout, workItems, kind, isConditional: isConditional, context) { [self] in
            try await dispatch(workItems, kind, isConditional: isConditional, context)
        }
    }

    /// Runs a write that has a timeout of its own, and stops waiting for it when that has passed.
    func within(
        _ timeout: Duration, _ workItems: [PartitionWork], _ kind: BatchStatement.Kind?, isConditional: Bool,
        _ context: RequestContext, _ write: @escaping @Sendable () async throws -> QueryResult
    ) async throws -> QueryResult {
        if let result = try await host.abandoning(after: timeout, on: loop, write) { return result }
        throw try abandonedWriteError(workItems, kind, isConditional: isConditional, context)
    }

    /// Returns the error for an abandoned write, which may still be applied.
    private func abandonedWriteError(
        _ workItems: [PartitionWork], _ kind: BatchStatement.Kind?, isConditional: Bool, _ context: RequestContext
    ) throws(CQLError) -> CQLError {
        guard let first = workItems.first else {
            return .writeTimeout(.simple, context.consistency, received: 0, required: 1)
        }
        let level: Consistency = context.consistency
        let plan: ReplicaPlan = try placements.replicaPlan(of: first.table, first.token)
        if isConditional {
            let quorum: Consistency = context.serialConsistency == .localSerial ? .localQuorum : .quorum
            return coordination.view.cqlError(
                .outcomeUnknown(context.serialConsistency, received: 0, required: plan.writeRule(quorum).needed))
        }
        let writeKind: WriteKind =
            first.table.isCounter
            ? .counter : WriteKind(unfinishedPartitionCount: workItems.count, isLogged: kind == .logged)
        return .writeTimeout(writeKind.writeType, level, received: 0, required: plan.writeRule(level).needed)
    }

    private func dispatch(
        _ workItems: [PartitionWork], _ kind: BatchStatement.Kind?, isConditional: Bool, _ context: RequestContext,
        isBetweenTruncations: Bool = false
    ) async throws -> QueryResult {
        if !isBetweenTruncations, writesToFeed(workItems) {
            return try await betweenTruncations(of: workItems, context) {
                try await dispatch(workItems, kind, isConditional: isConditional, context, isBetweenTruncations: true)
            }
        }
        // Serial writes are slow from contention too.
        let isSerial: Bool = isConditional || workItems.contains { $0.table.transactionalMode != .off }
        let charge: WriteMemory.Charge = try await charge(
            WriteMemory.countedByteCount(of: workItems, isSeveral: (kind != nil || workItems.count > 1) && !isSerial),
            for: workItems, at: context.consistency, timeout: context.timeout, isTimed: !isSerial)
        defer { release(charge) }
        let permit: ReadPermit? = try await reserveMemory(for: workItems, kind, isConditional: isConditional, context)
        defer { permit?.release() }
        if isConditional { return try await modifyConditionally(workItems, isBatch: kind != nil, context) }
        if workItems.contains(where: { $0.table.transactionalMode != .off }) {
            var admitted: RequestContext = context
            admitted.permit = context.permit ?? permit
            return try await writeSerially(workItems, kind, admitted)
        }
        if context.timestamp == nil {
            return try await writeUnconditionally(try await supersedingFutureWrites(workItems, context), kind, context)
        }
        return try await writeUnconditionally(workItems, kind, context)
    }

    /// - Parameter kind: nil for a single statement.
    func writeUnconditionally(
        _ workItems: [PartitionWork], _ kind: BatchStatement.Kind?, _ context: RequestContext
    ) async throws -> QueryResult {
        var workItems: [PartitionWork] = workItems
        var warnings: [String] = []
        if let kind {
            var size = BatchSize(limits)
            for position in workItems.indices { try size.add(&workItems[position]) }
            warnings = size.warnings(workItems, kind)
        } else if workItems.count > 1 {
            for position in workItems.indices { try workItems[position].encodeAhead() }
        }
        context.trace?.add(
            "Determining replicas for \(workItems.count == 1 ? "mutation" : "\(workItems.count) mutations")")
        if workItems.first?.table.isCounter == true {
            if let warning = workItems.lazy.flatMap(\.steps).compactMap(\.plan.warning).first {
                warnings.append(warning)
            }
            let deadline = Deadline(configuration.timeouts.counterWrite, requested: context.timeout, host.time)
            try await writeCounters(
                workItems, context.consistency, deadline.limited(by: context.deadline), context.trace)
        } else {
            try await write(workItems, kind, context)
        }
        return QueryResult(.void, warnings: warnings)
    }

    // MARK: Plain writes

    /// Writes to the replicas of all partitions concurrently.
    func write(
        _ workItems: [PartitionWork], _ kind: BatchStatement.Kind?, _ context: RequestContext
    ) async throws {
        let level: Consistency = context.consistency
        if workItems.contains(where: \.needsRead) { try ConsistencyCheck.validateReadBeforeWrite(level) }
        try checkLiveReplicas(workItems, level)
        let ticket = WriteTicket(.client, schemaEpoch: context.schemaEpoch)
        let deadline = Deadline(configuration.timeouts.write, requested: context.timeout, host.time)
        if kind == .logged, workItems.count > 1 {
            try await waitForWindow(workItems.reduce(0) { $0 + ($1.mutation?.count ?? 0) }, level, deadline)
            return try await writeLogged(workItems, level, ticket, deadline, context.trace)
        }
        let kind: WriteKind = workItems.count <= 1 ? .simple : .unloggedBatch
        let options = CoordinatedWriteOptions(
            level: level, kind: kind, deadline: deadline, trace: context.trace, ticket: ticket)
        do {
            if areOnThisShard(workItems) { return try await writeOnShard(workItems, options) }
            _ = try await group.run(byShard(workItems), from: index) { executor, workItems in
                try await executor.writer.writeOnShard(workItems, options)
            }
        } catch let error as CQLError where error.promisesNoEffect && workItems.count > 1 {
            // Other partitions may have been written.
            throw CQLError.writeTimeout(kind.writeType, level, received: 0, required: 1)
        }
    }

    func areOnThisShard(_ workItems: [PartitionWork]) -> Bool {
        workItems.allSatisfy { slices.shard(of: $0.token) == index }
    }

    func byShard(_ workItems: [PartitionWork]) -> [[PartitionWork]] {
        var byShard: [[PartitionWork]] = Array(repeating: [], count: group.executors.count)
        for work in workItems { byShard[group.slices.shard(of: work.token)].append(work) }
        return byShard
    }

    /// Throws UNAVAILABLE, before anything is written, if any partition has too few live replicas.
    func checkLiveReplicas(_ workItems: [PartitionWork], _ level: Consistency) throws {
        guard level != .any else { return }
        for index in workItems.indices {
            try checkLiveReplicas(
                of: placements.replicaPlan(of: workItems[index].table, workItems[index].token), level,
                isDeletion: workItems[index].onlyDeletes)
        }
    }

    func checkLiveReplicas(of plan: ReplicaPlan, _ level: Consistency, isDeletion: @autoclosure () -> Bool = false)
        throws
    {
        let alive: UInt64 = plan.writable(coordination.view.liveness, isDeletion: isDeletion())
        guard level != .any, let shortage = plan.writeRule(level).shortage(alive: alive) else { return }
        throw CQLError.unavailable(level, required: shortage.required, alive: shortage.alive)
    }

    /// Writes this shard's partitions, and waits until the writes may be acknowledged.
    func writeOnShard(_ workItems: [PartitionWork], _ options: CoordinatedWriteOptions) async throws {
        let completions = WriteCompletionGroup()
        var last: LogPosition = .start
        for var work in workItems {
            if coordination.writes.gate(for: options.level).mustWait {
                try work.encodeAhead()
                try await waitForWindow(work.mutation?.count ?? 0, options.level, options.deadline)
            }
            guard let table = store.table(work.table.definition.id) else {
                throw CQLError.invalid(message: "table \(work.table.name) does not exist")
            }
            last = max(last, try await start(work, table, options, completions))
        }
        do {
            try await waitUntilDurable(last, options.deadline)
        } catch is WriteTimedOut {
            throw CQLError.writeTimeout(options.kind.writeType, options.level, received: 0, required: 1)
        }
        if let failure = await completions.waitForAll() { throw coordination.view.translated(failure) }
    }

    /// Applies a partition's changes and returns their commit log position if this node is the only replica. Otherwise
    /// sends them to the replicas.
    private func start(
        _ work: PartitionWork, _ table: TableStore, _ options: CoordinatedWriteOptions,
        _ completions: WriteCompletionGroup
    ) async throws -> LogPosition {
        var plan: ReplicaPlan = try placements.replicaPlan(of: work.table, work.token)
        while plan.isLocalOnly {
            var ticket: WriteTicket = options.ticket
            (ticket.placementEpoch, ticket.isSoleReplica) = (coordination.view.placementEpoch, true)
            do {
                let limit: Duration = options.deadline.requestedRemaining(host.time) ?? configuration.timeouts.write
                let position: LogPosition = try await apply(work, table, ticket, within: limit)
                options.trace?.addWrite(to: table)
                return position
            } catch ReplicaError.otherPlacement {
                // The ring changed while the write waited.
                plan = try placements.replicaPlan(
                    of: configuration.catalog.table(work.table.keyspace, work.table.name) ?? work.table, work.token)
            } catch let error as ReplicaError {
                throw coordination.view.rejectionError(error, work.table, options.kind, options.level)
            } catch is WriteTimedOut {
                throw CQLError.writeTimeout(options.kind.writeType, options.level, received: 0, required: 1)
            }
        }
        if work.needsRead {
            try await readAndSend(work, table, plan, options, completions)
        } else {
            try send(try work.encoded(after: StoredPartition()), table, plan, options, completions)
        }
        return .start
    }

    /// Starts sending a mutation to its replicas.
    private func send(
        _ mutation: [UInt8], _ table: TableStore, _ plan: ReplicaPlan, _ options: CoordinatedWriteOptions,
        _ completions: WriteCompletionGroup
    ) throws {
        if mutation.isEmpty { return }
        completions.begin()
        do {
            try coordination.writes.write(
                mutation.span.bytes, to: table, plan, options.level, options.kind, ticket: options.ticket,
                timeoutMilliseconds: max(1, options.deadline.remainingMilliseconds(host.time)), observer: completions,
                tag: 0,
                trace: options.trace)
        } catch { throw coordination.view.translated(error) }
    }

    /// Performs a read-before-write at the write's consistency level, as Cassandra does. The partition lock makes
    /// requests on this coordinator see each other's writes.
    private func readAndSend(
        _ work: PartitionWork, _ table: TableStore, _ plan: ReplicaPlan, _ options: CoordinatedWriteOptions,
        _ completions: WriteCompletionGroup
    ) async throws {
        guard await locks.enter(work.token, within: options.deadline.remaining(host.time), on: loop) else {
            throw CQLError.writeTimeout(
                options.kind.writeType, options.level, received: 0, required: plan.writeRule(options.level).needed)
        }
        defer { locks.leave(work.token) }
        let found: StoredPartition = try await proxy.readReplicas(
            work.table, work.key, clustering: try work.clusteringKeys(), plan, options.level, options.deadline,
            options.trace)
        try send(try work.encoded(after: found), table, plan, options, completions)
    }

    // MARK: Local writes

    /// Applies a request's changes to a partition of which this node is the only replica.
    private func apply(_ work: PartitionWork, _ table: TableStore, _ ticket: WriteTicket, within limit: Duration)
        async throws -> LogPosition
    {
        guard work.needsRead else { return try await apply(work, StoredPartition(), table, ticket) }
        guard await locks.enter(work.token, within: limit, on: loop) else { throw WriteTimedOut() }
        defer { locks.leave(work.token) }
        return try await apply(work, try await stored(work, table), table, ticket)
    }

    func stored(_ work: PartitionWork, _ table: TableStore) async throws -> StoredPartition {
        try await StoredPartition.read(table, work.key, clustering: try work.clusteringKeys())
    }

    private func apply(
        _ work: PartitionWork, _ found: StoredPartition, _ table: TableStore, _ ticket: WriteTicket
    ) async throws -> LogPosition {
        let mutation: [UInt8] = try work.encoded(after: found)
        return mutation.isEmpty ? .start : try await replica.applyWhenAdmitted(mutation, to: table, ticket)
    }

    /// Waits until the write at `position` may be acknowledged.
    ///
    /// - Throws: `WriteTimedOut`, or the commit log's error.
    private func waitUntilDurable(_ position: LogPosition, _ deadline: Deadline) async throws {
        switch await replica.waitForOutcome(
            of: position, timeoutMilliseconds: deadline.remainingMilliseconds(host.time))
        {
        case .durable: return
        case .failed(let failure): throw failure
        case .timedOut: throw WriteTimedOut()
        }
    }
}
