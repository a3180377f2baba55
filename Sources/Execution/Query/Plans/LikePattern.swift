import CQL
import Storage

/// A LIKE pattern. A leading or trailing percent sign matches any text. Elsewhere it is a literal.
struct LikePattern: Equatable {
    private static let wildcard = UInt8(ascii: "%")
    /// Each word is searched for in the index.
    private static let maximumWordCount: Int = 1_000
    /// Patterns up to this length use a naive search, which needs no table.
    private static let shortByteCount: Int = 16

    let text: ArraySlice<UInt8>
    let hasLeadingWildcard: Bool
    let hasTrailingWildcard: Bool

    init(_ pattern: [UInt8]) throws(CQLError) {
        hasLeadingWildcard = pattern.first == LikePattern.wildcard
        hasTrailingWildcard = pattern.count > 1 && pattern.last == LikePattern.wildcard
        text = pattern.dropFirst(hasLeadingWildcard ? 1 : 0).dropLast(hasTrailingWildcard ? 1 : 0)
        if text.isEmpty { throw .invalid(message: "LIKE value can't be empty.") }
    }

    private init(_ text: ArraySlice<UInt8>, _ hasLeadingWildcard: Bool, _ hasTrailingWildcard: Bool) {
        self.text = text
        self.hasLeadingWildcard = hasLeadingWildcard
        self.hasTrailingWildcard = hasTrailingWildcard
    }

    /// Returns a pattern with the same wildcards and another text.
    func replacingText(with text: [UInt8]) -> LikePattern {
        LikePattern(text[...], hasLeadingWildcard, hasTrailingWildcard)
    }

    /// Returns the words that the analysis produces from the text, or the text itself if there is no analysis.
    func words(_ analysis: TermAnalysis?) throws(CQLError) -> [[UInt8]] {
        let words: [[UInt8]] = analysis?.words(of: Array(text)) ?? [Array(text)]
        guard words.count <= LikePattern.maximumWordCount else {
            throw .invalid(
                message:
                    "LIKE value has \(words.count) different words; at most \(LikePattern.maximumWordCount) are allowed"
            )
        }
        return words
    }

    func matches(_ value: [UInt8]) -> Bool {
        switch (hasLeadingWildcard, hasTrailingWildcard) {
        case (false, false): value.elementsEqual(text)
        case (false, true): value.starts(with: text)
        case (true, false): value.count >= text.count && value.suffix(text.count).elementsEqual(text)
        case (true, true): contains(value)
        }
    }

    private func contains(_ value: [UInt8]) -> Bool {
        guard let first = text.first, value.count >= text.count else { return false }
        if text.count > LikePattern.shortByteCount { return LikePattern.search(value, for: Array(text)) }
        var rest: ArraySlice<UInt8> = value[...]
        while let offset = rest.firstIndex(of: first), value.count - offset >= text.count {
            if value[offset..<(offset + text.count)].elementsEqual(text) { return true }
            rest = value[(offset + 1)...]
        }
        return false
    }

    /// Searches in linear time (Knuth, Morris and Pratt, Fast pattern matching in strings, 1977).
    private static func search(_ value: [UInt8], for text: [UInt8]) -> Bool {
        // For each prefix of the text, the length of its longest proper prefix that is also its suffix.
        var borders: [Int] = [0]
        func extend(_ matched: Int, by byte: UInt8) -> Int {
            var matched: Int = matched
            while matched > 0, text[matched] != byte { matched = borders[matched - 1] }
            return text[matched] == byte ? matched + 1 : 0
        }
        for byte in text.dropFirst() {
            let border: Int = extend(borders[borders.count - 1], by: byte)
            borders.append(border)
        }
        var matched: Int = 0
        for byte in value {
            matched = extend(matched, by: byte)
            if matched == text.count { return true }
        }
        return false
    }
}
