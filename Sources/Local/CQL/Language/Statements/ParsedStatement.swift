/// A statement with its text and its bind markers.
package struct ParsedStatement: Hashable, Sendable {
    package let statement: Statement
    /// The bind markers in order of appearance, indexed by `BindMarkerReference.index`.
    package let bindMarkers: [BindMarker]
    /// The text that was parsed, unchanged.
    package let text: String
}

/// A `?` or `:name` in a statement.
package struct BindMarker: Hashable, Sendable {
    /// Nil for `?`. The same name may be used by several markers.
    package let name: String?
    /// The byte offset of the marker in the UTF-8 text.
    package let position: Int
}
