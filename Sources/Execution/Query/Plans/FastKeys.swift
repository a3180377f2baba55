import DataModel

/// The source of a value on the hot path: a bound or computed value, or a constant known at prepare time.
enum FastSource: Sendable {
    case marker(Int)
    case constant([UInt8])
}

/// The expressions that are evaluated once per request. Their results follow the bound values, and are used like them.
struct ComputedValues: Sendable {
    let markerCount: Int
    private(set) var expressions: [Expression] = []

    init(markerCount: Int) {
        self.markerCount = markerCount
    }

    var valueCount: Int { markerCount + expressions.count }

    var markers: [Int] { Set(expressions.flatMap(\.markers)).sorted() }

    var isVolatile: Bool { expressions.contains(where: \.isVolatile) }

    mutating func source(of expression: Expression) -> FastSource {
        switch expression {
        case .marker(let index, _, _): return .marker(index)
        case .constant(let bytes?): return .constant(bytes)
        default:
            expressions.append(expression)
            return .marker(valueCount - 1)
        }
    }
}

/// One value on the hot path: its source, and the column whose type it must have.
struct FastValue: Sendable {
    let source: FastSource
    let column: CompiledColumn
    /// Whether the value may contain sets or maps that the client did not sort.
    let isUnordered: Bool

    init(_ source: FastSource, _ column: CompiledColumn) {
        self.source = source
        self.column = column
        if case .marker = source { self.isUnordered = column.form.hasUnorderedParts } else { self.isUnordered = false }
    }
}

/// The restrictions on the primary key that the hot path encodes directly. `Restrictions` evaluates the others.
struct FastKeys: Sendable {
    /// One end of the slice, in clustering order.
    struct Bound: Sendable {
        let value: FastValue
        let isInclusive: Bool
    }

    /// Empty if the statement has a list of partitions.
    let partitionKey: [FastValue]
    /// The marker of that list, if its elements are whole keys that need no conversion.
    private(set) var listMarker: Int?
    /// The clustering prefix. The bounds apply to the next column.
    private(set) var clustering: [FastValue] = []
    private(set) var start: Bound?
    private(set) var end: Bound?
    /// Whether the prefix and the bounds are the only clustering restrictions.
    private(set) var isOneSlice: Bool = false

    init(_ restrictions: Restrictions, _ table: CompiledTable, _ computed: inout ComputedValues) {
        partitionKey = FastKeys.values(restrictions.partitionKey.map(\.simplified), table.partitionKey, &computed) ?? []
        if table.partitionKey.count == 1, case .isIn(.list(let list, _))? = restrictions.partitionKey.first,
            !table.partitionKey[0].form.hasUnorderedParts
        {
            listMarker = list.markerIndex
        }
        let range: ClusteringRange? = restrictions.clusteringRange
        let position: Int = restrictions.clustering.count
        if let range {
            guard range.position == position, position < table.clustering.count,
                !table.clustering[position].type.sortsDecimals,
                range.lower?.values.count ?? 1 == 1, range.upper?.values.count ?? 1 == 1
            else { return }
        }
        guard restrictions.clusteringTuples == nil, restrictions.omittedClusteringCount == 0,
            let prefix = FastKeys.values(restrictions.clustering, table.clustering, &computed)
        else { return }
        (clustering, isOneSlice) = (prefix, true)
        guard let range else { return }
        let column: CompiledColumn = table.clustering[position]
        let bounds: [Bound?] = [range.lower, range.upper].map { bound in
            bound.map {
                Bound(value: FastValue(computed.source(of: $0.values[0]), column), isInclusive: $0.isInclusive)
            }
        }
        (start, end) = column.definition.isDescending ? (bounds[1], bounds[0]) : (bounds[0], bounds[1])
    }

    var hasLists: Bool { partitionKey.isEmpty || !isOneSlice }

    /// Returns nil unless each column is restricted to a single value.
    private static func values(
        _ restrictions: [KeyRestriction], _ columns: [CompiledColumn], _ computed: inout ComputedValues
    ) -> [FastValue]? {
        var (values, extended): ([FastValue], ComputedValues) = ([], computed)
        for (restriction, column) in zip(restrictions, columns) {
            guard case .equal(let expression) = restriction, !column.type.sortsDecimals else { return nil }
            values.append(FastValue(extended.source(of: expression), column))
        }
        computed = extended
        return values
    }
}

extension KeyRestriction {
    /// An IN with one value is an equality.
    fileprivate var simplified: KeyRestriction {
        if case .isIn(.expressions(let values)) = self, values.count == 1 { .equal(values[0]) } else { self }
    }
}

extension CQLType {
    /// Whether normalizing a value compares decimals. That can be slow, so it needs a `WorkMeter`.
    var sortsDecimals: Bool {
        if kind == .set || kind == .map, ByteComparableEncoding(parts[0]).hasDecimals { return true }
        return parts.contains { $0.sortsDecimals }
    }
}

extension Expression {
    /// The indexes of the markers that it uses.
    var markers: [Int] {
        switch self {
        case .constant: []
        case .marker(let index, _, _): [index]
        case .list(let parts, _), .set(let parts, _, _), .tuple(let parts), .vector(let parts, _), .call(_, let parts):
            parts.flatMap(\.markers)
        case .map(let entries, _, _): entries.flatMap { $0.key.markers + $0.value.markers }
        case .documentField(let document, _): document.markers
        }
    }

    /// Whether a marker is a part of it. Such a marker may get another type than a literal in its place would have.
    var hasNestedMarkers: Bool { markerIndex == nil && !markers.isEmpty }
}

extension Restrictions {
    var keyExpressions: [Expression] {
        var expressions: [Expression] = []
        _ = mappingKeys { expression in
            expressions.append(expression)
            return expression
        }
        return expressions
    }
}
