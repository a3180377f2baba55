import CQL
import DataModel
import Primitives

/// The rows that an aggregate query puts into one row of its result.
///
/// What is selected beside the aggregates shows the values of the group's first row.
final class RowGroup {
    private let plan: SelectPlan
    private var states: [any AggregateState] = []
    private var key: [UInt8] = []
    private var clustering: [UInt8] = []
    private(set) var isOpen = false
    private var functionValue: [UInt8]?
    /// The outputs with the values of the group's first row; empty as long as there is none.
    private var first: [CompiledSelector] = []
    /// Nil while its user-defined aggregates are small.
    private var share: AggregateMemory.Share?

    init(_ plan: SelectPlan, _ bindings: Bindings) {
        self.plan = plan
        reset(bindings)
    }

    private func reset(_ bindings: Bindings) {
        states = plan.aggregates.map { $0.function.makeState(bindings) }
        isOpen = false
        first = []
        share = nil
    }

    /// Whether a row with this key belongs to another group than the one before it; it begins one then.
    ///
    /// - Parameter functionValue: of the function in GROUP BY, when there is one.
    func starts(key: [UInt8], clustering: [UInt8], functionValue: [UInt8]?) -> Bool {
        if isOpen, key == self.key, clustering == self.clustering, isLast(functionValue) { return false }
        self.key = key
        self.clustering = clustering
        self.functionValue = functionValue
        return true
    }

    /// Whether the function in GROUP BY had this value for the row before. Equal decimals can differ in their bytes.
    private func isLast(_ value: [UInt8]?) -> Bool {
        if value == functionValue { return true }
        guard let value, let last = functionValue, case .call(let function, _)? = plan.grouping.function,
            function.returnType == .decimal
        else { return false }
        return ComparableForm(.decimal).order(value.span.bytes, last.span.bytes) == 0
    }

    func add(_ position: CurrentPosition, _ bindings: Bindings) throws {
        var budget: ValueBudget = ValueBudget()
        if !isOpen {
            isOpen = true
            for output in plan.outputs {
                if output.selector.holdsAggregate {
                    first.append(try SelectorEvaluation.fixed(output.selector, position, bindings, &budget))
                } else {
                    let value: [UInt8]? = try SelectorEvaluation.value(output.selector, position, bindings, [])
                    first.append(.term(.constant(try budget.keep(value))))
                }
            }
        }
        var (memory, heldByteCount): (AggregateMemory?, Int) = (nil, 0)
        for (index, use) in plan.aggregates.enumerated() {
            guard let argument = use.argument else {
                try states[index].add(nil)
                continue
            }
            if let value = try SelectorEvaluation.value(argument, position, bindings, []) {
                // A count keeps nothing, and a small value is not worth the cast.
                let isCounted: Bool = value.count > 1_024 && !(states[index] is CountState)
                try states[index].add(isCounted ? budget.keep(value) : value)
                if plan.callsUserFunctions, let state = states[index] as? UserAggregateState {
                    let byteCount: Int = state.heldByteCount
                    try budget.add(stateByteCount: byteCount)
                    (memory, heldByteCount) = (state.memory, heldByteCount + byteCount)
                }
            }
        }
        guard let memory else { return }
        share = heldByteCount > AggregateMemory.exemptByteCount ? share ?? AggregateMemory.Share(of: memory) : nil
        try share?.resize(to: heldByteCount)
    }

    /// Adds rows to a group that is open, and whose aggregates are all `count(*)`.
    func count(rows: Int) {
        for state in states { (state as? CountState)?.count += Int64(rows) }
    }

    /// Adds what another group has seen of later rows.
    func absorb(_ later: RowGroup) throws(CQLError) {
        if !isOpen { (isOpen, first) = (true, later.first) }
        for (state, other) in zip(states, later.states) { try (state as? any DivisibleState)?.absorb(other) }
    }

    /// Whether parts of the rows can be aggregated by themselves.
    var isDivisible: Bool { states.allSatisfy { $0 is any DivisibleState } }

    /// The values of the group's row; the group is empty afterwards.
    func finish(_ bindings: Bindings) throws -> [[UInt8]?] {
        var results: [[UInt8]?] = []
        for state in states { results.append(try state.result()) }
        var values: [[UInt8]?] = []
        var budget: ValueBudget = ValueBudget()
        for (index, output) in plan.outputs.enumerated() {
            if first.isEmpty, !output.selector.holdsAggregate, !output.selector.columns.isEmpty {
                // Without a row its columns are null, and a value that cannot be made of nulls is null too.
                values.append(try? SelectorEvaluation.value(output.selector, bindings, aggregates: results))
                try bindings.work.add(0)  // too much work is still an error
            } else {
                let selector: CompiledSelector = first.isEmpty ? output.selector : first[index]
                values.append(try budget.keep(SelectorEvaluation.value(selector, bindings, aggregates: results)))
            }
        }
        reset(bindings)
        return values
    }
}

extension CompiledSelector {
    var holdsAggregate: Bool {
        switch self {
        case .aggregate: true
        case .call(_, let arguments): arguments.contains(where: \.holdsAggregate)
        default: false
        }
    }
}
