/// SELECT.
package struct SelectStatement: Hashable, Sendable {
    package let table: QualifiedName
    package let isJSON: Bool
    package let isDistinct: Bool
    package let selection: Selection
    package let whereClause: WhereClause
    package let groupBy: [Selector]
    package let orderBy: [Ordering]
    /// An integer literal or a bind marker.
    package let perPartitionLimit: Term?
    /// An integer literal or a bind marker.
    package let limit: Term?
    package let allowsFiltering: Bool
    /// USING TIMEOUT: a literal or a bind marker.
    package let timeout: Term?
    /// Whether the statement reads `changes(table)`.
    package var readsChanges: Bool = false
    /// The number of ranked rows to skip.
    package var offset: Term?
}

/// The columns that a SELECT or a view selects.
package enum Selection: Hashable, Sendable {
    /// `*`.
    case all
    case items([SelectedItem])
}

/// One selector and its optional alias.
package struct SelectedItem: Hashable, Sendable {
    package let selector: Selector
    package let alias: String?

    package init(selector: Selector, alias: String? = nil) {
        self.selector = selector
        self.alias = alias
    }
}

/// One item of ORDER BY.
package struct Ordering: Hashable, Sendable {
    package let column: String
    /// The vector after ANN OF. Nil when ordering by a clustering column.
    package let nearestTo: Term?
    /// The text after BM25 OF.
    package let rankedBy: Term?
    package var isPrefix: Bool = false
    package var weight: Term?
    package let isDescending: Bool

    package init(column: String, nearestTo: Term? = nil, rankedBy: Term? = nil, isDescending: Bool = false) {
        self.column = column
        self.nearestTo = nearestTo
        self.rankedBy = rankedBy
        self.isDescending = isDescending
    }
}
