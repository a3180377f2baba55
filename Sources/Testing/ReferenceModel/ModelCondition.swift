/// A condition on one column that both a conditional write and a transaction can have.
package struct ModelCondition: Sendable {
    package enum Check: Sendable {
        case compare(ModelOperator, ModelValue?)
        case differs(ModelValue?)
        case among([ModelValue?])
        case contains(ModelValue)
        case containsKey(ModelValue)
        case sum(ModelOperator, ModelSum)
    }

    let column: ModelColumn
    /// The map key or list index, if the condition is on one element.
    let key: ModelValue?
    let check: Check

    package init(_ column: ModelColumn, key: ModelValue? = nil, check: Check) {
        self.column = column
        self.key = key
        self.check = check
    }

    /// The two kinds of statement differ only in that null is a value for `=` and `!=` in a conditional write.
    func holds(for row: [String: ModelValue], inTransaction: Bool) -> Bool {
        let empty: ModelValue? =
            column.type.isMultiCell && key == nil ? ModelValue([0, 0, 0, 0], as: column.type) : nil
        let value: ModelValue? = subject(in: row) ?? empty
        func equals(_ operand: ModelValue?) -> Bool? {
            let other: ModelValue? = operand ?? empty
            return inTransaction && (value == nil || other == nil) ? nil : value == other
        }
        switch check {
        case .compare(.equal, let operand): return equals(operand) == true
        case .differs(let operand): return equals(operand) == false
        case .among(let operands): return operands.contains { equals($0) == true }
        case .contains(let element): return value?.elements.contains(element) ?? false
        case .containsKey(let key): return value?.entries.contains { $0.key == key } ?? false
        case .compare(let comparison, let operand):
            guard let value, let operand else { return false }
            return comparison.holds([value], [operand])
        case .sum(let comparison, let sum):
            guard let left = value?.units, let right = sum.units(in: row) else { return false }
            return comparison.holds([.bigint(left)], [.bigint(right)])
        }
    }

    private func subject(in row: [String: ModelValue]) -> ModelValue? {
        guard let key, let whole = row[column.name] else { return row[column.name] }
        if case .list(let elements) = whole, case .int(let index) = key { return elements.dropFirst(Int(index)).first }
        return whole.entries.first { $0.key == key }?.value
    }
}
