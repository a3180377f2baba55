/// `BEGIN TRANSACTION … COMMIT TRANSACTION`.
package struct TransactionStatement: Hashable, Sendable {
    /// `LET name = (SELECT …)`.
    package struct Variable: Hashable, Sendable {
        package let name: String
        package let select: SelectStatement
    }

    /// One column of `SELECT row.column, …`.
    package struct Output: Hashable, Sendable {
        package let reference: RowReference
        package let alias: String?
    }

    package enum ResultClause: Hashable, Sendable {
        case none
        case references([Output])
        case select(SelectStatement)
    }

    package struct Branch: Hashable, Sendable {
        /// Nil for ELSE, and in a transaction without IF.
        package let condition: TransactionCondition?
        package let modifications: [Modification]
    }

    /// The value of USING ID.
    package let id: Term?
    package let timeout: Term?
    package let variables: [Variable]
    package let resultClause: ResultClause
    /// The first one whose condition holds is executed.
    package let branches: [Branch]
}

/// `row.column`: a value that a LET of the same transaction has read, or a part of one.
package struct RowReference: Hashable, Sendable {
    package enum Part: Hashable, Sendable {
        /// `.name`
        case field(String)
        /// `[key]`
        case element(Term)
    }

    package let row: String
    package let column: String
    package var parts: [Part] = []

    package init(row: String, column: String) {
        (self.row, self.column) = (row, column)
    }
}

/// The condition after IF in a transaction.
package indirect enum TransactionCondition: Hashable, Sendable {
    case all([TransactionCondition])
    case any([TransactionCondition])
    case compare(Term, ComparisonOperator, Term)
    /// `term IS NULL`, or with false `term IS NOT NULL`.
    case isNull(Term, Bool)
    /// `row IS NULL`, or with false `row IS NOT NULL`.
    case isMissing(row: String, Bool)
}
