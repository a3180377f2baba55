/// How the `:` operator matches the terms of a query against those of a text. The raw value is its name in CQL.
package enum TextMatchMode: String, Hashable, Sendable, CaseIterable {
    case all, any
    /// All terms, in the order and at the distances that they have in the query.
    case phrase
    /// Each word of the query is a prefix of some term.
    case prefix
}
