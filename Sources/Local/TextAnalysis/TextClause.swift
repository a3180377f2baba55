/// A condition that a document satisfies if it contains one of `terms`, or a term that starts with `prefix`.
package struct TextClause: Hashable, Sendable {
    package var terms: [[UInt8]]
    package var prefix: [UInt8]?

    package init(terms: [[UInt8]], prefix: [UInt8]? = nil) {
        self.terms = terms
        self.prefix = prefix
    }

    package var isEmpty: Bool { terms.isEmpty && prefix == nil }
}
