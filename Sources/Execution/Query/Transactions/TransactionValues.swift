import CQL
import DataModel

/// The values that a transaction reads for its conditions and writes. Each gets a slot after the bind markers, so that
/// expressions use them like bound values.
///
/// `Sendable` is unchecked because only one planner uses it.
final class TransactionValues: @unchecked Sendable {
    struct Value: Sendable {
        let slot: Int
        let type: CQLType
        let table: CompiledTable
        /// One of the masked columns from which it is computed.
        let maskedColumn: CompiledColumn?

        var expression: Expression { .marker(slot, ValueValidator(type), type) }
    }

    /// A column that a write adds to or subtracts from.
    struct StoredValue: Sendable {
        let slot: Int
        let column: CompiledColumn
    }

    private(set) var variables: [TransactionPlan.Variable] = []
    private(set) var slotCount: Int
    /// The values from masked columns that conditions and writes use.
    private(set) var maskedUses: [Value] = []
    /// The values of each variable, by column name.
    private var values: [[String: Value]] = []
    private var indexes: [String: Int] = [:]
    private let slotLimit: Int
    private var storedValues: [StoredValue] = []

    /// The maximum number of columns across all LET assignments.
    private static let columnLimit: Int = 10_000

    init(markerCount: Int) {
        (slotCount, slotLimit) = (markerCount, markerCount + TransactionValues.columnLimit)
    }

    func declare(_ name: String, _ select: SelectPlan) throws(CQLError) {
        guard indexes.updateValue(variables.count, forKey: name) == nil else {
            throw .invalid(message: "The name '\(name)' has already been used by a LET assignment")
        }
        guard slotCount + select.outputs.count <= slotLimit else {
            throw .invalid(message: "The LET assignments can select at most \(TransactionValues.columnLimit) columns")
        }
        variables.append(TransactionPlan.Variable(name: name, select: select, firstSlot: slotCount))
        let aggregated: CompiledColumn? = select.aggregates.flatMap { $0.argument?.columns ?? [] }.first {
            $0.mask != nil
        }
        var columns: [String: Value] = [:]
        for (index, output) in select.outputs.enumerated().reversed() {
            columns[output.specification.name] = Value(
                slot: slotCount + index, type: output.specification.type, table: select.table,
                maskedColumn: output.selector.columns.first { $0.mask != nil } ?? aggregated)
        }
        values.append(columns)
        slotCount += select.outputs.count
    }

    func index(of row: String) throws(CQLError) -> Int {
        guard let index = indexes[row] else {
            throw .invalid(message: "Undefined row '\(row)': no LET assignment has this name")
        }
        return index
    }

    func value(of reference: RowReference) throws(CQLError) -> Value {
        guard let value = values[try index(of: reference.row)][reference.column] else {
            throw .invalid(message: "The LET assignment '\(reference.row)' selects no column \(reference.column)")
        }
        return value
    }

    func recordUse(of value: Value) {
        if value.maskedColumn != nil { maskedUses.append(value) }
    }

    /// Returns the expression for a column's new value, and reserves a slot for its stored value.
    func applying(_ arithmetic: ColumnArithmetic, to column: CompiledColumn) -> Expression {
        let function: ScalarFunction = arithmetic.function
        let isText: Bool = column.type == .text || column.type == .ascii
        storedValues.append(StoredValue(slot: slotCount, column: column))
        slotCount += 1
        // A null operand would make the result null, which would delete the column.
        let checked: ScalarFunction = ScalarFunction(
            function.name, function.argumentTypes, returns: function.returnType
        ) {
            (arguments: [[UInt8]?], bindings: borrowing Bindings) throws(CQLError) -> [UInt8]? in
            guard arguments.dropFirst().allSatisfy({ $0 != nil && ($0 != [] || isText) }) else {
                throw .invalid(message: "Invalid null value to add to or subtract from column \(column.name)")
            }
            return try function.body(arguments, bindings)
        }
        return .call(checked, [.marker(slotCount - 1, ValueValidator(column.type), column.type)] + arithmetic.operands)
    }

    /// The stored values of the write that was planned last.
    func takeStoredValues() -> [StoredValue] {
        defer { storedValues = [] }
        return storedValues
    }
}

extension Expression {
    /// Whether the expression uses a marker or slot from this index on.
    func usesSlot(from first: Int) -> Bool {
        switch self {
        case .constant: false
        case .marker(let index, _, _): index >= first
        case .list(let parts, _), .set(let parts, _, _), .tuple(let parts), .vector(let parts, _), .call(_, let parts):
            parts.contains { $0.usesSlot(from: first) }
        case .map(let entries, _, _):
            entries.contains { $0.key.usesSlot(from: first) || $0.value.usesSlot(from: first) }
        case .documentField(let document, _): document.usesSlot(from: first)
        }
    }
}
