import CQL
import DataModel

/// Validates the LIMIT and OFFSET of a SELECT.
extension SelectRead {
    /// The largest LIMIT of a top-k query.
    private static let rankedLimit: Int = 1_000
    /// The minimum number of rows that each ranking of a hybrid search contributes.
    static let fusedCount: Int = 100

    static func checkSorting(_ plan: SelectPlan, limit: Int, pageSize: Int) throws(CQLError) {
        if plan.isRanked, limit > rankedLimit {
            let kind: String = plan.annOrdering != nil ? "ANN OF" : plan.ranksText ? "BM25 OF" : "an indexed column"
            throw .invalid(
                message:
                    "Use of \(kind) in an ORDER BY clause requires a LIMIT that is not "
                    + "greater than \(rankedLimit). LIMIT was \(limit)")
        }
        if plan.sortsRows, !plan.isRanked, pageSize > 0, limit > pageSize {
            throw .invalid(
                message:
                    "Cannot page queries with both ORDER BY and a IN restriction on the partition key; you must either "
                    + "remove the ORDER BY or the IN and sort client side, or disable paging for this query")
        }
    }

    private static let offsetLimit: Int = 10_000

    static func offset(_ plan: SelectPlan, _ bindings: Bindings, limit: Int) throws(CQLError) -> Int {
        guard let value = try plan.order.offset?.evaluate(bindings) else { return 0 }
        if case .unset = value { return 0 }
        guard let bytes = value.bytes, bytes.count == 4, case let offset = bytes.reduce(0, { $0 << 8 | Int($1) }),
            offset <= offsetLimit
        else {
            throw .invalid(message: "OFFSET must be between 0 and \(offsetLimit)")
        }
        // Deeper rankings would give other fused scores, so pages would overlap.
        if plan.isHybrid, offset > 0, limit + offset > fusedCount {
            throw .invalid(
                message:
                    "In a hybrid search, LIMIT plus OFFSET must be at most \(fusedCount). Use a larger LIMIT without OFFSET"
            )
        }
        return offset
    }

    static func limit(_ expression: Expression?, _ bindings: Bindings) throws(CQLError) -> Int {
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
}
