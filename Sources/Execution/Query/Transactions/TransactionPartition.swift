import Consensus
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
        var execution: ModificationExecution
        let write: TransactionPlan.Write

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
    /// The writes of all branches, in order.
    var steps: [Step] = []
    /// For the writes outside IF, and then for each branch.
    private let deletedTimes: [DeletedTimes]

    /// A collection or a range is deleted one microsecond before its statement's timestamp.
    private static let microsecondsPerStep: Int64 = 2

    init(_ table: CompiledTable, key: [UInt8], branchCount: Int) {
        (self.table, self.key) = (table, key)
        deletedTimes = (0...branchCount).map { _ in DeletedTimes() }
    }

    func work(of steps: [Step]) -> PartitionWork {
        PartitionWork(table: table, key: key, steps: steps.map(\.execution))
    }

    func request(nowSeconds: Int64, _ budget: TransactionBudget) throws -> TransactionRequest.Partition {
        var keys: [[UInt8]] = rows
        for step in steps where !step.write.hasLateKeys && step.execution.plan.namesRows {
            keys += try step.execution.clusteringKeys()
        }
        var reads: [PartitionRead] = [budget.read(rows: keys, of: key, in: table, nowSeconds: nowSeconds)]
        if !ranges.isEmpty { reads += ranges }
        for step in steps where !step.write.hasLateKeys && step.execution.plan.deletesRanges {
            reads += try times(of: step.write.branch).reads(of: work(of: [step]), nowSeconds: nowSeconds)
        }
        return TransactionRequest.Partition(
            table: table.definition.id, key: key, reads: reads, isReadOnly: steps.isEmpty)
    }

    private func times(of branch: Int?) -> DeletedTimes { deletedTimes[branch.map { $0 + 1 } ?? 0] }

    /// Returns the writes that run with a branch, with their final keys.
    ///
    /// - Parameter bindings: has the commit time and the values of the variables.
    func steps(of branch: Int?, _ bindings: Bindings) throws -> [Step] {
        try steps.filter { $0.write.branch == nil || $0.write.branch == branch }.map { (step: Step) in
            Step(execution: try step.execution.rebound(to: bindings, renewsRows: true), write: step.write)
        }
    }

    /// Returns the reads of all rows of the steps, and of the ranges that `request` could not know.
    func lateReads(of steps: [Step], nowSeconds: Int64, _ budget: TransactionBudget) throws -> [PartitionRead] {
        var reads: [PartitionRead] = [
            budget.read(rows: try work(of: steps).clusteringKeys(), of: key, in: table, nowSeconds: nowSeconds)
        ]
        for step in steps where step.write.hasLateKeys {
            reads += try times(of: step.write.branch).reads(of: work(of: [step]), nowSeconds: nowSeconds)
        }
        return reads
    }

    /// Whether the first read has only the row of one SELECT, which can then use its page as it is.
    var readsOneRow: Bool { rows.count == 1 && steps.isEmpty }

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

    /// Executes writes in order. Each sees the earlier ones and supersedes them.
    ///
    /// - Parameters:
    ///   - pages: what `existing` was decoded from.
    ///   - minimumTimestamp: the timestamp to use, unless the overwritten data has a later one.
    /// - Returns: the mutation, which may be empty, and the statements with all their values.
    func write(
        _ steps: [Step], over existing: StoredPartition, _ pages: [MergedPage], minimumTimestamp: Int64,
        _ entropy: any Entropy, warnings: inout [String]
    ) throws -> (mutation: [UInt8], executed: [ModificationExecution]) {
        var branchWork: PartitionWork = work(of: steps)
        var timestamp: Int64 = minimumTimestamp
        var branches: [Int?] = []
        for step in steps where !branches.contains(step.write.branch) { branches.append(step.write.branch) }
        for branch in branches {
            timestamp = max(timestamp, try times(of: branch).time(after: pages, of: branchWork))
        }
        var (current, written): (StoredPartition, StoredPartition) = (existing, StoredPartition())
        var isEmpty: Bool = true
        for (index, step) in steps.enumerated() {
            branchWork.steps[index] = try bound(step, to: current, warnings: &warnings)
            // List cell paths are timeuuids with 100 ns ticks. Advance the timestamp to cover them.
            let listPathSource: TimeUUIDSource = TimeUUIDSource(from: timestamp, tie: entropy.next(), entropy: entropy)
            timestamp += Int64(try step.listPathCount() / 10)
            var stepWork: PartitionWork = PartitionWork(table: table, key: key, steps: [branchWork.steps[index]])
                .written(at: timestamp, tie: 0, entropy, isDecided: true)
            stepWork.steps[0].listPathSource = listPathSource
            timestamp += TransactionPartition.microsecondsPerStep
            let mutation: [UInt8] = try stepWork.evaluated(after: current)
            if mutation.isEmpty { continue }
            if steps.count == 1, !table.hasChangeImages { return (mutation, branchWork.steps) }
            let change: StoredPartition = try StoredPartition(mutation.span.bytes)
            try step.execution.bindings.meter.add(TransactionPartition.mergeCost(of: change, into: current))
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

    private func bound(_ step: Step, to current: StoredPartition, warnings: inout [String]) throws
        -> ModificationExecution
    {
        let plan: ModificationPlan = step.execution.plan
        var stepBindings: Bindings = step.execution.bindings
        if !step.write.storedValues.isEmpty {
            // The step gets a copy of all values.
            try stepBindings.meter.add(64 * stepBindings.values.count)
            let clustering: [UInt8]? = plan.namesRows ? try step.execution.clusteringKeys().first : nil
            let position: CurrentPosition = try current.position(clustering, work(of: []), now: stepBindings.nowSeconds)
            for stored in step.write.storedValues {
                stepBindings.values[stored.slot] =
                    try position.array(stored.column, stepBindings.meter).map(TermValue.bytes) ?? .null
                guard stepBindings.values[stored.slot].isNull else { continue }
                let warning: String =
                    "Adding to or subtracting from \(table.keyspace).\(table.name).\(stored.column.name) had no effect, "
                    + "because its row is missing or it is null. Use IF to check that first"
                if warnings.count < 8, !warnings.contains(warning) { warnings.append(warning) }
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
