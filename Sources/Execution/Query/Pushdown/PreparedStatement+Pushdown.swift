import CQL
import DataModel

extension PreparedStatement {
    /// The plan of a SELECT whose filters and aggregates have the same results on every node, and otherwise nil.
    var pushablePlan: SelectPlan? {
        let select: SelectPlan
        switch plan {
        case .select(let plan): select = plan
        case .explain(let explained): select = explained.plan
        default: return nil
        }
        guard functions.called.isEmpty, !select.isDistinct, !select.isRanked, select.textCalls.isEmpty else {
            return nil
        }
        let selectors: [CompiledSelector] =
            select.aggregates.compactMap(\.argument) + [select.grouping.function].compactMap(\.self)
        let operands: [Expression] = select.restrictions.filters.flatMap(\.check.operands)
        return selectors.contains(where: \.isVolatile) || operands.contains(where: \.isVolatile) ? nil : select
    }
}

extension Filter.Check {
    var operands: [Expression] {
        switch self {
        case .compare(_, let value), .contains(let value, _), .containsKey(let value, _), .notContains(let value, _),
            .notContainsKey(let value, _), .like(let value), .isIn(.list(let value, _)), .isNotIn(.list(let value, _)):
            [value]
        case .isIn(.expressions(let values)), .isNotIn(.expressions(let values)): values
        case .entry(let first, _, let second, _, _), .between(let first, let second): [first, second]
        case .text(let condition): [condition.value]
        }
    }
}

extension CompiledSelector {
    /// Follows the rule of `Expression.isVolatile`.
    var isVolatile: Bool {
        switch self {
        case .term(let expression): expression.isVolatile
        case .call(let function, let arguments):
            (function.user?.isVolatile ?? arguments.isEmpty) || arguments.contains(where: \.isVolatile)
        case .column, .cellTimes, .aggregate: false
        }
    }
}
