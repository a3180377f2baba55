import DataModel

/// Quotes names and strings so that they parse back unchanged.
package enum Identifier {
    /// Returns the name in double quotes, unless it is a lowercase word that is not reserved.
    package static func quotedIfNeeded(_ name: String) -> String {
        isPlain(name) ? name : quoted(name)
    }

    /// Returns the name in double quotes, doubling any inner quotes.
    package static func quoted(_ name: String) -> String {
        CQLIdentifier.quoted(name)
    }

    /// Returns the text in single quotes, doubling any inner quotes.
    package static func stringLiteral(_ text: String) -> String {
        quoted(text, by: "'")
    }

    /// Whether the word is a reserved keyword, ignoring case.
    package static func isReserved(_ word: String) -> Bool {
        reservedWords.contains(word.lowercased())
    }

    private static let reservedWords: Set<String> = {
        var words: Set<String> = ["columnfamily"]
        for keyword in Keyword.allCases where keyword.use == .reserved { words.insert(keyword.rawValue) }
        return words
    }()

    private static func isPlain(_ name: String) -> Bool {
        guard let first = name.utf8.first, first >= UInt8(ascii: "a"), first <= UInt8(ascii: "z") else { return false }
        let isWord = name.utf8.allSatisfy { byte in
            Lexer.isDigit(byte) || byte == UInt8(ascii: "_") || (byte >= UInt8(ascii: "a") && byte <= UInt8(ascii: "z"))
        }
        // `true` and `false` always parse as constants, and the legacy spelling parses as another keyword.
        guard isWord, name != "true", name != "false", name != "columnfamilies" else { return false }
        return !reservedWords.contains(name)
    }

    private static func quoted(_ text: String, by quote: Unicode.Scalar) -> String {
        var result = String(Character(quote))
        for scalar in text.unicodeScalars {
            if scalar == quote { result.unicodeScalars.append(quote) }
            result.unicodeScalars.append(scalar)
        }
        result.unicodeScalars.append(quote)
        return result
    }
}
