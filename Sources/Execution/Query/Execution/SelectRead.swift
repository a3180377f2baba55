import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage
import Synchronization

/// The read commands of a SELECT, and the page that they fill.
final class SelectRead: @unchecked Sendable {
    // `Sendable` is unchecked: the single task that runs the request hands it from shard to shard.
    let run: SelectRun
    private(set) var commands: [ReadCommand] = []
    /// Whether the last command ends inside a partition that later commands may continue.
    private(set) var endsInside = false
    /// Whether the entire result has been read.
    var isComplete = false
    /// Whether a scan may read the local replica without pages and digests, if its level needs no other replica.
    var mayScanLocalReplica = false
    var scansLocalReplica = false
    /// The last placement known to include its local rows. Nil for a scan that `ReplicaPageRead` has read, which checks each page.
    var uncheckedPlacement: Placement?
    /// Whether its partitions are read as one transaction, and nothing else has been read.
    var isOneTransaction: Bool = false
    /// The matches of an index that need no read by key, although they lie between the commands.
    var agreedRows: AgreedRows = AgreedRows()
    /// How many rows of the result have come from them.
    private(set) var agreedRowCount: Int = 0
    let trace: RequestTrace?
    /// The rows that shards rejected before they reached `run`.
    private let prefilteredRowCount: Atomic<Int> = Atomic(0)
    /// The range that remained for this page of a scan.
    private var scannedTokens: (first: Token, last: Token)?
    private let plan: SelectPlan
    let isResuming: Bool
    /// What the largest response of an index search has counted as.
    private var matchByteCount: Int = 0
    /// The statement's LIMIT plus its OFFSET. Each run of a hybrid search keeps more rows.
    let resultLimit: Int
    let consistency: Consistency
    private let wholeDeadline: Deadline
    var overtime: Overtime?
    /// Whether an estimate has preferred a scan to an index.
    var hasPassedOverIndex: Bool = false
    /// For EXPLAIN: whether replicas would read the rows that their indexes match.
    var readsMatchesOnReplicas: Bool = false
    /// When a page ends after its next row, and when it ends without one. Set once the page is large or takes further requests.
    private var pageDeadlines: (slow: Deadline, late: Deadline)?
    let cancellation: ReadCancellation?
    private let host: Host

    var isEmpty: Bool { commands.isEmpty }

    /// When the next step times out.
    var deadline: Deadline {
        guard let overtime, cancellation?.isUnattended == false else { return wholeDeadline }
        return overtime.deadline(extending: wholeDeadline, host.time)
    }

    /// The key of the last partition read or, before any row has been read, of the requested partition.
    var lastPartitionKey: [UInt8] {
        if !run.lastPartitionKey.isEmpty { return run.lastPartitionKey }
        if case .one(_, let key)? = commands.first?.partitions { return key }
        return []
    }

    /// - Parameter textRead: for the vector-ranked read of a hybrid search, its text-ranked counterpart.
    init(
        _ plan: SelectPlan, _ bindings: Bindings, _ context: RequestContext, tombstones: TombstoneLimit,
        _ timeouts: RequestTimeouts, _ host: Host, memory: ResultMemory, besides textRead: SelectRead? = nil
    ) throws {
        self.plan = plan
        self.consistency = context.consistency
        self.host = host
        self.cancellation = context.cancellation
        self.trace = context.trace
        self.wholeDeadline =
            textRead?.deadline
            ?? Deadline(
                plan.restrictions.namesPartitions ? timeouts.read : timeouts.range, requested: context.timeout,
                host.time)
        let limit: Int = try SelectRead.limit(plan.limit, bindings)
        let perPartition: Int = try SelectRead.limit(plan.perPartitionLimit, bindings)
        var resuming: PagingState?
        if let state = context.pagingState {
            do throws(ProtocolError) {
                resuming = try PagingState(decoding: state.span.bytes)
            } catch { throw CQLError.protocolError(message: error.message) }
        }
        try SelectRead.checkSorting(plan, limit: limit, pageSize: context.pageSize)
        var bindings: Bindings = bindings
        bindings.resultMemory = memory
        if plan.ranksText || !plan.textCalls.isEmpty, textRead == nil {
            bindings.texts = try TextSearchState(plan, bindings)
        }
        var ranking: RowRanking? = try plan.annOrdering.map { .nearest(try $0.vector(bindings), $0.index.column) }
        if textRead == nil, let texts = bindings.texts?.ranking { ranking = .best(texts) }
        let offset: Int = try SelectRead.offset(plan, bindings, limit: limit)
        self.resultLimit = limit + offset
        self.run = SelectRun(
            plan: plan, bindings: bindings, ranking: ranking ?? plan.order.valueOrdering.map { .value($0) },
            limit: max(resultLimit, plan.isHybrid ? SelectRead.fusedCount : 0),
            perPartitionLimit: perPartition,
            pageSize: plan.sortsRows ? -1 : context.pageSize, resuming: resuming, tombstones: tombstones,
            pageByteCount: SelectRead.pageByteCount(plan, context, memory))
        (run.permit, run.offset) = (context.permit, offset)
        self.isResuming = resuming != nil
        let slices: [ClusteringSlice] = try plan.restrictions.slices(plan.table, bindings)
        run.partitionStepCount = slices.seekStepCount
        for filter in plan.restrictions.filters { try filter.checkValues(bindings) }
        try plan.grouping.function?.checkMonotonic(with: bindings)
        try addCommands(slices, bindings, resuming)
        if plan.aggregatesRange { cancellation?.percent = 0 }
    }

    /// Records that an aggregate has read all rows up to a token.
    func noteProgress(through token: Token) {
        guard plan.aggregatesRange, let (first, last) = scannedTokens, first <= token, first < last else { return }
        cancellation?.percent = Int(100 * Double(token.ordinal - first.ordinal) / Double(last.ordinal - first.ordinal))
    }

    private func addCommands(_ slices: [ClusteringSlice], _ bindings: Bindings, _ resuming: PagingState?) throws {
        if plan.restrictions.namesPartitions {
            try addPartitions(try plan.partitionKeys(bindings), slices, resuming)
        } else {
            // Without clustering columns a row is its entire partition, and entire partitions are read in batches.
            let rangeSlices: [ClusteringSlice] = plan.isScan && plan.table.clustering.isEmpty ? [.everything] : slices
            try addRange(try plan.restrictions.tokenRange(bindings), rangeSlices, resuming)
        }
    }

    /// The size at which a page ends early, which leaves room for its last row. With low priority, sending a large
    /// page would delay the requests of higher priority.
    private static func pageByteCount(_ plan: SelectPlan, _ context: RequestContext, _ memory: ResultMemory) -> Int {
        guard let permit = context.permit, context.pageSize > 0, !plan.isAggregate, !plan.sortsRows,
            !plan.table.isComputed
        else { return .max }
        return permit.hasLowPriority ? 128 << 10 : memory.byteLimit / 4 * 3
    }

    /// Counts the memory of the keys of an IN. Returns nil if the caller must drop the read, wait for memory and make it again.
    func keptIfMemoryAllows() -> SelectRead? {
        run.permit?.keep(keyCount: commands.count + (commands.first?.slices.count ?? 0)) == false ? nil : self
    }

    /// Ends the page after its next row, once it has used half of the time that was left at the first call.
    func endSlowPage() {
        guard run.limits.mayEndEarly else { return }
        if pageDeadlines == nil, case let left = deadline.remaining(host.time) {
            pageDeadlines = (Deadline(left / 2, host.time), Deadline(left / 4 * 3, host.time))
        }
        if pageDeadlines?.slow.hasPassed(host.time) == true { run.limits.shortenPage(toByteCount: run.rows.count + 1) }
    }

    /// Ends the page at its last row after three quarters of that time, and returns whether it has. The caller must stop
    /// reading. The next page reads again what followed that row.
    ///
    /// A page without rows continues, because some drivers take an empty page for the last. So does one with a PER PARTITION
    /// LIMIT, whose count may belong to a later partition by now.
    func endLatePage() -> Bool {
        endSlowPage()
        guard pageDeadlines?.late.hasPassed(host.time) == true, run.rowCount > 0, plan.perPartitionLimit == nil else {
            return false
        }
        run.limits.shortenPage(toByteCount: run.rows.count)
        return true
    }

    func expect(byteCount: Int) async throws(CQLError) {
        if byteCount > 0, await run.permit?.expect(byteCount, until: deadline.nanoseconds) == false {
            throw .noReadMemory
        }
    }

    func waitForMemory() async throws(CQLError) {
        if await run.permit?.waitForMemory(until: deadline.nanoseconds) == false { throw timeout }
    }

    /// Runs an index search, and counts its matches. Without a reservation it asks for few, and again if there are more.
    ///
    /// - Parameter rows: receives the rows of the matches.
    func admit(_ search: IndexCommand, rows: MatchCollector?, _ send: (IndexCommand) async throws -> IndexResponse?)
        async throws -> IndexResponse?
    {
        var search: IndexCommand = search
        search.deadlineNanoseconds = deadline.nanoseconds
        guard let permit = run.permit else { return try await send(search) }
        search.shares = permit.shares
        let wanted: MatchRead? = rows?.read
        if permit.reservedByteCount == 0 { rows?.limit(toByteCount: ReadMemory.smallReadByteCount / 2) }
        // A row of a filter takes a small part of the memory of a match.
        let filterCount: Int = search.combination.filterLimit / 64
        let matchCount: Int = search.combination.goal == .numbers ? 0 : search.placeLimit
        if permit.reservedByteCount == 0, max(matchCount, filterCount) > SelectRead.smallMatchCount {
            if search.isInOrder, search.combination.filter == nil {
                var probe: IndexCommand = search
                probe.placeLimit = SelectRead.smallMatchCount
                rows?.read.needsAll = true
                let response: IndexResponse? = try await send(probe)
                guard case .places(_, isComplete: false, _)? = response else { return count(response, rows) }
            }
            guard await permit.waitForMemory(until: deadline.nanoseconds), !permit.isReleased else {
                throw CQLError.noReadMemory
            }
            if let wanted { rows?.read = wanted }
        }
        return count(try await send(search), rows)
    }

    /// Counts the memory of a search's response, and drops its rows if the statement may not keep them.
    private func count(_ response: IndexResponse?, _ rows: MatchCollector?) -> IndexResponse? {
        var count: Int = 0
        if case .places(let rowKeys, _, _)? = response { count = rowKeys.count }
        if case .ranked(let rowKeys)? = response { count = rowKeys.count }
        if case .rows(let rows)? = response { count = rows.count / 16 }
        if let rows, run.permit?.mayKeep(byteCount: rows.byteCount) == false { rows.discard() }
        // A match is held as a key and as a read command.
        let added: Int = max(0, 512 * count + 2 * (rows?.byteCount ?? 0) - matchByteCount)
        matchByteCount += added
        run.permit?.use(added)
        return response
    }

    private static let smallMatchCount: Int = 128

    private func addPartitions(_ keys: [[UInt8]], _ slices: [ClusteringSlice], _ resuming: PagingState?) throws {
        var first = 0
        if let resuming {
            guard let keyIndex = keys.firstIndex(of: resuming.partitionKey) else {
                throw CQLError.protocolError(message: "Invalid value for the paging state")
            }
            first = resuming.rowMark.isEmpty ? keyIndex + 1 : keyIndex
        }
        for (index, key) in keys.enumerated().dropFirst(first) {
            var partitionSlices = slices
            if let resuming, index == first, !resuming.rowMark.isEmpty {
                partitionSlices = plan.rest(of: slices, after: resuming.rowMark)
            }
            commands.append(command(.one(token: Token(ofKey: key.span.bytes), key: key), partitionSlices))
        }
    }

    private func addRange(
        _ tokens: (first: Int64, last: Int64)?, _ slices: [ClusteringSlice], _ resuming: PagingState?
    ) throws {
        guard let tokens else { return }
        var start = PartitionPosition.before(Token(tokens.first))
        let end = PartitionPosition.after(Token(tokens.last))
        var firstSlices: [ClusteringSlice]?
        if let resuming {
            let token = Token(ofKey: resuming.partitionKey.span.bytes)
            if resuming.rowMark.isEmpty || resuming.remainingInPartition == 0 && !plan.isAggregate {
                start = .after(token, resuming.partitionKey)
            } else {
                start = .before(token, resuming.partitionKey)
                firstSlices = plan.rest(of: slices, after: resuming.rowMark)
            }
        }
        guard start < end else { return }
        var read = command(.range(start: start, end: end), slices)
        read.firstPartitionSlices = firstSlices
        commands = [read]
        scannedTokens = (start.token, end.token)
    }

    private func command(_ partitions: PartitionRange, _ slices: [ClusteringSlice]) -> ReadCommand {
        ReadCommand(
            partitions: partitions, slices: slices, isReversed: plan.isReversed, columns: plan.fetchedColumnIDs)
    }

    /// Replaces the commands to read, and keeps the rows collected so far.
    func setCommands(_ commands: [ReadCommand], endsInside: Bool) {
        self.commands = commands
        self.endsInside = endsInside
    }

    /// Whether the command is a range whose subranges can aggregate their rows independently.
    var canAggregateInParts: Bool {
        guard case .range? = commands.first?.partitions else { return false }
        return !isResuming && !endsInside && !run.isInsidePartition && run.aggregatesInParts
    }

    func countPrefiltered(_ count: Int) { prefilteredRowCount.add(count, ordering: .relaxed) }

    var rejectedRowCount: Int { run.rejectedRowCount + prefilteredRowCount.load(ordering: .relaxed) }

    /// The fraction of all tokens that this page has passed.
    var scannedShareOfRing: Double {
        guard let (first, end) = scannedTokens else { return 0 }
        let key: [UInt8] = run.lastPartitionKey
        let last: Token = isComplete && !run.isDone ? end : key.isEmpty ? first : Token(ofKey: key.span.bytes)
        return (Double(last.value) - Double(first.value)) / 0x1p64
    }

    /// Throws if the statement has been cancelled or has timed out.
    func check() throws {
        #if PLANTS
        if ignoresCancellation { return }
        #endif
        try cancellation?.check()
        if deadline.hasPassed(host.time) { throw timeout }
    }

    #if PLANTS
    var ignoresCancellation: Bool {
        InjectedBug.isEnabled(.cancelReturnsPartialResult) && cancellation?.isCancelled == true
    }
    #endif

    /// Runs work on the current shard. At the deadline it fails, and the work continues unobserved.
    func withinDeadline<Value: Sendable>(_ work: @escaping @Sendable () async throws -> Value) async throws -> Value {
        let loop: any Loop = host.loops.first(where: \.isCurrent) ?? host.loops[0]
        guard let value = try await host.within(deadline.remaining(host.time), on: loop, "read", work) else {
            throw timeout
        }
        return value
    }

    /// Consumes a cursor over rows in memory into `run`, which may be a part. Returns true if it needs no more rows.
    ///
    /// - Parameter endsInside: whether the cursor ends inside a partition that a later cursor continues.
    func drive(_ run: SelectRun, _ cursor: ReadCursor, endsInside: Bool = false) async throws -> Bool {
        try await CursorRead(cursor, into: SelectConsumer(self, into: run), endsInside: endsInside).drain()
    }

    /// Consumes the agreed rows that precede a read by key, or all of them. Returns true if no more rows are needed.
    ///
    /// - Parameter endsInside: whether later reads may continue the last partition.
    func consumeAgreedRows(before command: ReadCommand?, endsInside: Bool = true) async throws -> Bool {
        if agreedRows.isEmpty { return false }
        let graceStart: Int64 = plan.table.definition.options.graceStart(at: run.now)
        if let page = try agreedRows.take(through: command?.partitions.start.token, graceStart: graceStart) {
            let earlierCount: Int = run.rowCount
            if try await drive(run, page, endsInside: endsInside) || run.isPageFull { return true }
            agreedRowCount += run.rowCount - earlierCount
            run.tombstones.add(omitted: page.omittedTombstoneCount, counted: 0)
        }
        guard case .one(let token, let key)? = command?.partitions, let prefix = agreedRows.takePrefix(of: token) else {
            return false
        }
        return try await endPage(with: prefix, of: key)
    }

    /// Consumes the first rows of a partition only if no more rows are needed after them, and returns whether it has.
    @inline(never)
    private func endPage(with prefix: MergedPage, of key: [UInt8]) async throws -> Bool {
        // A part does not know how many rows of this partition have been returned already.
        guard run.endsByCount, !plan.isAggregate, plan.perPartitionLimit == nil || !isResuming,
            !(run.isInsidePartition && key.withUnsafeBytes { run.held.hasKey($0) })
        else { return false }
        try run.leavePartition()
        if run.isPageFull || run.isDone { return true }
        let part: SelectRun = run.makePart()
        _ = try await drive(part, prefix, endsInside: true)
        return try part.rowCount == run.missingRowCount && run.append(part)
    }

    private var timeout: CQLError {
        .readTimeout(consistency, received: 0, required: 1, isDataPresent: false)
    }

    func result(complete: Bool) -> QueryRows {
        // As in Cassandra, a full page is never the last. A static row fills it only after its cursor has ended.
        let complete: Bool = complete && !(run.isFull && plan.isScan && !plan.isAggregate && plan.table.isCompact)
        return QueryRows(
            metadata: plan.metadata, rowCount: run.rowCount, taking: &run.rows,
            pagingState: complete || run.isDone || plan.isAggregate && plan.groupColumnCount == 0
                ? nil : run.pagingState.encoded)
    }
}

extension SelectPlan {
    /// Returns the part of the slices that follows the row at `mark`.
    func rest(of slices: [ClusteringSlice], after mark: [UInt8]) -> [ClusteringSlice] {
        let unread =
            isReversed
            ? ClusteringSlice(start: [], end: mark)
            : ClusteringSlice(start: mark + [0], end: ClusteringBound.afterEverything)
        return Restrictions.intersection(slices, [unread])
    }
}

extension CQLError {
    static var noReadMemory: CQLError {
        .overloaded(message: "The request timed out waiting for memory and was not executed")
    }
}

extension SelectPlan {
    /// The keys of the partitions that the statement names, without those outside its token range.
    func partitionKeys(_ bindings: Bindings) throws -> [[UInt8]] {
        let keys: [[UInt8]] = try restrictions.partitionKeys(table, bindings)
        guard restrictions.hasTokenRange else { return keys }
        guard let range = try restrictions.tokenRange(bindings) else { return [] }
        return keys.filter { (key: [UInt8]) in
            let token: Int64 = Token(ofKey: key.span.bytes).value
            return token >= range.first && token <= range.last
        }
    }
}
