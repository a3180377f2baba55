/// The words of a search text. Each slot is a word, or a phrase with its synonyms, of which a text must have one.
struct QuerySlots: Sendable {
    /// One way to fill a slot.
    private struct Choice {
        let number: UInt8
        let length: Int
        /// Whether its terms count only together. Those of a single word, or of the words as typed, count alone.
        let isUnit: Bool
        var tokens: [(term: Int, offset: Int)] = []
    }

    private struct Slot {
        let position: Int
        let length: Int
        let typedLength: Int
        let bytes: Range<Int>
        let original: UInt8?
        var choices: [Choice] = []

        /// Whether a later filter has removed the typed word as a stop word, and left only its synonyms.
        var isOptional: Bool { original != nil && !choices.contains { $0.number == original } }
    }

    /// Leaves room for the stop words with which a synonym can begin.
    static let firstPosition: Int = 64

    private var slots: [Slot] = []
    private(set) var hasPhrases: Bool = false

    private var required: [Slot] { slots.allSatisfy(\.isOptional) ? slots : slots.filter { !$0.isOptional } }

    mutating func add(_ token: TextToken, term: Int) {
        if token.isOptional { return }
        let branch: TextToken.Branch =
            token.branch
            ?? TextToken.Branch(number: 0, offset: 0, length: 1, longest: 1, replacedLength: 1, original: nil)
        hasPhrases = hasPhrases || branch.length > 1
        let start: Int = token.position - Int(branch.offset)
        if slots.last?.position != start {
            slots.append(
                Slot(
                    position: start, length: Int(branch.longest), typedLength: Int(branch.replacedLength),
                    bytes: token.start..<token.end, original: branch.original))
        }
        let last: Int = slots.count - 1
        let index: Int = slots[last].choices.firstIndex { $0.number == branch.number } ?? slots[last].choices.count
        if index == slots[last].choices.count {
            slots[last].choices.append(
                Choice(
                    number: branch.number, length: Int(branch.length),
                    isUnit: branch.length > 1 && branch.number != branch.original))
        }
        slots[last].choices[index].tokens.append((term, Int(branch.offset)))
    }

    /// Distinct groups of terms. A text that fills all slots has a term of each group.
    var requiredTerms: [[Int]] {
        var seen: Set<[Int]> = []
        return required.flatMap { (slot: Slot) -> [[Int]] in
            (0..<slot.choices.reduce(0) { max($0, $1.tokens.count) }).prefix(slot.choices.count > 1 ? 4 : .max).map {
                index in
                slot.choices.map { $0.tokens[min(index, $0.tokens.count - 1)].term }
            }
        }.filter { seen.insert($0).inserted }
    }

    /// Groups of terms, if a synonym has several words. A text that fills any slot has a term of each group.
    var termsOfAnySlot: [[Int]] {
        let choices: [Choice] = hasPhrases ? slots.flatMap(\.choices) : []
        return (0..<min(4, choices.reduce(0) { max($0, $1.length) })).map { index in
            choices.flatMap { !$0.isUnit ? $0.tokens[...] : $0.tokens.prefix(index + 1).suffix(1) }.map(\.term)
        }
    }

    /// The byte ranges of the stop words that have synonyms.
    var optionalRanges: Set<Range<Int>> { Set(slots.filter(\.isOptional).map(\.bytes)) }

    func areFilled(by hasTerm: (Int) -> Bool) -> Bool {
        !slots.isEmpty && required.allSatisfy { $0.choices.contains { $0.tokens.allSatisfy { hasTerm($0.term) } } }
    }

    /// Clears the frequencies of the terms that are only a part of a synonym.
    func ignoreIncompleteSynonyms(_ counts: inout [Int]) {
        guard hasPhrases else { return }
        var (complete, incomplete): (Set<Int>, [Int]) = ([], [])
        for choice in slots.flatMap(\.choices) {
            let terms: [Int] = choice.tokens.map(\.term)
            if !choice.isUnit || terms.allSatisfy({ counts[$0] > 0 }) {
                complete.formUnion(terms)
            } else {
                incomplete += terms
            }
        }
        for term in incomplete where !complete.contains(term) { counts[term] = 0 }
    }

    /// Whether the slots are filled in order. Keeps a bitmap of the positions at which the phrase can continue, so that
    /// repeated words cost little.
    ///
    /// - Parameters:
    ///   - positions: those of each term in a text. They start at `firstPosition`.
    ///   - gaps: by term, the positions that are skipped where it ends one of the text's shorter synonyms.
    ///   - added: the positions by which synonyms have made the text longer.
    func isPhrase(in positions: [[Int]], gaps: [Int: [Range<Int>]], added: Set<Range<Int>>) -> Bool {
        guard areFilled(by: { !positions[$0].isEmpty }) else { return false }
        let none: [UInt64] = [UInt64](repeating: 0, count: (positions.compactMap(\.last).max() ?? 0) / 64 + 2)
        var (starts, next): ([UInt64], Int) = (none.map { ~$0 }, slots[0].position)
        var frequent: [Int: [UInt64]] = [:]
        for slot in slots {
            starts = QuerySlots.skipping(slot.position - next, from: starts, added)
            var ends: [UInt64] = slot.isOptional ? QuerySlots.skipping(slot.typedLength, from: starts, added) : none
            for choice in slot.choices {
                var found: [UInt64] = starts
                for (term, offset) in choice.tokens {
                    let present: [UInt64] =
                        frequent[term] ?? positions[term].reduce(into: none) { $0[$1 >> 6] |= 1 &<< UInt64($1) }
                    if positions[term].count > none.count { frequent[term] = present }
                    found = zip(found, QuerySlots.shifted(present, by: -offset)).map { $0 & $1 }
                }
                found = QuerySlots.shifted(found, by: choice.length)
                for gap in choice.tokens.last.flatMap({ gaps[$0.term] }) ?? []
                where found[gap.lowerBound >> 6] &>> gap.lowerBound & 1 != 0 {
                    ends[gap.upperBound >> 6] |= 1 &<< UInt64(gap.upperBound)
                }
                ends = zip(ends, found).map { $0 | $1 }
            }
            if ends == none { return false }
            (starts, next) = (ends, slot.position + slot.length)
        }
        return true
    }

    /// Advances over words as they were written. A longer run of stop words than real text has counts positions instead.
    private static func skipping(_ wordCount: Int, from starts: [UInt64], _ added: Set<Range<Int>>) -> [UInt64] {
        guard !added.isEmpty, (1...16).contains(wordCount) else { return shifted(starts, by: wordCount) }
        var bits: [UInt64] = starts
        for _ in 0..<wordCount {
            bits = shifted(bits, by: 1)
            for gap in added
            where gap.upperBound >> 6 < bits.count && bits[gap.lowerBound >> 6] &>> gap.lowerBound & 1 != 0 {
                bits[gap.upperBound >> 6] |= 1 &<< UInt64(gap.upperBound)
            }
        }
        return bits
    }

    private static func shifted(_ bits: [UInt64], by distance: Int) -> [UInt64] {
        if distance == 0 { return bits }
        let (words, rest): (Int, UInt64) = (distance >> 6, UInt64(distance & 63))
        func word(_ index: Int) -> UInt64 { bits.indices.contains(index) ? bits[index] : 0 }
        return bits.indices.map { word($0 - words) << rest | word($0 - words - 1) >> (64 - rest) }
    }
}
