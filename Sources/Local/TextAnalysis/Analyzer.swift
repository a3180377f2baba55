package import DataModel
import Synchronization

/// Applies an `AnalyzerChain` to texts. It can be used from any number of threads concurrently.
package final class Analyzer: Sendable {
    /// The stemmers and caches of one caller. `Sendable` is unchecked because the pool hands it to one caller at a time.
    private struct Filters: @unchecked Sendable {
        let first: CachedFilters
        let later: [CachedFilters]
    }

    package let chain: AnalyzerChain
    package let byteLimit: Int
    private let pool: Mutex<[Filters]> = Mutex([])

    package init(_ chain: AnalyzerChain) {
        self.chain = chain
        self.byteLimit = chain.byteLimit
    }

    /// Calls `consumer` with each token of a text, in position order. Text beyond `byteLimit` is ignored.
    ///
    /// Hot: runs over all text that is written, flushed, compacted or returned by a search (Benchmarks/search.py).
    package func forEachToken(in fullText: UnsafeRawBufferPointer, _ consumer: (TextToken) -> Void) {
        let text: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: fullText.prefix(byteLimit))
        let filters: Filters =
            pool.withLock { $0.popLast() }
            ?? Filters(first: CachedFilters(chain.filters), later: chain.stages.map { CachedFilters($0.filters) })
        defer { pool.withLock { $0.append(filters) } }
        forEachToken(in: text, stageCount: chain.stages.count, filters, consumer)
    }

    private func forEachToken(
        in text: UnsafeRawBufferPointer, stageCount: Int, _ filters: Filters, _ consumer: (TextToken) -> Void
    ) {
        guard stageCount > 0 else { return forEachWord(in: text, filters.first, consumer) }
        let later: CachedFilters = filters.later[stageCount - 1]
        func emitExpanded(_ token: TextToken) { Analyzer.pass(token, through: later, consumer) }
        func forEachInput(_ body: (TextToken) -> Void) {
            forEachToken(in: text, stageCount: stageCount - 1, filters, body)
        }
        switch chain.stages[stageCount - 1].expansion {
        case .synonyms(let synonyms):
            var replacer: SynonymReplacer = SynonymReplacer(synonyms)
            forEachInput { replacer.add($0, emitExpanded) }
            replacer.finish(emitExpanded)
        case .folding:
            forEachInput { (word: TextToken) in
                var token: TextToken = word
                WordFilter.asciiFolding.apply(to: [UInt8](word.term), nil).withUnsafeBytes {
                    token.term = $0
                    emitExpanded(token)
                    (token.term, token.isOptional) = (word.term, true)
                    if !$0.elementsEqual(word.term) { emitExpanded(token) }
                }
            }
        case .grams(let sizes):
            forEachInput { (word: TextToken) in
                sizes.forEachGram(of: word.term) { (range: Range<Int>, _: Int) in
                    var gram: TextToken = word
                    gram.term = UnsafeRawBufferPointer(rebasing: word.term[range])
                    emitExpanded(gram)
                }
            }
        case .cjkBigrams(let keepsUnigrams):
            var bigrams: CJKBigrams = CJKBigrams(keepsUnigrams: keepsUnigrams)
            forEachInput { bigrams.add($0, emitExpanded) }
            bigrams.finish(emitExpanded)
        }
    }

    /// The tokenizer stays some words ahead of the filters, so that their cache entries are prefetched.
    private func forEachWord(in text: UnsafeRawBufferPointer, _ filters: CachedFilters, _ consumer: (TextToken) -> Void)
    {
        let lookahead: Int = 8
        withUnsafeTemporaryAllocation(of: TextToken.self, capacity: lookahead) { waiting in
            var count: Int = 0
            chain.tokenizer.forEachToken(in: text, lengthLimit: chain.wordLengthLimit) { (word: TextToken) in
                filters.prefetch(word.term)
                if count >= lookahead { Analyzer.pass(unsafe waiting[count % lookahead], through: filters, consumer) }
                unsafe waiting.initializeElement(at: count % lookahead, to: word)
                count &+= 1
            }
            for index in max(0, count - lookahead)..<count {
                Analyzer.pass(unsafe waiting[index % lookahead], through: filters, consumer)
            }
        }
    }

    @inline(__always)
    private static func pass(_ token: TextToken, through filters: CachedFilters, _ consumer: (TextToken) -> Void) {
        var token: TextToken = token
        token.term = filters.term(of: token.term)
        if !token.term.isEmpty { consumer(token) }
    }
}

/// The analyzers of a full-text index.
package final class IndexAnalyzers: Sendable {
    package static let indexOption: String = "index_analyzer"
    package static let queryOption: String = "query_analyzer"
    /// Part of the ID of the index files. Change it whenever the terms for a text or the file layout change.
    package static let version: UInt64 = TermAnalysis.version ^ 0x7465_7874_0000_0200

    package let index: Analyzer
    package let query: Analyzer
    let prefixes: Analyzer

    /// Returns nil unless the index is a full-text index.
    ///
    /// - Throws: if an option is invalid.
    package static func of(_ definition: IndexDefinition) throws(InvalidValue) -> IndexAnalyzers? {
        guard definition.isFullText else { return nil }
        let option: String = definition.options[queryOption] == nil ? indexOption : queryOption
        return IndexAnalyzers(
            try chain(indexOption, of: definition, isForQueries: false),
            try chain(option, of: definition, isForQueries: true))
    }

    private init(_ index: AnalyzerChain, _ query: AnalyzerChain) {
        var index: AnalyzerChain = index
        // Otherwise a search for a whole word that is longer than the grams would find nothing.
        for (number, stage) in index.stages.enumerated()
        where !query.stages.contains(where: { $0.expansion.kind == stage.expansion.kind }) {
            guard case .grams(var sizes) = stage.expansion, sizes.isEdge else { continue }
            sizes.keepsOriginal = true
            index.stages[number].expansion = .grams(sizes)
        }
        self.index = Analyzer(index)
        self.query = index == query ? self.index : Analyzer(query)
        self.prefixes = Analyzer(query.forPrefixes)
    }

    /// Parses an analyzer option and adds the filters that SAI's other text options imply.
    private static func chain(
        _ option: String, of definition: IndexDefinition, isForQueries: Bool
    ) throws(InvalidValue) -> AnalyzerChain {
        var chain: AnalyzerChain
        do throws(InvalidValue) {
            chain = try AnalyzerChain.parse(definition.options[option] ?? "", isForQueries: isForQueries)
        } catch { throw InvalidValue("Invalid \(option): \(error.description)") }
        guard let analysis = TermAnalysis(definition) else { return chain }
        if analysis.letters == .lowercase, !chain.filters.contains(.turkishLowercase) {
            chain.filters.insert(.lowercase, at: 0)
        }
        if analysis.normalizes { chain.filters.insert(.composed, at: 0) }
        guard analysis.foldsToASCII else { return chain }
        // Fold before stemming, so that a word has the same stem with and without accents.
        func fold(in filters: inout [WordFilter]) {
            filters.insert(.asciiFolding, at: filters.firstIndex(where: \.isStemmer) ?? filters.count)
        }
        if case .synonyms(let synonyms)? = chain.stages.first?.expansion, !chain.filters.contains(where: \.isStemmer) {

            chain.stages[0].expansion = .synonyms(try synonyms.ignoringAccents())
            fold(in: &chain.stages[0].filters)
        } else {
            fold(in: &chain.filters)
        }
        chain.filters = chain.filters.map(\.withFoldedStopWords)
        for stage in chain.stages.indices {
            chain.stages[stage].filters = chain.stages[stage].filters.map(\.withFoldedStopWords)
        }
        return chain
    }
}

extension WordFilter {
    /// A stop word that is typed without its accents must not become a required term.
    fileprivate var withFoldedStopWords: WordFilter {
        guard case .stop(let words, let ignoresCase) = self else { return self }
        return .stop(words.union(words.map { WordFilter.asciiFolding.apply(to: $0, nil) }), ignoresCase: ignoresCase)
    }

    fileprivate var isStemmer: Bool { if case .stem = self { true } else { self == .porterStem } }
}
