/// Redacts passwords wherever a statement is shown to anyone but its client: logs, traces, tables and messages.
///
/// Passwords occur in role and user definitions. In a valid statement, only passwords and comments are hidden. In
/// invalid text the end of a password is unknown, so everything after the word PASSWORD is hidden. If the text
/// resembles a role definition, everything after the role name is hidden.
package enum StatementSecrets {
    /// The replacement for a secret.
    package static let mask = "*******"

    package static func redacted(_ text: String) -> String { withoutSecrets(text) ?? text }

    /// Whether `redacted` would redact anything.
    package static func containsSecrets(_ text: String) -> Bool { withoutSecrets(text) != nil }

    /// Whether any statement of a script contains a secret.
    package static func containsSecrets(script: String) -> Bool {
        var splitter = StatementSplitter()
        splitter.append(script)
        while let piece = splitter.next() {
            if containsSecrets(piece.text) { return true }
        }
        return splitter.takeRemainder().map { containsSecrets($0.text) } ?? false
    }

    /// Returns the redacted text, or nil if it has no secrets.
    private static func withoutSecrets(_ text: String) -> String? {
        let bytes = Array(text.utf8)
        let wordEnd: Int? = end(of: "password", in: bytes)
        if wordEnd == nil, startsWithSafeKeyword(bytes), !BackupStatement.begins(text) { return nil }
        let lexer = Lexer(bytes)
        let credentials: Int? = credentialsOffset(lexer.lexemes, bytes)
        if credentials == nil, (try? CQLParser.parse(text)) != nil {
            return nameIndex(lexer.lexemes, isStrict: true).flatMap { masked(lexer, nameIndex: $0) }
        }
        let nameEnd: Int? =
            BackupStatement.begins(text)
            ? nil : nameIndex(lexer.lexemes, isStrict: false).map { Int(lexer.lexemes[$0].end) }
        let cuts: [Int] = [wordEnd, nameEnd, credentials].compactMap { $0 }
        guard let cut = cuts.min(), cut < bytes.count else { return nil }
        return String(decoding: bytes[..<cut], as: UTF8.self) + " " + mask
    }

    /// Keywords that cannot start a role definition. Most texts start with one and need no further inspection.
    private static let safeKeywords: Set<String> = [
        "select", "insert", "update", "delete", "begin", "use", "truncate", "drop", "describe", "desc",
    ]

    private static func startsWithSafeKeyword(_ bytes: [UInt8]) -> Bool {
        var start = 0
        while let end = Lexer.triviaEnd(in: bytes, at: start), end > start, end <= bytes.count { start = end }
        var end = start
        while end < bytes.count, end - start <= 8, Lexer.isLetter(bytes[end]) { end += 1 }
        return safeKeywords.contains(String(decoding: bytes[start..<end], as: UTF8.self).lowercased())
    }

    /// Returns the end of the first occurrence of a lowercase word, ignoring case.
    private static func end(of word: StaticString, in bytes: [UInt8]) -> Int? {
        let pattern = Array(word.description.utf8)
        guard bytes.count >= pattern.count else { return nil }
        for start in 0...(bytes.count - pattern.count) where bytes[start] | 0x20 == pattern[0] {
            if pattern.indices.allSatisfy({ bytes[start + $0] | 0x20 == pattern[$0] }) { return start + pattern.count }
        }
        return nil
    }

    /// The keywords that follow CREATE or ALTER in statements that are not about roles.
    private static let nonRoleKeywords: Set<Keyword> = [
        .keyspace, .schema, .table, .type, .index, .custom, .materialized, .function, .aggregate, .trigger, .or,
    ]

    /// Returns the lexeme index of the name in a role or user definition, or nil for other texts.
    ///
    /// - Parameter isStrict: whether the leading keywords must be spelled correctly.
    private static func nameIndex(_ lexemes: [Lexeme], isStrict: Bool) -> Int? {
        guard lexemes.count > 3 else { return nil }
        let definesAny: Bool = lexemes[0].keyword == .create || lexemes[0].keyword == .alter
        let isRole: Bool = lexemes[1].keyword == .role || lexemes[1].keyword == .user
        if isStrict {
            guard definesAny, isRole else { return nil }
        } else {
            let isOther: Bool = lexemes[1].keyword.map(nonRoleKeywords.contains) ?? false
            guard isRole || definesAny && !isOther else { return nil }
        }
        var index = 2
        while [.if, .not, .exists].contains(lexemes[index].keyword), index + 2 < lexemes.count { index += 1 }
        return index
    }

    /// Returns a role definition with its passwords masked and its comments removed, or nil if it has neither.
    private static func masked(_ lexer: Lexer, nameIndex: Int) -> String? {
        let lexemes: [Lexeme] = lexer.lexemes
        var output: [UInt8] = []
        var isChanged = false
        var end = 0
        for (index, lexeme) in lexemes.enumerated() {
            let gap: ArraySlice<UInt8> = lexer.bytes[end..<Int(lexeme.start)]
            end = Int(lexeme.end)
            if gap.allSatisfy(Lexer.isWhitespace) {
                output += gap
            } else {
                if index > 0, lexeme.kind != .end { output.append(UInt8(ascii: " ")) }
                isChanged = true
            }
            if index > nameIndex, isText(lexeme), isSecret(after: lexemes[index - 1], lexemes[index - 2]) {
                output += Array("'\(mask)'".utf8)
                isChanged = true
            } else {
                output += lexer.bytes[lexeme.range]
            }
        }
        return isChanged ? String(decoding: output, as: UTF8.self) : nil
    }

    private static func isText(_ lexeme: Lexeme) -> Bool { lexeme.kind == .string || lexeme.kind == .dollarString }

    /// Whether the string after these two lexemes is a password or an OPTIONS value, which could be anything.
    private static func isSecret(after last: Lexeme, _ lastButOne: Lexeme) -> Bool {
        last.keyword == .password || last.kind == .equal && lastButOne.keyword == .password || last.kind == .colon
    }

    /// Returns the offset where secrets may start, or nil if none start at or before the lexeme where parsing failed.
    static func offset(in lexemes: [Lexeme], of bytes: [UInt8], upTo position: Int) -> Int? {
        if let start = credentialsOffset(lexemes, bytes), start <= Int(lexemes[position].start) { return start }
        guard let name = nameIndex(lexemes, isStrict: true), name < position else { return nil }
        if isText(lexemes[name + 1]) { return Int(lexemes[name + 1].start) }
        for index in (name + 1)...position {
            let before: Lexeme = lexemes[index - 1]
            if index > name + 1, before.keyword == .password { return Int(before.end) }
            if before.kind == .leftBrace, lexemes[index - 3].keyword == .options { return Int(before.end) }
        }
        return nil
    }

    /// Whether an error may show a lexeme that follows the start of the secrets. Only symbols and keywords may be
    /// shown, and only where no password is expected.
    static func mayShow(_ lexeme: Lexeme, behind last: Lexeme) -> Bool {
        if lexeme.keyword != nil { return last.keyword != .password && last.kind != .equal }
        switch lexeme.kind {
        case .identifier, .quotedName, .string, .dollarString, .integer, .float, .boolean, .duration, .blob, .uuid:
            return false
        default: return true
        }
    }
}
