package import CQL
package import DataModel

/// What a statement does to one column of a row.
package struct ColumnChange: Sendable {
    package enum Action: Sendable {
        /// Overwrites the entire value. Null deletes it.
        case assign(Expression)
        /// Adds elements at the end or the start of a list.
        case append(Expression)
        case prepend(Expression)
        /// Adds elements to a set, or entries to a map.
        case add(Expression)
        /// Removes elements from a set, keys from a map, or all equal values from a list.
        case remove(Expression)
        /// `l[i] = v`, `m[k] = v`; a null value removes the entry.
        case assignElement(key: Expression, value: Expression)
        /// `u.f = v`.
        case assignField(index: Int, value: Expression)
        /// `DELETE l[i]`, `DELETE m[k]`, `DELETE s[v]`.
        case deleteElement(key: Expression)
        case deleteField(index: Int)
        /// `DELETE c`.
        case delete
        /// `c = c + n` or `c = c - n` on a counter.
        case count(Expression, isNegative: Bool)
    }

    package let column: CompiledColumn
    package let action: Action

    /// Whether the change requires a read-before-write.
    package var needsRead: Bool {
        switch (action, column.type) {
        case (.assignElement, .list), (.deleteElement, .list), (.remove, .list): true
        default: false
        }
    }
}

/// The IF clause of a modification.
package enum WriteCondition: Sendable {
    case none
    case notExists
    case exists
    case columns([ColumnCondition])

    /// Whether a condition names a non-static column.
    package var hasRegularColumns: Bool {
        guard case .columns(let conditions) = self else { return false }
        return conditions.contains { $0.column.kind != .static }
    }

    package var isPresent: Bool {
        if case .none = self { return false }
        return true
    }
}

/// One condition on the current row.
package struct ColumnCondition: Sendable {
    package enum Subject: Sendable {
        case whole
        case element(Expression)
        case field(Int)
    }

    package enum Check: Sendable {
        case compare(ComparisonOperator, Expression)
        case isIn(Membership)
        /// An element of the collection, or a key of the map.
        case contains(Expression, element: CQLType, inKeys: Bool)
    }

    package let column: CompiledColumn
    package let subject: Subject
    package let check: Check
    /// The type of the compared value.
    package let type: CQLType
}

/// An INSERT, UPDATE or DELETE, ready to run.
package final class ModificationPlan: Sendable {
    package enum Kind: Sendable { case insert, update, delete }

    package let kind: Kind
    package let table: CompiledTable
    package let restrictions: Restrictions
    package let staticChanges: [ColumnChange]
    package let regularChanges: [ColumnChange]
    package let timestamp: Expression?
    package let timeToLive: Expression?
    package let condition: WriteCondition
    /// Whether the statement specifies the full key of one or more rows. False if it changes only static columns, an
    /// entire partition or a range.
    package let namesRows: Bool
    /// The hot-path plan, if the statement is simple enough.
    package let fast: FastWrite?
    private let hasVolatileKeys: Bool

    package init(
        kind: Kind, table: CompiledTable, restrictions: Restrictions, changes: [ColumnChange], timestamp: Expression?,
        timeToLive: Expression?, condition: WriteCondition, namesRows: Bool
    ) {
        self.kind = kind
        self.table = table
        self.restrictions = restrictions
        self.staticChanges = changes.filter { $0.column.kind == .static }.sorted {
            $0.column.definition.id < $1.column.definition.id
        }
        self.regularChanges = changes.filter { $0.column.kind != .static }.sorted {
            $0.column.definition.id < $1.column.definition.id
        }
        self.timestamp = timestamp
        self.timeToLive = timeToLive
        self.condition = condition
        self.namesRows = namesRows
        self.hasVolatileKeys = restrictions.hasVolatileKeys
        self.fast = FastWrite(
            kind: kind, table: table, restrictions: restrictions, changes: regularChanges, statics: staticChanges,
            timestamp: timestamp, timeToLive: timeToLive, condition: condition, namesRows: namesRows)
    }

    private init(_ plan: ModificationPlan, evaluated restrictions: Restrictions) {
        self.kind = plan.kind
        self.table = plan.table
        self.restrictions = restrictions
        self.staticChanges = plan.staticChanges
        self.regularChanges = plan.regularChanges
        self.timestamp = plan.timestamp
        self.timeToLive = plan.timeToLive
        self.condition = plan.condition
        self.namesRows = plan.namesRows
        self.hasVolatileKeys = false
        self.fast = nil
    }

    /// Evaluates volatile keys such as `now()` once, so that one execution reads, checks and writes the same row.
    func withStableKeys(_ bindings: Bindings) throws -> ModificationPlan {
        guard hasVolatileKeys else { return self }
        return ModificationPlan(
            self,
            evaluated: try restrictions.mappingKeys { $0.isVolatile ? .constant(try $0.evaluate(bindings).bytes) : $0 })
    }

    /// Whether rows must be read before they can be written.
    package var needsRead: Bool {
        condition.isPresent || staticChanges.contains(where: \.needsRead) || regularChanges.contains(where: \.needsRead)
    }

    package var isCounter: Bool { table.isCounter }
}

/// The source of a value on the hot path: a bind marker, or a constant known at prepare time.
public enum FastSource: Sendable {
    case marker(Int)
    case constant([UInt8])

    init?(_ expression: Expression) {
        switch expression {
        case .marker(let index, _, _): self = .marker(index)
        case .constant(let bytes?): self = .constant(bytes)
        default: return nil
        }
    }
}

/// One value on the hot path: its source, and the column whose type it must have.
public struct FastValue: Sendable {
    public let source: FastSource
    public let column: CompiledColumn
    /// Whether the value may contain sets or maps that the client did not sort.
    let isUnordered: Bool

    init(_ source: FastSource, _ column: CompiledColumn) {
        self.source = source
        self.column = column
        if case .marker = source { self.isUnordered = column.form.hasUnorderedParts } else { self.isUnordered = false }
    }

    /// Returns the values of key columns, or nil unless each is restricted to a single bound or constant value.
    static func keys(_ restrictions: [KeyRestriction], _ columns: [CompiledColumn]) -> [FastValue]? {
        var values: [FastValue] = []
        for (restriction, column) in zip(restrictions, columns) {
            guard case .equal(let expression) = restriction, let source = FastSource(expression) else { return nil }
            if column.type.sortsDecimals { return nil }
            values.append(FastValue(source, column))
        }
        return values
    }
}

/// One cell of a hot-path write. It holds no references, so iterating over a row's cells retains nothing.
struct FastCell {
    enum Change: UInt8 {
        /// The value is a single cell.
        case whole
        /// Each element is a cell. The elements replace the existing ones, or are added, prepended or appended to them.
        case replace, add, prepend, append
        /// The value is a counter delta.
        case increment, decrement
    }

    let column: UInt16
    let kind: ValueKind
    var change: Change = .whole
    /// The index of the marker, or `-1 - i` for constant number *i*.
    let source: Int32
}

/// A write of one row by its full key that sets columns or adds to collections or counters, with bound or constant
/// values; or the DELETE of one row or partition. Its mutation is encoded directly from the request's bytes.
///
/// A class, so that a request retains one object instead of every array.
public final class FastWrite: Sendable {
    enum Deleted { case row, partition }

    let deleted: Deleted?
    public let partitionKey: [FastValue]
    public let clustering: [FastValue]
    /// Sorted by column ID.
    let cells: [FastCell]
    /// The columns of the cells.
    let columns: [CompiledColumn]
    let constants: [[UInt8]]
    /// The bound values that may contain unsorted sets or maps.
    let unordered: [FastValue]
    public let writesMarker: Bool
    public let timestamp: FastSource?
    public let timeToLive: FastSource?

    init?(
        kind: ModificationPlan.Kind, table: CompiledTable, restrictions: Restrictions, changes: [ColumnChange],
        statics: [ColumnChange], timestamp: Expression?, timeToLive: Expression?, condition: WriteCondition,
        namesRows: Bool
    ) {
        let deleted: Deleted? = kind != .delete ? nil : namesRows ? .row : .partition
        guard statics.isEmpty, !condition.isPresent, namesRows || deleted == .partition,
            restrictions.clusteringTuples == nil, restrictions.clusteringRange == nil,
            restrictions.clustering.count == (namesRows ? table.clustering.count : 0),
            TableFeatures(of: table).isSubset(of: .hotWrites), !table.isCounter || kind == .update
        else { return nil }
        guard let partitionKey = FastValue.keys(restrictions.partitionKey, table.partitionKey),
            let clustering = FastValue.keys(restrictions.clustering, table.clustering)
        else { return nil }
        var cells: [FastCell] = []
        var constants: [[UInt8]] = []
        var unordered: [FastValue] = []
        for change in changes {
            guard let (expression, cellChange) = FastWrite.parts(of: change), change.column.similarity == nil,
                change.column.textByteLimit == nil,
                !change.column.type.sortsDecimals,
                let source = FastSource(expression), change.column.definition.id != cells.last?.column
            else { return nil }
            let value = FastValue(source, change.column)
            if value.isUnordered, cellChange == .whole { unordered.append(value) }
            let valueIndex: Int
            switch source {
            case .marker(let index): valueIndex = index
            case .constant(let bytes):
                constants.append(bytes)
                valueIndex = -constants.count
            }
            cells.append(
                FastCell(
                    column: change.column.definition.id, kind: change.column.type.kind,
                    change: cellChange, source: Int32(truncatingIfNeeded: valueIndex)))
        }
        guard Set(cells.map(\.source)).count == cells.count else { return nil }
        self.partitionKey = partitionKey
        self.clustering = clustering
        self.cells = cells
        self.columns = changes.map(\.column)
        self.constants = constants
        self.unordered = unordered
        self.deleted = deleted
        self.writesMarker = kind.writesMarker(in: table)
        self.timestamp = timestamp.flatMap(FastSource.init)
        self.timeToLive = timeToLive.flatMap(FastSource.init)
        guard timestamp == nil || self.timestamp != nil, timeToLive == nil || self.timeToLive != nil else { return nil }
    }

    private static func parts(of change: ColumnChange) -> (Expression, FastCell.Change)? {
        switch change.action {
        case .assign(let expression): (expression, change.column.isMultiCell ? .replace : .whole)
        case .add(let expression): (expression, .add)
        case .prepend(let expression): (expression, .prepend)
        case .append(let expression): (expression, .append)
        case .count(let expression, let isNegative): (expression, isNegative ? .decrement : .increment)
        default: nil
        }
    }
}

extension CQLType {
    /// Whether normalizing a value compares decimals. That can be slow, and the hot path has no `WorkMeter`.
    fileprivate var sortsDecimals: Bool {
        if kind == .set || kind == .map, ByteComparableEncoding(parts[0]).hasDecimals { return true }
        return parts.contains { $0.sortsDecimals }
    }
}
