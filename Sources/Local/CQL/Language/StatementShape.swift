/// Strips the values from a statement, so that it can be shown to users who may not see data, and so that statements
/// that differ only in values look the same.
package enum StatementShape {
    /// Returns the text with `?` in place of every literal.
    ///
    /// - Parameter byteLimit: the size that the result is truncated to.
    package static func of(_ text: String, byteLimit: Int = 1_000) -> String {
        let lexer = Lexer(Array(StatementSecrets.redacted(text).utf8.prefix(byteLimit * 4)))
        var output: [UInt8] = []
        var end = 0
        // Omit invalid input, which may be an unterminated value.
        for lexeme in lexer.lexemes where output.count < byteLimit && lexeme.kind != .end && lexeme.kind != .invalid {
            let gap: ArraySlice<UInt8> = lexer.bytes[end..<Int(lexeme.start)]
            // Drop comments, which may contain anything.
            if !gap.isEmpty, !output.isEmpty { output.append(UInt8(ascii: " ")) }
            end = Int(lexeme.end)
            switch lexeme.kind {
            case .string, .dollarString, .integer, .float, .boolean, .duration, .blob, .uuid, .negativeNaN,
                .negativeInfinity:
                output.append(UInt8(ascii: "?"))
            default: output += lexer.bytes[lexeme.range]
            }
        }
        return String(decoding: output.prefix(byteLimit), as: UTF8.self)
    }
}
