/// Shortens text from a file for a message: escapes control characters and elides the middle of long text.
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
