import CQL
package import DataModel

/// A command that the shell executes itself, unlike a statement, which the server executes.
package enum ClientCommand: Equatable, Sendable {
    /// The argument of an on/off setting.
    package enum Switch: Equatable, Sendable {
        case show, on, off, toggle
        case value(Int)
    }

    case consistency(Consistency?)
    case serialConsistency(Consistency?)
    case tracing(Switch)
    case paging(Switch)
    case expand(Switch)
    case expandAutomatically
    case elapsed(Switch)
    /// Whether scripts stop at their first error; nil shows the setting.
    case onError(stops: Bool?)
    case edit
    case use(keyspace: String)
    case unicode
    case showReplicas(token: Int64, keyspace: String?)
    /// Sent to the server; `subject` is the word after DESCRIBE, in lower case.
    case describe(statement: String, subject: String)
    case showVersion
    case showHost
    case showSession(String)
    /// Shows the session's consistency levels.
    case showConsistency
    case source(path: String)
    case capture(path: String)
    case captureOff
    case captureStatus
    case help(topics: [String])
    case clear
    case exit
    case login(user: String, password: String?)
    case history(limit: Int?)
    /// A known command with invalid syntax.
    case improper(command: String)
    /// A word that starts with a backslash and is not a shortcut.
    case unknownShortcut(String)

    /// A command starts with one of these words or a backslash, and ends at a newline or a semicolon.
    package static let words: Set<String> = [
        "?", "capture", "clear", "cls", "consistency", "desc", "describe", "elapsed", "exit", "expand", "help",
        "edit", "history", "login", "on", "paging", "quit", "serial", "show", "source", "timing", "tracing", "unicode",
    ]

    /// Parses a command; nil if the text is a statement.
    package static func parse(_ text: String) -> ClientCommand? {
        let command: ClientCommand? = parse(text, words: CommandWords.split(text))
        // The first pass keeps comments, because an unquoted path or password may look like a comment.
        switch command {
        case .improper, .describe, .help:
            return parse(text, words: CommandWords.split(TextSpans(text).withoutComments))
        default: return command
        }
    }

    private static func parse(_ text: String, words: [String]) -> ClientCommand? {
        guard let first = words.first?.lowercased() else { return nil }
        let rest: [String] = Array(words.dropFirst())
        switch first {
        case "consistency": return level(rest, "CONSISTENCY") { .consistency($0) }
        case "serial":
            guard rest.first?.lowercased() == "consistency" else { return .improper(command: "SERIAL") }
            let chosen: ClientCommand = level(Array(rest.dropFirst()), "SERIAL CONSISTENCY") { .serialConsistency($0) }
            if case .serialConsistency(let level?) = chosen, !level.isSerial {
                return .improper(command: "SERIAL CONSISTENCY")
            }
            return chosen
        case "tracing": return parseSwitch(rest, "TRACING", takesNumber: false) { .tracing($0) }
        case "paging": return parseSwitch(rest, "PAGING", takesNumber: true) { .paging($0) }
        case "on": return onError(rest.map { $0.lowercased() })
        case "edit": return rest.isEmpty ? .edit : .improper(command: "EDIT")
        case "expand" where rest.map { $0.lowercased() } == ["auto"]: return .expandAutomatically
        case "expand": return parseSwitch(rest, "EXPAND", takesNumber: false) { .expand($0) }
        case "elapsed", "timing": return parseSwitch(rest, "ELAPSED", takesNumber: false) { .elapsed($0) }
        case "unicode": return rest.isEmpty ? .unicode : .improper(command: "UNICODE")
        case "describe", "desc": return .describe(statement: text, subject: rest.first?.lowercased() ?? "")
        case "show": return BackupStatement.begins(text) ? nil : show(rest)
        case "source":
            return rest.count == 1 ? .source(path: CommandWords.unquoted(rest[0])) : .improper(command: "SOURCE")
        case "capture": return capture(rest)
        case "help", "?": return .help(topics: rest)
        case "clear", "cls": return rest.isEmpty ? .clear : .improper(command: "CLEAR")
        case "exit", "quit": return rest.isEmpty ? .exit : .improper(command: "EXIT")
        case "login":
            guard let user = rest.first, rest.count <= 2 else { return .improper(command: "LOGIN") }
            let password: String? = rest.count > 1 ? CommandWords.unquoted(rest[1]) : nil
            return .login(user: CommandWords.unquoted(user), password: password)
        case "history":
            if rest.isEmpty { return .history(limit: nil) }
            guard rest.count == 1, let limit = Int(rest[0]), limit > 0 else { return .improper(command: "HISTORY") }
            return .history(limit: limit)
        default: return first.hasPrefix("\\") ? shortcut(first, rest) : nil
        }
    }

    /// The backslash commands of psql.
    private static func shortcut(_ name: String, _ rest: [String]) -> ClientCommand? {
        switch name {
        case "\\d" where !rest.isEmpty:
            return .describe(statement: "DESCRIBE " + rest.joined(separator: " "), subject: rest[0].lowercased())
        case "\\dt" where !rest.isEmpty, "\\l" where !rest.isEmpty: return .improper(command: name)
        case "\\d", "\\dt": return .describe(statement: "DESCRIBE TABLES", subject: "tables")
        case "\\l": return .describe(statement: "DESCRIBE KEYSPACES", subject: "keyspaces")
        case "\\q": return .exit
        case "\\?", "\\h": return .help(topics: rest)
        case "\\c": return rest.count == 1 ? .use(keyspace: rest[0]) : .improper(command: "USE")
        case "\\e": return parse("", words: ["edit"] + rest)
        case "\\i": return parse("", words: ["source"] + rest)
        case "\\x": return rest.isEmpty ? .expand(.toggle) : parse("", words: ["expand"] + rest)
        case "\\timing": return rest.isEmpty ? .elapsed(.toggle) : parse("", words: ["elapsed"] + rest)
        default: return .unknownShortcut(String(name.prefix(20)))
        }
    }

    private static func onError(_ words: [String]) -> ClientCommand {
        switch words {
        case ["error"]: .onError(stops: nil)
        case ["error", "stop"]: .onError(stops: true)
        case ["error", "continue"]: .onError(stops: false)
        default: .improper(command: "ON ERROR")
        }
    }

    private static func level(
        _ words: [String], _ command: String, make: (Consistency?) -> ClientCommand
    ) -> ClientCommand {
        guard let word = words.first else { return make(nil) }
        guard words.count == 1, let level = Consistency(named: word) else { return .improper(command: command) }
        return make(level)
    }

    private static func parseSwitch(
        _ words: [String], _ command: String, takesNumber: Bool, make: (Switch) -> ClientCommand
    ) -> ClientCommand {
        guard let word = words.first else { return make(.show) }
        guard words.count == 1 else { return .improper(command: command) }
        switch word.lowercased() {
        case "on": return make(.on)
        case "off": return make(.off)
        default:
            guard takesNumber, let number = Int(word), number > 0, number <= Int(Int32.max) else {
                return .improper(command: command)
            }
            return make(.value(number))
        }
    }

    private static func show(_ words: [String]) -> ClientCommand {
        switch words.first?.lowercased() {
        case let subject? where words.count == 1 && ["tables", "keyspaces", "types", "functions"].contains(subject):
            .describe(statement: "DESCRIBE \(subject.uppercased())", subject: subject)
        case "databases" where words.count == 1: .describe(statement: "DESCRIBE KEYSPACES", subject: "keyspaces")
        case "version" where words.count == 1: .showVersion
        case "host" where words.count == 1: .showHost
        case "consistency" where words.count == 1: .showConsistency
        case "session" where words.count == 2: .showSession(words[1])
        case "replicas" where words.count == 2 || words.count == 3:
            Int64(words[1]).map {
                .showReplicas(token: $0, keyspace: words.count == 3 ? CommandWords.unquoted(words[2]) : nil)
            } ?? .improper(command: "SHOW")
        default: .improper(command: "SHOW")
        }
    }

    private static func capture(_ words: [String]) -> ClientCommand {
        guard let word = words.first else { return .captureStatus }
        guard words.count == 1 else { return .improper(command: "CAPTURE") }
        return word.lowercased() == "off" ? .captureOff : .capture(path: CommandWords.unquoted(word))
    }
}

/// Splits a command into words at unquoted whitespace.
package enum CommandWords {
    package static func split(_ text: String) -> [String] {
        var words: [String] = []
        var word = ""
        var quote: Unicode.Scalar?
        for character in text.unicodeScalars {
            if let open = quote {
                word.unicodeScalars.append(character)
                if character == open { quote = nil }
            } else if character.properties.isWhitespace {
                if !word.isEmpty { words.append(word) }
                word = ""
            } else {
                if character == "'" || character == "\"" { quote = character }
                word.unicodeScalars.append(character)
            }
        }
        if !word.isEmpty { words.append(word) }
        return words
    }

    /// Strips single or double quotes and unescapes doubled quotes. Returns other words unchanged.
    package static func unquoted(_ word: String) -> String {
        let scalars: String.UnicodeScalarView = word.unicodeScalars
        guard let quote = scalars.first, quote == "'" || quote == "\"", scalars.dropFirst().last == quote else {
            return word
        }
        var text = ""
        var isEscapingQuote = false
        for character in scalars.dropFirst().dropLast() {
            isEscapingQuote = character == quote && !isEscapingQuote
            if !isEscapingQuote { text.unicodeScalars.append(character) }
        }
        return text
    }
}
