import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Gives rows to the run of a SELECT, or to a part of it, within the statement's deadline and memory.
final class SelectConsumer: RowConsumer {
    private let read: SelectRead
    private let run: SelectRun

    init(_ read: SelectRead, into run: SelectRun) {
        (self.read, self.run) = (read, run)
    }

    var permit: ReadPermit? { run.permit }
    var trace: RequestTrace? { read.trace }
    var nowSeconds: Int64 { run.now }
    var isSatisfied: Bool { run.isFull || run.isDone }
    var continuesPartition: Bool { read.isResuming || run.isInsidePartition }

    var rowAccess: RowAccess {
        run.plan.hasPlainRows && !run.plan.callsUserFunctions ? .values(run.plan.fetchedColumnIDs) : .cursor
    }

    var tally: RowTally {
        RowTally(rowCount: run.rowCount, tombstoneCount: run.tombstoneCount, byteCount: run.resultByteCount)
    }

    var demand: (rowCount: Int, byteCount: Int) {
        (
            run.plan.isAggregate || run.plan.sortsRows ? run.rowCountToFetch : run.missingRowCount,
            min(2 << 20, run.limits.pageByteCount)
        )
    }

    // MARK: Rows

    func beginCommand() { run.beginCommand() }

    func cursor(_ command: ReadCommand, in table: TableStore) -> ReadCursor {
        table.cursor(command.paged(rowCount: run.rowCountToFetch), selecting: run.selection(in: table))
    }

    func consume(_ cursor: ReadCursor, endsInside: Bool) throws -> ReadProgress {
        #if PLANTS
        if read.ignoresCancellation { return .finished }
        #endif
        try read.cancellation?.check()
        // Many small partitions can exhaust the timeout without any of them yielding.
        if run.plan.callsUserFunctions || run.permit?.hasLowPriority == true { try check() }
        return switch try run.drive(cursor, endsInside: endsInside) {
        case .finished: run.isDone ? .satisfied : .finished
        case .pageIsFull: .satisfied
        case .yielding, .blocked: .paused
        }
    }

    func consume(_ row: UnsafeRawBufferPointer?, at address: RowAddress) throws -> Bool {
        run.beginCommand()
        try run.leavePartition()
        guard let row else { return run.isDone }
        if isSatisfied { return true }
        try address.key.withUnsafeBytes {
            try run.enterPartition(key: $0, staticRow: UnsafeRawBufferPointer(start: nil, count: 0))
        }
        guard try address.clustering.withUnsafeBytes({ try run.consumeRow($0, row, nil) }) else { return true }
        try run.leavePartition()
        return run.isDone
    }

    func takeStepCount() -> Int { run.drainWorkSteps() + exchange(&run.analysisStepCount, with: 0) }

    // MARK: Several shards

    func beginScan() -> ShardScan.Reader {
        var reader: ShardScan.Reader = ShardScan.Reader()
        (reader.trace, reader.permit, reader.selection) = (trace, run.permit, run.selection)
        reader.check = { [read] in try read.check() }
        let plan: SelectPlan = run.plan
        guard !plan.isAggregate, !plan.table.views.isView else { return reader }
        if plan.restrictions.filters.isEmpty, run.limits.perPartitionLimit < Int32.max || plan.isDistinct {
            reader.liveRowCount = plan.isDistinct ? 1 : run.limits.perPartitionLimit
        }
        // A prefilter is immutable.
        nonisolated(unsafe) let prefilter: RowPrefilter? = run.batchRowLimit > 0 ? run.prefilter : nil
        guard prefilter != nil else { return reader }
        reader.prefilter = { [read] rows in
            let count: Int = prefilter?.countRejected(rows) ?? 0
            // Short runs mean that the filter keeps many rows, and counting them would make the shards contend.
            if count > 3 || count == rows.count { read.countPrefiltered(count) }
            return count
        }
        return reader
    }

    func consume(gathered cursor: ReadCursor, of scan: ShardScan, endsInside: Bool) async throws -> Bool {
        run.inputByteCount = scan.gatheredByteCount
        let rows = CursorRead(cursor, into: self, endsInside: endsInside)
        guard scan.reader.prefilter != nil else { return try await rows.drain() }
        // The shards have dropped the rejected rows, which would have ended internal pages.
        return try await run.withoutTombstoneLimit { try await rows.drain() }
    }

    func division(of table: TableStore) -> ReadDivision {
        run.aggregatesInParts ? .shards : run.plan.isAggregate || run.plan.sortsRows ? .none : .partitions
    }

    func makePart() -> any RowConsumer { SelectConsumer(read, into: run.makePart()) }

    func append(_ parts: [any RowConsumer]) throws -> Bool {
        let runs: [SelectRun] = parts.compactMap { ($0 as? SelectConsumer)?.run }
        if run.plan.isAggregate {
            // Columns outside the aggregates show the first row of the range.
            for part in runs.sorted(by: { $0.group?.firstToken ?? .maximum < $1.group?.firstToken ?? .maximum }) {
                try run.mergeAggregates(part)
            }
            return true
        }
        // Tombstones after the last needed row must not count.
        guard let part = runs.first, !part.isFull, part.tombstoneCount == 0 || part.rowCount < run.missingRowCount
        else { return false }
        return try run.append(part)
    }

    // MARK: Time and memory

    func check() throws { try read.check() }

    func reserveMemory() async throws {
        run.bindings.resultMemory?.endSlice(resultByteCount: run.resultByteCount)
        if run.reportMemory() {
            if run.sortBuffer.byteCount > run.byteLimit { run.sortAndTrim() }
            guard run.resultByteCount <= run.byteLimit else { throw run.tooLarge }
            try await read.waitForMemory()
        }
        if run === read.run, run.rows.count > run.byteLimit / 4 { read.endSlowPage() }
    }

    func awaiting<Value: Sendable>(_ work: @escaping @Sendable () async throws -> Value) async throws -> Value {
        try await read.withinDeadline(work)
    }

    func waitUntilDurable(_ position: LogPosition, in replica: ReplicaShard) async throws {
        do {
            try await read.withinDeadline { try await replica.waitUntilDurable(position) }
        } catch is StorageError {
            let view: ClusterView = replica.view
            throw view.cqlError(
                .readFailed(
                    read.consistency, received: 0, required: 1, hasData: false, failures: [view.local: .unknown]))
        }
    }
}
