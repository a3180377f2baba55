@_spi(_Unicode) import Swift

/// How an index tokenizes and normalizes text before a lookup or comparison.
@available(*, deprecated, message: "Nodes no longer use this type, and their indexes may hold other terms.")
public struct TextAnalysis: Hashable, Sendable {
    enum Letters: Hashable, Sendable { case asWritten, lowercase, uppercase }

    enum Words: Hashable, Sendable {
        /// The entire text is one word.
        case whole
        /// A word is a run of letters and digits.
        case plain
        case separated(by: Unicode.Scalar)
    }

    var letters: Letters = .asWritten
    var words: Words = .whole
    /// Applies Unicode normalization form C.
    var normalizes = false
    /// Removes diacritics.
    var removesDiacritics = false
    var stems = false
    var skipsStopWords = false

    /// Whether text is tokenized, in which case the index cannot match the entire value.
    public var splitsText: Bool { words != .whole }

    /// Reads the index options. Returns nil if they leave text unchanged.
    public init?(_ index: IndexDefinition) {
        func isOn(_ name: String) -> Bool { index.options[name]?.lowercased() == "true" }
        switch index.family {
        case .plain: return nil
        case .attached:
            if index.options["case_sensitive"]?.lowercased() == "false" { letters = .lowercase }
            normalizes = isOn("normalize")
            removesDiacritics = isOn("ascii")
        case .sasi:
            guard let name = index.options["analyzer_class"]?.split(separator: ".").last else {
                if !isOn("analyzed") { return nil }
                break
            }
            if index.options["case_sensitive"]?.lowercased() == "false" { letters = .lowercase }
            if isOn("normalize_lowercase") || isOn("tokenization_normalize_lowercase") { letters = .lowercase }
            if isOn("normalize_uppercase") || isOn("tokenization_normalize_uppercase") { letters = .uppercase }
            if name == "StandardAnalyzer" {
                words = .plain
                stems = isOn("tokenization_enable_stemming")
                skipsStopWords = isOn("tokenization_skip_stop_words")
            } else if name == "DelimiterAnalyzer" {
                words = .separated(by: index.options["delimiter"]?.unicodeScalars.first ?? ",")
            }
        }
        if self == TextAnalysis() { return nil }
    }

    private init() {}

    /// Returns the words of a text, in order. Invalid UTF-8 is returned unchanged as a single word.
    public func words(of bytes: [UInt8]) -> [[UInt8]] {
        guard let text = String(validating: bytes, as: UTF8.self) else { return [bytes] }
        let parts: [String]
        switch words {
        case .whole: return [[UInt8](folded(text).utf8)]
        case .plain:
            parts = text.unicodeScalars.split { !($0.properties.isAlphabetic || $0.properties.numericType != nil) }
                .map { String(String.UnicodeScalarView($0)) }
        case .separated(let separator):
            parts = text.unicodeScalars.split(separator: separator).map { String(String.UnicodeScalarView($0)) }
        }
        var found: [[UInt8]] = []
        for part in parts {
            let word: String = folded(part)
            if skipsStopWords, EnglishWords.stopWords.contains(word.lowercased()) { continue }
            let bytes = [UInt8](word.utf8)
            found.append(stems ? EnglishWords.stem(bytes) : bytes)
        }
        return found
    }

    private func folded(_ text: String) -> String {
        var text: String = text
        switch letters {
        case .asWritten: break
        case .lowercase: text = text.lowercased()
        case .uppercase: text = text.uppercased()
        }
        if normalizes { text = String(String.UnicodeScalarView(text._nfc)) }
        if removesDiacritics { text = TextAnalysis.withoutDiacritics(text) }
        return text
    }

    /// Removes diacritics from Latin letters and expands ligatures.
    private static func withoutDiacritics(_ text: String) -> String {
        if text.utf8.allSatisfy({ $0 < 0x80 }) { return text }
        var plain = String.UnicodeScalarView()
        for scalar in text._nfd {
            if let letters = asciiEquivalents[scalar] {
                plain.append(contentsOf: letters.unicodeScalars)
            } else if scalar.properties.canonicalCombiningClass == .notReordered || plain.last?.isASCII != true {
                plain.append(scalar)
            }
        }
        return String(plain)
    }

    private static let asciiEquivalents: [Unicode.Scalar: String] = [
        "Æ": "AE", "æ": "ae", "Œ": "OE", "œ": "oe", "ß": "ss", "ẞ": "SS", "Ø": "O", "ø": "o", "Ł": "L", "ł": "l",
        "Đ": "D", "đ": "d", "Ð": "D", "ð": "d", "Þ": "TH", "þ": "th", "Ħ": "H", "ħ": "h", "ı": "i", "ĸ": "q",
        "Ŋ": "N", "ŋ": "n", "Ŧ": "T", "ŧ": "t", "ﬁ": "fi", "ﬂ": "fl", "‘": "'", "’": "'", "“": "\"", "”": "\"",
        "–": "-", "—": "-", "‐": "-", "…": "...",
    ]
}

extension String.UnicodeScalarView {
    fileprivate init(_ scalars: some Sequence<Unicode.Scalar>) {
        self.init()
        append(contentsOf: scalars)
    }
}
