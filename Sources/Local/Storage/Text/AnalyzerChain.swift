import DataModel

/// The steps that turn a text into the terms of a full-text index (docs/search.md).
///
///     text ─▶ tokenizer ─▶ filters ─▶ [expansion ─▶ later filters] ─▶ terms
package struct AnalyzerChain: Hashable, Sendable {
    enum Tokenizer: Hashable, Sendable {
        case standard, whitespace, letter, keyword
        case grams(GramSizes)
    }

    /// A filter that expands one token into several. A chain has at most one, which bounds the tokens per character.
    enum Expansion: Hashable, Sendable {
        case grams(GramSizes)
        case cjkBigrams(keepsUnigrams: Bool)
    }

    struct GramSizes: Hashable, Sendable {
        static let largest: Int = 32

        /// The n-gram lengths, in code points.
        var sizes: ClosedRange<Int>
        /// Whether to emit only edge n-grams, at the start of the token.
        var isEdge: Bool
        /// Whether to also emit the original token if its length is outside `sizes`.
        var keepsOriginal: Bool = false
    }

    var tokenizer: Tokenizer
    var filters: [WordFilter] = []
    var expansion: Expansion?
    var laterFilters: [WordFilter] = []

    /// The names of the built-in analyzers, other than languages.
    static let names: [String] = ["standard", "simple", "whitespace", "keyword", "lowercase", "ngram", "cjk"]

    /// The languages of libstemmer 2.2.
    static let languages: [String] = [
        "arabic", "armenian", "basque", "catalan", "danish", "dutch", "english", "finnish", "french", "german", "greek",
        "hindi", "hungarian", "indonesian", "irish", "italian", "lithuanian", "nepali", "norwegian", "portuguese",
        "romanian", "russian", "serbian", "spanish", "swedish", "tamil", "turkish", "yiddish",
    ]

    /// Returns a built-in analyzer, or nil for an unknown name.
    static func named(_ name: String, isForQueries: Bool) -> AnalyzerChain? {
        switch name {
        case "standard": return AnalyzerChain(tokenizer: .standard, filters: [.composed, .lowercase])
        case "simple": return AnalyzerChain(tokenizer: .letter, filters: [.composed, .lowercase])
        case "whitespace": return AnalyzerChain(tokenizer: .whitespace)
        case "keyword": return AnalyzerChain(tokenizer: .keyword)
        case "lowercase": return AnalyzerChain(tokenizer: .keyword, filters: [.lowercase])
        case "ngram":
            return AnalyzerChain(tokenizer: .grams(GramSizes(sizes: 1...3, isEdge: false)), filters: [.lowercase])
        case "cjk":
            // The index also contains single characters, so that a one-character query finds them.
            return AnalyzerChain(
                tokenizer: .standard, filters: [.narrowed, .composed, .lowercase],
                expansion: .cjkBigrams(keepsUnigrams: !isForQueries))
        default: return languages.contains(name) ? AnalyzerChain(tokenizer: .standard, filters: filters(of: name)) : nil
        }
    }

    private static func filters(of language: String) -> [WordFilter] {
        var filters: [WordFilter] = [.composed, language == "turkish" ? .turkishLowercase : .lowercase]
        if language == "english" { filters += [.possessive, .stop(EnglishWords.stopWords, ignoresCase: false)] }
        if let articles = WordFilter.elidedWords(of: language) { filters.append(.elision(articles)) }
        return filters + [.stem(language)]
    }

    /// The chain without the filters that need a complete word.
    var forPrefixes: AnalyzerChain {
        var chain: AnalyzerChain = self
        chain.filters.removeAll(where: \.needsWholeWord)
        chain.laterFilters.removeAll(where: \.needsWholeWord)
        return chain
    }

    /// Rejects a chain that needs a stemmer that the installed libstemmer lacks.
    func checkStemmers() throws(InvalidValue) {
        for case .stem(let language) in filters + laterFilters where Stemmer(language: language) == nil {
            throw InvalidValue("this node's libstemmer has no stemmer for \(language). Install libstemmer 2.2 or later")
        }
    }

    /// The maximum number of tokens emitted per character of text.
    package var tokensPerCharacter: Int {
        switch (tokenizer, expansion) {
        case (.grams(let grams), _), (_, .grams(let grams)): grams.isEdge ? 2 : grams.sizes.count + 1
        case (_, .cjkBigrams): 2
        default: 1
        }
    }

    /// The maximum number of bytes analyzed per text. Analysis does not yield and keeps all terms in memory, so this
    /// limits a text to about a million distinct terms.
    package var byteLimit: Int {
        if tokensPerCharacter > 1 { return (1 << 20) / tokensPerCharacter }
        return tokenizer == .keyword ? .max : 4 << 20
    }

    mutating func append(_ filter: WordFilter) {
        if expansion == nil { filters.append(filter) } else { laterFilters.append(filter) }
    }
}
