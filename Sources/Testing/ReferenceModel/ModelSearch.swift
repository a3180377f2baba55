/// Full-text search for ASCII letters, with the analyzer that `options` describes.
package enum ModelSearch: String, Sendable, CaseIterable {
    case all = "ALL"
    case any = "ANY"
    case phrase = "PHRASE"
    case prefix = "PREFIX"

    package static let stopWords: [String] = ["the", "of"]
    package static let options: String = """
        {'index_analyzer': '{"tokenizer": {"name": "standard"}, "filters": [{"name": "lowercase"}, \
        {"name": "synonym", "args": {"synonyms": "sky => air"}}, \
        {"name": "stop", "args": {"words": "\(stopWords.joined(separator: ","))"}}]}'}
        """

    func holds(_ query: ModelValue, in text: ModelValue) -> Bool {
        let (queryTerms, words): ([String], [String]) = (ModelSearch.words(of: query), ModelSearch.words(of: text))
        let termIndexes: [Int] = queryTerms.indices.filter { !ModelSearch.stopWords.contains(queryTerms[$0]) }
        let terms: [String] = words.filter { !ModelSearch.stopWords.contains($0) }
        switch self {
        case .all: return !termIndexes.isEmpty && termIndexes.allSatisfy { terms.contains(queryTerms[$0]) }
        case .any: return termIndexes.contains { terms.contains(queryTerms[$0]) }
        case .phrase:
            guard let first = termIndexes.first else { return false }
            return words.indices.contains { (start: Int) in
                termIndexes.allSatisfy { words.dropFirst(start + $0 - first).first == queryTerms[$0] }
            }
        case .prefix:
            guard let last = queryTerms.indices.last else { return false }
            return (termIndexes + [last]).allSatisfy { (index: Int) in
                terms.contains { $0.utf8.starts(with: queryTerms[index].utf8) }
            }
        }
    }

    /// Returns how often a word or a prefix occurs in a text.
    static func frequency(of word: ModelValue, in text: ModelValue, isPrefix: Bool) -> Int {
        words(of: text).count {
            (isPrefix ? $0.utf8.starts(with: word.bytes) : words(of: word) == [$0]) && !stopWords.contains($0)
        }
    }

    private static func words(of text: ModelValue) -> [String] {
        String(decoding: text.bytes, as: UTF8.self).lowercased().split { !$0.isLetter }.map {
            $0 == "sky" ? "air" : String($0)
        }
    }
}
