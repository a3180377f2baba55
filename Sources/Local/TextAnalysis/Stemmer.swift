import CStemmer

/// A Snowball stemmer. It is stateful and must not be used concurrently.
package final class Stemmer {
    /// The languages that Cassandra stems, by their codes in ISO 639-1.
    package static let languages: [String] = [
        "da", "de", "en", "es", "fi", "fr", "hu", "it", "nl", "no", "pt", "ro", "ru", "sv", "tr",
    ]
    /// Longer words are not stemmed: no language has them, and some stemmers take quadratic time.
    private static let maximumByteCount: Int = 255

    private let stemmer: OpaquePointer

    /// The language of a locale such as `en_US`.
    package static func language(ofLocale locale: String) -> String {
        String(decoding: locale.utf8.prefix(2), as: UTF8.self).lowercased()
    }

    init?(language: String) {
        guard let stemmer = sb_stemmer_new(language, "UTF_8") else { return nil }
        self.stemmer = stemmer
    }

    deinit { sb_stemmer_delete(stemmer) }

    /// - Parameter word: valid UTF-8.
    func stem(_ word: [UInt8]) -> [UInt8] {
        guard word.count <= Stemmer.maximumByteCount, let stem = sb_stemmer_stem(stemmer, word, Int32(word.count))
        else {
            return word
        }
        let count = Int(sb_stemmer_length(stemmer))
        return count == 0 ? word : [UInt8](UnsafeBufferPointer(start: stem, count: count))
    }
}
