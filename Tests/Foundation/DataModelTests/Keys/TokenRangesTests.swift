import DataModel
import Primitives
import Testing

@Suite struct TokenRangesTests {
    private static func run(_ first: Int64, _ last: Int64) -> ClosedRange<Token> { Token(first)...Token(last) }

    @Test func runsThatTouchOrOverlapAreJoined() {
        let ranges = TokenRanges([
            TokenRangesTests.run(20, 30), TokenRangesTests.run(0, 5), TokenRangesTests.run(6, 8),
            TokenRangesTests.run(25, 40), TokenRangesTests.run(10, 10),
        ])
        #expect(
            ranges.runs == [
                TokenRangesTests.run(0, 8), TokenRangesTests.run(10, 10), TokenRangesTests.run(20, 40),
            ])
        #expect(TokenRanges([]).isEmpty)
        #expect(TokenRanges.all.union(ranges) == .all)
    }

    @Test func theEndsOfTheTokenSpaceAreTokensLikeOthers() {
        let all: ClosedRange<Token> = Token.minimum...Token.maximum
        let ends = TokenRanges([TokenRangesTests.run(.min, .min), TokenRangesTests.run(.max, .max)])
        #expect(ends.contains(.minimum))
        #expect(ends.contains(.maximum))
        #expect(!ends.contains(Token(0)))
        #expect(ends.missing(in: all) == [TokenRangesTests.run(.min + 1, .max - 1)])
        #expect(TokenRanges.all.missing(in: all).isEmpty)
        #expect(TokenRanges.none.missing(in: all) == [all])
        #expect(TokenRanges.all.share == 1)
    }

    @Test func everyQuestionAgreesWithASetOfTokens() {
        for seed in 0..<UInt64(200) {
            var generator = SeededGenerator(seed: seed)
            func run() -> ClosedRange<Token> {
                let first = Int64(generator.below(40))
                return TokenRangesTests.run(first, first + Int64(generator.below(8)))
            }
            let runs: [ClosedRange<Token>] = (0..<generator.below(6)).map { _ in run() }
            let ranges = TokenRanges(runs)
            func holds(_ token: Int64) -> Bool { runs.contains { $0.contains(Token(token)) } }
            for token in Int64(-1)...50 {
                #expect(ranges.contains(Token(token)) == holds(token), "seed \(seed), token \(token)")
            }
            let other: ClosedRange<Token> = run()
            let tokens: ClosedRange<Int64> = other.lowerBound.value...other.upperBound.value
            #expect(ranges.contains(other) == tokens.allSatisfy(holds), "seed \(seed)")
            #expect(ranges.intersects(other) == tokens.contains(where: holds), "seed \(seed)")
            let clamped: TokenRanges = ranges.clamped(to: other)
            let missing = TokenRanges(ranges.missing(in: other))
            for token in Int64(-1)...50 {
                let isInside: Bool = tokens.contains(token)
                #expect(clamped.contains(Token(token)) == (isInside && holds(token)), "seed \(seed), token \(token)")
                #expect(missing.contains(Token(token)) == (isInside && !holds(token)), "seed \(seed), token \(token)")
            }
        }
    }

    @Test func theWholeRingLacksOnlyTheMinimumToken() {
        #expect(TokenRanges.all.subtracting(.wholeRing).runs == [TokenRangesTests.run(.min, .min)])
        #expect(TokenRanges.all.intersection(.wholeRing) == .wholeRing)
        #expect(TokenRanges.all.contains(TokenRanges.wholeRing))
        #expect(!TokenRanges.wholeRing.contains(TokenRanges.all))
        #expect(TokenRanges.wholeRing.share == 1)
        #expect(TokenRanges.none.share == 0)
        #expect(TokenRanges([TokenRangesTests.run(0, .max)]).share == 0.5)
    }

    @Test func setOperationsAreExactAtTheEndsOfTheTokenSpace() {
        let pieces: [ClosedRange<Token>] = [
            TokenRangesTests.run(.min, .min), TokenRangesTests.run(.min + 1, .min + 1),
            TokenRangesTests.run(.min + 2, .max - 2), TokenRangesTests.run(.max - 1, .max - 1),
            TokenRangesTests.run(.max, .max),
        ]
        func subset(_ mask: Int) -> TokenRanges {
            TokenRanges(pieces.indices.filter { mask & (1 << $0) != 0 }.map { pieces[$0] })
        }
        for left in 0..<32 {
            for right in 0..<32 {
                let (common, rest): (Int, Int) = (left & right, left & ~right)
                #expect(subset(left).union(subset(right)) == subset(left | right))
                #expect(subset(left).intersection(subset(right)) == subset(common))
                #expect(subset(left).subtracting(subset(right)) == subset(rest))
                #expect(subset(left).contains(subset(right)) == (common == right))
            }
        }
    }
}
