/// English word lists for text analysis.
enum EnglishWords {
    /// Lucene's default stop words.
    static let stopWords: Set<[UInt8]> = Set(
        [
            "a", "an", "and", "are", "as", "at", "be", "but", "by", "for", "if", "in", "into", "is", "it", "no", "not",
            "of", "on", "or", "such", "that", "the", "their", "then", "there", "these", "they", "this", "to", "was",
            "will", "with",
        ].map { [UInt8]($0.utf8) })
}
