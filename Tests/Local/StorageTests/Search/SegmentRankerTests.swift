import DataModel
import Primitives
import Testing

@testable import Indexes
@testable import Storage
@testable import TextAnalysis

/// Skipping blocks and terms gives what scoring every document gives.
@Suite struct SegmentRankerTests {
    private let analyzers: IndexAnalyzers

    init() throws {
        let definition = IndexDefinition(name: "i", id: 1, className: "sai", options: ["index_analyzer": "whitespace"])
        analyzers = try #require(try IndexAnalyzers.of(definition))
    }

    private func words(_ count: Int, _ random: inout SeededGenerator) -> [UInt8] {
        Array(
            (0..<count).map { _ in "w\(random.below(1 + random.below(1 + random.below(60))))" }.joined(separator: " ")
                .utf8)
    }

    private func segment(_ texts: [[UInt8]]) -> MemorySegment {
        let segment = MemorySegment(analyzers.index, hasOverwrites: false)
        for (number, text) in texts.enumerated() {
            let rowKey = IndexedRowKey(token: Token(Int64(number)), key: [1], clustering: []).bytes
            text.withUnsafeBytes { text in rowKey.withUnsafeBytes { segment.add(text, at: $0) } }
        }
        return segment
    }

    private func best(_ segment: MemorySegment, _ scoring: BM25, limit: Int) -> (documents: [Int], stepCount: Int) {
        let lists = zip(scoring.terms, scoring.weights).compactMap { term, weight in
            segment.postings(of: term).map { (list: $0, weight: weight) }
        }
        var ranker = SegmentRanker(
            lists, averageLength: scoring.averageLength, nil, 0..<segment.documentCount, threshold: 0)
        var (best, stepCount) = (BestDocuments(limit: limit, threshold: 0), 0)
        while !ranker.isAtEnd {
            stepCount += ranker.run {
                best.add($0, $1)
                return best.threshold
            }
        }
        return (best.all.map(\.document), stepCount)
    }

    @Test(arguments: [1, 128, 129, 256, 3_000]) func theBestDocumentsAreThoseOfAFullScoring(count: Int) throws {
        var random = SeededGenerator(seed: UInt64(count))
        let texts = (0..<count).map { words(1 + random.below($0 < count / 2 ? 8 : 40), &random) }
        let segment = segment(texts)
        for _ in 0..<40 {
            let query = try TextQuery(words(1 + random.below(5), &random), .any, analyzers)
            // The average length of a table can be far from that of one segment.
            let scoring = BM25(
                terms: query.terms, weights: query.terms.map { _ in Double(1 + random.below(50)) / 10 },
                averageLength: [1, 12, 500][random.below(3)])
            let scores = texts.map(query.frequencies).map { scoring.score(counts: $0.counts, length: $0.length) }
            let expected = scores.indices.filter { scores[$0] > 0 }.sorted { scores[$0] > scores[$1] }
            let limit = [1, 10, 200][random.below(3)]
            #expect(best(segment, scoring, limit: limit).documents == Array(expected.prefix(limit)))
        }
    }

    @Test func blocksThatCannotCompeteAreSkipped() throws {
        let texts = (0..<12_800).map { Array(($0 < 10 ? "a a a" : "a b c").utf8) }
        let found = best(segment(texts), BM25(terms: [[0x61]], weights: [1], averageLength: 3), limit: 10)
        #expect(found.documents == Array(0..<10))
        #expect(found.stepCount < 2_000)
    }

    @Test func aMalformedListIsNoticedOrEndsWithinItsBytes() throws {
        var random = SeededGenerator(seed: 3)
        let list = segment((0..<400).map { _ in Array("a ".utf8) + words(3, &random) }).entry(0).postings
        var noticedCount = 0
        for _ in 0..<3_000 {
            var broken = random.oneIn(4) ? Array(list.prefix(1 + random.below(list.count))) : list
            broken[random.below(min(broken.count, 64))] = UInt8(random.below(256))
            let cursors = PostingCursors([RetainedBytes(copying: broken)])
            cursors.all[0].prepareScores(1, averageLength: 4)
            cursors.all[0].seek(0)
            while cursors.all[0].document != PostingCursor.end { cursors.all[0].seek(cursors.all[0].document + 1) }
            if cursors.isCorrupt { noticedCount += 1 }
        }
        #expect(noticedCount > 1_000)
    }
}
