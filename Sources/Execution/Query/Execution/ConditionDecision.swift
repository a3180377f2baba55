import CQL
import Coordination
import DataModel
import Primitives

/// Evaluates the conditions of a lightweight transaction and builds the result rows.
struct ConditionDecision {
    private(set) var isApplied = true
    private(set) var rows: QueryRows

    init(_ work: PartitionWork, _ stored: StoredPartition, isBatch: Bool) throws {
        let table = work.table
        self.rows = ConditionDecision.appliedRow(true, table)
        for step in work.steps where step.plan.condition.isPresent {
            if try !ConditionDecision.holds(step, stored, work) { isApplied = false }
        }
        guard !isApplied else { return }
        let failedRows = FailedConditionRows(work, stored, isBatch: isBatch)
        let results: [[[UInt8]?]] = try failedRows.rows()
        if results.isEmpty {
            rows = ConditionDecision.appliedRow(false, table)
        } else {
            rows = QueryRows(
                columns: table.appliedMetadata.columns + failedRows.columns.map { table.specification($0) },
                rows: results.map { values in [[0] as [UInt8]?] + values })
        }
    }

    /// Returns one row with only the `[applied]` column.
    static func appliedRow(_ isApplied: Bool, _ table: CompiledTable) -> QueryRows {
        var row = ByteWriter(capacity: 16)
        row.write(Int32(1))
        row.write(UInt8(isApplied ? 1 : 0))
        return QueryRows(metadata: table.appliedMetadata, rowCount: 1, taking: &row, hasOwnMetadata: true)
    }

    /// Rejects a batch that mixes IF EXISTS or IF NOT EXISTS with another kind of condition on the same row.
    static func check(_ work: PartitionWork) throws(CQLError) {
        var conditionsByRow: [[UInt8]?: WriteCondition] = [:]
        for step in work.steps where step.plan.condition.isPresent {
            let condition: WriteCondition = step.plan.condition
            for rowKey in try step.conditionRowKeys() {
                guard let earlier = conditionsByRow[rowKey] else {
                    conditionsByRow[rowKey] = condition
                    continue
                }
                switch (earlier, condition) {
                case (.exists, .exists), (.notExists, .notExists), (.columns, .columns): break
                case (.columns, .exists):
                    throw .invalid(message: "Cannot mix IF conditions and IF EXISTS for the same row")
                case (_, .columns), (.columns, _):
                    throw .invalid(message: "Cannot mix IF conditions and IF NOT EXISTS for the same row")
                default:
                    throw .invalid(message: "Cannot mix IF EXISTS and IF NOT EXISTS conditions for the same row")
                }
            }
        }
    }

    /// Returns the current state of the row that a statement addresses.
    private static func position(
        _ step: ModificationExecution, _ stored: StoredPartition, _ work: PartitionWork
    ) throws -> CurrentPosition {
        let key: [UInt8]? = step.plan.namesRows ? try step.clusteringKeys().first ?? [] : nil
        return try stored.position(key, work, now: step.times.nowSeconds)
    }

    private static func holds(
        _ step: ModificationExecution, _ stored: StoredPartition, _ work: PartitionWork
    ) throws -> Bool {
        let position = try self.position(step, stored, work)
        try step.bindings.meter.add(position.regulars.rowBytes.count + position.statics.rowBytes.count)
        let exists: Bool = step.plan.namesRows ? position.regulars.isLive : position.statics.isLive
        switch step.plan.condition {
        case .none: return true
        case .exists: return exists
        case .notExists: return !exists
        case .columns(let conditions):
            for condition in conditions {
                let value: [UInt8]? = try position.array(condition.column, step.bindings.meter)
                guard try holds(condition, value, step.bindings) else { return false }
            }
            return true
        }
    }

    private static func holds(_ condition: ColumnCondition, _ columnValue: [UInt8]?, _ bindings: Bindings) throws
        -> Bool
    {
        let value = ConditionValue(try part(condition, columnValue, bindings), of: condition.type)
        switch condition.check {
        case .compare(let comparison, let expression):
            return try compare(
                value, comparison, try ConditionValue.bytes(of: expression, bindings), of: condition.type)
        case .isIn(let membership):
            let operands: [[UInt8]?] = try candidates(membership, bindings, condition)
            return try operands.contains { try compare(value, .equal, $0, of: condition.type) }
        case .contains(let expression, let type, let inKeys):
            let element = ConditionValue(try ConditionValue.bytes(of: expression, bindings), of: type)
            guard let isFound = try value.contains(element, inKeys: inKeys, meter: bindings.meter) else {
                throw nullOperandError(inKeys ? "CONTAINS KEY" : "CONTAINS")
            }
            return isFound
        }
    }

    // Not inlined, because the Swift 6.3 optimizer fails on the loop when it is.
    @inline(never)
    private static func candidates(
        _ membership: Membership, _ bindings: Bindings, _ condition: ColumnCondition
    ) throws -> [[UInt8]?] {
        guard case .expressions(let expressions) = membership else {
            return try membership.values(bindings, named: condition.column.name)
        }
        var values: [[UInt8]?] = []
        for expression in expressions {
            // As in Cassandra, an unset candidate is left out.
            let value: TermValue = try expression.evaluate(bindings)
            if value != .unset { values.append(value.bytes) }
        }
        return values
    }

    /// As in Cassandra, null equals only null, and is in no range.
    @inline(never)
    private static func compare(
        _ value: ConditionValue, _ comparison: ComparisonOperator, _ operand: [UInt8]?, of type: CQLType
    ) throws -> Bool {
        if operand == nil, comparison.isRange { throw nullOperandError(comparison.rawValue) }
        let expected = ConditionValue(operand, of: type)
        return value.satisfies(comparison, expected)
            ?? (comparison == (value.bytes == expected.bytes ? .equal : .notEqual))
    }

    private static func nullOperandError(_ name: String) -> CQLError {
        .invalid(message: "Invalid comparison with null for operator \"\(name)\"")
    }

    /// Returns the element or field that a condition tests.
    private static func part(_ condition: ColumnCondition, _ columnValue: [UInt8]?, _ bindings: Bindings) throws
        -> [UInt8]?
    {
        switch condition.subject {
        case .whole: return columnValue
        case .field(let index):
            return try ScalarFunction.field(index, of: condition.column.type, named: "").call([columnValue], bindings)
        case .element(let key):
            let evaluated = try key.evaluate(bindings)
            let kind: String = condition.column.type.kind == .list ? "list" : "map"
            guard let keyBytes = evaluated.bytes else {
                throw CQLError.invalid(
                    message: "Invalid \(evaluated == .unset ? "unset" : "null") value for \(kind) element access")
            }
            if kind == "list", let first = keyBytes.first, first >= 0x80 {
                let index = keyBytes.reduce(Int32(0)) { $0 << 8 | Int32($1) }
                throw CQLError.invalid(message: "Invalid negative list index \(index)")
            }
            let function = try ScalarFunction.element(of: condition.column.type, named: condition.column.name)
            return try function.call([columnValue, keyBytes], bindings)
        }
    }
}
