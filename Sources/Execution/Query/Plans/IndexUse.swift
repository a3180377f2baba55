package import CQL
import DataModel
package import Storage

/// A restriction that an index can search for.
package struct IndexUse: Sendable {
    package let index: CompiledIndex
    /// The checks, all of which must hold: the two ends of a range, or several searches of one text column.
    package var checks: [Filter.Check]
    /// As in `Filter`.
    var comparesAsIPv6: Bool = false

    /// A static estimate of its selectivity. Lower is better.
    package var rank: Int {
        switch checks[0] {
        case .compare(.equal, _), .entry: 0
        case .contains, .containsKey, .text: 1
        case .isIn: 2
        case .between: 3
        case .like: 4
        default: checks.count > 1 ? 3 : 5
        }
    }

    var isLike: Bool { if case .like = checks[0] { true } else { false } }

    /// Returns the terms to search for. Empty if no row can match.
    package func terms(_ bindings: borrowing Bindings) throws(CQLError) -> [IndexTerms] {
        guard comparesAsIPv6 else { return try terms(bindings) { $0 } }
        // Terms are the stored addresses, so IPv4 and IPv6 each need their own range.
        return try terms(bindings, bound: MappedAddress.nearestIPv4) + terms(bindings, bound: MappedAddress.asIPv6)
    }

    /// Returns the clauses for a full-text index, or nil for any other index.
    func clauses(_ bindings: borrowing Bindings) throws(CQLError) -> [TextClause]? {
        guard index.target.analyzers != nil else { return nil }
        var clauses: [TextClause] = []
        var termCount: Int = 0
        // The rows are checked against all conditions anyway.
        for condition in checks.compactMap(\.textCondition) where termCount < TextQuery.maximumTokenCount {
            let added: [TextClause] = try condition.query(bindings).clauses
            clauses += added
            termCount += added.reduce(0) { $0 + $1.terms.count + ($1.prefix == nil ? 0 : 64) }
        }
        return clauses
    }

    /// - Parameter bound: converts the ends of a range.
    private func terms(_ bindings: borrowing Bindings, bound: ([UInt8]) -> [UInt8]) throws(CQLError) -> [IndexTerms] {
        var range: (start: [UInt8], end: [UInt8]?) = ([], nil)
        for check in checks {
            switch check {
            case .compare(.equal, let expression), .contains(let expression, _), .containsKey(let expression, _):
                return exact(try value(expression, bindings))
            case .compare(.notEqual, let expression):
                guard let term = index.target.terms(of: try value(expression, bindings)).first, hasOneValue(term) else {
                    break
                }
                return [.range(start: [], end: term), .range(start: term + [0], end: nil)]
            case .isIn(let membership):
                var found: [IndexTerms] = []
                for value in try membership.values(bindings, named: index.column.name) { found += exact(value) }
                return found
            case .entry(let key, _, let expression, let keyForm, let valueForm):
                let (key, value) = (try value(key, bindings), try value(expression, bindings))
                return (try? IndexTerm.ofEntry(key: key.span.bytes, keyForm, value: value.span.bytes, valueForm))
                    .map { [.one($0)] } ?? []
            case .like(let expression): return try like(try value(expression, bindings))
            case .between(let low, let high):
                try narrow(&range, .greaterOrEqual, bound(try value(low, bindings)))
                try narrow(&range, .lessOrEqual, bound(try value(high, bindings)))
            case .compare(let comparison, let expression):
                try narrow(&range, comparison, bound(try value(expression, bindings)))
            case .isNotIn, .notContains, .notContainsKey: break
            case .text: return []
            }
        }
        if comparesAsIPv6, let end = range.end, !ByteOrder.precedes(range.start, end) { return [] }
        return [.range(start: range.start, end: range.end)]
    }

    private func value(_ expression: Expression, _ bindings: borrowing Bindings) throws(CQLError) -> [UInt8] {
        try Restrictions.required(expression, bindings, named: index.column.name)
    }

    private func exact(_ value: [UInt8]) -> [IndexTerms] { index.target.terms(of: value).map { .one($0) } }

    private func hasOneValue(_ term: [UInt8]) -> Bool { term.count < IndexTerm.byteLimit && term != IndexTerm.empty }

    /// Narrows the range.
    private func narrow(
        _ range: inout (start: [UInt8], end: [UInt8]?), _ comparison: ComparisonOperator, _ value: [UInt8]
    ) throws(CQLError) {
        guard let term = index.target.terms(of: value).first else { return }
        // The bound on a clustering column may be the first value of a tuple.
        let isExcluded: Bool =
            !comparison.isInclusive && hasOneValue(term) && !comparesAsIPv6 && index.column.kind != .clustering
        switch comparison {
        case .greater, .greaterOrEqual:
            let start: [UInt8] = isExcluded ? term + [0] : term
            if ByteOrder.precedes(range.start, start) { range.start = start }
        default:
            let end: [UInt8] = isExcluded ? term : term + [0]
            if range.end.map({ ByteOrder.precedes(end, $0) }) ?? true { range.end = end }
        }
    }

    private func like(_ text: [UInt8]) throws(CQLError) -> [IndexTerms] {
        let pattern = try LikePattern(text)
        if !index.isContainsMode, pattern.hasLeadingWildcard {
            let patternText: String = pattern.hasTrailingWildcard ? "'%<term>%'" : "'%<term>'"
            throw .invalid(
                message:
                    "\(index.column.name) LIKE \(patternText) \(String(decoding: pattern.text, as: UTF8.self)) is only "
                    + "supported on properly indexed columns")
        }
        let words: [[UInt8]] = try pattern.words(index.target.analysis)
        return words.flatMap { word -> [IndexTerms] in
            let prefix: [UInt8] = IndexTerm.beginning(word)
            switch (pattern.hasLeadingWildcard, pattern.hasTrailingWildcard) {
            case (false, false): return (try? IndexTerm.of(word.span.bytes, index.target.form)).map { [.one($0)] } ?? []
            case (false, true): return [.range(start: prefix, end: prefix + [0xFF])]
            case (true, let hasTrailingWildcard):
                return [.range(start: [], end: nil, IndexPattern(bytes: prefix, isEnd: !hasTrailingWildcard))]
            }
        }
    }
}

/// Determines which restrictions of a SELECT indexes serve, and whether they serve all that the primary key does not.
struct IndexPlanner {
    let table: CompiledTable
    /// The restrictions that select neither partitions nor rows within selected partitions.
    private let conditions: [Filter]
    /// Whether there is a multi-column restriction, which no index serves.
    private let hasTuples: Bool
    /// With a token range, the restrictions other than clustering slices, which need no index in that case.
    private let tokenRangeFilters: [Filter]

    private let disjunctions: [Conjunct<Int>]
    /// Whether SAI serves IN. Cassandra's does not, so it does only in statements that Cassandra cannot run.
    private let servesMembership: Bool

    init(_ table: CompiledTable, _ restrictions: Restrictions, isRanked: Bool = false) {
        (self.table, disjunctions) = (table, restrictions.disjunctions)
        servesMembership = isRanked || restrictions.exceedsCassandra
        var conditions: [Filter] = restrictions.filters
        if !restrictions.namesPartitions {
            for (position, restriction) in restrictions.clustering.enumerated() {
                conditions.append(WhereAnalyzer.filter(table.clustering[position], restriction))
            }
            if let range = restrictions.clusteringRange { conditions += WhereAnalyzer.filters(table, range) }
        }
        self.conditions = conditions
        self.tokenRangeFilters = restrictions.hasTokenRange ? restrictions.filters : []
        self.hasTuples =
            !restrictions.namesPartitions
            && (restrictions.clusteringTuples != nil
                || restrictions.clusteringRange.map {
                    max($0.lower?.values.count ?? 0, $0.upper?.values.count ?? 0) > 1
                }
                    ?? false)
    }

    /// Whether there is no restriction for an index to serve.
    var isEmpty: Bool { conditions.isEmpty && !hasTuples }

    /// Whether some index serves a condition.
    var isServed: Bool { conditions.contains { condition in table.indexes.contains { $0.serves(condition) } } }

    /// Whether no filtering remains by Cassandra's rules: one legacy index, one SASI index, or all storage-attached
    /// indexes together serve every restriction.
    var isFullyServed: Bool { !hasTuples && servesAll(conditions) || servesAll(tokenRangeFilters) }

    private func servesAll(_ filters: [Filter]) -> Bool {
        guard !filters.isEmpty else { return false }
        let conditions: [Filter] = filters.map { Filter(column: $0.column, check: $0.check.simplified) }
        let attached: [CompiledIndex] = table.indexes.filter { $0.definition.family == .attached }
        let unserved: [Filter] = conditions.filter { condition in
            !attached.contains {
                $0.serves(condition)
                    || servesMembership && $0.column === condition.column && $0.servesMembership(condition.check)
            }
        }
        guard disjunctions.isEmpty else { return unserved.isEmpty }
        // Cassandra treats all searches in one collection as one restriction, which any index on it serves.
        let served: [Filter] = conditions.filter { condition in
            condition.check.isContainment && attached.contains { $0.serves(condition) }
        }
        let searched: Set<ObjectIdentifier> = Set(served.map { ObjectIdentifier($0.column) })
        if unserved.allSatisfy({ other in other.check.isContainment && searched.contains(ObjectIdentifier(other.column))
        }) {
            return true
        }
        return table.indexes.contains { index in
            switch index.definition.family {
            case .attached: false
            case .plain: conditions.count == 1 && index.serves(conditions[0])
            case .sasi: conditions.allSatisfy { index.serves($0) }
            }
        }
    }

    /// All restrictions that may drive a read, best first.
    var uses: [Conjunct<IndexUse>] {
        uses(of: conditions.indices.filter { !conditions[$0].isAlternative }.map { .one($0) } + disjunctions)
    }

    /// An OR counts only if an index can search for each of its alternatives.
    private func uses(of conjuncts: [Conjunct<Int>]) -> [Conjunct<IndexUse>] {
        var found: [Conjunct<IndexUse>] = uses(all: conjuncts.compactMap(\.leaf).map { conditions[$0] }).map {
            .one($0)
        }
        for case .any(let alternatives) in conjuncts {
            let searched: [[Conjunct<IndexUse>]] = alternatives.map { uses(of: $0) }
            if !searched.contains(where: \.isEmpty) { found += searched.count == 1 ? searched[0] : [.any(searched)] }
        }
        return found
    }

    private func uses(all filters: [Filter]) -> [IndexUse] {
        var uses: [IndexUse] = []
        for index in table.indexes {
            var range: IndexUse?
            for condition in filters where index.canSearch(condition) {
                if condition.check.isJoined {
                    if range == nil {
                        range = IndexUse(index: index, checks: [], comparesAsIPv6: condition.comparesAsIPv6)
                    }
                    range?.checks.append(condition.check)
                } else {
                    uses.append(
                        IndexUse(index: index, checks: [condition.check], comparesAsIPv6: condition.comparesAsIPv6))
                }
            }
            if let range { uses.append(range) }
        }
        // A pattern is unknown until it is bound, so LIKE prefers an index that serves every pattern.
        let searched: Set<ObjectIdentifier> = Set(
            uses.filter { $0.isLike && $0.index.isContainsMode }.map { ObjectIdentifier($0.index.column) })
        uses.removeAll { use in
            use.isLike && !use.index.isContainsMode && searched.contains(ObjectIdentifier(use.index.column))
        }
        return uses.sorted { $0.rank < $1.rank }
    }
}

extension CompiledIndex {
    fileprivate var isContainsMode: Bool { definition.options["mode"]?.uppercased() == "CONTAINS" }

    func serves(_ condition: Filter) -> Bool { condition.column === column && serves(condition.check) }
}

extension Filter.Check {
    /// Whether one index search combines it with the other checks of its kind.
    fileprivate var isJoined: Bool {
        if case .compare(let comparison, _) = self { return comparison.isRange }
        return textCondition != nil
    }

    /// The check with a single-value IN converted to an equality.
    var simplified: Filter.Check {
        guard case .isIn(.expressions(let values)) = self, values.count == 1 else { return self }
        return .compare(.equal, values[0])
    }

    /// Whether the filter requires a collection to contain a value, a key or an entry.
    fileprivate var isContainment: Bool {
        switch self {
        case .contains, .containsKey, .entry(_, .equal, _, _, _): true
        default: false
        }
    }
}
