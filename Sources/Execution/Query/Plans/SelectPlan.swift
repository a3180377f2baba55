package import CQL
import DataModel

/// A type-checked selector.
package indirect enum CompiledSelector: Sendable {
    case column(CompiledColumn)
    case cellTimes(CellTimes)
    /// A constant, or a bound value.
    case term(Expression)
    case call(ScalarFunction, [CompiledSelector])
    /// The result of the aggregate at this index in the plan's list.
    case aggregate(Int)
}

extension CompiledSelector {
    /// The columns that it reads.
    package var columns: [CompiledColumn] {
        switch self {
        case .column(let column): [column]
        case .cellTimes(let times): [times.column]
        case .call(_, let arguments): arguments.flatMap(\.columns)
        case .term, .aggregate: []
        }
    }
}

/// An aggregate in a selection and its per-row argument, which is nil for `count(*)`.
package struct AggregateUse: Sendable {
    package let function: AggregateFunction
    package let argument: CompiledSelector?
    /// Set if the argument is a regular column whose values are a few bytes, which need not be copied or counted as work.
    let smallColumn: (id: Int, slot: Int, isStoredAsIs: Bool)?

    package init(function: AggregateFunction, argument: CompiledSelector?) {
        (self.function, self.argument) = (function, argument)
        let kinds: [CQLType] = [
            .tinyint, .smallint, .int, .bigint, .counter, .float, .double, .timestamp, .date, .time,
        ]
        guard case .column(let column)? = argument, column.kind == .regular, kinds.contains(column.type) else {
            self.smallColumn = nil
            return
        }
        self.smallColumn = (Int(column.definition.id), column.slot, column.type != .counter && column.droppedAt == .min)
    }
}

/// The resolved GROUP BY clause.
package struct Grouping: Sendable {
    /// The number of leading primary key columns that form a group. Zero without GROUP BY.
    package var columnCount = 0
    /// A function of the last of these columns. Rows with the same function value form one group.
    package var function: CompiledSelector?

    package init() {}
}

/// The resolved ORDER BY clause.
package struct RowOrder: Sendable {
    package var isReversed = false
    /// Whether rows from several partitions have to be sorted.
    package var sortsRows = false
    /// The number of leading clustering columns that determine the order.
    package var columnCount = 0
    /// Set if rows are ordered by vector similarity instead of by key.
    package var annOrdering: ANNOrdering?
    /// The columns whose BM25 scores are summed. With `annOrdering`, both rankings are fused.
    var textOrderings: [TextOrdering] = []
    var valueOrdering: ValueOrdering?
    var offset: Expression?

    package init() {}

    /// The indexes that rank the rows.
    var indexes: [CompiledIndex] {
        [annOrdering?.index, valueOrdering?.index].compactMap(\.self) + textOrderings.map(\.text.index)
    }
}

/// ORDER BY an indexed column.
struct ValueOrdering: Sendable {
    let index: CompiledIndex
    let isDescending: Bool
}

/// ORDER BY column ANN OF vector.
package struct ANNOrdering: Sendable {
    package let index: CompiledIndex
    package let vector: Expression

    /// Evaluates the query vector.
    func vector(_ bindings: borrowing Bindings) throws(CQLError) -> NearVector {
        let name: String = index.column.name
        switch try vector.evaluate(bindings) {
        case .null: throw .invalid(message: "Unsupported null value for column \(name)")
        case .unset: throw .invalid(message: "Unsupported unset value for column \(name)")
        case .bytes(let bytes):
            guard let queryVector = NearVector(bytes, VectorSimilarity(index.definition)) else {
                throw .invalid(
                    message: "Invalid ANN query vector for column \(name): it contains NaN or infinity, or is all "
                        + "zeros with cosine similarity")
            }
            return queryVector
        }
    }
}

/// One column of a result.
package struct OutputColumn: Sendable {
    package let specification: ColumnSpecification
    package let selector: CompiledSelector
}

/// A SELECT, ready to run.
package final class SelectPlan: Sendable {
    package let table: CompiledTable
    package let restrictions: Restrictions
    /// The restrictions that indexes can search for, best first.
    package let indexes: [Conjunct<IndexUse>]
    package let outputs: [OutputColumn]
    package let aggregates: [AggregateUse]
    /// If so, any row can be costly, and the read must be able to yield after each.
    let callsUserFunctions: Bool
    package let grouping: Grouping
    package let isDistinct: Bool
    package let isJSON: Bool
    package let isReversed: Bool
    /// For ORDER BY with several partitions: rows are sorted after they are read.
    package let sortsRows: Bool
    /// The number of leading clustering columns to sort by.
    package let sortedColumnCount: Int
    package let annOrdering: ANNOrdering?
    let order: RowOrder
    let textCalls: TextCalls
    package let limit: Expression?
    package let perPartitionLimit: Expression?
    package let metadata: ResultMetadata
    package let warnings: [String]
    /// The output columns in order, if all outputs are plain columns. This enables the fast way of encoding rows.
    package let plainColumns: [CompiledColumn]?
    /// The IDs of the static and regular columns to read, ascending, or nil for all.
    package let fetchedColumnIDs: [UInt16]?
    /// Nil if every cell is needed.
    let cells: SelectedCells?
    /// Whether some elements are not decoded, and whether bound values decide which.
    let skipsElements: Bool
    let bindsElements: Bool
    /// Whether every live row is returned, in read order.
    let returnsEveryRow: Bool
    /// Whether every live row is aggregated, and that needs only cells as they are stored.
    let aggregatesStoredRows: Bool
    /// Whether a row can be read without a cursor. With static columns, a row may exist through them alone. Single-row
    /// reads and digests omit keys as they were written and the liveness cells of a view, and would treat the old cells
    /// of a dropped and re-added column as live.
    let hasPlainRows: Bool
    /// The variant of this plan with column masks applied, or nil if it returns no masked column.
    let masked: SelectPlan?
    /// The masked columns that it restricts.
    let restrictedMasks: [CompiledColumn]

    package convenience init(
        table: CompiledTable, restrictions: Restrictions, indexes: [Conjunct<IndexUse>] = [], outputs: [OutputColumn],
        aggregates: [AggregateUse], callsUserFunctions: Bool = false, textCalls: TextCalls = TextCalls(),
        grouping: Grouping, isDistinct: Bool,
        isJSON: Bool, order: RowOrder,
        limit: Expression?,
        perPartitionLimit: Expression?, warnings: [String]
    ) {
        var masked: SelectPlan?
        let selectors: [CompiledSelector] =
            outputs.map(\.selector) + aggregates.compactMap(\.argument) + [grouping.function].compactMap(\.self)
        if table.hasMasks, selectors.flatMap(\.columns).contains(where: { $0.mask != nil }) {
            var maskedGrouping: Grouping = grouping
            maskedGrouping.function = grouping.function?.masked
            masked = SelectPlan(
                table: table, restrictions: restrictions, indexes: indexes,
                outputs: outputs.map { OutputColumn(specification: $0.specification, selector: $0.selector.masked) },
                aggregates: aggregates.map { AggregateUse(function: $0.function, argument: $0.argument?.masked) },
                callsUserFunctions: callsUserFunctions || table.columns.contains { $0.mask?.user != nil },
                textCalls: textCalls, grouping: maskedGrouping, isDistinct: isDistinct, isJSON: isJSON, order: order,
                limit: limit,
                perPartitionLimit: perPartitionLimit, warnings: warnings, masked: nil)
        }
        self.init(
            table: table, restrictions: restrictions, indexes: indexes, outputs: outputs, aggregates: aggregates,
            callsUserFunctions: callsUserFunctions, textCalls: textCalls,
            grouping: grouping, isDistinct: isDistinct, isJSON: isJSON, order: order, limit: limit,
            perPartitionLimit: perPartitionLimit,
            warnings: warnings, masked: masked)
    }

    private init(
        table: CompiledTable, restrictions: Restrictions, indexes: [Conjunct<IndexUse>] = [], outputs: [OutputColumn],
        aggregates: [AggregateUse], callsUserFunctions: Bool, textCalls: TextCalls, grouping: Grouping,
        isDistinct: Bool, isJSON: Bool,
        order: RowOrder,
        limit: Expression?,
        perPartitionLimit: Expression?, warnings: [String], masked: SelectPlan?
    ) {
        self.table = table
        self.restrictions = restrictions
        self.indexes = indexes
        self.outputs = outputs
        self.aggregates = aggregates
        self.callsUserFunctions = callsUserFunctions
        self.grouping = grouping
        self.isDistinct = isDistinct
        self.isJSON = isJSON
        self.isReversed = order.isReversed
        self.sortsRows = order.sortsRows
        self.sortedColumnCount = order.columnCount
        self.annOrdering = order.annOrdering
        self.order = order
        self.textCalls = textCalls
        self.limit = limit
        self.perPartitionLimit = perPartitionLimit
        self.warnings = warnings
        self.metadata = ResultMetadata(columns: outputs.map(\.specification))
        var plain: [CompiledColumn]? = []
        for output in outputs {
            if case .column(let column) = output.selector { plain?.append(column) } else { plain = nil }
        }
        self.plainColumns = isJSON ? nil : plain
        let fetchedColumnIDs = SelectPlan.fetchedColumnIDs(table, outputs, aggregates, restrictions, order)
        self.fetchedColumnIDs = fetchedColumnIDs
        self.masked = masked
        // A ranking reveals about as much as a restriction, and a score reveals term frequencies in the unmasked text.
        let ranked: [CompiledColumn] = (order.indexes + textCalls.scores.map(\.index)).map(\.column)
        let selectors: [CompiledSelector] = outputs.map(\.selector) + aggregates.compactMap(\.argument)
        let compared: [CompiledColumn] = restrictions.filters.map(\.column) + ranked
        let cells: SelectedCells? = SelectedCells(selectors, and: compared, of: table)
        self.hasPlainRows =
            table.statics.isEmpty && table.regulars.allSatisfy { $0.droppedAt == .min } && !table.views.isView
            && (selectors.flatMap(\.columns) + compared).allSatisfy {
                !$0.isMultiCell && $0.type != .counter && !($0.kind == .clustering && $0.form.hasDecimals)
            }
        (self.cells, self.skipsElements, self.bindsElements) = (
            cells, cells?.skipsElements == true, cells?.usesMarkers == true
        )
        self.restrictedMasks =
            table.hasMasks
            ? table.columns(among: restrictions.columns(of: table) + ranked).filter { $0.mask != nil } : []
        let acceptsEveryRow: Bool =
            restrictions.filters.isEmpty && grouping.columnCount == 0 && !isDistinct && !order.sortsRows
            && order.annOrdering == nil
        self.returnsEveryRow = acceptsEveryRow && aggregates.isEmpty
        self.aggregatesStoredRows =
            acceptsEveryRow && !aggregates.isEmpty && !callsUserFunctions
            && aggregates.allSatisfy { $0.argument == nil || $0.smallColumn?.isStoredAsIs == true }
    }

    /// Whether the plan is a range scan of the base table, without an index.
    var isScan: Bool { !restrictions.namesPartitions && indexes.isEmpty && !isRanked }
    /// Whether it combines a range of tokens into one row, so that no page size limits its work.
    var aggregatesRange: Bool {
        !aggregates.isEmpty && groupColumnCount == 0 && !restrictions.namesPartitions && !table.isComputed
    }
    var isRanked: Bool { annOrdering != nil || ranksText || order.valueOrdering != nil }
    var ranksText: Bool { !order.textOrderings.isEmpty }
    var isHybrid: Bool { annOrdering != nil && ranksText }
    package var groupColumnCount: Int { grouping.columnCount }
    package var isAggregate: Bool { !aggregates.isEmpty || groupColumnCount > 0 }

    /// Returns the IDs of the static and regular columns to read, ascending, or nil for all.
    private static func fetchedColumnIDs(
        _ table: CompiledTable, _ outputs: [OutputColumn], _ aggregates: [AggregateUse], _ restrictions: Restrictions,
        _ order: RowOrder
    ) -> [UInt16]? {
        if table.views.isView { return nil }
        var columns: [CompiledColumn] = outputs.flatMap(\.selector.columns)
        columns += aggregates.flatMap { $0.argument?.columns ?? [] }
        columns += restrictions.filters.map(\.column)
        columns += order.indexes.map(\.column)
        let ids: Set<UInt16> = Set(columns.filter { !$0.isPrimaryKey }.map(\.definition.id))
        let isAll: Bool = ids.count == table.statics.count + table.regulars.count
        return isAll && table.definition.droppedColumns.isEmpty ? nil : ids.sorted()
    }
}

extension CompiledTable {
    /// Returns each of some columns once, in the order of the table.
    func columns(among others: [CompiledColumn]) -> [CompiledColumn] {
        let identifiers = Set(others.map { ObjectIdentifier($0) })
        return columns.filter { identifiers.contains(ObjectIdentifier($0)) }
    }
}
