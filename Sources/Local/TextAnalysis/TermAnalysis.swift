package import DataModel

/// How an index transforms text into one or more words before it looks them up or compares them.
package struct TermAnalysis: Hashable, Sendable {
    enum Letters: Hashable, Sendable { case asWritten, lowercase, uppercase }

    enum Words: Hashable, Sendable {
        /// The text is one word.
        case whole
        /// Unicode's word boundaries (`WordBreak`).
        case plain
        case separated(by: Unicode.Scalar)
    }

    private static let stopWords: Set<[UInt8]> = StopWords.of("english") ?? []

    var letters: Letters = .asWritten
    var words: Words = .whole
    /// Whether to apply Unicode Normalization Form C.
    var normalizes = false
    /// Replaces characters with their ASCII equivalents.
    var foldsToASCII = false
    /// The language of the stemmer; nil without stemming.
    var stemmedLanguage: String?
    var skipsStopWords = false

    /// Whether a text may be split into several words, in which case no condition can apply to the entire text.
    package var splitsText: Bool { words != .whole }

    /// Reads the analysis from an index's options. Returns nil if text is indexed unchanged.
    package init?(_ index: IndexDefinition) {
        func isOn(_ name: String) -> Bool { index.options[name]?.lowercased() == "true" }
        switch index.family {
        case .plain: return nil
        case .attached:
            if index.options["case_sensitive"]?.lowercased() == "false" { letters = .lowercase }
            normalizes = isOn("normalize")
            foldsToASCII = isOn("ascii")
        case .sasi:
            let named: Substring? = index.options["analyzer_class"]?.split(separator: ".").last
            guard index.options["analyzed"] == nil ? named != nil : isOn("analyzed") else { return nil }
            let name: Substring = named ?? "StandardAnalyzer"
            if index.options["case_sensitive"]?.lowercased() == "false" { letters = .lowercase }
            if isOn("normalize_lowercase") || isOn("tokenization_normalize_lowercase") { letters = .lowercase }
            if isOn("normalize_uppercase") || isOn("tokenization_normalize_uppercase") { letters = .uppercase }
            if name == "StandardAnalyzer" {
                words = .plain
                normalizes = true
                if isOn("tokenization_enable_stemming") {
                    stemmedLanguage = Stemmer.language(ofLocale: index.options["tokenization_locale"] ?? "en")
                }
                skipsStopWords = isOn("tokenization_skip_stop_words")
            } else if name == "DelimiterAnalyzer" {
                words = .separated(by: index.options["delimiter"]?.unicodeScalars.first ?? ",")
            }
        }
        if self == TermAnalysis() { return nil }
    }

    private init() {}

    /// Returns the distinct words of a text, in order. Invalid UTF-8 is returned unchanged as one word.
    package func words(of bytes: [UInt8]) -> [[UInt8]] {
        guard let text = CodePoints.decode(bytes) else { return [bytes] }
        if words == .whole { return [folded(text)] }
        let stemmer: Stemmer? = stemmedLanguage.flatMap { Stemmer(language: $0) }
        var seen: Set<[UInt8]> = []
        var found: [[UInt8]] = []
        func addWord(_ part: ArraySlice<Int32>) {
            let points = [Int32](part)
            if skipsStopWords, TermAnalysis.stopWords.contains(CodePoints.encode(CodePoints.lowercase(points))) {
                return
            }
            var word: [UInt8] = folded(points)
            if let stemmer { word = stemmer.stem(word) }
            if seen.insert(word).inserted { found.append(word) }
        }
        if case .separated(let separator) = words {
            for part in text.split(separator: Int32(separator.value)) { addWord(part) }
        } else {
            WordBreak.forEachWord(of: text, addWord)
        }
        return found
    }

    private func folded(_ text: [Int32]) -> [UInt8] {
        var text: [Int32] = text
        switch letters {
        case .asWritten: break
        case .lowercase: text = CodePoints.lowercase(text)
        case .uppercase: text = CodePoints.uppercase(text)
        }
        if normalizes { text = CodePoints.composed(text) }
        if foldsToASCII { text = ASCIIFolding.folded(text) }
        return CodePoints.encode(text)
    }

    /// Increment it with every change that alters the words for any text.
    private static let revision: Int = 2

    /// Differs between builds that analyze any text differently, and is never zero (`IndexTarget.id`).
    package static let version: UInt64 = {
        var bytes = [UInt8]("\(revision) \(CodePoints.unicodeVersion)".utf8)
        // libstemmer does not report its version, so infer it from the stems of irregular words.
        if let stemmer = Stemmer(language: "en") {
            for word in ["added", "emergency", "geologist", "organic", "paste", "university"] {
                bytes += stemmer.stem([UInt8](word.utf8))
            }
        }
        // FNV-1a.
        return bytes.reduce(0xCBF2_9CE4_8422_2325 as UInt64) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 } | 1
    }()
}
