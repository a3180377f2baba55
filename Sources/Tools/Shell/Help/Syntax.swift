/// The syntax of a statement, parsed from the notation that HELP shows.
///
///     WORD  ( ,     literal            [a]        optional         a [, …]   one or more, separated by commas
///     <name>        placeholder        {a | b}    alternatives
indirect enum Syntax: Equatable, Sendable {
    case literal(String)
    /// A clause, a statement, or a name or value that the user supplies. The name includes its angle brackets.
    case placeholder(String)
    case sequence([Syntax])
    case choice([Syntax])
    case list(Syntax, separator: String)

    /// All statements.
    static let statement: Syntax = .choice((HelpText.statements + [HelpText.copy]).map { Syntax($0.syntax) })

    /// The placeholders that expand to further syntax. None is recursive.
    static let definitions: [String: Syntax] = Dictionary(
        HelpText.clauses.map { ($0.name, Syntax($0.syntax)) }
            + HelpText.statements.map { ("<\($0.name.lowercased())>", Syntax($0.syntax)) }
    ) { first, _ in first }

    /// Parses alternative forms, each of which starts on a line without indentation.
    init(_ notation: String) {
        var spaced: String = ""
        for line in notation.split(separator: "\n") {
            if !spaced.isEmpty, line.first != " " { spaced += " | " }
            for character in line { spaced += "[]{}(),".contains(character) ? " \(character) " : String(character) }
        }
        var symbols: ArraySlice<String> = spaced.split(separator: " ").map { String($0) }[...]
        self = .choice(Syntax.alternatives(&symbols))
    }

    /// Reads up to and including the bracket that closes the current group.
    private static func alternatives(_ symbols: inout ArraySlice<String>) -> [Syntax] {
        var found: [Syntax] = []
        var items: [Syntax] = []
        while let symbol = symbols.popFirst(), symbol != "]", symbol != "}" {
            switch symbol {
            case "|":
                found.append(.sequence(items))
                items = []
            case "[" where symbols.dropFirst().first == "…":
                if let item = items.popLast(), let mark = symbols.first { items.append(.list(item, separator: mark)) }
                symbols = symbols.dropFirst(3)
            case "[": items.append(.choice(alternatives(&symbols) + [.sequence([])]))
            case "{": items.append(.choice(alternatives(&symbols)))
            default: items.append(symbol.contains("<") ? .placeholder(symbol) : .literal(symbol))
            }
        }
        return found + [.sequence(items)]
    }
}
