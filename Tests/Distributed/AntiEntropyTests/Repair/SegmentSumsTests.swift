import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Storage
import Testing

@testable import AntiEntropy

/// The descent within a leaf finds exactly what a comparison of all rows finds.
@Suite struct SegmentSumsTests {
    private typealias Rows = [(mark: ReadMark, hash: UnitHash)]

    private static func page(_ rows: Rows, in span: RowSpan, limit: Int) -> RowHashPage {
        let inside = rows.filter { row in
            span.after?.precedes(row.mark, isReversed: false) != false
                && span.through?.precedes(row.mark, isReversed: false) != true
        }
        let partitions = inside.prefix(limit).map {
            RowHashPage.Partition(
                token: $0.mark.token, key: $0.mark.key,
                rows: [.init(clustering: $0.mark.clustering ?? [], hash: $0.hash)])
        }
        return RowHashPage(covered: inside.count > limit ? inside[limit - 1].mark : nil, partitions: partitions)
    }

    @Test(arguments: 0..<24 as Range<UInt64>) func everyDifferenceIsFoundOnce(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let all: Rows = (0..<6_000).map { number in
            let clustering = [UInt8(number >> 8), UInt8(number & 255)]
            return (
                ReadMark(token: Token(Int64(number / 2_500)), key: [1], clustering: clustering),
                UnitHash(low: random.next(), high: random.next())
            )
        }
        let rarity = [1, 3, 100, 4_000][Int(seed % 4)]
        let replicas: [Rows] = (0..<3).map { _ in
            all.compactMap { row in
                guard random.oneIn(rarity) else { return row }
                return random.oneIn(2) ? nil : (row.mark, UnitHash(low: 1, high: random.next()))
            }
        }
        let whole = RowSpan(tokens: Token(0)...Token(5), level: 6)
        var (spans, found, sentCount) = ([whole], [RowDifference](), 0)
        while let span = spans.popLast() {
            guard let level = span.level else {
                let pages = replicas.map { Self.page($0, in: span, limit: .max) }
                found += RowComparison(pages).differences
                sentCount += pages[0].partitions.count
                continue
            }
            let sums = try replicas.map { rows in
                var sums = SegmentSums()
                sums.add(Self.page(rows, in: span, limit: seed < 12 ? .max : 200 + random.below(2_000)), level: level)
                let bytes = sums.encoded()
                return try SegmentSums(decoding: bytes.span.bytes)
            }
            spans += SegmentSums.differences(sums, in: span)
        }
        let expected = RowComparison(replicas.map { Self.page($0, in: whole, limit: .max) }).differences
        #expect(found.count == expected.count && Set(found) == Set(expected))
        if rarity == 4_000, seed < 12 { #expect(sentCount < 2_000) }
    }

    @Test(arguments: 0..<20 as Range<UInt64>) func mapsOfTimesAreCombinedTokenByToken(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        let points = [Token.minimum, .maximum] + (0..<12).map { Token(Int64($0)) }
        func run() -> ClosedRange<Token> {
            let ends = [points[random.below(points.count)], points[random.below(points.count)]].sorted()
            return ends[0]...ends[1]
        }
        var (first, second) = (TokenTimeMap(), TokenTimeMap())
        for _ in 0..<5 {
            first.set(run(), to: Int64(random.below(3)))
            second.set(run(), to: Int64(random.below(3)))
        }
        let ranges = TokenRanges([run(), run()])
        let (combined, clamped) = (first.combined(with: second, max), first.clamped(to: ranges))
        for token in points {
            #expect(combined.seconds(of: token) == max(first.seconds(of: token), second.seconds(of: token)))
            #expect(
                clamped.seconds(of: token) == (ranges.contains(token) ? first.seconds(of: token) : TokenTimeMap.never))
        }
        for map in [first, combined, clamped] {
            #expect(zip(map.runs, map.runs.dropFirst()).allSatisfy { $0.first < $1.first && $0.seconds != $1.seconds })
        }
    }
}
