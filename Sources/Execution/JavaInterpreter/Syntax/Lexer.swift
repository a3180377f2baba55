/// A source location in a body.
struct Position {
    var line: Int = 1
    var column: Int = 1

    func error(_ message: String) -> JavaCompileError { JavaCompileError(line: line, column: column, message: message) }

    func unsupported(_ construct: String) -> JavaCompileError { error(Unsupported(construct).description) }
}

struct Lexeme {
    enum Kind { case identifier, symbol, number, character, string, end }

    /// Keywords are symbols.
    let kind: Kind
    var spelling: String
    let position: Position
    /// The value of a character or string literal.
    var text: Text = []
}

/// Splits a body into lexemes (Java Language Specification, chapter 3).
final class Lexer {
    private static let keywords: Set<String> = Set(
        words(
            """
            abstract assert boolean break byte case catch char class const continue default do double else enum extends \
            false final finally float for goto if implements import instanceof int interface long native new null \
            package private protected public return short static strictfp super switch synchronized this throw throws \
            transient true try void volatile while _
            """))
    /// Longer symbols come before their prefixes.
    private static let symbols: [Text] = words(
        "( ) , ; { } [ ] >>>= >>> <<= >>= ... -> :: ++ -- && || == != <= >= "
            + "+= -= *= /= %= &= |= ^= << >> . @ = < > ! ~ ? : + - * / % & | ^"
    ).map { Text($0) }

    private var units: Text = []
    private var positions: [Position] = []
    private var index: Int = 0

    /// Translates Unicode escapes, which Java does before anything else.
    init(_ body: String) throws {
        var position = Position()
        guard body.utf16.count <= JavaLimits.maximumSourceLength else {
            throw position.error("The body is longer than \(JavaLimits.maximumSourceLength) characters")
        }
        let source = Text(body)
        var (start, isEscaped): (Int, Bool) = (0, false)
        while start < source.count {
            var (unit, end): (UInt16, Int) = (source[start], start + 1)
            if source.scalar(start) == "\\", !isEscaped, source.scalar(end) == "u" {
                while source.scalar(end) == "u" { end += 1 }
                guard let code = source.hexadecimal(at: end, count: 4) else { throw position.error("Invalid unicode") }
                (unit, end) = (UInt16(code), end + 4)
            } else {
                isEscaped = source.scalar(start) == "\\" && !isEscaped
            }
            units.append(unit)
            positions.append(position)
            position.column += end - start
            if source.scalar(start) == "\n" { position = Position(line: position.line + 1, column: 1) }
            start = end
        }
        positions.append(position)
    }

    static func isIdentifier(_ name: String) -> Bool {
        guard let first = name.unicodeScalars.first, !first.isDigit else { return false }
        return name.unicodeScalars.allSatisfy(isWordPart) && !keywords.contains(name)
    }

    /// The last lexeme is of kind `end`.
    func lexemes() throws -> [Lexeme] {
        var lexemes: [Lexeme] = []
        while true {
            try skipSpace()
            guard index < units.count else { return lexemes + [Lexeme(kind: .end, spelling: "", position: position)] }
            lexemes.append(try next())
        }
    }

    private var position: Position { positions[min(index, units.count)] }
    private var current: Unicode.Scalar { units.scalar(index) }
    private var isAtLineEnd: Bool { index >= units.count || current == "\n" || current == "\r" }

    private static func isWordPart(_ scalar: Unicode.Scalar) -> Bool {
        scalar.isDigit || scalar == "_" || scalar == "$" || scalar.properties.isAlphabetic
    }

    private func skipSpace() throws {
        while index < units.count {
            if current.isAny(of: " \t\n\r\u{C}") {
                index += 1
            } else if current == "/", units.scalar(index + 1) == "/" {
                while !isAtLineEnd { index += 1 }
            } else if current == "/", units.scalar(index + 1) == "*" {
                let start: Position = position
                index += 2
                while current != "*" || units.scalar(index + 1) != "/" {
                    guard index < units.count else { throw start.error("Unexpected end of comment") }
                    index += 1
                }
                index += 2
            } else {
                return
            }
        }
    }

    private func next() throws -> Lexeme {
        let start: Int = index
        var (kind, text): (Lexeme.Kind, Text) = (.symbol, [])
        if current.isDigit || current == "." && units.scalar(index + 1).isDigit {
            kind = .number
            let exponentMarks: StaticString = units.scalar(index + 1).isAny(of: "xX") ? "pP" : "eE"
            while Lexer.isWordPart(current) || current == "."
                || current.isAny(of: "+-") && units.scalar(index - 1).isAny(of: exponentMarks)
            {
                index += 1
            }
        } else if Lexer.isWordPart(current) {
            kind = .identifier
            while Lexer.isWordPart(current) { index += 1 }
        } else if current.isAny(of: "\"'") {
            kind = current == "'" ? .character : .string
            text = try quoted()
            if kind == .character, text.count != 1 { throw positions[start].error("Invalid character constant") }
        } else if let symbol = Lexer.symbols.first(where: { units.has($0, at: index) }) {
            index += symbol.count
        } else {
            throw position.error("Syntax error on the character '\(current.escaped(asASCII: false))'")
        }
        let spelling: String = Text(units[start..<index]).string
        if Lexer.keywords.contains(spelling) { kind = .symbol }
        return Lexeme(kind: kind, spelling: spelling, position: positions[start], text: text)
    }

    private func quoted() throws -> Text {
        let (quote, start): (Unicode.Scalar, Position) = (current, position)
        var text: Text = []
        index += 1
        while current != quote {
            guard !isAtLineEnd else { throw start.error("The literal is not closed by a quote") }
            index += 1
            text.append(units.scalar(index - 1) == "\\" ? try escape() : units[index - 1])
        }
        index += 1
        return text
    }

    private func escape() throws -> UInt16 {
        if current.isAny(of: "01234567") {
            let end: Int = index + (current <= "3" ? 3 : 2)
            var code: UInt16 = 0
            while index < end, current.isAny(of: "01234567") {
                code = code * 8 + units[index] - 48
                index += 1
            }
            return code
        }
        guard !isAtLineEnd, let found = Text("btnfr\"'\\").firstIndex(of: units[index]) else {
            throw position.error("Invalid escape sequence")
        }
        index += 1
        return Text("\u{8}\t\n\u{C}\r\"'\\")[found]
    }
}
