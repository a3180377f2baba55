/// Keeps passwords out of whatever shows statements to others than their client: logs, traces, tables, messages.
///
/// Passwords stand in the definitions of roles and users. Of a statement only they are hidden, and comments with them.
/// Of a text that is no statement nobody can say where one ends, so everything behind the word PASSWORD is hidden, and of
/// what looks like the definition of a role everything behind its name.
package enum StatementSecrets {
    /// What stands in the place of a secret.
    package static let mask = "*******"

    /// The text as it may be shown.
    package static func hidden(_ text: String) -> String { withoutSecrets(text) ?? text }

    /// Whether the text has something that `hidden` hides.
    package static func areIn(_ text: String) -> Bool { withoutSecrets(text) != nil }

    /// Whether one of several statements has.
    package static func areIn(script: String) -> Bool {
        var splitter = StatementSplitter()
        splitter.append(script)
        while let piece = splitter.next() {
            if areIn(piece.text) { return true }
        }
        return splitter.takeRemainder().map { areIn($0.text) } ?? false
    }

    /// Nil when there are none.
    private static func withoutSecrets(_ text: String) -> String? {
        let bytes = Array(text.utf8)
        let wordEnd: Int? = end(of: "password", in: bytes)
        if wordEnd == nil, beginsHarmlessly(bytes), !BackupStatement.begins(text) { return nil }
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

    // MARK: What may have secrets

    /// Words that no definition of a role begins with. Most texts do, and are not looked at any further.
    private static let harmlessWords: Set<String> = [
        "select", "insert", "update", "delete", "begin", "use", "truncate", "drop", "describe", "desc",
    ]

    private static func beginsHarmlessly(_ bytes: [UInt8]) -> Bool {
        var start = 0
        while let end = Lexer.hiddenEnd(in: bytes, at: start), end > start, end <= bytes.count { start = end }
        var end = start
        while end < bytes.count, end - start <= 8, Lexer.isLetter(bytes[end]) { end += 1 }
        return harmlessWords.contains(String(decoding: bytes[start..<end], as: UTF8.self).lowercased())
    }

    /// Where the first occurrence of a word of small letters ends, whatever the case of its letters in the text.
    private static func end(of word: StaticString, in bytes: [UInt8]) -> Int? {
        let wanted = Array(word.description.utf8)
        guard bytes.count >= wanted.count else { return nil }
        for start in 0...(bytes.count - wanted.count) where bytes[start] | 0x20 == wanted[0] {
            if wanted.indices.allSatisfy({ bytes[start + $0] | 0x20 == wanted[$0] }) { return start + wanted.count }
        }
        return nil
    }

    /// What CREATE and ALTER have behind them where they are not about a role.
    private static let otherThings: Set<Keyword> = [
        .keyspace, .schema, .table, .type, .index, .custom, .materialized, .function, .aggregate, .trigger, .or,
    ]

    /// The place of the name in the definition of a role or a user; nil for other texts.
    ///
    /// - Parameter isStrict: whether its first words are spelled as they should be.
    private static func nameIndex(_ lexemes: [Lexeme], isStrict: Bool) -> Int? {
        guard lexemes.count > 3 else { return nil }
        let definesAny: Bool = lexemes[0].keyword == .create || lexemes[0].keyword == .alter
        let isRole: Bool = lexemes[1].keyword == .role || lexemes[1].keyword == .user
        if isStrict {
            guard definesAny, isRole else { return nil }
        } else {
            let isOther: Bool = lexemes[1].keyword.map(otherThings.contains) ?? false
            guard isRole || definesAny && !isOther else { return nil }
        }
        var index = 2
        while [.if, .not, .exists].contains(lexemes[index].keyword), index + 2 < lexemes.count { index += 1 }
        return index
    }

    // MARK: Statements

    /// The definition of a role with its passwords hidden, and without its comments; nil when it has neither.
    private static func masked(_ lexer: Lexer, nameIndex: Int) -> String? {
        let lexemes: [Lexeme] = lexer.lexemes
        var shown: [UInt8] = []
        var isChanged = false
        var end = 0
        for (index, lexeme) in lexemes.enumerated() {
            let gap: ArraySlice<UInt8> = lexer.bytes[end..<Int(lexeme.start)]
            end = Int(lexeme.end)
            if gap.allSatisfy(Lexer.isBlank) {
                shown += gap
            } else {
                if index > 0, lexeme.kind != .end { shown.append(UInt8(ascii: " ")) }
                isChanged = true
            }
            if index > nameIndex, isText(lexeme), isSecret(behind: lexemes[index - 1], lexemes[index - 2]) {
                shown += Array("'\(mask)'".utf8)
                isChanged = true
            } else {
                shown += lexer.bytes[lexeme.range]
            }
        }
        return isChanged ? String(decoding: shown, as: UTF8.self) : nil
    }

    private static func isText(_ lexeme: Lexeme) -> Bool { lexeme.kind == .string || lexeme.kind == .dollarString }

    /// Whether the text behind two lexemes is a password, or a value of OPTIONS, of which nobody knows what it is.
    private static func isSecret(behind last: Lexeme, _ lastButOne: Lexeme) -> Bool {
        last.keyword == .password || last.kind == .equal && lastButOne.keyword == .password || last.kind == .colon
    }

    // MARK: Syntax errors

    /// Where secrets may begin in the text in front of a place at which the parser gives up, and there; nil when the text
    /// has none up to there.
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

    /// Whether a lexeme behind the beginning of the secrets may be named: signs and words of the language, where no
    /// password is expected.
    static func mayShow(_ lexeme: Lexeme, behind last: Lexeme) -> Bool {
        if lexeme.keyword != nil { return last.keyword != .password && last.kind != .equal }
        switch lexeme.kind {
        case .identifier, .quotedName, .string, .dollarString, .integer, .float, .boolean, .duration, .blob, .uuid:
            return false
        default: return true
        }
    }
}
