import DataModel

/// The steps that turn a text into the terms of a full-text index (docs/search.md).
///
///     text ─▶ tokenizer ─▶ filters ─▶ [expansion ─▶ filters]… ─▶ terms
package struct AnalyzerChain: Hashable, Sendable {
    enum Tokenizer: Hashable, Sendable {
        case standard, whitespace, letter, keyword
        case grams(GramSizes)
    }

    /// A filter that expands one token into several. A chain has at most one of each kind, which bounds the tokens per character.
    enum Expansion: Hashable, Sendable {
        case grams(GramSizes)
        case cjkBigrams(keepsUnigrams: Bool)
        case synonyms(Synonyms)
        /// ASCII folding that keeps the original too.
        case folding

        var kind: String {
            switch self {
            case .grams, .cjkBigrams: "ngram, edgengram and cjkbigram"
            case .synonyms: "synonym and synonymgraph"
            case .folding: "asciifolding with preserveOriginal"
            }
        }
    }

    struct Stage: Hashable, Sendable {
        var expansion: Expansion
        var filters: [WordFilter] = []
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
    var stages: [Stage] = []
    /// The number of code points at which the tokenizer splits a word.
    var wordLengthLimit: Int = 255

    /// The names of the built-in analyzers, other than languages.
    static let names: [String] = ["standard", "simple", "stop", "whitespace", "keyword", "lowercase", "ngram", "cjk"]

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
        case "stop": return AnalyzerChain(tokenizer: .letter, filters: [.composed, .lowercase, stop("english")])
        case "whitespace": return AnalyzerChain(tokenizer: .whitespace)
        case "keyword": return AnalyzerChain(tokenizer: .keyword)
        case "lowercase": return AnalyzerChain(tokenizer: .keyword, filters: [.lowercase])
        case "ngram":
            return AnalyzerChain(tokenizer: .grams(GramSizes(sizes: 1...3, isEdge: false)), filters: [.lowercase])
        case "cjk":
            // The index also contains single characters, so that a one-character query finds them.
            return AnalyzerChain(
                tokenizer: .standard, filters: [.narrowed, .composed, .lowercase],
                stages: [Stage(expansion: .cjkBigrams(keepsUnigrams: !isForQueries))])
        default: return languages.contains(name) ? AnalyzerChain(tokenizer: .standard, filters: filters(of: name)) : nil
        }
    }

    private static func filters(of language: String) -> [WordFilter] {
        var filters: [WordFilter] = [.composed, language == "turkish" ? .turkishLowercase : .lowercase]
        if language == "english" { filters.append(.possessive) }
        if language == "turkish" { filters.append(.apostrophe) }
        if let articles = WordFilter.elidedWords(of: language) { filters.append(.elision(articles)) }
        return filters + [stop(language), .stem(language)]
    }

    static func stop(_ language: String) -> WordFilter { .stop(StopWords.of(language) ?? [], ignoresCase: false) }

    /// The chain without the filters that need a complete word.
    var forPrefixes: AnalyzerChain {
        var chain: AnalyzerChain = self
        chain.filters.removeAll(where: \.needsWholeWord)
        chain.stages = []
        for stage in stages {
            switch stage.expansion {
            case .grams, .cjkBigrams: chain.stages.append(Stage(expansion: stage.expansion))
            case .folding: chain.append(.asciiFolding)
            case .synonyms: break
            }
            for filter in stage.filters where !filter.needsWholeWord { chain.append(filter) }
        }
        return chain
    }

    /// Rejects a chain that needs a stemmer that the installed libstemmer lacks.
    func checkStemmers() throws(InvalidValue) {
        for case .stem(let language) in filters + stages.flatMap(\.filters) where Stemmer(language: language) == nil {
            throw InvalidValue("this node's libstemmer has no stemmer for \(language). Install libstemmer 2.2 or later")
        }
    }

    /// The maximum number of tokens emitted per character of text.
    package var tokensPerCharacter: Int {
        var expansions: [Expansion] = stages.map(\.expansion)
        if case .grams(let grams) = tokenizer { expansions.append(.grams(grams)) }
        return expansions.reduce(1) { (count: Int, expansion: Expansion) in
            switch expansion {
            case .grams(let grams): count * (grams.isEdge ? 2 : grams.sizes.count + 1)
            case .cjkBigrams: count * 2
            // Synonyms cost far less than grams, since they add no distinct terms.
            case .synonyms(let synonyms): count * max(1, synonyms.width / 16)
            case .folding: count
            }
        }
    }

    /// The maximum number of bytes analyzed per text. Analysis does not yield and keeps all terms in memory, so this
    /// limits a text to about a million distinct terms.
    package var byteLimit: Int {
        if tokensPerCharacter > 1 { return (1 << 20) / tokensPerCharacter }
        return tokenizer == .keyword ? .max : 4 << 20
    }

    mutating func append(_ filter: WordFilter) {
        if stages.isEmpty { filters.append(filter) } else { stages[stages.count - 1].filters.append(filter) }
    }
}
