/// Consistency levels for one statement, as in `CONSISTENCY QUORUM SELECT …`.
///
/// The statement starts on the same line. At the end of a line, the same words set the session's level.
struct LevelPrefix {
    /// The CONSISTENCY and SERIAL CONSISTENCY commands before the statement, which may be improper.
    private(set) var commands: [ClientCommand] = []
    let statement: String

    /// The words that can start the statement. DESCRIBE reads no replicas.
    static let verbs: [String] = SyntaxMatch([]).keywords.filter { $0 != "DESCRIBE" && $0 != "APPLY" }

    /// Nil unless the text has both a level and a statement.
    ///
    /// A misspelled level such as `LOCAL QUORUM` is still a prefix. Otherwise the parts of its batch would run one by one.
    init?(_ text: String) {
        var rest: Substring = Substring(text)
        var words: ArraySlice<String> = []
        while true {
            let word: Substring = rest.prefix { Completion.isWordCharacter($0) }
            let name: String = word.uppercased()
            guard !name.isEmpty, ["CONSISTENCY", "SERIAL"].contains(words.first ?? name) else { return nil }
            if LevelPrefix.verbs.contains(name) { break }
            words.append(name)
            rest = LevelPrefix.skippingSeparators(rest[word.endIndex...])
        }
        statement = String(rest)
        while let first = words.first {
            let count: Int = first == "SERIAL" ? 3 : 2
            let isLevel: Bool = words.count >= count && words.dropFirst(count - 2).first == "CONSISTENCY"
            let command: ClientCommand? = isLevel ? .parse(words.prefix(count).joined(separator: " ")) : nil
            commands.append(command ?? .improper(command: "CONSISTENCY"))
            words = words.dropFirst(count)
        }
    }

    /// Skips blanks, block comments, and the hyphen of a misspelling such as `LOCAL-QUORUM`.
    private static func skippingSeparators(_ text: Substring) -> Substring {
        var rest: Substring = text.dropFirst(text.first == "-" ? 1 : 0)
        while true {
            rest = rest.drop { $0 == " " || $0 == "\t" }
            guard rest.hasPrefix("/*"), let end = rest.dropFirst(2).firstRange(of: "*/") else { return rest }
            rest = rest[end.upperBound...]
        }
    }
}
