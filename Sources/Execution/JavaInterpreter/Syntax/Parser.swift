/// A recursive-descent parser for method bodies. It never backtracks, and resolves type names as it reads them.
final class Parser {
    private static let unsupportedConstructs: [String: String] = [
        "->": "A lambda expression or arrow case", "::": "A method reference", "@": "An annotation",
        "class": "A class declaration", "interface": "An interface declaration", "enum": "An enum declaration",
        "synchronized": "The synchronized statement", "assert": "The assert statement", "this": "The keyword this",
        "super": "The keyword super", "import": "An import declaration", "switch": "A switch expression",
    ]

    private var lexemes: [Lexeme]
    private(set) var index: Int = 0
    private var depth: Int = 0
    /// Additional type names, for parsing library signatures.
    private let aliases: [String: JavaType]

    init(_ source: String, aliases: [String: JavaType] = [:]) throws {
        self.lexemes = try Lexer(source).lexemes()
        self.aliases = aliases
    }

    var position: Position { peek().position }

    func peek(_ distance: Int = 0) -> Lexeme { lexemes[min(index + distance, lexemes.count - 1)] }

    @inline(never)
    func isNext(_ spelling: String, at distance: Int = 0) -> Bool { peek(distance).spelling == spelling }

    func advance() { index += 1 }

    @inline(never)
    func consume(_ spelling: String) -> Bool {
        guard isNext(spelling) else { return false }
        advance()
        return true
    }

    @inline(never)
    func expect(_ spelling: String) throws {
        guard consume(spelling) else { throw unexpected("\"\(spelling)\"") }
    }

    func identifier() throws -> String {
        guard peek().kind == .identifier else { throw unexpected("a name") }
        defer { advance() }
        return peek().spelling
    }

    func unexpected(_ expected: String) -> JavaCompileError {
        if let construct = Parser.unsupportedConstructs[peek().spelling] { return position.unsupported(construct) }
        let location: String = peek().kind == .end ? "at the end" : "on token \"\(peek().spelling)\""
        return position.error("Syntax error \(location), \(expected) expected")
    }

    func descend() throws {
        depth += 1
        guard depth <= JavaLimits.maximumSyntaxDepth else {
            throw position.error("The code is nested more than \(JavaLimits.maximumSyntaxDepth) levels deep")
        }
    }

    func ascend() { depth -= 1 }

    // MARK: Types

    /// Looks ahead from offset `start`, and returns the offset after what appears to be a type; nil if there is none.
    func typeEnd(from start: Int) -> Int? {
        guard isTypeName(at: start) else { return nil }
        var end: Int = start + 1
        while isNext(".", at: end), peek(end + 1).kind == .identifier { end += 2 }
        var open: Int = 0
        while open > 0 || isNext("<", at: end) {
            switch peek(end).spelling {
            case "<": open += 1
            case ">", ">>", ">>>": open -= peek(end).spelling.utf8.count
            case ",", ".", "?", "[", "]", "extends", "super": break
            default: guard isTypeName(at: end) else { return nil }
            }
            end += 1
        }
        while isNext("[", at: end), isNext("]", at: end + 1) { end += 2 }
        return open == 0 ? end : nil
    }

    func type(allowsDiamond: Bool = false) throws -> JavaType {
        try descend()
        defer { ascend() }
        if let primitive = Primitive(rawValue: peek().spelling) {
            advance()
            return try dimensions(of: .primitive(primitive))
        }
        let start: Position = position
        var name: String = try identifier()
        while consume(".") { name += "." + (try identifier()) }
        if let alias = aliases[name] { return try dimensions(of: alias) }
        guard let named = JavaClass.named(name, importsAll: !aliases.isEmpty) else {
            throw start.error(JavaClass.unresolved(name))
        }
        var arguments: [JavaType] = []
        if consume("<") {
            if allowsDiamond, named.arity > 0, consume(">") {
                return .instance(named, [JavaType](repeating: .inferred(.null), count: named.arity))
            }
            repeat { arguments.append(try typeArgument()) } while consume(",")
            if isNext(">>") || isNext(">>>") { lexemes[index].spelling.removeLast() } else { try expect(">") }
            guard arguments.count == named.arity else {
                throw start.error("Incorrect number of arguments for type \(name)")
            }
        }
        return try dimensions(of: .instance(named, arguments))
    }

    /// Reads any number of `[]`.
    func dimensions(of element: JavaType) throws -> JavaType {
        guard isNext("["), isNext("]", at: 1) else { return element }
        index += 2
        try descend()
        defer { ascend() }
        return try dimensions(of: .array(element))
    }

    private func isTypeName(at distance: Int) -> Bool {
        peek(distance).kind == .identifier || Primitive(rawValue: peek(distance).spelling) != nil
    }

    private func typeArgument() throws -> JavaType {
        let isWildcard: Bool = consume("?")
        if isWildcard, !consume("extends") { return .wildcard(.object) }
        let start: Position = position
        let argument: JavaType = try type()
        guard argument.isReference else {
            throw start.error("A type argument cannot be the primitive type \(argument)")
        }
        return isWildcard ? .wildcard(argument) : argument
    }
}
