import CQL
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// The reads that a SELECT comes to, and the page that they fill.
final class SelectRead: @unchecked Sendable {
    // Unchecked: handed from shard to shard by the one task that runs the request.
    let run: SelectRun
    private(set) var commands: [ReadCommand] = []
    /// Whether the last command ends inside of a partition, of which later ones may have more.
    private(set) var endsInside = false
    /// Whether all of the result was read.
    var isComplete = false
    /// Whether a scan may read this node's copy without pages and digests, where its level needs no other; and whether it does.
    var mayScanOwnCopy = false
    var scansOwnCopy = false
    private let plan: SelectPlan
    private let isResuming: Bool
    /// The statement's LIMIT. Each run of a hybrid search keeps more rows.
    let resultLimit: Int
    let consistency: Consistency
    /// When the client stops waiting.
    let deadline: Deadline
    let cancellation: ReadCancellation?
    private let host: Host

    var isEmpty: Bool { commands.isEmpty }

    /// The partition whose rows were read last; of a read that has none yet, the one that it wants.
    var lastPartitionKey: [UInt8] {
        if !run.lastPartitionKey.isEmpty { return run.lastPartitionKey }
        if case .one(_, let key)? = commands.first?.partitions { return key }
        return []
    }

    /// - Parameter byText: the read of a hybrid search that ranks by text, if this is the one that ranks by vector.
    init(
        _ plan: SelectPlan, _ bindings: Bindings, _ context: RequestContext, tombstones: TombstoneLimit,
        _ timeouts: RequestTimeouts, _ host: Host, besides byText: SelectRead? = nil
    ) throws {
        self.plan = plan
        self.consistency = context.consistency
        self.host = host
        self.cancellation = context.cancellation
        self.deadline =
            byText?.deadline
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
        if plan.best != nil || !plan.textCalls.isEmpty, byText == nil {
            bindings.texts = try StatementTexts(plan, bindings)
        }
        var ranking: RowRanking? = try plan.nearest.map { .nearest(try $0.vector(bindings), $0.index.column) }
        if byText == nil, let scorer = bindings.texts?.ranking { ranking = .best(scorer) }
        self.resultLimit = limit
        self.run = SelectRun(
            plan: plan, bindings: bindings, ranking: ranking,
            limit: plan.isHybrid ? max(limit, SelectRead.fusedCount) : limit,
            perPartitionLimit: perPartition,
            pageSize: plan.sortsRows ? -1 : context.pageSize, resuming: resuming, tombstones: tombstones)
        self.isResuming = resuming != nil
        let slices: [ClusteringSlice] = try plan.restrictions.slices(plan.table, bindings)
        run.partitionStepCount = slices.seekStepCount
        for filter in plan.restrictions.filters { try filter.checkValues(bindings) }
        try plan.grouping.function?.checkMonotonic(with: bindings)
        if plan.restrictions.namesPartitions {
            var keys: [[UInt8]] = try plan.restrictions.partitionKeys(plan.table, bindings)
            if plan.restrictions.hasTokenRange {
                let range = try plan.restrictions.tokenRange(bindings)
                keys.removeAll { key in
                    let token: Int64 = Token(ofKey: key.span.bytes).value
                    return range.map { token < $0.first || token > $0.last } ?? true
                }
            }
            try addPartitions(keys, slices, resuming)
        } else {
            // The only row of a partition is all of it, and whole partitions are read by the batch.
            let wanted: [ClusteringSlice] = plan.isScan && plan.table.clustering.isEmpty ? [.everything] : slices
            try addRange(try plan.restrictions.tokenRange(bindings), wanted, resuming)
        }
    }

    /// The largest LIMIT of a top-k query.
    private static let rankedLimit: Int = 1_000
    /// The least number of rows that each ranking of a hybrid search contributes.
    private static let fusedCount: Int = 100

    private static func checkSorting(_ plan: SelectPlan, limit: Int, pageSize: Int) throws(CQLError) {
        if plan.isRanked, limit > rankedLimit {
            throw .invalid(
                message:
                    "Use of \(plan.nearest == nil ? "BM25" : "ANN") OF in an ORDER BY clause requires a LIMIT that is not "
                    + "greater than \(rankedLimit). LIMIT was \(limit)")
        }
        if plan.sortsRows, !plan.isRanked, pageSize > 0, limit > pageSize {
            throw .invalid(
                message:
                    "Cannot page queries with both ORDER BY and a IN restriction on the partition key; you must either "
                    + "remove the ORDER BY or the IN and sort client side, or disable paging for this query")
        }
    }

    private static func limit(_ expression: Expression?, _ bindings: Bindings) throws(CQLError) -> Int {
        guard let expression else { return Int(Int32.max) }
        switch try expression.evaluate(bindings) {
        case .unset: return Int(Int32.max)
        case .null:
            throw .invalid(message: "Invalid null value of limit")
        case .bytes(let bytes):
            guard bytes.count == 4 else { throw .invalid(message: "Invalid limit value") }
            let value = bytes.reduce(Int32(0)) { $0 << 8 | Int32($1) }
            guard value > 0 else { throw .invalid(message: "LIMIT must be strictly positive") }
            return Int(value)
        }
    }

    private func addPartitions(_ keys: [[UInt8]], _ slices: [ClusteringSlice], _ resuming: PagingState?) throws {
        var first = 0
        if let resuming {
            guard let place = keys.firstIndex(of: resuming.partitionKey) else {
                throw CQLError.protocolError(message: "Invalid value for the paging state")
            }
            first = resuming.rowMark.isEmpty ? place + 1 : place
        }
        for (index, key) in keys.enumerated().dropFirst(first) {
            var own = slices
            if let resuming, index == first, !resuming.rowMark.isEmpty {
                own = rest(of: slices, after: resuming.rowMark)
            }
            commands.append(command(.one(token: Token(ofKey: key.span.bytes), key: key), own))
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
            if resuming.rowMark.isEmpty {
                start = .after(token, resuming.partitionKey)
            } else {
                start = .before(token, resuming.partitionKey)
                firstSlices = rest(of: slices, after: resuming.rowMark)
            }
        }
        guard start < end else { return }
        var read = command(.range(start: start, end: end), slices)
        read.firstPartitionSlices = firstSlices
        commands = [read]
    }

    private func command(_ partitions: PartitionRange, _ slices: [ClusteringSlice]) -> ReadCommand {
        ReadCommand(
            partitions: partitions, slices: slices, isReversed: plan.isReversed, columns: plan.wantedColumns)
    }

    /// What is left of slices once the row at `mark` has been returned.
    private func rest(of slices: [ClusteringSlice], after mark: [UInt8]) -> [ClusteringSlice] {
        let left =
            plan.isReversed
            ? ClusteringSlice(start: [], end: mark)
            : ClusteringSlice(start: mark + [0], end: ClusteringBound.afterEverything)
        return Restrictions.intersection(slices, [left])
    }

    /// Replaces what is read; what was taken stays.
    func begin(_ commands: [ReadCommand], endsInside: Bool) {
        self.commands = commands
        self.endsInside = endsInside
    }

    /// How many commands may be read beside each other.
    var readAheadEnd: Int { commands.count - (endsInside ? 1 : 0) }

    /// Whether the partitions from this one on may be read at the same time: their rows do not depend on each other.
    func canReadAhead(from place: Int) -> Bool {
        guard !plan.isAggregate, !plan.sortsRows, readAheadEnd - place > 1,
            place > 0 || !isResuming && !run.isInsidePartition
        else {
            return false
        }
        if case .one = commands[place].partitions { return true }
        return false
    }

    /// Whether a command is a range whose shards can each aggregate their own rows.
    func canAggregateByShard(_ place: Int) -> Bool {
        guard case .range = commands[place].partitions, plan.groupColumnCount == 0, !isResuming, !endsInside else {
            return false
        }
        return !run.isInsidePartition && run.group?.isDivisible ?? false
    }

    /// Whether a command is a range whose shards can each find their rows without knowing those before them.
    func canScanByShard(_ command: ReadCommand) -> Bool {
        guard case .range = command.partitions else { return false }
        return commands.count == 1 && !plan.isAggregate && !plan.sortsRows && !endsInside && !run.isInsidePartition
    }

    /// Takes all that a cursor has, waiting for the disk where that is needed; true when the page is full.
    ///
    /// - Parameter loop: the loop of the cursor's shard, where the caller is.
    func drive(_ cursor: ReadCursor, on loop: any Loop) async throws -> Bool {
        try await drive(run, cursor, on: loop)
    }

    /// As `drive`, for a part of the result that is put together later.
    ///
    /// - Parameters:
    ///   - endsInside: whether the cursor ends inside of a partition, of which a later one has the rest.
    ///   - beforeWaiting: called whenever others on the loop are about to have their turn.
    func drive(
        _ run: SelectRun, _ cursor: ReadCursor, on loop: any Loop, endsInside: Bool = false,
        beforeWaiting: () throws -> Void = {}
    ) async throws -> Bool {
        let (rowCount, tombstoneCount): (Int, Int) = (run.rowCount, run.tombstoneCount)
        // Many small partitions can use up the time without one of them pausing.
        if plan.callsUserFunctions, deadline.hasPassed(host.time) { throw timeout }
        while true {
            #if PLANTS
            if Plant.isOn(.cancelReturnsPartialResult), cancellation?.isCancelled == true { return false }
            #endif
            try cancellation?.check()
            let progress: SelectRun.Progress = try run.drive(cursor, endsInside: endsInside)
            switch progress {
            case .finished, .pageIsFull:
                noteEnd(of: cursor, run, rowCount, tombstoneCount)
                // The last row was costly, and the next cursor may follow at once.
                if run.takeWorkSteps() >= SelectRun.stepsInATurn { await Task.yield() }
                return progress == .pageIsFull
            case .pausing:
                try beforeWaiting()
                if deadline.hasPassed(host.time) { throw timeout }
                await Task.yield()
            case .blocked:
                try beforeWaiting()
                let lent = LentCursor(cursor: cursor)
                let loaded: Bool? = try await host.within(deadline.left(host.time), on: loop, "read") {
                    try await lent.cursor.load()
                    return true
                }
                if loaded == nil || deadline.hasPassed(host.time) { throw timeout }
            }
        }
    }

    private func noteEnd(of cursor: ReadCursor, _ run: SelectRun, _ rowCount: Int, _ tombstoneCount: Int) {
        cursor.noteEnd(rows: run.rowCount - rowCount, tombstones: run.tombstoneCount - tombstoneCount)
    }

    /// Returns once what was read is durable up to a place in the log: before that nobody is to see it.
    func waitUntilDurable(_ position: LogPosition, in replica: ReplicaShard) async throws {
        if replica.store.log.acknowledgeable >= position { return }
        let isDurable: Bool? = try await host.within(deadline.left(host.time), on: replica.store.loop, "read") {
            try await replica.waitUntilDurable(position)
            return true
        }
        if isDurable == nil { throw timeout }
    }

    /// `Sendable` is unchecked because the cursor stays on its loop, and whoever lends it does not touch it meanwhile.
    private struct LentCursor: @unchecked Sendable {
        let cursor: ReadCursor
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
