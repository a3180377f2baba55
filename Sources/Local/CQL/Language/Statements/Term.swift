/// A value in a statement: one that is written, compared with, or passed as an argument.
package indirect enum Term: Hashable, Sendable {
    case literal(Literal)
    case bindMarker(BindMarkerReference)
    /// `[a, b]`: a list or a vector, depending on the column's type.
    case list([Term])
    /// `{a, b}`. If empty, it may also be an empty map.
    case set([Term])
    case map([TermEntry])
    /// `(a, b)`. With one element, it may also be a parenthesized term.
    case tuple([Term])
    /// `{street: 'x', number: 3}`: fields of a user-defined type.
    case userType([FieldTerm])
    case call(QualifiedName, [Term])
    case operation(Term, ArithmeticOperator, Term)
    case negation(Term)
    /// `(type) term`: a type hint for an otherwise ambiguous term.
    case hint(TypeName, Term)
    /// `CAST(term AS type)`: converts a value.
    case cast(Term, to: NativeTypeName)
    /// Only in a transaction.
    case reference(RowReference)
}

extension Term {
    /// An operand of `+` or `-`, with the operator before it.
    package struct Summand: Sendable {
        package let sign: ArithmeticOperator
        package let term: Term
    }

    /// Whether the term is a sum or a difference without parentheses around it.
    package var isSum: Bool { if case .operation(_, let sign, _) = self { sign.isAdditive } else { false } }

    /// The term as one operand of `+` or `-`.
    var asSummand: Term { isSum ? .tuple([self]) : self }

    /// The term inside any parentheses. Not for terms that may be tuples.
    package var withoutParentheses: Term {
        if case .tuple(let fields) = self, fields.count == 1 { fields[0].withoutParentheses } else { self }
    }

    /// Splits a sum that follows `sign` into its operands, from left to right.
    package func summands(after sign: ArithmeticOperator) -> [Summand] {
        var rest: Term = self
        var later: [Summand] = []
        while case .operation(let left, let operation, let right) = rest, operation.isAdditive {
            later.append(Summand(sign: operation, term: right))
            rest = left
        }
        return [Summand(sign: sign, term: rest)] + later.reversed()
    }
}

/// One `key: value` of a map literal.
package struct TermEntry: Hashable, Sendable {
    package let key: Term
    package let value: Term

    package init(key: Term, value: Term) {
        self.key = key
        self.value = value
    }
}

/// One `field: value` of a user-defined type literal.
package struct FieldTerm: Hashable, Sendable {
    package let field: String
    package let value: Term

    package init(field: String, value: Term) {
        self.field = field
        self.value = value
    }
}

/// A reference to a bind marker, `?` or `:name`.
package struct BindMarkerReference: Hashable, Sendable {
    /// The index in the statement's list of markers, in order of appearance.
    package let index: Int
    package let name: String?

    package init(index: Int, name: String? = nil) {
        self.index = index
        self.name = name
    }
}

package enum ArithmeticOperator: String, Hashable, Sendable, CaseIterable {
    case add = "+"
    case subtract = "-"
    case multiply = "*"
    case divide = "/"
    case remainder = "%"

    package var isAdditive: Bool { self == .add || self == .subtract }
}
