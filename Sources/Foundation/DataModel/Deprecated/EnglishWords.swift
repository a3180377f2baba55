/// Stems English words with Porter's algorithm (M. F. Porter, An algorithm for suffix stripping, 1980).
enum EnglishWords {
    /// Lucene's English stop words.
    static let stopWords: Set<String> = [
        "a", "an", "and", "are", "as", "at", "be", "but", "by", "for", "if", "in", "into", "is", "it", "no", "not",
        "of",
        "on", "or", "such", "that", "the", "their", "then", "there", "these", "they", "this", "to", "was", "will",
        "with",
    ]

    /// - Parameter word: a lowercase word. Any other input is returned unchanged.
    static func stem(_ word: [UInt8]) -> [UInt8] {
        guard word.count > 2, word.allSatisfy({ $0 >= UInt8(ascii: "a") && $0 <= UInt8(ascii: "z") }) else {
            return word
        }
        var stem = Stem(letters: word)
        stem.removePlural()
        stem.removeTense()
        stem.replace([
            ("ational", "ate"), ("tional", "tion"), ("enci", "ence"), ("anci", "ance"), ("izer", "ize"),
            ("abli", "able"),
            ("alli", "al"), ("entli", "ent"), ("eli", "e"), ("ousli", "ous"), ("ization", "ize"), ("ation", "ate"),
            ("ator", "ate"), ("alism", "al"), ("iveness", "ive"), ("fulness", "ful"), ("ousness", "ous"),
            ("aliti", "al"),
            ("iviti", "ive"), ("biliti", "ble"),
        ])
        stem.replace([
            ("icate", "ic"), ("ative", ""), ("alize", "al"), ("iciti", "ic"), ("ical", "ic"), ("ful", ""), ("ness", ""),
        ])
        stem.removeEnding()
        stem.removeFinalLetter()
        return stem.letters
    }

    private struct Stem {
        var letters: [UInt8]

        private func isConsonant(_ index: Int) -> Bool {
            switch letters[index] {
            case UInt8(ascii: "a"), UInt8(ascii: "e"), UInt8(ascii: "i"), UInt8(ascii: "o"), UInt8(ascii: "u"): false
            case UInt8(ascii: "y"): index == 0 || !isConsonant(index - 1)
            default: true
            }
        }

        /// Porter's measure: the number of vowel-consonant sequences in the first `count` letters.
        private func measure(_ count: Int) -> Int {
            stride(from: 1, to: count, by: 1).count { isConsonant($0) && !isConsonant($0 - 1) }
        }

        private func hasVowel(_ count: Int) -> Bool { (0..<count).contains { !isConsonant($0) } }

        private func startOfSuffix(_ ending: String) -> Int? {
            let bytes: String.UTF8View = ending.utf8
            guard letters.count >= bytes.count, letters.suffix(bytes.count).elementsEqual(bytes) else { return nil }
            return letters.count - bytes.count
        }

        private var endsInDouble: Bool {
            guard letters.count > 1, letters[letters.count - 1] == letters[letters.count - 2] else { return false }
            return isConsonant(letters.count - 1)
        }

        /// Whether the first `count` letters end in consonant, vowel, consonant, and the last is not w, x or y.
        private func endsShort(_ count: Int) -> Bool {
            guard count > 2, isConsonant(count - 1), !isConsonant(count - 2), isConsonant(count - 3) else {
                return false
            }
            return !"wxy".utf8.contains(letters[count - 1])
        }

        private mutating func replaceSuffix(_ count: Int, _ ending: String = "") {
            letters.removeSubrange(count...)
            letters += Array(ending.utf8)
        }

        mutating func removePlural() {
            if let start = startOfSuffix("sses") { return replaceSuffix(start, "ss") }
            if let start = startOfSuffix("ies") { return replaceSuffix(start, "i") }
            if startOfSuffix("ss") == nil, let start = startOfSuffix("s") { replaceSuffix(start) }
        }

        mutating func removeTense() {
            if let start = startOfSuffix("eed") {
                if measure(start) > 0 { replaceSuffix(start, "ee") }
            } else if let start = startOfSuffix("ed") ?? startOfSuffix("ing"), hasVowel(start) {
                replaceSuffix(start)
                if startOfSuffix("at") != nil || startOfSuffix("bl") != nil || startOfSuffix("iz") != nil {
                    letters.append(UInt8(ascii: "e"))
                } else if endsInDouble, let last = letters.last, !"lsz".utf8.contains(last) {
                    letters.removeLast()
                } else if measure(letters.count) == 1, endsShort(letters.count) {
                    letters.append(UInt8(ascii: "e"))
                }
            }
            if let start = startOfSuffix("y"), hasVowel(start) { replaceSuffix(start, "i") }
        }

        /// Replaces the first matching suffix.
        mutating func replace(_ endings: [(String, String)]) {
            for (ending, other) in endings {
                guard let start = startOfSuffix(ending) else { continue }
                if measure(start) > 0 { replaceSuffix(start, other) }
                return
            }
        }

        mutating func removeEnding() {
            let endings: [String] = [
                "ement", "ment", "ent", "ance", "ence", "able", "ible", "ant", "ion", "ism", "ate", "iti", "ous", "ive",
                "ize", "al", "er", "ic", "ou",
            ]
            for ending in endings {
                guard let start = startOfSuffix(ending) else { continue }
                let isCut: Bool = ending != "ion" || start > 0 && "st".utf8.contains(letters[start - 1])
                if measure(start) > 1, isCut { replaceSuffix(start) }
                return
            }
        }

        mutating func removeFinalLetter() {
            if let start = startOfSuffix("e"), measure(start) > 1 || measure(start) == 1 && !endsShort(start) {
                replaceSuffix(start)
            }
            if endsInDouble, letters.last == UInt8(ascii: "l"), measure(letters.count) > 1 { letters.removeLast() }
        }
    }
}
