package import DataModel

/// The analyzed text of a search. It decides whether a text matches, while an index only finds candidates.
package final class TextQuery: Sendable {
    package static let maximumTokenCount: Int = 4_096
    package static let maximumPrefixCount: Int = 64

    /// A word of a PREFIX query, with its term number as a complete word, because a stem can be shorter than the word.
    private struct Prefix: Equatable {
        let bytes: [UInt8]
        let term: Int?
    }

    package let mode: TextMatchMode
    private let analyzer: Analyzer
    private let table: TermTable
    /// The tokens of the query, in order.
    private let tokens: [(term: Int, position: Int)]
    private let prefixWords: [Prefix]

    package init(_ text: [UInt8], _ mode: TextMatchMode, _ analyzers: IndexAnalyzers) throws(InvalidValue) {
        guard text.count <= analyzers.query.byteLimit else {
            throw InvalidValue("it has more than \(analyzers.query.byteLimit) bytes")
        }
        var table: TermTable = TermTable()
        var tokens: [(term: Int, position: Int)] = []
        var terms: [Range<Int>: Int] = [:]
        text.withUnsafeBytes { (bytes: UnsafeRawBufferPointer) in
            analyzers.query.forEachToken(in: bytes) { (token: TextToken) in
                guard tokens.count <= TextQuery.maximumTokenCount else { return }
                let term: Int = table.add(token.term)
                tokens.append((term, token.position))
                if mode == .prefix { terms[token.start..<token.end] = term }
            }
        }
        guard tokens.count <= TextQuery.maximumTokenCount else {
            throw InvalidValue("it has more than \(TextQuery.maximumTokenCount) terms")
        }
        self.prefixWords = mode == .prefix ? try TextQuery.prefixes(of: text, terms, analyzers.prefixes) : []
        (self.mode, self.analyzer, self.table, self.tokens) = (mode, analyzers.index, table, tokens)
    }

    /// Omits stop words, which the index lacks, except for the last word, which may be incomplete.
    private static func prefixes(
        of text: [UInt8], _ terms: [Range<Int>: Int], _ analyzer: Analyzer
    ) throws(InvalidValue) -> [Prefix] {
        var found: [Prefix] = []
        text.withUnsafeBytes { (bytes: UnsafeRawBufferPointer) in
            analyzer.forEachToken(in: bytes) { (token: TextToken) in
                if let last = found.last, last.term == nil { found.removeLast() }
                guard found.count <= maximumPrefixCount else { return }
                let prefix: Prefix = Prefix(bytes: [UInt8](token.term), term: terms[token.start..<token.end])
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
        tokens.reduce(into: [Int](repeating: 0, count: table.count)) { $0[$1.term] += 1 }
    }

    /// The clauses of the index search. A query without terms has one empty clause, and matches nothing.
    package var clauses: [TextClause] {
        let clauses: [TextClause] =
            switch mode {
            case .all, .phrase: terms.map { TextClause(terms: [$0]) }
            case .any: [TextClause(terms: terms)]
            case .prefix: prefixWords.map { TextClause(terms: $0.term.map { [table[$0]] } ?? [], prefix: $0.bytes) }
            }
        return clauses.isEmpty ? [TextClause(terms: [])] : clauses
    }

    package func matches(_ text: [UInt8]) -> Bool {
        switch mode {
        case .all: return table.count > 0 && !frequencies(in: text).counts.contains(0)
        case .any: return frequencies(in: text).counts.contains { $0 > 0 }
        case .phrase: return hasPhrase(text)
        case .prefix:
            var found: Set<Int> = []
            forEachToken(in: text) { (token: TextToken) in forEachPrefix(of: token) { found.insert($0) } }
            return !found.isEmpty && found.count == prefixWords.count
        }
    }

    /// Returns the frequency of each of `terms` in a text, and the text's token count.
    package func frequencies(in text: [UInt8]) -> (counts: [Int], length: Int) {
        var counts: [Int] = [Int](repeating: 0, count: table.count)
        var length: Int = 0
        let table: TermTable = self.table
        forEachToken(in: text) { (token: TextToken) in
            length &+= 1
            if let term = table.number(of: token.term) { counts[term] &+= 1 }
        }
        return (counts, length)
    }

    /// Calls `consumer` with the byte range of each matching token, and the number of its term or prefix.
    package func forEachOccurrence(in text: [UInt8], _ consumer: (Range<Int>, Int) -> Void) {
        forEachToken(in: text) { (token: TextToken) in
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
        where token.term.starts(with: prefix.bytes) || term != nil && term == prefix.term {
            consumer(index)
        }
    }

    /// Keeps a bitmap of the positions at which the phrase can start, so that repeated words cost little.
    private func hasPhrase(_ text: [UInt8]) -> Bool {
        var positions: [[Int]] = [[Int]](repeating: [], count: table.count)
        forEachToken(in: text) { (token: TextToken) in
            if let term = table.number(of: token.term) { positions[term].append(token.position) }
        }
        guard let first = tokens.first, !positions.contains(where: \.isEmpty) else { return false }
        var distances: [[Int]] = [[Int]](repeating: [], count: table.count)
        for token in tokens { distances[token.term].append(token.position - first.position) }
        let wordCount: Int = (positions.compactMap(\.last).max() ?? 0) / 64 + 1
        var starts: [UInt64] = [UInt64](repeating: .max, count: wordCount)
        for term in positions.indices.sorted(by: { positions[$0].count < positions[$1].count }) {
            var present: [UInt64] = [UInt64](repeating: 0, count: wordCount + 1)
            for position in positions[term] { present[position >> 6] |= 1 << UInt64(position & 63) }
            for distance in distances[term] {
                let (words, bits): (Int, UInt64) = (distance >> 6, UInt64(distance & 63))
                for index in starts.indices where starts[index] != 0 {
                    let low: Int = index + words
                    starts[index] &= low < wordCount ? present[low] >> bits | present[low + 1] << (64 - bits) : 0
                }
            }
            if starts.allSatisfy({ $0 == 0 }) { return false }
        }
        return true
    }
}
