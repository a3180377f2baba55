package struct ModelColumn: Hashable, Sendable {
    package enum Kind: Hashable, Sendable {
        case partitionKey, ascending, descending, `static`, regular
    }

    package let name: String
    package let type: ModelType
    package let kind: Kind

    package init(_ name: String, _ type: ModelType, _ kind: Kind) {
        self.name = name
        self.type = type
        self.kind = kind
    }

    package var isClustering: Bool { kind == .ascending || kind == .descending }
    package var isKey: Bool { isClustering || kind == .partitionKey }
}

/// The definition of the table `t`.
package struct ModelTable: Sendable {
    /// Key columns are in the order of the primary key.
    package var columns: [ModelColumn]

    package init(columns: [ModelColumn]) {
        self.columns = columns
    }

    package var partitionKey: [ModelColumn] { columns.filter { $0.kind == .partitionKey } }
    package var clustering: [ModelColumn] { columns.filter(\.isClustering) }
    package var statics: [ModelColumn] { columns.filter { $0.kind == .static } }
    package var regulars: [ModelColumn] { columns.filter { $0.kind == .regular } }

    /// The columns in the order of `SELECT *`.
    package var wildcard: [ModelColumn] {
        partitionKey + clustering
            + [statics, regulars].flatMap { $0.sorted { $0.name.utf8.lexicographicallyPrecedes($1.name.utf8) } }
    }
}

package enum ModelOperator: String, Sendable, CaseIterable {
    case equal = "="
    case less = "<"
    case atMost = "<="
    case greater = ">"
    case atLeast = ">="

    func holds(_ left: [ModelValue], _ right: [ModelValue]) -> Bool {
        if left == right { return self != .less && self != .greater }
        return left.lexicographicallyPrecedes(right)
            ? self == .less || self == .atMost : self == .greater || self == .atLeast
    }
}

/// A relation of a WHERE or IF clause.
package enum ModelRelation: Sendable {
    case compare(ModelColumn, ModelOperator, ModelValue)
    case among(ModelColumn, [ModelValue])
    case tuple([ModelColumn], ModelOperator, [ModelValue])
    case token([ModelColumn], ModelOperator, Int64)
    case contains(ModelColumn, ModelValue)
    case containsKey(ModelColumn, ModelValue)
    case entry(ModelColumn, key: ModelValue, value: ModelValue)
    case search(ModelColumn, ModelSearch, ModelValue)
    case differs(ModelColumn, ModelValue)
    /// An OR of ANDs.
    case any([[ModelRelation]])

    package var columns: [ModelColumn] {
        switch self {
        case .compare(let column, _, _), .among(let column, _), .contains(let column, _), .containsKey(let column, _),
            .entry(let column, _, _), .search(let column, _, _), .differs(let column, _):
            [column]
        case .any: []
        case .tuple(let columns, _, _), .token(let columns, _, _): columns
        }
    }

    /// - Parameter row: the non-null values, by column name.
    func holds(for row: [String: ModelValue]) -> Bool {
        let values: [ModelValue] = columns.compactMap { row[$0.name] }
        guard values.count == columns.count else { return false }
        return switch self {
        case .compare(_, let comparison, let value): comparison.holds(values, [value])
        case .differs(_, let value): values[0] != value
        case .any(let alternatives): alternatives.contains { $0.allSatisfy { $0.holds(for: row) } }
        case .among(_, let candidates): candidates.contains(values[0])
        case .tuple(_, let comparison, let bound): comparison.holds(values, bound)
        case .token(_, let comparison, let token): comparison.holds([.bigint(ModelToken.of(values))], [.bigint(token)])
        case .contains(_, let value): values[0].elements.contains(value)
        case .containsKey(_, let key): values[0].entries.contains { $0.key == key }
        case .entry(_, let key, let value): values[0].entries.contains { $0.key == key && $0.value == value }
        case .search(_, let search, let query): search.holds(query, in: values[0])
        }
    }
}

/// What a write does to one column.
package enum ModelChange: Sendable {
    case assign(ModelValue?)
    /// `c = c + value`, on a collection or a counter.
    case add(ModelValue)
    case prepend(ModelValue)
    /// `c = c - value`: elements of a list or set, or keys of a map.
    case remove(ModelValue)
    case put(key: ModelValue, value: ModelValue?)
    /// Only in a conditional write or a transaction.
    case compute(ModelSum.Use, ModelSum)
    /// `DELETE c`.
    case delete
}

package struct ModelWrite: Sendable {
    package enum Verb: Sendable {
        case insert, update, delete
    }

    package enum Condition: Sendable {
        case exists, notExists
        case holds(ModelRelation)
        case column(ModelCondition)
    }

    package var verb: Verb
    package var key: [ModelRelation]
    /// Empty for a DELETE of rows or partitions.
    package var changes: [(column: ModelColumn, change: ModelChange)] = []
    /// Nil lets the server choose.
    package var timestamp: Int64?
    /// The TTL in periods of `ReferenceModel.periodSeconds`; 0 for none, and nil for the table's default.
    package var ttlPeriods: Int?
    package var condition: Condition?
    /// Whether the write and its condition are sent as a transaction.
    package var isTransaction: Bool = false

    package init(_ verb: Verb, key: [ModelRelation]) {
        self.verb = verb
        self.key = key
    }
}

package enum ModelSelector: Sendable {
    case column(ModelColumn)
    case writeTime(ModelColumn)
    /// The column's TTL in periods, rounded up.
    case timeToLive(ModelColumn)
    case element(ModelColumn, key: ModelValue)
    /// With a nil column, `count(*)`.
    case count(ModelColumn?)
    case minimum(ModelColumn)
    case maximum(ModelColumn)

    package var type: ModelType {
        switch self {
        case .column(let column), .minimum(let column), .maximum(let column): return column.type
        case .writeTime, .count: return .bigint
        case .timeToLive: return .int
        case .element(let column, _):
            guard case .map(_, let value) = column.type else { return column.type }
            return value
        }
    }

    var isAggregate: Bool {
        switch self {
        case .count, .minimum, .maximum: true
        default: false
        }
    }
}

package struct ModelQuery: Sendable {
    /// Nil for the table itself.
    package var view: ModelView?
    /// Empty for `*`.
    package var selectors: [ModelSelector] = []
    package var isDistinct: Bool = false
    package var relations: [ModelRelation] = []
    package var groups: [ModelColumn] = []
    /// The first clustering column, if ORDER BY reverses it.
    package var reversed: ModelColumn?
    package var ranking: ModelRanking?
    package var offset: Int?
    package var perPartitionLimit: Int?
    package var limit: Int?
    package var allowsFiltering: Bool = false

    package init() {}
}

package enum ModelStatement: Sendable {
    case write(ModelWrite)
    case batch([ModelWrite], kind: String)
    case select(ModelQuery)
    case addColumn(ModelColumn)
    /// With a timestamp, newer cells reappear if the column is added again.
    case dropColumn(ModelColumn, timestamp: Int64?)
    /// Sets `default_time_to_live`, in periods.
    case defaultTTLPeriods(Int)
    case createView(ModelView)
    case truncate
}
