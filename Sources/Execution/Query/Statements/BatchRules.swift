package import CQL

/// Validates which statements may be combined in a batch.
package enum BatchRules {
    package static let maximumStatementCount = 65_535

    package static func check(_ batch: BatchPlan) throws(CQLError) {
        if batch.timeToLive != nil {
            throw .invalid(message: "Global TTL on the BATCH statement is not supported.")
        }
        try check(batch.kind, batch.plans, hasTimestamp: batch.timestamp != nil)
    }

    package static func check(
        _ kind: BatchStatement.Kind, _ plans: [ModificationPlan], hasTimestamp: Bool
    ) throws(CQLError) {
        guard plans.count <= maximumStatementCount else {
            throw .invalid(
                message: "Batch statement has too many statements: \(plans.count) > \(maximumStatementCount)")
        }
        let hasCounters: Bool = plans.contains(where: \.isCounter)
        let hasConditions: Bool = plans.contains { $0.condition.isPresent }
        if hasTimestamp {
            if hasConditions {
                throw .invalid(message: "Cannot provide custom timestamp for conditional BATCH")
            }
            if hasCounters { throw .invalid(message: "Cannot provide custom timestamp for counter BATCH") }
            if plans.contains(where: { $0.timestamp != nil }) {
                throw .invalid(message: "Timestamp must be set either on BATCH or individual statements")
            }
        }
        let hasNonCounters: Bool = plans.contains { !$0.isCounter }
        if kind == .counter, hasNonCounters {
            throw .invalid(message: "Cannot include non-counter statement in a counter batch")
        }
        if hasCounters, hasNonCounters {
            throw .invalid(message: "Counter and non-counter mutations cannot exist in the same batch")
        }
        if kind == .logged, hasCounters {
            throw .invalid(message: "Cannot include a counter statement in a logged batch")
        }
        if hasConditions, let first = plans.first, plans.contains(where: { $0.table !== first.table }) {
            throw .invalid(message: "Batch with conditions cannot span multiple tables")
        }
    }
}
