package import DataModel

/// The analyzed text of a search. It decides whether a text matches, while an index only finds candidates.
package final class TextQuery: Sendable {
    package static let maximumTokenCount: Int = 4_096
    package static let maximumPrefixCount: Int = 64

    /// A word of a PREFIX query, with its term numbers as a complete word: a stem can be shorter, and a synonym differs.
    private struct Prefix: Equatable {
        let bytes: [UInt8]
        /// The word or its synonyms. A text must have all terms of one.
        let choices: [[Int]]
        let isStopWord: Bool

        var terms: FlattenSequence<[[Int]]> { choices.joined() }
    }

    package let mode: TextMatchMode
    private let analyzer: Analyzer
    private let table: TermTable
    /// The terms of the query, in order.
    private let tokens: [Int]
    private let slots: QuerySlots
    private let prefixWords: [Prefix]
    /// Whether a PREFIX query matches by its terms, because they are grams, which find partial words already.
    private let fillsSlots: Bool

    package init(_ text: [UInt8], _ mode: TextMatchMode, _ analyzers: IndexAnalyzers) throws(InvalidValue) {
        guard text.count <= analyzers.query.byteLimit else {
            throw InvalidValue("it has more than \(analyzers.query.byteLimit) bytes")
        }
        let hasGrams: Bool = analyzers.query.chain.stages.contains {
            if case .grams = $0.expansion { true } else { false }
        }
        var table: TermTable = TermTable()
        var (tokens, slots): ([Int], QuerySlots) = ([], QuerySlots())
        var terms: [Range<Int>: [UInt8: [Int]]] = [:]
        var (tokenCount, synonyms): (Int, Set<[Int]>) = (0, [])
        text.withUnsafeBytes { (bytes: UnsafeRawBufferPointer) in
            analyzers.query.forEachToken(in: bytes) { (token: TextToken) in
                tokenCount += 1
                guard tokenCount <= TextQuery.maximumTokenCount else { return }
                let term: Int = table.add(token.term)
                // A term counts once, however many synonyms of a phrase have it.
                if token.branch == nil || synonyms.insert([token.start, term]).inserted { tokens.append(term) }
                slots.add(token, term: term)
                guard mode == .prefix, !token.isOptional else { return }
                let range: Range<Int> = token.start..<token.end
                // A gram does not stand for its whole word.
                if hasGrams || token.branch == nil { terms[range] = [:] }
                if !hasGrams { terms[range, default: [:]][token.branch?.number ?? 0, default: []].append(term) }
            }
        }
        guard tokenCount <= TextQuery.maximumTokenCount else {
            throw InvalidValue("it has more than \(TextQuery.maximumTokenCount) terms")
        }
        self.prefixWords =
            mode == .prefix ? try TextQuery.prefixes(of: text, terms, slots.optionalRanges, analyzers.prefixes) : []
        fillsSlots = mode == .prefix && hasGrams && !tokens.isEmpty
        (self.mode, self.analyzer, self.table, self.tokens, self.slots) = (mode, analyzers.index, table, tokens, slots)
    }

    /// Omits stop words, which the index lacks, except for the last word, which may be incomplete.
    private static func prefixes(
        of text: [UInt8], _ terms: [Range<Int>: [UInt8: [Int]]], _ stopWords: Set<Range<Int>>, _ analyzer: Analyzer
    ) throws(InvalidValue) -> [Prefix] {
        var found: [Prefix] = []
        var ranges: ArraySlice<Range<Int>> = terms.keys.sorted {
            ($0.upperBound, $0.lowerBound) < ($1.upperBound, $1.lowerBound)
        }[...]
        text.withUnsafeBytes { (bytes: UnsafeRawBufferPointer) in
            analyzer.forEachToken(in: bytes) { (token: TextToken) in
                if let last = found.last, last.isStopWord { found.removeLast() }
                guard found.count <= maximumPrefixCount else { return }
                ranges = ranges.drop { $0.upperBound < token.end }
                // A word can be part of a phrase that synonyms have replaced.
                let range: Range<Int>? =
                    terms[token.start..<token.end] != nil
                    ? token.start..<token.end : ranges.first.flatMap { $0.contains(token.start) ? $0 : nil }
                let choices: [UInt8: [Int]] = range.flatMap { terms[$0] } ?? [:]
                let prefix: Prefix = Prefix(
                    bytes: [UInt8](token.term), choices: choices.sorted { $0.key < $1.key }.map(\.value),
                    isStopWord: range.map(stopWords.contains) ?? true)
                if !found.contains(prefix) { found.append(prefix) }
            }
        }
        guard found.count <= maximumPrefixCount else {
            throw InvalidValue("it has more than \(maximumPrefixCount) prefixes")
        }
        return found
    }

    /// The distinct terms, in order.
    package var terms: [[UInt8]] { (0..<table.count).map { table[$0] } }
    package var prefixes: [[UInt8]] { prefixWords.map(\.bytes) }

    /// The number of occurrences of each of `terms` in the query.
    package var repetitions: [Int] {
        tokens.reduce(into: [Int](repeating: 0, count: table.count)) { $0[$1] += 1 }
    }

    /// The clauses of the index search. A query without terms has one empty clause, and matches nothing.
    package var clauses: [TextClause] {
        let clauses: [TextClause] =
            switch fillsSlots ? .all : mode {
            case .all, .phrase: slots.requiredTerms.map { TextClause(terms: $0.map { table[$0] }) }
            case .any: [TextClause(terms: terms)] + scoredClauses
            case .prefix: prefixWords.map { TextClause(terms: $0.terms.map { table[$0] }, prefix: $0.bytes) }
            }
        return clauses.isEmpty ? [TextClause(terms: [])] : clauses
    }

    /// Clauses that keep a text with only a part of a synonym from being a candidate.
    package var scoredClauses: [TextClause] {
        mode == .any ? slots.termsOfAnySlot.map { TextClause(terms: $0.map { table[$0] }) } : []
    }

    package func matches(_ text: [UInt8]) -> Bool {
        switch fillsSlots ? .all : mode {
        case .all:
            let counts: [Int] = frequencies(in: text).counts
            return slots.areFilled { counts[$0] > 0 }
        case .any: return frequencies(in: text).counts.contains { $0 > 0 }
        case .phrase: return hasPhrase(text)
        case .prefix:
            let counts: [Int] = frequencies(in: text).counts
            return !prefixWords.isEmpty
                && prefixWords.indices.allSatisfy {
                    counts[table.count + $0] > 0
                        || prefixWords[$0].choices.contains { $0.allSatisfy { counts[$0] > 0 } }
                }
        }
    }

    /// Returns the frequency of each of `terms` and then of `prefixes` in a text, and the text's token count.
    package func frequencies(in text: [UInt8]) -> (counts: [Int], length: Int) {
        let prefixes: [[UInt8]] = self.prefixes
        var counts: [Int] = [Int](repeating: 0, count: table.count + prefixes.count)
        var length: Int = 0
        let table: TermTable = self.table
        forEachToken(in: text) { (token: TextToken) in
            length &+= 1
            if let term = table.number(of: token.term) { counts[term] &+= 1 }
            for index in prefixes.indices where token.term.starts(with: prefixes[index]) {
                counts[table.count + index] &+= 1
            }
        }
        slots.ignoreIncompleteSynonyms(&counts)
        return (counts, length)
    }

    /// Calls `consumer` with the byte range of each matching token, and the number of its term or prefix.
    package func forEachOccurrence(in text: [UInt8], _ consumer: (Range<Int>, Int) -> Void) {
        let counts: [Int]? = slots.hasPhrases ? frequencies(in: text).counts : nil
        forEachToken(in: text) { (token: TextToken) in
            if let counts, let term = table.number(of: token.term), counts[term] == 0,
                !prefixWords.contains(where: { token.term.starts(with: $0.bytes) })
            {
                return
            }
            if mode == .prefix { return forEachPrefix(of: token) { consumer(token.start..<token.end, $0) } }
            if let term = table.number(of: token.term) { consumer(token.start..<token.end, term) }
        }
    }

    @inline(__always)
    private func forEachToken(in text: [UInt8], _ consumer: (TextToken) -> Void) {
        text.withUnsafeBytes { analyzer.forEachToken(in: $0, consumer) }
    }

    private func forEachPrefix(of token: TextToken, _ consumer: (Int) -> Void) {
        let term: Int? = table.number(of: token.term)
        for (index, prefix) in prefixWords.enumerated()
        where token.term.starts(with: prefix.bytes) || prefix.terms.contains(term ?? -1) {
            consumer(index)
        }
    }

    private func hasPhrase(_ text: [UInt8]) -> Bool {
        var positions: [[Int]] = [[Int]](repeating: [], count: table.count)
        // The terms of the last word that the filters have left of each shorter synonym, by its start and number.
        var lasts: [Int: (terms: [Int], gap: Range<Int>)] = [:]
        var added: Set<Range<Int>> = []
        forEachToken(in: text) { (token: TextToken) in
            let (term, position): (Int?, Int) = (
                table.number(of: token.term), QuerySlots.firstPosition + token.position
            )
            if let term { positions[term].append(position) }
            guard let branch = token.branch else { return }
            if branch.replacedLength < branch.longest, case let start = position - Int(branch.offset) {
                added.insert((start + Int(branch.replacedLength))..<(start + Int(branch.longest)))
            }
            guard branch.length < branch.longest else { return }
            let key: Int = token.start << 8 | Int(branch.number)
            let gap: Range<Int> = (position + 1)..<(position + 1 + Int(branch.longest - branch.length))
            if lasts[key]?.gap != gap { lasts[key] = ([], gap) }
            if let term { lasts[key]?.terms.append(term) }
        }
        var gaps: [Int: [Range<Int>]] = [:]
        for last in lasts.values { for term in last.terms { gaps[term, default: []].append(last.gap) } }
        return slots.isPhrase(in: positions, gaps: gaps, added: added)
    }
}
