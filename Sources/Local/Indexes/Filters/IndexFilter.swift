package import TextAnalysis

/// One condition in one index.
package struct IndexLookup: Hashable, Sendable {
    package let index: UInt64
    package let terms: [IndexTerms]
    /// Set for a full-text index, instead of `terms`.
    package let clauses: [TextClause]?

    package init(index: UInt64, terms: [IndexTerms] = [], clauses: [TextClause]? = nil) {
        (self.index, self.terms, self.clauses) = (index, terms, clauses)
    }

    /// Whether its first rows in ring order can be found without reading all of its entries.
    package var isInRingOrder: Bool { terms.allSatisfy { if case .one = $0 { true } else { false } } }
}

/// The indexed conditions that the results of a search must meet.
package enum IndexFilter: Hashable, Sendable {
    /// The rows that any of the lookups finds.
    case lookups([IndexLookup])
    case all([IndexFilter])
    case any([IndexFilter])
    /// A filter that the coordinator has evaluated.
    case rows(RowSet)

    package var allLookups: [IndexLookup] {
        switch self {
        case .lookups(let lookups): lookups
        case .all(let filters), .any(let filters): filters.flatMap(\.allLookups)
        case .rows: []
        }
    }

    /// Computes the set of rows.
    ///
    /// - Parameter find: must unite the matches of all SSTables, memtables and replicas that the read depends on. Each may
    ///   have another column of a row, so none can be intersected by itself.
    package func evaluate(_ find: ([IndexLookup]) async throws -> RowSet) async throws -> RowSet {
        switch self {
        case .rows(let rows): return rows
        case .lookups(let lookups): return try await find(lookups)
        case .all(let filters):
            var rows: RowSet = .all
            for filter in filters where !rows.isEmpty { rows = rows.intersection(try await filter.evaluate(find)) }
            return rows
        case .any(let filters):
            var rows: RowSet = RowSet([])
            for filter in filters where rows.end != 0 {
                rows = RowSet(uniting: [rows, try await filter.evaluate(find)])
            }
            return rows
        }
    }
}

/// How a search combines its index with others, and what it returns.
package struct IndexCombination: Hashable, Sendable {
    package enum Goal: UInt8, Sendable {
        case keys
        /// The keys of the matches' partitions.
        case partitions
        /// The `RowSet` of the filter.
        case numbers
        /// The first entries in the order of their values.
        case ascending, descending
    }

    package var goal: Goal = .keys
    /// Further lookups whose matches are returned too.
    package var alternatives: [IndexLookup] = []
    package var filter: IndexFilter?
    /// The number of entries that a shard reads for each lookup of the filter.
    package var filterLimit: Int = 0

    package init() {}

    /// The evaluated filter, unless it admits everything.
    var rows: RowSet? { if case .rows(let rows)? = filter, rows.end != 0 { rows } else { nil } }
    /// The evaluated filter, if it is of use for a search of the whole ring.
    var completeRows: RowSet? { rows?.isComplete == true ? rows : nil }
}
