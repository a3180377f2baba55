import CQL
import DataModel
import Primitives
import Storage

/// The rows that an aggregate query combines into one result row.
///
/// Selectors other than aggregates return the values of the group's first row.
final class RowGroup {
    private let plan: SelectPlan
    private var states: [any AggregateState] = []
    private var key: [UInt8] = []
    private var clustering: [UInt8] = []
    private(set) var isOpen = false
    /// For ORDER BY across partitions: the sort key of the group's first row.
    var order: [UInt8] = []
    private var functionValue: [UInt8]?
    /// The outputs with the values of the group's first row substituted. Empty until there is a row.
    private var firstRowOutputs: [CompiledSelector] = []
    /// The token of the first row of an aggregate without GROUP BY.
    private(set) var firstToken: Token = .maximum
    /// Nil while its user-defined aggregates are small.
    private var share: AggregateMemory.Share?
    /// The slot of each aggregate's column, or -1 for `count(*)`. Empty if an argument has to be evaluated.
    private let argumentSlots: [Int]

    init(_ plan: SelectPlan, _ bindings: Bindings) {
        self.plan = plan
        let slots: [Int] = plan.aggregates.compactMap { $0.argument == nil ? -1 : $0.smallColumn?.slot }
        self.argumentSlots = slots.count == plan.aggregates.count && !plan.callsUserFunctions ? slots : []
        reset(bindings)
    }

    func reset(_ bindings: Bindings) {
        states = plan.aggregates.map { $0.function.makeState(bindings) }
        isOpen = false
        firstRowOutputs = []
        share = nil
    }

    /// Returns whether a row with this key starts a new group, and if so records the key.
    ///
    /// - Parameter functionValue: the value of the GROUP BY function, if there is one.
    func starts(key: UnsafeRawBufferPointer, clustering: UnsafeRawBufferPointer, functionValue: [UInt8]?) -> Bool {
        if isOpen, self.key.withUnsafeBytes({ ByteOrder.compare($0, key) }) == 0,
            self.clustering.withUnsafeBytes({ ByteOrder.compare($0, clustering) }) == 0,
            matchesPreviousValue(functionValue)
        {
            return false
        }
        self.key = [UInt8](key)
        self.clustering = [UInt8](clustering)
        self.functionValue = functionValue
        return true
    }

    /// Returns whether the GROUP BY function had this value for the previous row. Equal decimals can differ in bytes.
    private func matchesPreviousValue(_ value: [UInt8]?) -> Bool {
        if value == functionValue { return true }
        guard let value, let last = functionValue, case .call(let function, _)? = plan.grouping.function,
            function.returnType == .decimal
        else { return false }
        return ByteComparableEncoding(.decimal).order(value.span.bytes, last.span.bytes) == 0
    }

    /// Adds the current row of a run. Hot: once per row that is not added in bulk.
    func add(rowOf run: SelectRun) throws {
        guard isOpen, argumentSlots.count == states.count, !states.isEmpty else {
            return try evaluate(run.position, run.bindings)
        }
        let row: RowSlots = run.position.regulars
        for index in states.indices {
            if argumentSlots[index] < 0 {
                try states[index].add(nil)
            } else {
                try add(argumentSlots[index], row, index)
            }
        }
    }

    @inline(__always)
    private func add(_ slot: Int, _ row: RowSlots, _ stateIndex: Int) throws(CQLError) {
        if row.values[slot].hasValue { try states[stateIndex].add(bytes: row.bytes(slot)) }
    }

    @inline(never)
    private func evaluate(_ position: CurrentPosition, _ bindings: Bindings) throws {
        var budget: ValueBudget = ValueBudget()
        if !isOpen {
            isOpen = true
            if plan.groupColumnCount == 0 { firstToken = Token(ofKey: position.key.bytes) }
            for output in plan.outputs {
                if output.selector.containsAggregate {
                    firstRowOutputs.append(try SelectorEvaluation.fixed(output.selector, position, bindings, &budget))
                } else {
                    let value: [UInt8]? = try SelectorEvaluation.value(output.selector, position, bindings, [])
                    firstRowOutputs.append(.term(.constant(try budget.keep(value, bindings))))
                }
            }
        }
        var (memory, heldByteCount): (AggregateMemory?, Int) = (nil, 0)
        for index in states.indices {
            if let slot = plan.aggregates[index].smallColumn?.slot, !plan.callsUserFunctions {
                try add(slot, position.regulars, index)
                continue
            }
            guard let argument = plan.aggregates[index].argument else {
                try states[index].add(nil)
                continue
            }
            if let value = try SelectorEvaluation.value(argument, position, bindings, []) {
                // A count retains no values, and a small value is not worth the cast.
                let isCounted: Bool = value.count > 1_024 && !(states[index] is CountState)
                try states[index].add(isCounted ? budget.keep(value, bindings) : value)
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

    /// Adds the leading rows that need not be decoded to an open group, and returns their number.
    ///
    /// Hot: once per batch of a plan that `aggregatesStoredRows`.
    func add(leading rows: UnsafeBufferPointer<RowBatch.Row>) throws(CQLError) -> Int {
        var count: Int = 0
        if plan.aggregates.allSatisfy({ $0.smallColumn == nil }) {
            while count < rows.count, rows[count].body[0] == RowFlags.marker.rawValue { count &+= 1 }
        } else {
            while count < rows.count, var row = UniformRow(rows[count].body), row.hasMarker, row.countCells() != nil {
                count &+= 1
            }
        }
        for index in states.indices where count > 0 {
            let state: any AggregateState = states[index]
            guard let column = plan.aggregates[index].smallColumn?.id else {
                (state as? CountState)?.count += Int64(count)
                continue
            }
            for position in 0..<count {
                guard var row = UniformRow(rows[position].body) else { continue }
                while row.column < column, row.next() {}
                if row.column == column {
                    try state.add(bytes: UnsafeRawBufferPointer(start: row.value, count: row.valueByteCount))
                }
            }
        }
        return count
    }

    /// Merges the state of a group that aggregated later rows.
    func merge(_ later: RowGroup) throws(CQLError) {
        if !isOpen { (isOpen, firstRowOutputs) = (true, later.firstRowOutputs) }
        for (state, other) in zip(states, later.states) { try (state as? any MergeableAggregateState)?.merge(other) }
    }

    /// Starts to aggregate further rows of a group that another node has opened.
    func beginFold(_ bindings: Bindings) {
        reset(bindings)
        isOpen = true
    }

    func writeStates(to writer: inout ByteWriter) {
        for case let state as any MergeableAggregateState in states { state.write(to: &writer) }
    }

    /// Merges what `writeStates` has written for later rows.
    func mergeStates(from reader: inout ByteReader) throws {
        for case let state as any MergeableAggregateState in states { try state.merge(from: &reader) }
    }

    /// Whether subsets of the rows can be aggregated separately and then merged.
    var isMergeable: Bool { states.allSatisfy { $0 is any MergeableAggregateState } }

    /// Returns the group's result row and resets the group.
    func finish(_ bindings: Bindings) throws -> [[UInt8]?] {
        var results: [[UInt8]?] = []
        for state in states { results.append(try state.result()) }
        var values: [[UInt8]?] = []
        var budget: ValueBudget = ValueBudget()
        for (index, output) in plan.outputs.enumerated() {
            if firstRowOutputs.isEmpty, !output.selector.containsAggregate, !output.selector.columns.isEmpty {
                // Without a row the columns are null. An expression that fails on nulls is null too.
                values.append(try? SelectorEvaluation.value(output.selector, bindings, aggregates: results))
                try bindings.meter.add(0)  // too much work is still an error
            } else {
                let selector: CompiledSelector = firstRowOutputs.isEmpty ? output.selector : firstRowOutputs[index]
                values.append(
                    try budget.keep(SelectorEvaluation.value(selector, bindings, aggregates: results), bindings))
            }
        }
        reset(bindings)
        return values
    }
}

extension CompiledSelector {
    var containsAggregate: Bool {
        switch self {
        case .aggregate: true
        case .call(_, let arguments): arguments.contains(where: \.containsAggregate)
        default: false
        }
    }
}
