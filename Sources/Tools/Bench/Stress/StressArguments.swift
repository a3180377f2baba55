import LoadGeneration

/// The arguments of a cassandra-stress command line, grouped by option.
///
///     user profile=a.yaml ops(insert=1) n=100 -rate threads=50 -node 10.0.0.1
struct StressArguments {
    /// The command, such as `write`.
    let command: String
    /// The arguments of each option. The empty key holds the command's own arguments.
    private var argumentsByOption: [String: [String]] = [:]

    init(_ arguments: [String]) throws(BenchError) {
        guard let first = arguments.first else { throw BenchError("Specify a command: write, read, mixed or user.") }
        command = StressArguments.command(named: first)
        var option = ""
        var unclosed: String?
        argumentsByOption[option] = []
        for word in arguments.dropFirst().flatMap(StressArguments.parts) {
            // A shell may have split a parenthesized argument.
            if let started = unclosed {
                let whole: String = started + word
                unclosed = StressArguments.hasUnclosedParenthesis(whole) ? whole : nil
                if unclosed == nil { argumentsByOption[option]?.append(whole) }
            } else if word.hasPrefix("-"), Double(word) == nil {
                option = String(word.drop { $0 == "-" }).lowercased()
                guard argumentsByOption[option] == nil else { throw BenchError("-\(option) is given twice.") }
                argumentsByOption[option] = []
            } else if StressArguments.hasUnclosedParenthesis(word) {
                unclosed = word
            } else {
                argumentsByOption[option]?.append(word)
            }
        }
        if let unclosed { throw BenchError("\"\(unclosed)\" has no closing bracket.") }
    }

    /// Resolves the aliases of a command, such as `insert` and `counteradd`.
    static func command(named name: String) -> String {
        switch name.lowercased().filter({ $0 != "_" }) {
        case "insert": "write"
        case "counterwrite", "counteradd": "counter_write"
        case "counterread", "counterget": "counter_read"
        default: name.lowercased()
        }
    }

    /// Options whose value may contain spaces.
    private static let freeTextOptions: Set<String> = [
        "file", "hdrfile", "password", "profile", "revision", "title", "user",
    ]

    /// Splits an argument that holds several options in one pair of quotes, such as `threads=2 throttle=100/s`.
    private static func parts(of argument: String) -> [String] {
        var parts: [String] = []
        for piece in argument.split(separator: " ", omittingEmptySubsequences: false) {
            let last: String = parts.last ?? ""
            let name: String = last.prefix { $0 != "=" }.lowercased()
            let isContinued: Bool =
                freeTextOptions.contains(name)
                && (name == "password" ? !piece.hasPrefix("user=") : !piece.contains("="))
            if !last.isEmpty, hasUnclosedParenthesis(last) || isContinued {
                parts[parts.count - 1] += " " + piece
            } else if !piece.isEmpty {
                parts.append(String(piece))
            }
        }
        return parts
    }

    private static func hasUnclosedParenthesis(_ word: String) -> Bool {
        word.count { $0 == "(" } > word.count { $0 == ")" }
    }

    /// Whether an option is present; `""` is the command.
    func has(_ option: String) -> Bool { argumentsByOption[option] != nil }

    /// Consumes `name=value` or `name(value)` and returns the value; nil if absent.
    mutating func consume(_ name: String, of option: String) -> String? {
        guard let found = argumentsByOption[option]?.firstIndex(where: { StressArguments.value(of: $0, name) != nil })
        else {
            return nil
        }
        return argumentsByOption[option].flatMap { StressArguments.value(of: $0[found], name) }.map { value in
            argumentsByOption[option]?.remove(at: found)
            return value
        }
    }

    private static func value(of word: String, _ name: String) -> String? {
        let start: String = word.prefix(name.count).lowercased()
        guard start == name.lowercased() else { return nil }
        let rest: Substring = word.dropFirst(name.count)
        // In an argument such as "err<0.02", the operator is part of the name.
        if name.contains("<") || name.contains(">") { return String(rest) }
        if rest.hasPrefix("=") { return String(rest.dropFirst()) }
        return rest.hasPrefix("(") && rest.hasSuffix(")") ? String(rest.dropFirst().dropLast()) : nil
    }

    /// Consumes a flag without a value, and returns whether it was present.
    mutating func consumeFlag(_ names: String..., of option: String) -> Bool {
        let found: Int? = argumentsByOption[option]?.firstIndex { names.contains($0.lowercased()) }
        if let found { argumentsByOption[option]?.remove(at: found) }
        return found != nil
    }

    /// Consumes the remaining arguments of an option.
    mutating func consumeRemaining(of option: String) -> [String] {
        defer { argumentsByOption[option]?.removeAll() }
        return argumentsByOption[option] ?? []
    }

    /// - Throws: for the first argument that was not consumed.
    func checkEnd(known: [String]) throws(BenchError) {
        for (option, rest) in argumentsByOption.sorted(by: { $0.key < $1.key }) {
            let name: String = option.isEmpty ? command : "-\(option)"
            guard known.contains(option) else {
                throw BenchError(
                    "\(name) is not a known option. The options are -\(known.filter { !$0.isEmpty }.joined(separator: ", -"))."
                )
            }
            if let word = rest.first { throw BenchError("\"\(word)\" is not a known argument of \(name).") }
        }
    }
}
