/// `BEGIN TRANSACTION … COMMIT TRANSACTION`.
package struct TransactionStatement: Hashable, Sendable {
    /// `LET name = (SELECT …)`.
    package struct Variable: Hashable, Sendable {
        package let name: String
        package let select: SelectStatement
    }

    /// The functions that describe the transaction itself.
    package enum Function: String, Sendable {
        case branch
        case commitID = "commit_id"
    }

    /// One column of `SELECT row.column, …`.
    package struct Output: Hashable, Sendable {
        package enum Value: Hashable, Sendable {
            case reference(RowReference)
            case call(Function)
        }

        package let value: Value
        package let alias: String?
    }

    package enum ResultClause: Hashable, Sendable {
        case none
        case references([Output])
        case select(SelectStatement)
    }

    package struct Branch: Hashable, Sendable {
        /// Nil for ELSE.
        package let condition: TransactionCondition?
        package let modifications: [Modification]
    }

    /// The value of USING ID.
    package let id: Term?
    package let timeout: Term?
    package let variables: [Variable]
    package let resultClause: ResultClause
    /// The writes before IF, or all of them if there is no IF.
    package let leadingWrites: [Modification]
    /// The first one whose condition holds is executed.
    package let branches: [Branch]
    package let trailingWrites: [Modification]

    /// All writes in order, each with the index of its branch if it has one.
    package var writes: [(modification: Modification, branch: Int?)] {
        var writes: [(modification: Modification, branch: Int?)] = leadingWrites.map { ($0, nil) }
        for (index, branch) in branches.enumerated() { writes += branch.modifications.map { ($0, index) } }
        return writes + trailingWrites.map { ($0, nil) }
    }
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
    case not(TransactionCondition)
    case compare(Term, ComparisonOperator, Term)
    /// `term IN (term, …)`.
    case isAmong(Term, [Term])
    /// `term IN collection`.
    case isIn(Term, collection: Term)
    /// `collection CONTAINS [KEY] term`.
    case contains(collection: Term, Term, inKeys: Bool)
    /// `term IS NULL`, or with false `term IS NOT NULL`.
    case isNull(Term, Bool)
    /// `row IS NULL`, or with false `row IS NOT NULL`.
    case isMissing(row: String, Bool)
}
