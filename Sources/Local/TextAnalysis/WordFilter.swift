/// A step of an analyzer that changes or removes one token.
enum WordFilter: Hashable, Sendable {
    case lowercase, turkishLowercase, asciiFolding
    /// Normalization Form C.
    case composed
    /// Converts fullwidth Latin letters and halfwidth katakana to their standard forms.
    case narrowed
    case trimmed
    /// Removes `'s` at the end.
    case possessive
    /// Removes one of these lowercase words with its apostrophe from the start.
    case elision(Set<[UInt8]>)
    case stop(Set<[UInt8]>, ignoresCase: Bool)
    /// Keeps only tokens whose length in code points is within the range.
    case length(ClosedRange<Int>)
    case stem(String)
    case porterStem
    /// Removes the first apostrophe and what follows it.
    case apostrophe
    /// Keeps this many code points.
    case truncated(Int)

    private static let apostrophes: [Int32] = [0x27, 0x2019, 0xFF07]

    var needsWholeWord: Bool {
        switch self {
        case .stop, .length, .stem, .porterStem: true
        default: false
        }
    }

    /// The words that lose their vowel before another word; nil for a language without them.
    static func elidedWords(of language: String) -> Set<[UInt8]>? {
        let words: String? =
            switch language {
            case "french": "c d j l m n qu s t jusqu lorsqu puisqu quoiqu"
            case "italian": "c d l m s t v un all dall dell nell sull coll pell gl agl dagl degl negl sugl quest quell"
            case "catalan": "d l m n s t"
            case "irish": "b d m"
            default: nil
            }
        return words.map { Set($0.split(separator: " ").map { [UInt8]($0.utf8) }) }
    }

    static func lowercased(_ word: [UInt8]) -> [UInt8] { WordFilter.lowercase.apply(to: word, nil) }

    /// Returns the filtered word, which is empty if it is removed. Invalid UTF-8 is returned unchanged.
    ///
    /// - Parameter stemmer: the stemmer for a `stem` filter.
    func apply(to word: [UInt8], _ stemmer: Stemmer?) -> [UInt8] {
        if let result = applyToASCII(word, stemmer) { return result }
        return applyToCodePoints(word, stemmer)
    }

    /// The ASCII fast path of `applyToCodePoints`. Returns nil if it does not apply.
    func applyToASCII(_ word: [UInt8], _ stemmer: Stemmer?) -> [UInt8]? {
        guard word.allSatisfy({ $0 < 0x80 }) else { return nil }
        switch self {
        case .lowercase:
            return word.contains { $0 &- 0x41 < 26 } ? word.map { $0 &- 0x41 < 26 ? $0 | 0x20 : $0 } : word
        case .asciiFolding, .composed, .narrowed: return word
        case .possessive, .elision: return word.contains(0x27) ? nil : word
        case .stop(let words, ignoresCase: false): return words.contains(word) ? [] : word
        case .stem: return stemmer?.stem(word) ?? word
        default: return nil
        }
    }

    func applyToCodePoints(_ word: [UInt8], _ stemmer: Stemmer?) -> [UInt8] {
        guard var points = CodePoints.decode(word) else { return word }
        switch self {
        case .porterStem: points = PorterStemmer(points).word
        case .apostrophe: points = Array(points.prefix { $0 != 0x27 && $0 != 0x2019 })
        case .truncated(let count): points = Array(points.prefix(count))
        case .lowercase: points = CodePoints.lowercase(points.map { $0 == 0x130 ? 0x69 : $0 })
        case .turkishLowercase:
            points = CodePoints.lowercase(points.map { $0 == 0x49 ? 0x131 : $0 == 0x130 ? 0x69 : $0 })
        // Folding leaves other scripts decomposed, and later steps need composed letters and syllables.
        case .asciiFolding: points = CodePoints.composed(ASCIIFolding.folded(points))
        case .composed: points = CodePoints.composed(points)
        case .narrowed: points = CodePoints.narrowed(points)
        case .trimmed:
            points = Array(points.drop(while: CodePoints.isWhitespace))
            while let last = points.last, CodePoints.isWhitespace(last) { points.removeLast() }
        case .possessive:
            let count: Int = points.count
            if count > 2, points[count - 1] | 0x20 == 0x73, WordFilter.apostrophes.contains(points[count - 2]) {
                points.removeLast(2)
            }
        case .elision(let words):
            guard let end = points.firstIndex(where: WordFilter.apostrophes.contains) else { break }
            if words.contains(CodePoints.encode(CodePoints.lowercase(Array(points[..<end])))) {
                points.removeFirst(end + 1)
            }
        case .stop(let words, let ignoresCase):
            return words.contains(ignoresCase ? WordFilter.lowercased(word) : word) ? [] : word
        case .length(let lengths): return lengths.contains(points.count) ? word : []
        case .stem: return stemmer?.stem(word) ?? word
        }
        return CodePoints.encode(points)
    }
}
