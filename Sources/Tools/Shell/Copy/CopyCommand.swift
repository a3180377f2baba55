/// A COPY command, which exports a table to a CSV file or imports one.
package struct CopyCommand: Equatable, Sendable {
    package enum Direction: Equatable, Sendable {
        case from, to
    }

    package var keyspace: String?
    package var table: String
    /// The columns in file order; empty for all columns, in table order.
    package var columns: [String]
    package var direction: Direction
    /// Nil for standard input or output. COPY FROM also accepts comma-separated paths and patterns.
    package var path: String?
    package var options: CopyOptions

    /// Why a COPY command is invalid.
    package struct Fault: Error, Equatable, CustomStringConvertible {
        package let message: String

        package var description: String { message }
    }

    /// Parses a COPY command; nil if the text is something else.
    ///
    /// - Parameters:
    ///   - defaults: cqlshrc, for the options that the statement does not set.
    ///   - keyspace: the session's keyspace.
    package static func parse(
        _ text: String, defaults: ShellConfiguration = ShellConfiguration(""), keyspace: String? = nil
    ) -> Result<CopyCommand, Fault>? {
        let lexemes: [CopyLexeme] = CopyLexeme.split(text)
        guard case .name(let first)? = lexemes.first, first.lowercased() == "copy" else { return nil }
        var parser = CopyParser(lexemes: CopyLexeme.split(TextSpans(text).withoutComments))
        return Result { () throws(Fault) in try parser.command(defaults, sessionKeyspace: keyspace) }
    }

    /// Whether a text is a COPY FROM STDIN, even one with invalid options.
    package static func readsInput(_ text: String) -> Bool {
        guard text.drop(while: \.isWhitespace).prefix(4).lowercased() == "copy" else { return false }
        let lexemes: [CopyLexeme] = CopyLexeme.split(TextSpans(text).withoutComments.lowercased())
        return zip(lexemes, lexemes.dropFirst()).contains { $0 == .name("from") && $1 == .name("stdin") }
    }
}

/// A lexeme of a COPY command.
private enum CopyLexeme: Equatable {
    case name(String)
    case quotedName(String)
    case string(String)
    case symbol(Unicode.Scalar)

    static func split(_ text: String) -> [CopyLexeme] {
        var lexemes: [CopyLexeme] = []
        var rest: Substring.UnicodeScalarView = text.unicodeScalars[...]
        while let first = rest.first {
            if first.properties.isWhitespace {
                rest = rest.dropFirst()
            } else if first == "'" || first == "\"" {
                let inner: String = takeQuoted(&rest, first)
                lexemes.append(first == "'" ? .string(inner) : .quotedName(inner))
            } else if first.properties.isXIDContinue || first == "-" {
                let word: Substring.UnicodeScalarView = rest.prefix { $0.properties.isXIDContinue || $0 == "-" }
                lexemes.append(.name(String(word)))
                rest = rest.dropFirst(word.count)
            } else {
                lexemes.append(.symbol(first))
                rest = rest.dropFirst()
            }
        }
        return lexemes
    }

    private static func takeQuoted(_ rest: inout Substring.UnicodeScalarView, _ quote: Unicode.Scalar) -> String {
        var inner = ""
        rest = rest.dropFirst()
        while let character = rest.popFirst() {
            if character == quote {
                guard rest.first == quote else { break }
                rest = rest.dropFirst()
            }
            inner.unicodeScalars.append(character)
        }
        return inner
    }
}

private struct CopyParser {
    let lexemes: [CopyLexeme]
    var index = 1

    mutating func command(_ defaults: ShellConfiguration, sessionKeyspace: String?) throws(CopyCommand.Fault)
        -> CopyCommand
    {
        var table: String = try name()
        var keyspace: String?
        if accept(.symbol(".")) {
            keyspace = table
            table = try name()
        }
        var columns: [String] = []
        if accept(.symbol("(")) {
            repeat { columns.append(try name()) } while accept(.symbol(","))
            guard accept(.symbol(")")) else { throw syntaxError() }
        }
        let direction: CopyCommand.Direction
        if acceptWord("to") {
            direction = .to
        } else if acceptWord("from") {
            direction = .from
        } else {
            throw syntaxError()
        }
        var path: String?
        if index < lexemes.count, case .string(let text) = lexemes[index] {
            path = text
            index += 1
        } else if !acceptWord(direction == .to ? "stdout" : "stdin") {
            throw syntaxError()
        }
        var options = CopyOptions()
        if acceptWord("with") {
            repeat { try option(&options, direction) } while acceptWord("and")
        }
        _ = accept(.symbol(";"))
        guard index == lexemes.count else { throw syntaxError() }
        let settings: [String: String] = defaults.copyOptions(
            direction, table: "\(keyspace ?? sessionKeyspace ?? "").\(table)")
        guard settings["dryrun"] == nil else {
            throw CopyCommand.Fault(message: "In cqlshrc: DRYRUN cannot be a default; set it in the statement")
        }
        for (name, value) in settings.sorted(by: { $0.key < $1.key }) where !options.specifies(name) {
            do throws(CopyCommand.Fault) {
                try options.set(name, value, direction)
            } catch { throw CopyCommand.Fault(message: "In cqlshrc: \(error.message)") }
        }
        if let format = defaults.timeFormat { options.inherit(displayFormat: format) }
        guard options.dialect.delimiter != options.dialect.quote, options.dialect.delimiter != options.dialect.escape
        else { throw CopyCommand.Fault(message: "DELIMITER must differ from QUOTE and ESCAPE") }
        // The minimum token also denotes the end of the ring.
        if let begin = Int64(options.beginToken ?? ""), let end = Int64(options.endToken ?? ""), begin > end,
            end != .min
        {
            throw CopyCommand.Fault(
                message: "BEGINTOKEN is greater than ENDTOKEN; export a wrapping range in two parts")
        }
        return CopyCommand(
            keyspace: keyspace, table: table, columns: columns, direction: direction, path: path, options: options)
    }

    private mutating func option(
        _ options: inout CopyOptions, _ direction: CopyCommand.Direction
    ) throws(CopyCommand.Fault) {
        guard index < lexemes.count, case .name(let name) = lexemes[index] else { throw syntaxError() }
        index += 1
        guard accept(.symbol("=")), index < lexemes.count else { throw syntaxError() }
        let value: String
        switch lexemes[index] {
        case .name(var text):
            // A decimal number is split into three lexemes.
            if index + 2 < lexemes.count, lexemes[index + 1] == .symbol("."), case .name(let more) = lexemes[index + 2]
            {
                text += "." + more
                index += 2
            }
            value = text
        case .string(let text): value = text
        default: throw syntaxError()
        }
        index += 1
        options.explicitSettings.append(CopySetting(name.lowercased(), value))
        try options.set(name.lowercased(), value, direction)
    }

    private func syntaxError() -> CopyCommand.Fault {
        CopyCommand.Fault(message: "Improper COPY command.")
    }

    private mutating func name() throws(CopyCommand.Fault) -> String {
        guard index < lexemes.count else { throw syntaxError() }
        defer { index += 1 }
        switch lexemes[index] {
        case .name(let name): return name.lowercased()
        case .quotedName(let name): return name
        default: throw syntaxError()
        }
    }

    private mutating func accept(_ word: CopyLexeme) -> Bool {
        guard index < lexemes.count, lexemes[index] == word else { return false }
        index += 1
        return true
    }

    private mutating func acceptWord(_ expected: String) -> Bool {
        guard index < lexemes.count, case .name(let name) = lexemes[index], name.lowercased() == expected else {
            return false
        }
        index += 1
        return true
    }
}
