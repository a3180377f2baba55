/// USING TIMEOUT, a ScyllaDB extension of CQL. TIMEOUT is not a keyword, so it remains a valid name.
extension StatementParser {
    /// Reads `USING TIMEOUT value`, if it is next.
    mutating func usingTimeout() throws(CQLSyntaxError) -> Term? {
        guard isAt(.using), isTimeout(peek(1)) else { return nil }
        advance()
        return try timeoutOption()
    }

    /// Reads `TIMEOUT value`, if it is next.
    mutating func timeoutOption() throws(CQLSyntaxError) -> Term? {
        guard isTimeout(current) else { return nil }
        advance()
        if isAtBindMarker { return .bindMarker(try bindMarker()) }
        guard let literal = acceptLiteral() else { throw noViableAlternative() }
        return .literal(literal)
    }

    private func isTimeout(_ lexeme: Lexeme) -> Bool {
        lexeme.kind == .identifier && decoded(lexeme.range).lowercased() == "timeout"
    }
}
