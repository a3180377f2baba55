import Coordination
import DataModel
import Environment
import Primitives

/// A transaction's reads and writes in one partition.
///
/// Single rows, whether selected or overwritten, share the first read. Each range has a separate read.
struct TransactionPartition {
    /// One write in this partition.
    struct Step {
        let execution: ModificationExecution
        let storedValues: [TransactionValues.StoredValue]

        func listPathCount() throws -> Int {
            let plan: ModificationPlan = execution.plan
            let perRow: Int = plan.regularChanges.count { $0.column.type.kind == .list }
            return plan.staticChanges.count + (perRow == 0 ? 0 : perRow * (try execution.clusteringKeys().count))
        }
    }

    let table: CompiledTable
    let key: [UInt8]
    /// The clustering keys of the first read.
    var rows: [[UInt8]] = []
    /// The range reads of SELECTs.
    var ranges: [PartitionRead] = []
    /// The writes of each branch.
    var steps: [[Step]]
    private let deletedTimes: [DeletedTimes]

    /// A collection or a range is deleted one microsecond before its statement's timestamp.
    private static let microsecondsPerStep: Int64 = 2

    init(_ table: CompiledTable, key: [UInt8], branchCount: Int) {
        (self.table, self.key, steps) = (table, key, Array(repeating: [], count: branchCount))
        deletedTimes = steps.map { _ in DeletedTimes() }
    }

    func work(of steps: [Step]) -> PartitionWork {
        PartitionWork(table: table, key: key, steps: steps.map(\.execution))
    }

    func request(nowSeconds: Int64, _ budget: TransactionBudget) throws -> TransactionRequest.Partition {
        let clusteringKeys: [[UInt8]] = rows + (try work(of: steps.flatMap(\.self)).clusteringKeys())
        var reads: [PartitionRead] =
            [budget.read(rows: clusteringKeys, of: key, in: table, nowSeconds: nowSeconds)] + ranges
        for (branchSteps, times) in zip(steps, deletedTimes) {
            reads += try times.reads(of: work(of: branchSteps), nowSeconds: nowSeconds)
        }
        return TransactionRequest.Partition(table: table.definition.id, key: key, reads: reads)
    }

    /// A page with one row of the first read, and the static row.
    func page(of clustering: [UInt8], in existing: StoredPartition) throws -> MergedPage {
        var singleRow: StoredPartition = StoredPartition()
        (singleRow.staticRow, singleRow.rows[clustering]) = (existing.staticRow, existing.rows[clustering])
        let mutation: [UInt8] = try encoded(singleRow)
        var writer: ByteWriter = ByteWriter(capacity: mutation.count + 4)
        writer.write(UInt32(truncatingIfNeeded: mutation.count))
        writer.write(mutation)
        let page: ReadPage = ReadPage(
            covered: nil, liveRowCount: singleRow.rows.count, tombstoneCount: 0, digest: PageDigest(),
            fragments: writer.array())
        return MergedPage(pages: [page], covered: nil)
    }

    /// Executes the writes of a branch in order. Each sees the earlier ones and supersedes them.
    ///
    /// - Parameters:
    ///   - bindings: includes the values of the variables.
    ///   - minimumTimestamp: the timestamp to use, unless the overwritten data has a later one.
    /// - Returns: the mutation, which may be empty, and the statements with all their values.
    func write(
        branch: Int, over existing: StoredPartition, _ snapshot: PartitionSnapshot, _ bindings: Bindings,
        minimumTimestamp: Int64,
        _ entropy: any Entropy
    ) throws -> (mutation: [UInt8], executed: [ModificationExecution]) {
        var branchWork: PartitionWork = work(of: steps[branch])
        if branchWork.steps.isEmpty { return ([], []) }
        var timestamp: Int64 = max(
            minimumTimestamp, try deletedTimes[branch].time(after: snapshot.pages[0], of: branchWork))
        var (current, written): (StoredPartition, StoredPartition) = (existing, StoredPartition())
        var isEmpty: Bool = true
        for (index, step) in steps[branch].enumerated() {
            branchWork.steps[index] = try bound(step, to: bindings, current)
            // List cell paths are timeuuids with 100 ns ticks. Advance the timestamp to cover them.
            let listPathSource: TimeUUIDSource = TimeUUIDSource(from: timestamp, tie: entropy.next(), entropy: entropy)
            timestamp += Int64(try step.listPathCount() / 10)
            var stepWork: PartitionWork = PartitionWork(table: table, key: key, steps: [branchWork.steps[index]])
                .written(at: timestamp, tie: 0, entropy, isDecided: true)
            stepWork.steps[0].listPathSource = listPathSource
            timestamp += TransactionPartition.microsecondsPerStep
            let mutation: [UInt8] = try stepWork.evaluated(after: current)
            if mutation.isEmpty { continue }
            let change: StoredPartition = try StoredPartition(mutation.span.bytes)
            try bindings.meter.add(TransactionPartition.mergeCost(of: change, into: current))
            try written.merge(change)
            try current.merge(change)
            isEmpty = false
        }
        if isEmpty { return ([], branchWork.steps) }
        branchWork.mutation = try encoded(written)
        var image: StoredPartition = existing
        image.rows = existing.rows.filter { written.rows[$0.key] != nil }
        return (try branchWork.encoded(after: image), branchWork.steps)
    }

    /// The cost in `WorkMeter` units. A range or partition deletion visits all rows.
    private static func mergeCost(of change: StoredPartition, into current: StoredPartition) -> Int {
        let hasRangeOrPartitionDeletion: Bool = !change.deletion.isNone || !change.ranges.isEmpty
        let perRow: Int = 512 + 32 * (current.ranges.count + change.ranges.count)
        let keys: some Sequence<[UInt8]> = (hasRangeOrPartitionDeletion ? current : change).rows.keys
        return keys.reduce(4 * current.staticRow.count) { $0 + perRow + 4 * (current.rows[$1]?.count ?? 0) }
    }

    private func bound(_ step: Step, to bindings: Bindings, _ current: StoredPartition) throws -> ModificationExecution
    {
        let plan: ModificationPlan = step.execution.plan
        var stepBindings: Bindings = step.execution.bindings
        (stepBindings.values, stepBindings.meter) = (bindings.values, bindings.meter)
        if !step.storedValues.isEmpty {
            // The step gets a copy of all values.
            try stepBindings.meter.add(64 * stepBindings.values.count)
            let clustering: [UInt8]? = plan.namesRows ? try step.execution.clusteringKeys().first : nil
            let position: CurrentPosition = try current.position(clustering, work(of: []), now: stepBindings.nowSeconds)
            for stored in step.storedValues {
                stepBindings.values[stored.slot] =
                    try position.array(stored.column, stepBindings.meter).map(TermValue.bytes) ?? .null
            }
        }
        return ModificationExecution(plan: plan, bindings: stepBindings, times: step.execution.times)
    }

    private func encoded(_ partition: StoredPartition) throws -> [UInt8] {
        var empty: ByteWriter = ByteWriter(capacity: 64 + key.count)
        try PartitionUpdate(table: table, key: key).write(to: &empty)
        let header: [UInt8] = empty.array()
        var writer: ByteWriter = ByteWriter()
        try partition.write(like: header.span.bytes, to: &writer)
        return writer.array()
    }
}
