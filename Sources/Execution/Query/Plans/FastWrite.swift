import DataModel

/// The change to one column on the hot path. It holds no references, so iterating over a row's cells retains nothing.
struct FastCell {
    enum Change: UInt8 {
        /// The value is a single cell.
        case whole
        /// Each element is a cell. The elements replace the existing ones, or are added, prepended or appended to them.
        case replace, add, prepend, append
        /// The value is a counter delta.
        case increment, decrement
        /// `ModificationExecution` evaluates the cells.
        case evaluated
    }

    let column: UInt16
    let kind: ValueKind
    var change: Change = .whole
    /// The index of the marker, or `-1 - i` for constant or evaluated column number *i*.
    let source: Int32
}

/// The steps of a modification whose mutation needs no read. Each shard has its own.
final class FastWrite {
    let plan: ModificationPlan
    let keys: FastKeys
    private(set) var computed: ComputedValues
    /// One for each regular column, sorted by ID.
    private(set) var cells: [FastCell] = []
    /// The columns of the cells.
    private(set) var columns: [CompiledColumn] = []
    private(set) var constants: [[UInt8]] = []
    /// The changes of each regular column that is not copied directly, and those of the static columns.
    private(set) var evaluated: [[ColumnChange]] = []
    private(set) var statics: [ColumnChange] = []
    /// The values that evaluating those changes, or the clustering restrictions, requires.
    private(set) var evaluatedMarkers: [Int] = []
    /// The bound values that may contain unsorted sets or maps.
    private(set) var unordered: [FastValue] = []
    let writesMarker: Bool
    let timestamp: FastSource?
    let timeToLive: FastSource?
    let condition: FastCondition?

    static func supports(_ plan: ModificationPlan, markerCount: Int) -> Bool {
        guard plan.warning == nil, TableFeatures(of: plan.table).isSubset(of: .hotWrites) else { return false }
        guard plan.condition.isPresent else { return !plan.needsRead }
        return !plan.table.hasMasks && !plan.condition.isVolatile && !plan.regularChanges.contains(where: \.needsRead)
            && FastWrite(plan, markerCount: markerCount)?.isIndependentOfCommit == true
    }

    /// Whether it writes one row, and needs nothing from its commit but a timestamp. Clock functions and the positions of
    /// list elements need more.
    private var isIndependentOfCommit: Bool {
        isOneRow && !keys.hasLists && !evaluatesValues && !computed.isVolatile && !plan.isCounter
            && !columns.contains { $0.isMultiCell && $0.type.kind == .list }
            && !computed.expressions.contains { if case .documentField = $0 { true } else { false } }
    }

    init?(_ plan: ModificationPlan, markerCount: Int) {
        var values: ComputedValues = ComputedValues(markerCount: markerCount)
        self.plan = plan
        self.keys = FastKeys(plan.restrictions, plan.table, &values)
        self.writesMarker = plan.kind.writesMarker(in: plan.table)
        self.timestamp = plan.timestamp.map { values.source(of: $0) }
        self.timeToLive = plan.timeToLive.map { values.source(of: $0) }
        self.computed = values
        self.condition = plan.condition.isPresent ? FastCondition(plan) : nil
        var (rest, copied): (ArraySlice<ColumnChange>, Set<Int>) = (plan.regularChanges[...], [])
        while let column = rest.first?.column {
            let changes: [ColumnChange] = Array(rest.prefix { $0.column === column })
            rest = rest.dropFirst(changes.count)
            columns.append(column)
            cells.append(cell(for: changes.map(withComputedValue), of: column, &copied))
        }
        statics = plan.staticChanges.map(withComputedValue)
        let needsKeys: Bool = !keys.isOneSlice || plan.table.hasChecks
        evaluatedMarkers = Set(
            (evaluatedExpressions + (needsKeys ? plan.restrictions.keyExpressions : [])).flatMap(\.markers)
        ).sorted()
        // The general path evaluates a volatile key once, and a volatile value once for each row.
        if keys.hasLists, computed.isVolatile || plan.restrictions.hasVolatileKeys { return nil }
        if plan.restrictions.hasVolatileKeys,
            (plan.table.partitionKey + plan.table.clustering).contains(where: { !$0.definition.checks.isEmpty })
        {
            return nil
        }
        if plan.isCounter, plan.kind != .update || keys.hasLists || !isOneRow { return nil }
    }

    /// Whether the mutation has exactly one row, and nothing else.
    var isOneRow: Bool { plan.namesRows && keys.isOneSlice && statics.isEmpty }

    var deletesRows: Bool { plan.kind == .delete && cells.isEmpty && statics.isEmpty }

    /// Whether encoding needs `ModificationExecution` or `Restrictions`.
    var evaluatesValues: Bool { !evaluated.isEmpty || !statics.isEmpty || !keys.isOneSlice || plan.table.hasChecks }

    /// Whether binding literals to its markers gives the same result as parsing them in place.
    var acceptsLiterals: Bool {
        condition == nil
            && !(plan.restrictions.keyExpressions + computed.expressions + evaluatedExpressions).contains(
                where: \.hasNestedMarkers)
    }

    private var evaluatedExpressions: [Expression] { (statics + evaluated.joined()).flatMap(\.action.expressions) }

    /// Replaces an assigned expression with its computed value, so that all columns share one parse of a JSON document.
    private func withComputedValue(_ change: ColumnChange) -> ColumnChange {
        guard case .assign(let expression) = change.action, expression.markerIndex == nil,
            case .marker(let index) = computed.source(of: expression)
        else { return change }
        return ColumnChange(
            column: change.column, action: .assign(.marker(index, change.column.validator, change.column.type)))
    }

    /// - Parameter copied: the markers of earlier cells. Each is copied once, so that the request's size bounds the row's.
    private func cell(for changes: [ColumnChange], of column: CompiledColumn, _ copied: inout Set<Int>) -> FastCell {
        func cell(_ change: FastCell.Change, _ source: Int) -> FastCell {
            FastCell(
                column: column.definition.id, kind: column.type.kind, change: change,
                source: Int32(truncatingIfNeeded: source))
        }
        if changes.count == 1, let (expression, change) = changes[0].copiedValue {
            switch computed.source(of: expression) {
            case .constant(let bytes):
                constants.append(bytes)
                return cell(change, -constants.count)
            case .marker(let index) where copied.insert(index).inserted:
                if column.form.hasUnorderedParts, change == .whole {
                    unordered.append(FastValue(.marker(index), column))
                }
                return cell(change, index)
            case .marker: break
            }
        }
        evaluated.append(changes)
        return cell(.evaluated, -evaluated.count)
    }
}

extension ColumnChange {
    /// The value and its use, if the value only has to be validated against its type and copied.
    fileprivate var copiedValue: (Expression, FastCell.Change)? {
        guard column.similarity == nil, column.textByteLimit == nil, column.definition.checks.isEmpty,
            !column.type.sortsDecimals
        else { return nil }
        return switch action {
        case .assign(let expression): (expression, column.isMultiCell ? .replace : .whole)
        case .add(let expression): (expression, .add)
        case .prepend(let expression): (expression, .prepend)
        case .append(let expression): (expression, .append)
        case .count(let expression, let isNegative): (expression, isNegative ? .decrement : .increment)
        default: nil
        }
    }
}

extension ColumnChange.Action {
    fileprivate var expressions: [Expression] {
        switch self {
        case .assign(let value), .append(let value), .prepend(let value), .add(let value), .remove(let value),
            .assignField(_, let value), .deleteElement(let value), .count(let value, _):
            [value]
        case .compute(_, let operands): operands
        case .assignElement(let key, let value): [key, value]
        case .deleteField, .delete: []
        }
    }
}
