import DataModel

/// Synonym rules in Solr's format, one on each line: `couch, sofa` or `nyc, big apple => new york`.
struct Synonyms: Hashable, Sendable {
    typealias Phrase = [[UInt8]]

    private static let maximumPhraseLength: Int = 16
    private static let maximumWidth: Int = 256

    private let ignoresCase: Bool
    private var ignoresAccents: Bool = false
    /// The replacements of each phrase. The beginning of a phrase has an entry too, which may be empty.
    private(set) var replacements: [Phrase: [Phrase]] = [:]
    /// The most tokens that replace one phrase.
    private(set) var width: Int = 1

    /// - Parameter expands: whether equivalent phrases are replaced by all of them, or only by the first.
    init(_ rules: String, _ tokenizer: AnalyzerChain.Tokenizer, expands: Bool, ignoresCase: Bool) throws(InvalidValue) {
        self.ignoresCase = ignoresCase
        for line in rules.split(whereSeparator: \.isNewline) where line.first(where: { !$0.isWhitespace }) ?? "#" != "#"
        {
            let sides: [[Phrase]] = Synonyms.sides(
                of: ignoresCase ? WordFilter.lowercased(Array(line.utf8)) : Array(line.utf8)
            ).map { $0.map { Synonyms.tokens(of: $0, tokenizer) } }
            guard sides.count == 2 || sides.count == 1 && sides[0].count > 1,
                sides.joined().allSatisfy({ (1...Synonyms.maximumPhraseLength).contains($0.count) })
            else {
                throw InvalidValue(
                    "the synonym rule '\(line.prefix(80))' must have the form 'a, b' or 'a, b => c', with 1 to "
                        + "\(Synonyms.maximumPhraseLength) words in each place. Put each rule on its own line")
            }
            for phrase in sides[0] { try add(phrase, sides.count == 2 ? sides[1] : expands ? sides[0] : [sides[0][0]]) }
        }
        if replacements.isEmpty { throw InvalidValue("a synonym filter needs its rules in the argument synonyms") }
    }

    /// The same rules for words with any accents.
    func ignoringAccents() throws(InvalidValue) -> Synonyms {
        var folded: Synonyms = self
        (folded.ignoresAccents, folded.replacements) = (true, [:])
        for (phrase, outputs) in replacements.sorted(by: {
            $0.key.joined(separator: [0]).lexicographicallyPrecedes($1.key.joined(separator: [0]))
        }) {
            let key: Phrase = phrase.map(folded.key)
            // Later filters may need the accents of the outputs.
            try folded.add(key, outputs)
        }
        return folded
    }

    /// A word as it is looked up.
    func key(of term: [UInt8]) -> [UInt8] {
        let word: [UInt8] = ignoresCase ? WordFilter.lowercased(term) : term
        return ignoresAccents ? WordFilter.asciiFolding.apply(to: word, nil) : word
    }

    private mutating func add(_ phrase: Phrase, _ outputs: [Phrase]) throws(InvalidValue) {
        for count in 1..<phrase.count { replacements[Array(phrase[..<count]), default: []] += [] }
        var all: [Phrase] = replacements[phrase] ?? []
        for output in outputs where all.count <= Synonyms.maximumWidth && !all.contains(output) { all.append(output) }
        (replacements[phrase], width) = (all, max(width, all.reduce(0) { $0 + $1.count }))
        if width > Synonyms.maximumWidth {
            throw InvalidValue("the synonyms of a phrase can have at most \(Synonyms.maximumWidth) words")
        }
    }

    private static func tokens(of words: Phrase, _ tokenizer: AnalyzerChain.Tokenizer) -> Phrase {
        var tokens: Phrase = []
        Array(words.joined(separator: [0x20])).withUnsafeBytes { text in
            tokenizer.forEachToken(in: text, lengthLimit: .max) { tokens.append([UInt8]($0.term)) }
        }
        return tokens
    }

    /// A backslash escapes a comma or an arrow.
    private static func sides(of line: [UInt8]) -> [[Phrase]] {
        var (sides, rest): ([[[UInt8]]], ArraySlice<UInt8>) = ([[[]]], line[...])
        while let byte = rest.popFirst() {
            let side: Int = sides.count - 1
            if byte == UInt8(ascii: "="), rest.first == UInt8(ascii: ">") {
                rest.removeFirst()
                sides.append([[]])
            } else if byte == UInt8(ascii: ",") {
                sides[side].append([])
            } else {
                sides[side][sides[side].count - 1].append(byte == UInt8(ascii: "\\") ? rest.popFirst() ?? byte : byte)
            }
        }
        return sides.map { $0.map { $0.split { $0 <= 0x20 }.map { [UInt8]($0) } } }
    }
}

/// Replaces the longest phrases that have synonyms. All replacements start at one position, and later words follow the longest.
struct SynonymReplacer {
    private let synonyms: Synonyms
    /// The tokens that may begin a phrase. Their own terms are no longer valid.
    private var waiting: [(token: TextToken, term: [UInt8])] = []
    private var words: Synonyms.Phrase = []
    /// The positions that replacements have added or removed.
    private var shift: Int = 0

    init(_ synonyms: Synonyms) { self.synonyms = synonyms }

    mutating func add(_ token: TextToken, _ consumer: (TextToken) -> Void) {
        if waiting.last?.token.position != token.position - 1 { finish(consumer) }
        let term: [UInt8] = [UInt8](token.term)
        waiting.append((token, term))
        words.append(synonyms.key(of: term))
        while !words.isEmpty, synonyms.replacements[words] == nil { emitFirst(consumer) }
    }

    mutating func finish(_ consumer: (TextToken) -> Void) {
        while !words.isEmpty { emitFirst(consumer) }
    }

    private mutating func emitFirst(_ consumer: (TextToken) -> Void) {
        let match: Int? = (1...words.count).last { synonyms.replacements[Array(words[..<$0])]?.isEmpty == false }
        let outputs: [Synonyms.Phrase] =
            match.flatMap { synonyms.replacements[Array(words[..<$0])] } ?? [[waiting[0].term]]
        let (count, length): (Int, Int) = (match ?? 1, outputs.reduce(0) { max($0, $1.count) })
        let original: UInt8? =
            match == nil
            ? nil
            : outputs.firstIndex { $0.count == count && $0.map(synonyms.key)[...] == words[..<count] }.map { UInt8($0) }
        var token: TextToken = waiting[0].token
        token.end = waiting[count - 1].token.end
        for offset in 0..<length {
            for (number, output) in outputs.enumerated() where offset < output.count {
                token.position = waiting[0].token.position + shift + offset
                if match != nil {
                    token.branch = TextToken.Branch(
                        number: UInt8(number), offset: UInt8(offset), length: UInt8(output.count),
                        longest: UInt8(length), replacedLength: UInt8(count), original: original)
                }
                // As in Lucene, a phrase that stays beside its synonyms keeps its case.
                let isOriginal: Bool = outputs.count > 1 && UInt8(number) == original
                (isOriginal ? waiting[offset].term : output[offset]).withUnsafeBytes {
                    token.term = $0
                    consumer(token)
                }
            }
        }
        shift += length - count
        waiting.removeFirst(count)
        words.removeFirst(count)
    }
}
