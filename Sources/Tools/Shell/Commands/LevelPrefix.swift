/// Consistency levels for one statement, as in `CONSISTENCY QUORUM SELECT …`.
///
/// The statement starts on the same line. At the end of a line, the same words set the session's level.
package struct LevelPrefix {
    /// The CONSISTENCY and SERIAL CONSISTENCY commands before the statement, which may be `.improper`.
    package private(set) var commands: [ClientCommand] = []
    package let statement: String

    /// The words that can start the statement. DESCRIBE reads no replicas.
    package static let verbs: [String] = SyntaxMatch([]).keywords.filter {
        !["DESCRIBE", "APPLY", "COMMIT"].contains($0)
    }

    /// Nil unless the text has both a level and a statement.
    ///
    /// A misspelled level such as `LOCAL QUORUM` is still a prefix. Otherwise the parts of its batch would run one by one.
    package init?(_ text: String) {
        var rest: Substring = Substring(text)
        var words: [String] = []
        while true {
            let word: Substring = rest.prefix { Vocabulary.isWordCharacter($0) }
            let name: String = word.uppercased()
            guard !name.isEmpty, ["CONSISTENCY", "SERIAL"].contains(words.first ?? name) else { return nil }
            if LevelPrefix.verbs.contains(name) { break }
            words.append(name)
            rest = LevelPrefix.skippingSeparators(rest[word.endIndex...])
        }
        statement = String(rest)
        let clauses: [ArraySlice<String>] = LevelPrefix.clauses(atStartOf: words)
        commands = clauses.compactMap { ClientCommand.parse($0.joined(separator: " ")) }
        if clauses.joined().count < words.count { commands.append(.improper(command: "CONSISTENCY")) }
    }

    /// Returns the leading clauses of the form `[SERIAL] CONSISTENCY level`. `ClientCommand` checks their levels.
    package static func clauses(atStartOf words: [String]) -> [ArraySlice<String>] {
        var clauses: [ArraySlice<String>] = []
        while true {
            let start: Int = clauses.last?.endIndex ?? 0
            let keyword: Int = words[start...].first?.uppercased() == "SERIAL" ? start + 1 : start
            guard keyword + 1 < words.count, words[keyword].uppercased() == "CONSISTENCY" else { return clauses }
            clauses.append(words[start...keyword + 1])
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
