/// A recursive-descent parser: a position in a list of lexemes, and a method for each grammar rule.
///
/// Every rule either consumes its input or throws. The rules are in the extensions, one file for each family of
/// statements.
struct StatementParser {
    let bytes: [UInt8]
    let lexemes: [Lexeme]
    let lexicalFailure: Lexer.LexicalFailure?
    var position = 0
    var bindMarkers: [BindMarker] = []
    /// Whether `row.column` is a term.
    var isInTransaction: Bool = false
    private var depth = 0
    private var chainLength = 0

    init(_ text: String) throws(CQLSyntaxError) {
        guard text.utf8.count < Int(Int32.max) else {
            throw CQLSyntaxError(message: "the statement is too long", line: 1, column: 0)
        }
        let lexer = Lexer(Array(text.utf8))
        self.bytes = lexer.bytes
        self.lexemes = lexer.lexemes
        self.lexicalFailure = lexer.failure
    }

    /// The next unconsumed lexeme. The parser never advances past the final one.
    var current: Lexeme {
        @inline(__always) get { lexemes[position] }
    }

    /// Returns the lexeme `distance` positions ahead, or the final one.
    @inline(__always)
    func peek(_ distance: Int) -> Lexeme {
        lexemes[min(position + distance, lexemes.count - 1)]
    }

    /// As `peek`, for loops: nil at the end of the input, which may be a lexical error.
    func lookahead(_ distance: Int) -> Lexeme? {
        position + distance < lexemes.count - 1 ? lexemes[position + distance] : nil
    }

    @inline(__always)
    mutating func advance() {
        if position + 1 < lexemes.count { position += 1 }
    }

    @inline(__always)
    func isAt(_ kind: Lexeme.Kind) -> Bool { current.kind == kind }

    @inline(__always)
    func isAt(_ keyword: Keyword) -> Bool { current.keyword == keyword }

    func isAt(_ first: Keyword, _ second: Keyword) -> Bool {
        current.keyword == first && peek(1).keyword == second
    }

    mutating func accept(_ kind: Lexeme.Kind) -> Bool {
        guard current.kind == kind else { return false }
        advance()
        return true
    }

    mutating func accept(_ keyword: Keyword) -> Bool {
        guard current.keyword == keyword else { return false }
        advance()
        return true
    }

    mutating func accept(_ first: Keyword, _ second: Keyword) -> Bool {
        guard isAt(first, second) else { return false }
        advance()
        advance()
        return true
    }

    mutating func expect(_ kind: Lexeme.Kind) throws(CQLSyntaxError) {
        guard current.kind == kind else { throw mismatch(expecting: kind.grammarName) }
        advance()
    }

    mutating func expect(_ keyword: Keyword) throws(CQLSyntaxError) {
        guard current.keyword == keyword else { throw mismatch(expecting: keyword.grammarName) }
        advance()
    }

    /// Consumes the words if all of them are next and unquoted.
    mutating func accept(words: String...) -> Bool {
        guard words.indices.allSatisfy({ decoded(peek($0).range).lowercased() == words[$0] }) else { return false }
        for _ in words { advance() }
        return true
    }

    mutating func expect(word: String) throws(CQLSyntaxError) {
        guard accept(words: word) else { throw mismatch(expecting: "K_" + word.uppercased()) }
    }

    /// Enters one more level of nesting; `leave` must follow unless an error is thrown.
    mutating func descend() throws(CQLSyntaxError) {
        if depth == 0 { chainLength = 0 }
        guard depth < CQLParser.maximumDepth else {
            throw failure("nesting is deeper than \(CQLParser.maximumDepth) levels at input")
        }
        depth += 1
    }

    mutating func leave() { depth -= 1 }

    /// Counts an operator, field or element of an expression. A long chain deepens the tree just as nesting does.
    mutating func extendChain() throws(CQLSyntaxError) {
        chainLength += 1
        guard chainLength <= CQLParser.maximumChainLength else {
            throw failure("an expression has more than \(CQLParser.maximumChainLength) operators at input")
        }
    }

    /// A position to backtrack to.
    struct Checkpoint {
        fileprivate let position: Int
        fileprivate let depth: Int
        fileprivate let chainLength: Int
        fileprivate let bindMarkerCount: Int
    }

    var checkpoint: Checkpoint {
        Checkpoint(
            position: position, depth: depth, chainLength: chainLength, bindMarkerCount: bindMarkers.count)
    }

    mutating func restore(_ checkpoint: Checkpoint) {
        position = checkpoint.position
        depth = checkpoint.depth
        chainLength = checkpoint.chainLength
        bindMarkers.removeLast(bindMarkers.count - checkpoint.bindMarkerCount)
    }

    /// Reads one or more comma-separated elements.
    mutating func commaSeparated<Element>(
        _ element: (inout StatementParser) throws(CQLSyntaxError) -> Element
    ) throws(CQLSyntaxError) -> [Element] {
        var elements: [Element] = [try element(&self)]
        while accept(.comma) { elements.append(try element(&self)) }
        return elements
    }

    /// Reads zero or more comma-separated elements, followed by `end`.
    mutating func commaSeparated<Element>(
        until end: Lexeme.Kind, _ element: (inout StatementParser) throws(CQLSyntaxError) -> Element
    ) throws(CQLSyntaxError) -> [Element] {
        if accept(end) { return [] }
        let elements = try commaSeparated(element)
        try expect(end)
        return elements
    }

    /// Reads one or more elements separated by AND.
    mutating func andSeparated<Element>(
        _ element: (inout StatementParser) throws(CQLSyntaxError) -> Element
    ) throws(CQLSyntaxError) -> [Element] {
        var elements: [Element] = [try element(&self)]
        while accept(.and) { elements.append(try element(&self)) }
        return elements
    }

    mutating func ifExists() throws(CQLSyntaxError) -> Bool {
        guard accept(.if) else { return false }
        try expect(.exists)
        return true
    }

    mutating func ifNotExists() throws(CQLSyntaxError) -> Bool {
        guard accept(.if) else { return false }
        try expect(.not)
        try expect(.exists)
        return true
    }
}
