import DataModel
import Storage

/// A passage of a text with the matches of a search in it. All offsets count code points.
struct Snippet: Equatable {
    /// An occurrence of a query term.
    private struct Hit: Hashable {
        let range: Range<Int>
        /// The term's number. A term that occurs in several queries has one number.
        let term: Int
    }

    /// `(text, offset, [(start, end)])`.
    static let listType: CQLType = .list(
        .tuple([.text, .int, .list(.tuple([.int, .int]), isMultiCell: false)]), isMultiCell: false)
    /// Occurrences beyond this count are ignored.
    private static let maximumHitCount: Int = 100_000

    let text: [UInt8]
    /// The start of the passage in the full text.
    let offset: Int
    /// Ranges within the passage, ascending and disjoint.
    let matches: [Range<Int>]

    var value: [UInt8] {
        func int(_ number: Int) -> [UInt8] { SelectorEvaluation.int(Int32(clamping: number)) }
        let pairs: [[UInt8]] = matches.map { CollectionValue.tuple([int($0.lowerBound), int($0.upperBound)]) }
        return CollectionValue.tuple([text, int(offset), CollectionValue.list(pairs)])
    }

    /// Up to `count` passages of at most `length` code points, in the order of the text. Those with the most distinct terms
    /// are chosen first.
    static func find(in text: [UInt8], _ queries: [TextQuery], count: Int, length: Int) -> [Snippet] {
        // The byte offset of each code point, followed by the end offset.
        let starts: [Int32] =
            text.indices.lazy.filter { text[$0] & 0xC0 != 0x80 }.map { Int32($0) } + [Int32(text.count)]
        let hits: [Hit] = Snippet.hits(in: text, queries, starts)
        var (uncovered, passages): ([Hit], [Range<Int>]) = (hits, [])
        while passages.count < count, !uncovered.isEmpty {
            let core: Range<Int> = densest(of: uncovered, length: length, apartFrom: passages)
            let before: Int = passages.map(\.upperBound).filter { $0 <= core.lowerBound }.max() ?? 0
            let after: Int = passages.map(\.lowerBound).filter { $0 > core.lowerBound }.min() ?? starts.count - 1
            let passage: Range<Int> = widened(core.clamped(to: before..<after), to: length, within: before..<after) {
                $0 < 0 || $0 >= starts.count - 1 || text[Int(starts[$0])] <= 0x20
            }
            passages.append(passage)
            uncovered.removeAll { passage.contains($0.range.lowerBound) }
        }
        return passages.sorted { $0.lowerBound < $1.lowerBound }.map { (passage: Range<Int>) in
            Snippet(
                text: Array(text[Int(starts[passage.lowerBound])..<Int(starts[passage.upperBound])]),
                offset: passage.lowerBound, matches: matches(of: hits, in: passage))
        }
    }

    /// Returns the non-empty hits, sorted by start.
    private static func hits(in text: [UInt8], _ queries: [TextQuery], _ starts: [Int32]) -> [Hit] {
        func index(of offset: Int) -> Int {
            var (low, high): (Int, Int) = (0, starts.count - 1)
            while low < high {
                let middle: Int = (low + high) / 2
                if starts[middle] < offset { low = middle + 1 } else { high = middle }
            }
            return low
        }
        var hits: [Hit] = []
        var numbers: [[UInt8]: Int] = [:]
        var seen: Set<Hit> = []
        for query in queries {
            let queryTerms: [[UInt8]] = query.mode == .prefix ? query.prefixes : query.terms
            for term in queryTerms where numbers[term] == nil { numbers[term] = numbers.count }
            query.forEachOccurrence(in: text) { (bytes: Range<Int>, term: Int) in
                guard hits.count < maximumHitCount else { return }
                let range: Range<Int> = index(of: bytes.lowerBound)..<index(of: bytes.upperBound)
                let hit: Hit = Hit(range: range, term: numbers[queryTerms[term]] ?? 0)
                if !range.isEmpty, seen.insert(hit).inserted { hits.append(hit) }
            }
        }
        return hits.sorted { $0.range.lowerBound < $1.range.lowerBound }
    }

    /// Returns the span of adjacent hits that fits in `length` and has the most distinct terms, then the most hits.
    private static func densest(of hits: [Hit], length: Int, apartFrom passages: [Range<Int>]) -> Range<Int> {
        var counts: [Int: Int] = [:]
        var best: (termCount: Int, hits: Range<Int>) = (0, 0..<1)
        var barriers: ArraySlice<Int> = passages.map(\.lowerBound).sorted()[...]
        var end: Int = 0
        for (first, hit) in hits.enumerated() {
            barriers = barriers.drop { $0 <= hit.range.lowerBound }
            let limit: Int = min(hit.range.lowerBound + length, barriers.first ?? .max)
            while end < hits.count, end == first || hits[end].range.upperBound <= limit {
                counts[hits[end].term, default: 0] += 1
                end += 1
            }
            if (counts.count, end - first) > (best.termCount, best.hits.count) { best = (counts.count, first..<end) }
            counts[hit.term] = counts[hit.term].flatMap { $0 > 1 ? $0 - 1 : nil }
        }
        let start: Int = hits[best.hits.lowerBound].range.lowerBound
        return start..<min(start + length, hits[best.hits].map(\.range.upperBound).max() ?? start + 1)
    }

    /// Adds context on both sides, omitting any partial word at either end.
    private static func widened(
        _ core: Range<Int>, to length: Int, within bounds: Range<Int>, isSpace: (Int) -> Bool
    ) -> Range<Int> {
        let centred: Int = max(bounds.lowerBound, core.lowerBound - (length - core.count) / 2)
        let end: Int = min(bounds.upperBound, centred + length)
        let start: Int = max(bounds.lowerBound, end - length)
        let maximumWordLength: Int = 24
        let first: Int? = (start...core.lowerBound).prefix(maximumWordLength).first { isSpace($0 - 1) && !isSpace($0) }
        let last: Int? = (core.upperBound...end).reversed().prefix(maximumWordLength).first {
            isSpace($0) && !isSpace($0 - 1)
        }
        return (first ?? start)..<(last ?? end)
    }

    /// Joins hits that overlap, as those of n-grams do.
    private static func matches(of hits: [Hit], in passage: Range<Int>) -> [Range<Int>] {
        var matches: [Range<Int>] = []
        for hit in hits where hit.range.overlaps(passage) {
            let inside: Range<Int> = hit.range.clamped(to: passage)
            let (start, end): (Int, Int) = (
                inside.lowerBound - passage.lowerBound, inside.upperBound - passage.lowerBound
            )
            if let last = matches.last, start <= last.upperBound {
                matches[matches.count - 1] = last.lowerBound..<max(last.upperBound, end)
            } else {
                matches.append(start..<end)
            }
        }
        return matches
    }
}
