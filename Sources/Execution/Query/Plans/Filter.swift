package import CQL
package import DataModel
import Primitives
package import Storage

/// A restriction that is checked row by row.
package struct Filter: Sendable {
    package enum Check: Sendable {
        case compare(ComparisonOperator, Expression)
        case isIn(Membership)
        case isNotIn(Membership)
        case contains(Expression, element: ByteComparableEncoding)
        case containsKey(Expression, element: ByteComparableEncoding)
        case notContains(Expression, element: ByteComparableEncoding)
        case notContainsKey(Expression, element: ByteComparableEncoding)
        case entry(
            key: Expression, ComparisonOperator, Expression, keyForm: ByteComparableEncoding,
            valueForm: ByteComparableEncoding)
        case between(Expression, Expression)
        case like(Expression)
        case text(TextCondition)
    }

    package var column: CompiledColumn
    package var check: Check
    /// The text analysis of the index that serves this filter. The filter compares the analyzed text.
    package var analysis: TermAnalysis?
    /// Whether a range compares IPv4 addresses in their IPv6 form, as a storage-attached index does.
    var comparesAsIPv6: Bool = false
    /// Whether the filter is part of an OR, so that a matching row can fail it.
    var isAlternative: Bool = false

    package init(column: CompiledColumn, check: Check) {
        self.column = column
        self.check = check
    }

    var analyzesText: Bool { analysis != nil || check.textCondition != nil }

    var isRange: Bool {
        switch check {
        case .compare(let comparison, _): comparison.isRange
        case .between: true
        default: false
        }
    }

    var isInequality: Bool { if case .compare(.notEqual, _) = check { true } else { false } }

    /// Whether the filter is CONTAINS or CONTAINS KEY.
    var searchesCollection: Bool {
        switch check {
        case .contains, .containsKey: true
        default: false
        }
    }

    /// Returns whether a row passes, given its value for the column (nil for null).
    package func matches(_ value: [UInt8]?, _ bindings: borrowing Bindings) throws(CQLError) -> Bool {
        guard let value else { return false }
        if analysis != nil { return try AnalyzedFilter(self, bindings).matches(value) }
        switch check {
        case .compare(let comparison, let expression):
            let operand = try required(expression, bindings)
            return Filter.holds(comparison, order(value, operand))
        case .isIn(let membership):
            return try isMember(value, membership, bindings)
        case .isNotIn(let membership):
            return try !isMember(value, membership, bindings)
        case .contains(let expression, let form):
            return try contains(value, try required(expression, bindings), form, inKeys: false)
        case .notContains(let expression, let form):
            return try !contains(value, try required(expression, bindings), form, inKeys: false)
        case .containsKey(let expression, let form):
            return try contains(value, try required(expression, bindings), form, inKeys: true)
        case .notContainsKey(let expression, let form):
            return try !contains(value, try required(expression, bindings), form, inKeys: true)
        case .entry(let key, let comparison, let expression, let keyForm, let valueForm):
            guard let found = try entry(value, try required(key, bindings), keyForm) else { return false }
            let operand = try required(expression, bindings)
            return Filter.holds(comparison, valueForm.order(found.span.bytes, operand.span.bytes))
        case .between(let low, let high):
            let lower = try required(low, bindings)
            let upper = try required(high, bindings)
            return order(value, lower) >= 0 && order(value, upper) <= 0
        case .like(let pattern): return try LikePattern(try required(pattern, bindings)).matches(value)
        case .text(let condition): return try condition.query(bindings).matches(value)
        }
    }

    @inline(__always)
    private func order(_ value: [UInt8], _ other: [UInt8]) -> Int {
        guard comparesAsIPv6 else { return column.form.order(value.span.bytes, other.span.bytes) }
        let (left, right): ([UInt8], [UInt8]) = (MappedAddress.asIPv6(value), MappedAddress.asIPv6(other))
        return column.form.order(left.span.bytes, right.span.bytes)
    }

    /// Rejects invalid operands, even if there are no rows to compare them with.
    package func checkValues(_ bindings: borrowing Bindings) throws(CQLError) {
        switch check {
        case .compare(_, let value), .contains(let value, _), .containsKey(let value, _), .notContains(let value, _),
            .notContainsKey(let value, _):
            _ = try required(value, bindings)
        case .isIn(let membership), .isNotIn(let membership): _ = try membership.values(bindings, named: column.name)
        case .entry(let key, _, let value, _, _):
            _ = try required(key, bindings, "map key")
            _ = try required(value, bindings, "map value")
        case .between(let low, let high):
            _ = try required(low, bindings)
            _ = try required(high, bindings)
        case .like(let pattern): _ = try LikePattern(try required(pattern, bindings)).words(analysis)
        case .text(let condition): _ = try condition.query(bindings)
        }
    }

    package static func holds(_ comparison: ComparisonOperator, _ order: Int) -> Bool {
        switch comparison {
        case .equal: order == 0
        case .notEqual: order != 0
        case .less: order < 0
        case .lessOrEqual: order <= 0
        case .greater: order > 0
        case .greaterOrEqual: order >= 0
        }
    }

    func required(
        _ expression: Expression, _ bindings: borrowing Bindings, _ noun: String = "value"
    ) throws(CQLError) -> [UInt8] {
        switch try expression.evaluate(bindings) {
        case .bytes(let bytes): return bytes
        case .null: throw .invalid(message: "Unsupported null \(noun) for column \(column.name)")
        case .unset: throw .invalid(message: "Unsupported unset \(noun) for column \(column.name)")
        }
    }

    func isMember(
        _ value: [UInt8], _ membership: Membership, _ bindings: borrowing Bindings
    ) throws(CQLError) -> Bool {
        for candidate in try membership.values(bindings, named: column.name)
        where column.form.order(value.span.bytes, candidate.span.bytes) == 0 {
            return true
        }
        return false
    }

    private func contains(
        _ value: [UInt8], _ operand: [UInt8], _ form: ByteComparableEncoding, inKeys: Bool
    ) throws(CQLError) -> Bool {
        do throws(DecodingError) {
            return try column.type.collection(value, contains: operand, form, inKeys: inKeys)
        } catch { throw .serverError(message: "A stored collection of column \(column.name) is corrupt") }
    }

    private func entry(_ value: [UInt8], _ key: [UInt8], _ form: ByteComparableEncoding) throws(CQLError) -> [UInt8]? {
        do throws(DecodingError) {
            var reader = try CollectionReader(value.span.bytes, isMap: true)
            while let candidate = try reader.next() {
                let isMatch: Bool = form.order(candidate, key.span.bytes) == 0
                guard let found = try reader.next() else { return nil }
                if isMatch { return [UInt8](copying: found) }
            }
            return nil
        } catch { throw .serverError(message: "A stored collection of column \(column.name) is corrupt") }
    }
}
