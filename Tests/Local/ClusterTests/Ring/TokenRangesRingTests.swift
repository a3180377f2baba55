import Cluster
import DataModel
import Primitives
import Testing

@Suite struct TokenRangesRingTests {
    private func range(_ start: Int64, _ end: Int64) -> RingRange {
        RingRange(after: Token(start), through: Token(end))
    }

    @Test func joinsRangesThatTouchOrOverlap() {
        let set = TokenRanges([range(5, 10), range(0, 5), range(20, 30), range(25, 40)])
        #expect(set.ranges == [range(0, 10), range(20, 40)])
        #expect(set == TokenRanges([range(20, 40), range(0, 10)]))
    }

    @Test func aRangeThatWrapsIsTwo() {
        let set = TokenRanges([range(10, -10)])
        #expect(set.contains(Token(11)))
        #expect(set.contains(Token.maximum))
        #expect(set.contains(Token(-10)))
        #expect(!set.contains(Token(-9)))
        #expect(!set.contains(Token(10)))
        #expect(set.ranges.count == 2)
    }

    @Test func theWholeRingHasEveryTokenOnce() {
        #expect(TokenRanges.wholeRing == TokenRanges([RingRange(after: Token(7), through: Token(7))]))
        #expect(TokenRanges.wholeRing == TokenRanges([RingRange(after: .minimum, through: .maximum)]))
        #expect(TokenRanges.wholeRing.ranges == [.wholeRing])
        #expect(TokenRanges.wholeRing.share == 1)
        #expect(TokenRanges.wholeRing.contains(.maximum))
        #expect(!TokenRanges.wholeRing.contains(.minimum))
        #expect(TokenRanges.none.isEmpty)
    }

    @Test func ringRangesLeaveOutTheMinimumToken() {
        #expect(TokenRanges([Token.minimum...Token.minimum]).ranges.isEmpty)
        #expect(TokenRanges([Token.minimum...Token(5)]).ranges == [range(.min, 5)])
        #expect(TokenRanges.all.ranges == [.wholeRing])
        #expect(TokenRanges([RingRange.wholeRing]) == .wholeRing)
        #expect(TokenRanges([range(.max, .min)]).isEmpty)
        #expect(TokenRanges([range(.max, 5)]).ranges == [range(.min, 5)])
        #expect(TokenRanges([range(.max - 1, .max)]).ranges == [range(.max - 1, .min)])
    }

    @Test func printsRingRanges() {
        #expect(TokenRanges.none.description == "[]")
        #expect(TokenRanges([range(10, -10)]).description == "[(\(Int64.min),-10], (10,\(Int64.min)]]")
        #expect(TokenRanges([Token.minimum...Token.minimum]).description == "[\(Int64.min)]")
    }

    @Test(arguments: 0..<200)
    func isASetOfTokens(_ seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        let borders: [Token] = (0..<6).map { _ in Token(generator.token()) } + [.minimum, .maximum]
        func random() -> TokenRanges {
            TokenRanges(
                (0..<generator.below(5)).map { _ in
                    RingRange(
                        after: borders[generator.below(borders.count)], through: borders[generator.below(borders.count)]
                    )
                })
        }
        let left: TokenRanges = random()
        let right: TokenRanges = random()
        let probes: [Token] = borders + borders.map { Token($0.value &+ 1) } + borders.map { Token($0.value &- 1) }
        for token in probes where token != .minimum {
            let inLeft: Bool = left.contains(token)
            let inRight: Bool = right.contains(token)
            #expect(left.union(right).contains(token) == (inLeft || inRight), "seed \(seed)")
            #expect(left.intersection(right).contains(token) == (inLeft && inRight), "seed \(seed)")
            #expect(left.subtracting(right).contains(token) == (inLeft && !inRight), "seed \(seed)")
            #expect(TokenRanges(left.ranges).contains(token) == inLeft, "seed \(seed)")
        }
        #expect(left.subtracting(right).union(left.intersection(right)) == left, "seed \(seed)")
        #expect(left.contains(left.intersection(right)), "seed \(seed)")
        #expect(TokenRanges(left.ranges) == left, "seed \(seed)")
    }
}
