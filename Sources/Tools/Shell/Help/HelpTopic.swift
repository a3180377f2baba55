/// The help on one statement, command or subject.
struct HelpTopic: Sendable {
    let name: String
    let aliases: [String]
    /// The syntax in the notation of `Syntax`, which also drives completion. An indented line continues a form.
    let syntax: String
    let text: String

    init(_ name: String, aliases: [String] = [], syntax: String = "", _ text: String) {
        self.name = name
        self.aliases = aliases
        self.syntax = syntax
        self.text = text
    }

    /// The syntax, the clauses that it refers to, and the description.
    var page: String {
        var parts: [String] = syntax.isEmpty ? [] : [syntax]
        for clause in HelpText.clauses where parts.contains(where: { $0.contains(clause.name) }) {
            let forms: [String] = clause.syntax.split(separator: "\n").map { "  " + $0 }
            parts.append("\(clause.name):\n" + forms.joined(separator: "\n"))
        }
        return (parts + [text]).joined(separator: "\n\n")
    }
}
