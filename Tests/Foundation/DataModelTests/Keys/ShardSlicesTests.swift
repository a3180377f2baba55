import DataModel
import Primitives
import Testing

@Suite struct ShardSlicesTests {
    @Test(arguments: [1, 2, 3, 7, 64], [false, true])
    func runsRangesAndStripesAgreeWithTheShardOfAToken(count: Int, isInterleaved: Bool) {
        let slices = ShardSlices(count: count, isInterleaved: isInterleaved)
        var generator = SeededGenerator(seed: UInt64(count))
        for _ in 0..<200 {
            let first = Token(ordinal: generator.next())
            let (shard, end) = (slices.shard(of: first), slices.endOfRun(at: first))
            #expect(slices.shard(of: end) == shard)
            #expect(end == .maximum || slices.shard(of: Token(ordinal: end.ordinal + 1)) == (shard + 1) % count)
            let tokens =
                first...Token(
                    ordinal: first.ordinal + min(~first.ordinal, generator.next() >> UInt64(generator.below(24))))
            let expected = (0..<count).filter {
                slices.tokens(of: $0).overlaps(tokens) && slices.stripe(of: $0).intersects(tokens)
            }
            #expect(slices.shards(in: tokens).sorted() == expected)
        }
    }

    @Test(arguments: [1, 2, 5, 64])
    func splitRangesAreEqualAndAddUpToTheWhole(count: Int) {
        for whole in [
            TokenRanges.all, TokenRanges([Token(-9_000)...Token(-1), Token(5)...Token(5), Token(100)...Token(90_000)]),
        ] {
            let parts = whole.split(into: count)
            #expect(parts.count == count)
            #expect(parts.reduce(TokenRanges.none) { $0.union($1) } == whole)
            #expect(parts.allSatisfy { $0.share <= 1.01 * whole.share / Double(count) })
        }
    }
}
