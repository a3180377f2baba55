package import DataModel

/// One condition of a CHECK constraint.
package struct CheckDeclaration: Hashable, Sendable {
    package let subject: ColumnCheck.Subject
    /// The column, if the condition names it.
    package let column: String?
    package let comparison: ComparisonOperator?
    package let term: Term?
}
