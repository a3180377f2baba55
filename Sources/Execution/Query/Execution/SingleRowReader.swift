import DataModel
import Primitives
import Storage

/// The one row that a command reads.
struct RowAddress {
    let token: Token
    let key: [UInt8]
    let clustering: [UInt8]
}

/// Looks up the single rows that an index or an IN names, as the hot path does. A cursor costs several times as much.
///
/// Confined to its shard's event loop.
final class SingleRowReader {
    /// How far a call has got.
    struct Step {
        /// The index of the first command that remains.
        var end: Int
        var isSatisfied: Bool = false
        /// The cost in cursor steps.
        var stepCount: Int = 0
        /// The commit log must be awaited up to here.
        var position: LogPosition = .start
    }

    private let store: ShardStore
    private var scratch: ByteWriter = ByteWriter(capacity: 256)

    init(_ store: ShardStore) {
        self.store = store
    }

    /// Returns the row, which is valid until the next lookup or suspension. The commit log must then be awaited up to
    /// `ShardStore.lastReadPosition`.
    func find(_ row: RowAddress, for plan: SelectPlan) throws(StorageError) -> SingleRowResult {
        guard store.slices.shard(of: row.token) == store.index, let table = store.table(plan.table.definition.id),
            !table.hasLargeRows
        else { return .needsCursor }
        let (key, clustering): ([UInt8], [UInt8]) = (row.key, row.clustering)
        let result: SingleRowResult = try table.readRow(
            token: row.token, key: key.span.bytes, clustering: clustering.span.bytes, columns: plan.fetchedColumnIDs,
            scratch: &scratch)
        // Only a cursor counts range tombstones.
        return store.lastShadow.isNone || clustering.isEmpty ? result : .needsCursor
    }

    /// Consumes rows until a command needs a cursor or another shard, or until the read must pause.
    func consume(_ read: SelectRead, from first: Int) throws -> Step {
        let run: SelectRun = read.run
        var step: Step = Step(end: first)
        let byteLimit: Int = run.rows.count + run.sortBuffer.byteCount + (64 << 10)
        defer { shrink() }
        while step.end < read.readAheadEnd, !run.isInsidePartition, let address = read.singleRow(at: step.end) {
            switch try find(address, for: run.plan) {
            case .needsCursor: return step
            case .none: step.isSatisfied = try run.consume(nil, at: address)
            case .row(let row): step.isSatisfied = try run.consume(row, at: address)
            }
            (step.end, step.position) = (step.end + 1, max(step.position, store.lastReadPosition))
            step.stepCount += run.drainRowSteps()
            guard !step.isSatisfied, step.end % ShardReader.partitionWindow != 0,
                step.stepCount < SelectRun.stepsPerYield, run.rows.count + run.sortBuffer.byteCount < byteLimit
            else { break }
        }
        return step
    }

    /// Releases the memory that a large row has needed.
    func shrink() { scratch.removeAll(keepingAtMost: 16 << 10) }
}

extension SelectRead {
    /// Returns nil if a command needs a cursor.
    func singleRow(at commandIndex: Int) -> RowAddress? {
        // `ReadCommand.isSingleRow` would copy the command, which costs half as much as the lookup.
        guard looksUpRows, case .one(let token, let key) = commands[commandIndex].partitions,
            case let slices = commands[commandIndex].slices, slices.count == 1, slices[0].isSingleRow,
            commands[commandIndex].firstPartitionSlices == nil
        else { return nil }
        return RowAddress(token: token, key: key, clustering: slices[0].start)
    }
}

extension SelectRun {
    /// Returns the steps that functions and text analysis have taken since the last call.
    func drainRowSteps() -> Int { drainWorkSteps() + exchange(&analysisStepCount, with: 0) }

    /// Consumes a row that has been looked up, as `drive` consumes a cursor. Returns true if no more rows are needed.
    func consume(_ row: UnsafeRawBufferPointer?, at address: RowAddress) throws -> Bool {
        beginCommand()
        try leavePartition()
        guard let row else { return isDone }
        if isFull || isDone { return true }
        try address.key.withUnsafeBytes {
            try enterPartition(key: $0, staticRow: UnsafeRawBufferPointer(start: nil, count: 0))
        }
        guard try address.clustering.withUnsafeBytes({ try consumeRow($0, row, nil) }) else { return true }
        try leavePartition()
        return isDone
    }
}
