/// BEGIN BATCH … APPLY BATCH. Bind markers are numbered across all its statements.
package struct BatchStatement: Hashable, Sendable {
    package let kind: Kind
    package let using: UsingClause
    package let statements: [Modification]

    package enum Kind: Hashable, Sendable {
        case logged
        case unlogged
        case counter
    }
}

/// A statement that is allowed in a batch.
package enum Modification: Hashable, Sendable {
    case insert(InsertStatement)
    case insertJSON(InsertJSONStatement)
    case update(UpdateStatement)
    case delete(DeleteStatement)

    package var table: QualifiedName {
        switch self {
        case .insert(let statement): statement.table
        case .insertJSON(let statement): statement.table
        case .update(let statement): statement.table
        case .delete(let statement): statement.table
        }
    }
}
