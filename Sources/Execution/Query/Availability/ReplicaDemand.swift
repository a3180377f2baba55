import CQL
import Coordination
import DataModel

/// The replica sets that a statement would use, and the consistency levels that it accepts. Nothing is executed.
struct ReplicaDemand {
    /// A replica set, and whether the statement reads from it, writes to it, or both.
    struct Part {
        let plan: ReplicaPlan
        let reads: Bool
        let writes: Bool
    }

    private(set) var parts: [Part] = []
    private(set) var levels: [Consistency] = [
        .one, .localOne, .two, .three, .localQuorum, .quorum, .eachQuorum, .all,
    ]
    private(set) var isConditional: Bool = false
    private(set) var isCounter: Bool = false
    private(set) var usesBatchLog: Bool = false

    /// - Throws: INVALID when the text does not determine the replicas.
    init(_ statement: PreparedStatement, on executor: ShardExecutor) throws {
        guard statement.markerNames.isEmpty else { throw ReplicaDemand.unknownReplicasError("it has bind markers") }
        switch statement.plan {
        case .select(let plan): try add(plan, executor)
        case .explain(let explained): try add(explained.plan, executor)
        case .modification(let plan): try add([plan], kind: nil, executor)
        case .batch(let batch): try add(batch.plans, kind: batch.kind, executor)
        default: throw ReplicaDemand.unknownReplicasError("it is not a SELECT, INSERT, UPDATE, DELETE or BATCH")
        }
    }

    private mutating func add(_ plan: SelectPlan, _ executor: ShardExecutor) throws {
        try ReplicaDemand.check(plan.table, plan.restrictions)
        let context: RequestContext = RequestContext()
        let read: SelectRead = try executor.reader.makeRead(plan, executor.bindings([], context), context)
        for placed in try executor.proxy.placed(read.commands, of: plan.table) {
            add(Part(plan: placed.plan, reads: true, writes: false))
        }
        if plan.restrictions.namesPartitions, read.commands.count == 1 { levels += [.localSerial, .serial] }
        if plan.isSerialByMode { levels = [.localSerial, .serial] }
    }

    private mutating func add(
        _ plans: [ModificationPlan], kind: BatchStatement.Kind?, _ executor: ShardExecutor
    ) throws {
        for plan in plans { try ReplicaDemand.check(plan.table, plan.restrictions) }
        isConditional = plans.contains { $0.condition.isPresent || $0.table.transactionalMode != .off }
        isCounter = plans.contains { $0.table.isCounter }
        var workItems: [PartitionWork] = []
        try executor.writer.partition(
            plans.map { ($0, []) }, kind, isConditional: isConditional, RequestContext(), into: &workItems)
        for work in workItems {
            let plan: ReplicaPlan = try executor.placements.replicaPlan(of: work.table, work.token)
            add(Part(plan: plan, reads: work.needsRead && !isConditional && !isCounter, writes: true))
        }
        usesBatchLog = kind == .logged && workItems.count > 1 && !isConditional
        if !isCounter, !parts.contains(where: \.reads) { levels.append(.any) }
        if isConditional { levels += [.localSerial, .serial] }
    }

    private mutating func add(_ part: Part) {
        if !parts.contains(where: { $0.plan === part.plan && $0.reads == part.reads }) { parts.append(part) }
    }

    private static func check(_ table: CompiledTable, _ restrictions: Restrictions) throws(CQLError) {
        if table.isComputed || table.isNodeLocal {
            throw unknownReplicasError("its table is not replicated")
        }
        if restrictions.hasVolatilePartitions {
            throw unknownReplicasError("its partition key differs for each execution")
        }
    }

    private static func unknownReplicasError(_ reason: String) -> CQLError {
        .invalid(message: "Cannot determine the replicas of the statement: \(reason)")
    }
}
