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
    init?(_ text: String) {
        var rest: Substring = Substring(text)
        func takeWord() -> String {
            let word: Substring = rest.prefix { Completion.isWordCharacter($0) }
            rest = rest[word.endIndex...].drop { $0 == " " || $0 == "\t" }
            return word.uppercased()
        }
        while true {
            let start: Substring = rest
            var name: String = takeWord()
            if !commands.isEmpty, LevelPrefix.verbs.contains(name) {
                statement = String(start)
                return
            }
            if name == "SERIAL" { name += " " + takeWord() }
            guard name == "CONSISTENCY" || name == "SERIAL CONSISTENCY",
                let command = ClientCommand.parse(name + " " + takeWord())
            else { return nil }
            commands.append(command)
        }
    }
}
