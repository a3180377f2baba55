package import CQL
import DataModel

/// Classifies the relations of a WHERE clause into partition restrictions, clustering restrictions and filters.
package struct WhereAnalyzer {
    package enum Purpose {
        case select(allowsFiltering: Bool)
        case modification(String)
    }

    let table: CompiledTable
    let purpose: Purpose
    private var keyRestrictions: [String: KeyRestriction] = [:]
    private var keyFilters: [Filter] = []
    private var clusteringValues: [Int: KeyRestriction] = [:]
    var lowerBounds: [Int: RangeBound] = [:]
    var upperBounds: [Int: RangeBound] = [:]
    /// Keyed by the position of their first column.
    var clusteringTuples: [Int: ClusteringTuples] = [:]
    private var clusteringFilters: [(position: Int, filter: Filter)] = []
    /// The first non-key column that a modification restricts, which is an error.
    private var nonKeyColumn: String?
    var result = Restrictions()

    package init(_ table: CompiledTable, purpose: Purpose) {
        self.table = table
        self.purpose = purpose
    }

    /// Returns the error for a custom index expression, which no index class supports.
    func indexExpressionError(of expression: IndexExpression, isOnly: Bool) -> CQLError {
        guard isOnly else {
            return .invalid(message: "Multiple custom index expressions in a single query are not supported")
        }
        guard let found = table.definition.index(named: expression.index) else {
            return .invalid(
                message: "Invalid index expression, index \(expression.index) not found for "
                    + "\(table.keyspace).\(table.name)")
        }
        return .invalid(
            message: found.index.family == .plain
                ? "Only CUSTOM indexes may be used in custom index expressions, \(expression.index) is not valid"
                : "Index \(expression.index) does not support custom expressions")
    }

    package mutating func analyze(
        _ whereClause: WhereClause, _ binder: inout TermBinder
    ) throws(CQLError) -> Restrictions {
        if let expression = whereClause.indexExpressions.first {
            throw indexExpressionError(of: expression, isOnly: whereClause.indexExpressions.count == 1)
        }
        for relation in whereClause.relations { try add(relation, &binder) }
        try assemblePartitionKey(&binder)
        if let nonKeyColumn {
            throw .invalid(message: "Non PRIMARY KEY columns found in where clause: \(nonKeyColumn)")
        }
        try assembleClustering()
        for disjunction in whereClause.disjunctions {
            let conjunct: Conjunct<Int> = try add(disjunction, &binder)
            result.disjunctions.append(conjunct)
        }
        return result
    }

    private mutating func add(_ relation: Relation, _ binder: inout TermBinder) throws(CQLError) {
        switch relation.subject {
        case .column where allowsFilters, .element where allowsFilters: break
        default: try relation.rejectInequality()
        }
        switch relation.predicate {
        case .contains where !allowsFilters: throw .invalid(message: "Cannot use \(statementName) with CONTAINS")
        case .containsKey where !allowsFilters: throw .invalid(message: "Cannot use \(statementName) with CONTAINS KEY")
        default: break
        }
        switch relation.subject {
        case .column(let name): try addColumn(try table.required(name), relation.predicate, &binder)
        case .columns(let names): try addColumns(names, relation, &binder)
        case .token(let names): try addToken(names, relation.predicate, &binder)
        case .element(let name, let key): try addElement(try table.required(name), key, relation.predicate, &binder)
        }
    }

    var allowsFilters: Bool {
        if case .select = purpose { return true }
        return false
    }

    // MARK: Single columns

    private mutating func addColumn(
        _ column: CompiledColumn, _ predicate: Predicate, _ binder: inout TermBinder
    ) throws(CQLError) {
        switch column.kind {
        case .partitionKey: try addPartitionColumn(column, predicate, &binder)
        case .clustering: try addClusteringColumn(column, predicate, &binder)
        case .static, .regular:
            guard allowsFilters else {
                if nonKeyColumn == nil { nonKeyColumn = column.name }
                return
            }
            result.filters.append(try filter(column, predicate, &binder))
        }
    }

    private mutating func addPartitionColumn(
        _ column: CompiledColumn, _ predicate: Predicate, _ binder: inout TermBinder
    ) throws(CQLError) {
        guard let restriction = try keyRestriction(column, predicate, &binder) else {
            guard allowsFilters else {
                throw .invalid(
                    message: "Only EQ and IN relation are supported on the partition key (unless you use the token() "
                        + "function) for \(statementName) statements")
            }
            keyFilters.append(try filter(column, predicate, &binder))
            return
        }
        if let earlier = keyRestrictions[column.name] { throw WhereAnalyzer.restrictedTwiceError(column, earlier) }
        keyRestrictions[column.name] = restriction
    }

    private mutating func addClusteringColumn(
        _ column: CompiledColumn, _ predicate: Predicate, _ binder: inout TermBinder
    ) throws(CQLError) {
        let position: Int = column.slot
        if let restriction = try keyRestriction(column, predicate, &binder) {
            try addValue(restriction, column)
            return
        }
        switch predicate {
        case .compare(let comparison, let term) where comparison.isRange:
            let value = try binder.bind(term, to: column.type, named: column.name)
            try addBound(
                position, comparison, RangeBound(values: [value], isInclusive: comparison.isInclusive), column.name)
        case .between(let low, let high):
            let lower = try binder.bind(low, to: column.type, named: column.name)
            let upper = try binder.bind(high, to: column.type, named: column.name)
            try addBound(position, .greaterOrEqual, RangeBound(values: [lower], isInclusive: true), column.name)
            try addBound(position, .lessOrEqual, RangeBound(values: [upper], isInclusive: true), column.name)
        default:
            guard allowsFilters else {
                throw .invalid(
                    message: "Invalid restriction on clustering column \(column.name) for \(statementName) statements")
            }
            clusteringFilters.append((position, try filter(column, predicate, &binder)))
        }
    }

    mutating func addValue(_ restriction: KeyRestriction, _ column: CompiledColumn) throws(CQLError) {
        if let earlier = clusteringValues[column.slot] { throw WhereAnalyzer.restrictedTwiceError(column, earlier) }
        guard lowerBounds[column.slot] == nil, upperBounds[column.slot] == nil else {
            throw .invalid(
                message: "Column \"\(column.name)\" cannot be restricted by both an equality and an inequality relation"
            )
        }
        clusteringValues[column.slot] = restriction
    }

    mutating func addBound(
        _ position: Int, _ comparison: ComparisonOperator, _ bound: RangeBound, _ name: String
    ) throws(CQLError) {
        if let earlier = clusteringValues[position] {
            throw WhereAnalyzer.restrictedTwiceError(table.clustering[position], earlier)
        }
        for column in table.clustering.dropFirst(position).prefix(bound.values.count) {
            try column.type.rejectCompositeRange()
        }
        switch comparison {
        case .greater, .greaterOrEqual:
            guard lowerBounds[position] == nil else {
                throw .invalid(message: "More than one restriction was found for the start bound on \(name)")
            }
            lowerBounds[position] = bound
        default:
            guard upperBounds[position] == nil else {
                throw .invalid(message: "More than one restriction was found for the end bound on \(name)")
            }
            upperBounds[position] = bound
        }
    }

    private func keyRestriction(
        _ column: CompiledColumn, _ predicate: Predicate, _ binder: inout TermBinder
    ) throws(CQLError) -> KeyRestriction? {
        switch predicate {
        case .compare(.equal, let term): return .equal(try binder.bind(term, to: column.type, named: column.name))
        // A single-value IN is an equality, also for ordering by later clustering columns.
        case .isIn(.terms(let terms)) where terms.count == 1:
            return .equal(try binder.bind(terms[0], to: column.type, named: column.name))
        case .isIn(let values): return .isIn(try membership(values, column, &binder))
        default: return nil
        }
    }

    private func membership(
        _ values: MembershipValues, _ column: CompiledColumn, _ binder: inout TermBinder
    ) throws(CQLError) -> Membership {
        switch values {
        case .terms(let terms):
            var bound: [Expression] = []
            for term in terms { bound.append(try binder.bind(term, to: column.type, named: column.name)) }
            return .expressions(bound)
        case .bindMarker(let marker):
            let type = CQLType.list(column.type, isMultiCell: false)
            return .list(
                try binder.bind(.bindMarker(marker), to: type, named: "in(\(column.name))"), element: column.type)
        }
    }

    func filter(
        _ column: CompiledColumn, _ predicate: Predicate, _ binder: inout TermBinder
    ) throws(CQLError) -> Filter {
        func bound(_ term: Term) throws(CQLError) -> Expression {
            try binder.bind(term, to: column.type, named: column.name)
        }
        try checkSingleCell(column, predicate)
        switch predicate {
        case .compare(let comparison, let term):
            if comparison.isRange { try checkRange(column.type) }
            return Filter(
                column: column, check: try Filter.comparisonCheck(column, of: table, comparison, try bound(term)))
        case .matches(let mode, let term):
            let value: Expression = try binder.bind(term, to: .text, named: column.name)
            return Filter(column: column, check: try Filter.textCheck(column, of: table, mode, value))
        case .isIn(let values): return Filter(column: column, check: .isIn(try membership(values, column, &binder)))
        case .isNotIn(let values):
            return Filter(column: column, check: .isNotIn(try membership(values, column, &binder)))
        case .between(let low, let high):
            try checkRange(column.type)
            return Filter(column: column, check: .between(try bound(low), try bound(high)))
        case .contains(let term):
            let (value, form) = try element(column, term, ofKeys: false, &binder)
            return Filter(column: column, check: .contains(value, element: form))
        case .containsKey(let term):
            let (value, form) = try element(column, term, ofKeys: true, &binder)
            return Filter(column: column, check: .containsKey(value, element: form))
        case .notContains(let term):
            let (value, form) = try element(column, term, ofKeys: false, &binder)
            return Filter(column: column, check: .notContains(value, element: form))
        case .notContainsKey(let term):
            let (value, form) = try element(column, term, ofKeys: true, &binder)
            return Filter(column: column, check: .notContainsKey(value, element: form))
        case .like(let term):
            let pattern: Expression = try bound(term)
            let isIndexed: Bool = table.indexes.contains { $0.column === column && $0.serves(.like(pattern)) }
            guard case .select(let allowsFiltering) = purpose, allowsFiltering || isIndexed,
                column.type == .text || column.type == .ascii
            else {
                throw .invalid(
                    message: "LIKE restriction is only supported on properly indexed columns. \(column.name) LIKE "
                        + "\(term.cqlText) is not valid.")
            }
            return Filter(column: column, check: .like(pattern))
        case .isNotNull:
            throw .invalid(message: "Unsupported restriction: \(column.name) IS NOT NULL")
        }
    }

    /// Rejects a comparison of an entire multi-cell column.
    private func checkSingleCell(_ column: CompiledColumn, _ predicate: Predicate) throws(CQLError) {
        let operatorText: String
        switch predicate {
        case .compare(let comparison, _): operatorText = comparison.rawValue
        case .isIn: operatorText = "IN"
        case .isNotIn: operatorText = "NOT IN"
        case .between: operatorText = "BETWEEN"
        default: return
        }
        guard column.isMultiCell else { return }
        let name: String = "\(column.name)' (\(column.type.cqlName))"
        if case .userDefined = column.type {
            throw .invalid(message: "Non-frozen UDT column '\(name) cannot be restricted by any relation")
        }
        throw .invalid(message: "Collection column '\(name) cannot be restricted by a '\(operatorText)' relation")
    }

    /// Rejects range restrictions on types that contain durations, which have no total order (1mo versus 30d).
    private func checkRange(_ type: CQLType) throws(CQLError) {
        try type.rejectCompositeRange()
        guard type.containsDurations else { return }
        throw .invalid(message: "Slice restrictions are not supported on \(type.durationsText)")
    }

    private func element(
        _ column: CompiledColumn, _ term: Term, ofKeys: Bool, _ binder: inout TermBinder
    ) throws(CQLError) -> (Expression, ByteComparableEncoding) {
        let operatorText: String = ofKeys ? "CONTAINS KEY" : "CONTAINS"
        let type: CQLType
        switch column.type {
        case .list(let element, _) where !ofKeys: type = element
        case .set(let element, _) where !ofKeys: type = element
        case .map(let key, let value, _): type = ofKeys ? key : value
        default:
            throw .invalid(
                message: "Cannot use \(operatorText) on non-\(ofKeys ? "map" : "collection") column \(column.name)")
        }
        let name: String = "\(ofKeys ? "key" : "value")(\(column.name))"
        return (try binder.bind(term, to: type, named: name), ByteComparableEncoding(type))
    }

    mutating func addElement(
        _ column: CompiledColumn, _ key: Term, _ predicate: Predicate, _ binder: inout TermBinder
    ) throws(CQLError) {
        guard allowsFilters else {
            throw .invalid(message: "Non PRIMARY KEY columns found in where clause: \(column.name)")
        }
        if case .list = column.type {
            throw .invalid(
                message: "Indexes on list entries (\(column.name)[index] = value) are not currently supported.")
        }
        guard case .map(let keyType, let valueType, let isMultiCell) = column.type else {
            throw .invalid(message: "Column \(column.name) cannot be used as a map")
        }
        guard isMultiCell else {
            throw .invalid(
                message: "Map-entry equality predicates on frozen map column \(column.name) are not supported")
        }
        guard case .compare(let comparison, let term) = predicate else {
            throw .invalid(message: "Unsupported relation on an entry of map \(column.name)")
        }
        if comparison.isRange { try checkRange(valueType) }
        let keyExpression = try binder.bind(key, to: keyType, named: "key(\(column.name))")
        let value = try binder.bind(term, to: valueType, named: "value(\(column.name))")
        let check = Filter.Check.entry(
            key: keyExpression, comparison, value, keyForm: ByteComparableEncoding(keyType),
            valueForm: ByteComparableEncoding(valueType))
        result.filters.append(Filter(column: column, check: check))
    }

    // MARK: Assembly

    private mutating func assemblePartitionKey(_ binder: inout TermBinder) throws(CQLError) {
        let missing: [String] = table.partitionKey.map(\.name).filter { keyRestrictions[$0] == nil }
        if missing.isEmpty {
            for column in table.partitionKey {
                guard let restriction = keyRestrictions[column.name] else { continue }
                result.partitionKey.append(restriction)
                guard case .equal(let expression) = restriction else {
                    binder.markers.partitionKeyMarkers.append(nil)
                    continue
                }
                binder.markers.partitionKeyMarkers.append(expression.markerIndex)
            }
        } else {
            guard case .select = purpose else {
                throw .invalid(message: "Some partition key parts are missing: \(missing.joined(separator: ", "))")
            }
            for column in table.partitionKey {
                guard let restriction = keyRestrictions[column.name] else { continue }
                result.filters.append(WhereAnalyzer.filter(column, restriction))
            }
        }
        result.filters += keyFilters
    }

    static func filter(_ column: CompiledColumn, _ restriction: KeyRestriction) -> Filter {
        switch restriction {
        case .equal(let expression): Filter(column: column, check: .compare(.equal, expression))
        case .isIn(let membership): Filter(column: column, check: .isIn(membership))
        }
    }

    /// Converts the bounds of a range to filters on its first column.
    static func filters(_ table: CompiledTable, _ range: ClusteringRange) -> [Filter] {
        let column: CompiledColumn = table.clustering[range.position]
        var filters: [Filter] = []
        if let lower = range.lower {
            filters.append(
                Filter(column: column, check: .compare(lower.isInclusive ? .greaterOrEqual : .greater, lower.values[0]))
            )
        }
        if let upper = range.upper {
            filters.append(
                Filter(column: column, check: .compare(upper.isInclusive ? .lessOrEqual : .less, upper.values[0])))
        }
        return filters
    }

    private mutating func assembleClustering() throws(CQLError) {
        try checkTuples()
        var position = 0
        var tail = ClusteringTail()
        while position < table.clustering.count {
            if let restriction = clusteringValues.removeValue(forKey: position) {
                if tail.parts.isEmpty {
                    result.clustering.append(restriction)
                } else {
                    tail.parts.append(.column(restriction))
                }
                position += 1
            } else if let tuples = clusteringTuples.removeValue(forKey: position) {
                tail.parts.append(.tuples(tuples))
                position += tuples.columnCount
            } else {
                break
            }
        }
        if !tail.parts.isEmpty { result.clusteringTuples = tail }
        if let unreached = clusteringTuples.keys.min() { throw skippedColumnError(unreached) }
        if lowerBounds[position] != nil || upperBounds[position] != nil {
            result.clusteringRange = ClusteringRange(
                position: position, lower: lowerBounds[position], upper: upperBounds[position])
            lowerBounds[position] = nil
            upperBounds[position] = nil
        }
        try addSkippedClustering()
        result.filters += clusteringFilters.map(\.filter)
    }

    /// Returns whether filtering is permitted: with ALLOW FILTERING, or if an index serves one of the checks.
    private func allowsFilters(for checks: [Filter]) -> Bool {
        guard case .select(let allowsFiltering) = purpose else { return false }
        return allowsFiltering || checks.contains { check in table.indexes.contains { $0.serves(check) } }
    }

    /// Rejects a column that is restricted both in a tuple and individually.
    private func checkTuples() throws(CQLError) {
        for (first, tuples) in clusteringTuples {
            for position in first..<(first + tuples.columnCount)
            where clusteringValues[position] != nil || lowerBounds[position] != nil || upperBounds[position] != nil
                || position > first && clusteringTuples[position] != nil
            {
                throw WhereAnalyzer.restrictedTwiceError(table.clustering[position], .isIn(.expressions([])))
            }
        }
    }

    /// Restrictions on clustering columns after a gap or after a range cannot use the clustering order.
    private mutating func addSkippedClustering() throws(CQLError) {
        for position in 0..<table.clustering.count {
            let column = table.clustering[position]
            if max(lowerBounds[position]?.values.count ?? 0, upperBounds[position]?.values.count ?? 0) > 1 {
                throw .invalid(message: "Multi-column slice restrictions cannot be used for filtering.")
            }
            let range = ClusteringRange(
                position: position, lower: lowerBounds[position], upper: upperBounds[position])
            var checks: [Filter] = WhereAnalyzer.filters(table, range)
            if let restriction = clusteringValues[position] { checks.append(WhereAnalyzer.filter(column, restriction)) }
            guard !checks.isEmpty else { continue }
            if allowsFilters(for: checks) {
                result.filters += checks
            } else if let range = result.clusteringRange, range.position < position {
                throw .invalid(
                    message: "Clustering column \"\(column.name)\" cannot be restricted (preceding column "
                        + "\"\(table.clustering[range.position].name)\" is restricted by a non-EQ relation)")
            } else {
                throw skippedColumnError(position)
            }
        }
    }

    private func skippedColumnError(_ position: Int) -> CQLError {
        let first: Int = result.exactClusteringCount
        let preceding: String = first < table.clustering.count ? table.clustering[first].name : ""
        return WhereAnalyzer.clusteringGapError(preceding, before: table.clustering[position].name)
    }

    static func clusteringGapError(_ preceding: String, before name: String) -> CQLError {
        .invalid(
            message: "PRIMARY KEY column \"\(name)\" cannot be restricted as preceding column "
                + "\"\(preceding)\" is not restricted")
    }

    var statementName: String {
        if case .modification(let name) = purpose { return name }
        return "SELECT"
    }

    static func restrictedTwiceError(_ column: CompiledColumn, _ earlier: KeyRestriction) -> CQLError {
        var operatorText = "an Equal"
        if case .isIn = earlier { operatorText = "a IN" }
        return .invalid(
            message: "\(column.name) cannot be restricted by more than one relation if it includes \(operatorText)")
    }
}

extension ComparisonOperator {
    var isRange: Bool { self != .equal && self != .notEqual }
    var isInclusive: Bool { self == .lessOrEqual || self == .greaterOrEqual || self == .equal }
}
