/// Porter's stemmer ("An algorithm for suffix stripping", 1980) with its author's later changes, as in Lucene.
///
/// Snowball's `porter` lacks them: it stems words of two letters, and has no rules for `bli` and `logi`.
struct PorterStemmer {
    private typealias Rules = [(suffix: String, replacement: String)]

    private static let compounds: Rules = rules(
        "ational:ate tional:tion enci:ence anci:ance izer:ize bli:ble alli:al entli:ent eli:e ousli:ous ization:ize "
            + "ation:ate ator:ate alism:al iveness:ive fulness:ful ousness:ous aliti:al iviti:ive biliti:ble logi:log")
    private static let derivations: Rules = rules("icate:ic ative alize:al iciti:ic ical:ic ful ness")
    private static let endings: Rules = rules(
        "al ance ence er ic able ible ant ement ment ent ion ou ism ate iti ous ive ize")

    private(set) var word: [Int32]

    init(_ points: [Int32]) {
        word = points
        guard word.count > 2 else { return }
        removeInflection()
        if ends("y"), vowels(without: 1).contains(true) { replace(1, with: "i") }
        apply(PorterStemmer.compounds, above: 0)
        apply(PorterStemmer.derivations, above: 0)
        if !ends("ion") || ends("sion") || ends("tion") { apply(PorterStemmer.endings, above: 1) }
        if ends("e"), measure(without: 1) > (endsShort(without: 1) ? 1 : 0) { word.removeLast() }
        if ends("ll"), measure(without: 0) > 1 { word.removeLast() }
    }

    private mutating func removeInflection() {
        if ends("sses") || ends("ies") { word.removeLast(2) } else if ends("s"), !ends("ss") { word.removeLast() }
        if ends("eed") { return apply([("eed", "ee")], above: 0) }
        let count: Int = ends("ed") ? 2 : ends("ing") ? 3 : 0
        guard count > 0, vowels(without: count).contains(true) else { return }
        word.removeLast(count)
        if word.last == word.dropLast().last, vowels(without: 0).last == false {
            if !ends("l"), !ends("s"), !ends("z") { word.removeLast() }
        } else if ends("at") || ends("bl") || ends("iz") || measure(without: 0) == 1 && endsShort(without: 0) {
            replace(0, with: "e")
        }
    }

    /// Applies the first rule that matches, if the measure of the rest of the word is large enough.
    private mutating func apply(_ rules: Rules, above minimum: Int) {
        guard let rule = rules.first(where: { ends($0.suffix) }), measure(without: rule.suffix.utf8.count) > minimum
        else { return }
        replace(rule.suffix.utf8.count, with: rule.replacement)
    }

    private mutating func replace(_ count: Int, with text: String) {
        word = word.dropLast(count) + text.utf8.map { Int32($0) }
    }

    private func ends(_ suffix: String) -> Bool {
        word.suffix(suffix.utf8.count).elementsEqual(suffix.utf8) { $0 == $1 }
    }

    /// Tells for each letter but the last `count` whether it is a vowel. A `y` is one after a consonant.
    private func vowels(without count: Int) -> [Bool] {
        word.dropLast(count).reduce(into: []) { vowels, point in
            vowels.append(point == 0x79 ? vowels.last == false : "aeiou".utf8.contains { $0 == point })
        }
    }

    /// The number of vowels that a consonant follows.
    private func measure(without count: Int) -> Int {
        let vowels: [Bool] = vowels(without: count)
        return zip(vowels, vowels.dropFirst()).count { $0 && !$1 }
    }

    /// Whether a consonant, a vowel and a consonant other than w, x and y end the word.
    private func endsShort(without count: Int) -> Bool {
        vowels(without: count).suffix(3) == [false, true, false]
            && !(0x77...0x79).contains(word[word.count - count - 1])
    }

    private static func rules(_ text: String) -> Rules {
        text.split(separator: " ").map { $0.split(separator: ":") }.map { (String($0[0]), $0.dropFirst().joined()) }
    }
}
