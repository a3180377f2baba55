/// A `CHECK` constraint on the values written to a column.
public struct ColumnCheck: Hashable, Sendable {
    public enum Subject: String, Hashable, Sendable, CaseIterable {
        /// The value itself.
        case value = ""
        case notNull = "NOT NULL"
        case json = "JSON"
        /// In characters as Java counts them, or in bytes for a blob.
        case length = "LENGTH"
        case octetLength = "OCTET_LENGTH"
        case regexp = "REGEXP"

        /// Whether the constraint has a comparison operator and an operand.
        public var isCompared: Bool { self != .notNull && self != .json }
    }

    public var subject: Subject
    /// An operator such as `<` or `=`. Empty if there is no comparison.
    public var comparison: String
    /// The operand: a value of the column's type, an `int`, or a regular expression.
    public var value: [UInt8]

    public init(_ subject: Subject, comparison: String = "", value: [UInt8] = []) {
        self.subject = subject
        self.comparison = comparison
        self.value = value
    }
}
