/// Backup statements accept no credentials, but those of other databases do, so users will put credentials in them.
extension StatementSecrets {
    /// Whether a URL has a user, a password or a query. A secret key may contain slashes, so any `@` counts.
    package static func containsSecrets(url: String) -> Bool {
        if url.utf8.contains(UInt8(ascii: "?")) { return true }
        if url.hasPrefix("file:///") { return false }
        if url.utf8.contains(UInt8(ascii: "@")) { return true }
        guard let scheme = url.firstRange(of: "://") else { return false }
        return url[scheme.upperBound...].prefix { $0 != "/" }.contains(":")
    }

    /// Returns the offset where credentials may start in a backup statement, valid or not. Returns nil for other texts.
    ///
    /// They may start at a URL with credentials, at the value of an unknown option, or at any other unexpected string.
    static func credentialsOffset(_ lexemes: [Lexeme], _ bytes: [UInt8]) -> Int? {
        func word(_ index: Int) -> String {
            index < 0 ? "" : String(decoding: bytes[lexemes[index].range], as: UTF8.self).lowercased()
        }
        let text: String = String(decoding: bytes, as: UTF8.self)
        let isMisspelled: Bool = lexemes.first?.kind == .identifier && text.contains("://")
        guard isMisspelled || BackupStatement.begins(text) else { return nil }
        var (isInReplication, isInMapping): (Bool, Bool) = (false, false)
        for (index, lexeme) in lexemes.enumerated().dropFirst() {
            let before: String = word(index - 1)
            var isSecret: Bool = false
            switch lexeme.kind {
            case .equal: isSecret = BackupStatement.Option(rawValue: before.filter { $0 != "\"" }) == nil
            case .leftBrace:
                isInMapping = word(index - 2) == BackupStatement.Option.datacenters.rawValue
                isInReplication = isInMapping || word(index - 2).contains(BackupStatement.Option.replication.rawValue)
            case .rightBrace: isInReplication = false
            case .colon: isSecret = !isInReplication  // a URL without quotes
            case .invalid: isSecret = true
            case .quotedName: isSecret = containsSecrets(url: word(index))
            case .string, .dollarString:
                let content: String = word(index).filter { $0 != "'" && $0 != "$" }
                let isExpected: Bool =
                    isInReplication
                    ? isInMapping || before != ":" || word(index - 2) == "'class'" || Int(content) != nil
                    : ["to", "from", "in", "of", "backup", "job", "="].contains(before) || content.contains("://")
                isSecret = !isExpected || containsSecrets(url: content)
            default: break
            }
            if isSecret { return Int(lexemes[index - 1].end) }
        }
        return nil
    }
}
