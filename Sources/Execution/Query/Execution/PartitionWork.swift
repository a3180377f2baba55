import CQL
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// The statements of one request that modify one partition, in order, each with its bound values.
struct PartitionWork: Sendable {
    /// Identifies a partition. Statements of one request that modify the same partition execute together.
    struct PartitionID: Hashable {
        let table: ObjectIdentifier
        let key: [UInt8]
    }

    let table: CompiledTable
    let key: [UInt8]
    let token: Token
    /// Empty if the mutation was encoded on the hot path.
    var steps: [ModificationExecution]
    /// The mutation, if it was encoded before dispatch to the owning shard, as the batch size check requires. It has no
    /// change image yet.
    var mutation: [UInt8]?
    /// Whether values are masked in the result of a failed condition.
    var showsMasks = false
    /// Applies to consumer positions in the result of a failed condition.
    var endedFeedMask: EndedFeedMask?
    /// The number of statements that the hot path has encoded in `mutation`.
    var encodedStatementCount: Int = 1

    /// A deletion of a range counts as one row.
    var rowCount: Int {
        if steps.isEmpty { return encodedStatementCount }
        return steps.reduce(0) {
            $0 + ($1.plan.restrictions.listsRows && $1.plan.namesRows ? (try? $1.clusteringKeys().count) ?? 1 : 1)
        }
    }

    var onlyDeletes: Bool {
        guard let mutation else { return steps.allSatisfy { $0.plan.kind == .delete } }
        return ShardStore.onlyDeletes(mutation.span.bytes)
    }

    var needsRead: Bool { table.hasChangeImages || dependsOnStoredRows }
    /// Whether building the mutation requires a read.
    var dependsOnStoredRows: Bool { steps.contains { $0.plan.needsRead } }

    init(table: CompiledTable, key: [UInt8], steps: [ModificationExecution]) {
        self.table = table
        self.key = key
        self.token = Token(ofKey: key.span.bytes)
        self.steps = steps
    }

    init(table: CompiledTable, key: [UInt8], token: Token, mutation: [UInt8]) {
        self.table = table
        self.key = key
        self.token = token
        self.steps = []
        self.mutation = mutation
    }

    /// Encodes the mutation early if possible, so that an invalid request is rejected before any partition is written.
    mutating func encodeAhead() throws {
        if mutation == nil, !dependsOnStoredRows { mutation = try evaluated(after: StoredPartition()) }
    }

    /// Returns the statements' mutation, with a change image if the table needs one. Empty if they change nothing.
    func encoded(after stored: StoredPartition) throws -> [UInt8] {
        let bytes: [UInt8] = try mutation ?? evaluated(after: dependsOnStoredRows ? stored : StoredPartition())
        // Without statements, no rows were read.
        guard table.hasChangeImages, !bytes.isEmpty, !steps.isEmpty else { return bytes }
        // Reads return more than the change feed shows, and the image counts toward the size of the write.
        var image: StoredPartition = stored
        if !table.definition.isStaticCompact, steps.allSatisfy(\.plan.staticChanges.isEmpty) { image.staticRow = [] }
        if !steps.contains(where: \.plan.namesRows) { image.rows = [:] }
        return try image.attached(to: bytes)
    }

    func evaluated(after stored: StoredPartition) throws -> [UInt8] {
        var update = PartitionUpdate(table: table, key: key)
        var current: StoredPartition = stored
        let isReadByLaterSteps: Bool = steps.count > 1 && dependsOnStoredRows
        if isReadByLaterSteps { try rejectRepeatedArithmetic() }
        for step in steps {
            let now: Int64 = step.times.nowSeconds
            if !step.plan.staticChanges.isEmpty {
                try step.addWork(of: step.plan.staticChanges, over: current.staticRow)
            }
            var stepUpdate = PartitionUpdate(table: table, key: key)
            try step.apply(to: &stepUpdate, statics: current.current(current.staticRow, now: now)) {
                clustering throws(CQLError) in
                let row: [UInt8]? = current.rows[clustering]
                try step.addWork(of: step.plan.regularChanges, over: row ?? [])
                return current.current(row, now: now)
            }
            if isReadByLaterSteps { try current.apply(stepUpdate) }
            update.add(stepUpdate)
        }
        guard !update.isEmpty else { return [] }
        var writer = ByteWriter()
        try update.write(to: &writer)
        return writer.array()
    }

    /// All cells of a batch have one timestamp, so the greatest result would win instead of the last.
    private func rejectRepeatedArithmetic() throws(CQLError) {
        guard
            steps.contains(where: {
                $0.plan.staticChanges.contains(where: \.isComputed)
                    || $0.plan.regularChanges.contains(where: \.isComputed)
            })
        else { return }
        var isComputed: [UInt16: [[UInt8]: Bool]] = [:]
        for step in steps {
            let rows: [[UInt8]] = step.plan.namesRows ? try step.clusteringKeys() : []
            for change in step.plan.staticChanges + step.plan.regularChanges {
                for row in change.column.kind == .static ? [[]] : rows {
                    guard
                        let earlier = isComputed[change.column.definition.id, default: [:]].updateValue(
                            change.isComputed, forKey: row),
                        earlier || change.isComputed
                    else { continue }
                    throw .invalid(
                        message: "A batch that adds to column \(change.column.name) can change it only once in each row"
                    )
                }
            }
        }
    }

    func clusteringKeys() throws(CQLError) -> [[UInt8]] {
        var keys: [[UInt8]] = []
        for step in steps where step.plan.namesRows { keys += try step.clusteringKeys() }
        return keys
    }

    /// Returns this work with another timestamp. New list elements are ordered by these timestamps, regardless of their
    /// coordinators' clocks.
    ///
    /// - Parameters:
    ///   - tie: random bits that distinguish writes with the same timestamp.
    ///   - isDecided: whether all earlier writes have lower timestamps. See `WriteTimes`.
    func written(
        at timestamp: Int64, tie: UInt64, _ entropy: any Entropy, isDecided: Bool = false
    ) -> PartitionWork {
        let listPathSource = TimeUUIDSource(from: timestamp, tie: tie, entropy: entropy)
        var work: PartitionWork = self
        work.steps = steps.map { step in
            var times = WriteTimes(
                timestamp: timestamp, timeToLive: step.times.timeToLive, nowSeconds: step.times.nowSeconds)
            times.isFromBallot = isDecided
            var written = ModificationExecution(plan: step.plan, bindings: step.bindings, times: times)
            written.listPathSource = listPathSource
            return written
        }
        return work
    }

    /// Whether the static row is changed, or deleted with its partition.
    var changesStatics: Bool {
        steps.contains { step in
            !step.plan.staticChanges.isEmpty
                || (step.plan.kind == .delete && !step.plan.namesRows && !step.plan.restrictions.restrictsClustering)
        }
    }

    /// Whether anything but the static row is changed.
    var changesRows: Bool { deletesRanges || steps.contains { $0.plan.namesRows } }

    /// Whether a step deletes a range of rows or the whole partition.
    var deletesRanges: Bool { steps.contains(where: \.plan.deletesRanges) }

    /// Returns a read of what the steps overwrite: their rows, or the entire partition for a range deletion.
    func overwrittenDataRead() throws(CQLError) -> ReadCommand {
        if deletesRanges { return ReadCommand(partitions: .one(token: token, key: key)) }
        return StoredPartition.command(key, clustering: try clusteringKeys())
    }
}

extension ModificationPlan {
    /// Whether it needs a Paxos decision.
    var isSerial: Bool { condition.isPresent || table.transactionalMode != .off }

    var deletesRanges: Bool { kind == .delete && !namesRows && staticChanges.isEmpty }
}
