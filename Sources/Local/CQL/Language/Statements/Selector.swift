/// An expression in the selection or GROUP BY clause of a SELECT.
package indirect enum Selector: Hashable, Sendable {
    case column(String)
    case literal(Literal)
    case bindMarker(BindMarkerReference)
    /// `count(*)`.
    case countRows
    /// A function call, including `count(1)`.
    case call(QualifiedName, [Selector])
    /// `writetime(…)`, `maxwritetime(…)` or `ttl(…)` of a column, element, slice or field.
    case cellAttribute(CellAttribute, Selector)
    case cast(Selector, to: NativeTypeName)
    /// `(type) selector`.
    case hint(TypeName, Selector)
    /// `value.field`.
    case field(Selector, String)
    /// `value[key]`.
    case element(Selector, Term)
    /// `value[from..to]`; at least one bound is present.
    case slice(Selector, from: Term?, to: Term?)
    /// `[a, b]`: a list or a vector.
    case list([Selector])
    /// `{a, b}`. If empty, it may also be an empty map.
    case set([Selector])
    /// `{a: b}`. If every key is a bare name, it may also be a user-defined type literal.
    case map([SelectorEntry])
    /// `(a, b)`. With one element, it may also be a parenthesized expression.
    case tuple([Selector])
    case operation(Selector, ArithmeticOperator, Selector)
    case negation(Selector)
}

/// One `key: value` of a map or user-defined type literal in a selection.
package struct SelectorEntry: Hashable, Sendable {
    package let key: Selector
    package let value: Selector

    package init(key: Selector, value: Selector) {
        self.key = key
        self.value = value
    }
}

/// The selectable metadata of a cell. The raw value is the CQL function name.
package enum CellAttribute: String, Hashable, Sendable, CaseIterable {
    case writeTime = "writetime"
    case maxWriteTime = "maxwritetime"
    case timeToLive = "ttl"
}
