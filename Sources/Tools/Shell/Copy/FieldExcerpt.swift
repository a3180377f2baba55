/// Text from a file as a message shows it: on one line, and without its middle if it is long.
enum FieldExcerpt {
    /// - Parameter limit: how many code points are kept.
    static func of(_ text: String, limit: Int = 60) -> String {
        let scalars: String.UnicodeScalarView = text.unicodeScalars
        if scalars.dropFirst(limit).isEmpty { return escaped(scalars[...]) }
        return escaped(scalars.prefix(limit / 2)) + "…" + escaped(scalars.suffix(limit / 2))
    }

    private static func escaped(_ scalars: Substring.UnicodeScalarView) -> String {
        scalars.map { $0.properties.generalCategory == .control ? $0.escaped(asASCII: true) : String($0) }.joined()
    }
}
