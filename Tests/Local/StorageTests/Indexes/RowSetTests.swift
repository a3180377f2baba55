import DataModel
import Primitives
import Testing

@testable import Indexes
@testable import Storage

@Suite struct RowSetTests {
    private static func key(_ partition: Int, _ row: Int) -> [UInt8] {
        IndexedRowKey(
            token: Token(ordinal: UInt64(partition) << 58), key: [1], clustering: row == 0 ? [] : [UInt8(row)]
        ).bytes
    }

    @Test func setsOfRowsAndPartitionsCombineLikeTheirMembers() throws {
        var random = SeededGenerator(seed: 1)
        func members(_ set: RowSet) -> Set<Int> {
            Set((0..<64).filter { $0 % 8 > 0 && Self.key($0 / 8, $0 % 8).withUnsafeBytes { set.admits($0) } })
        }
        func draw() -> RowSet {
            let rows = (0..<random.below(30)).map { _ in random.below(64) }
            let set = RowSet(
                rows.map { Self.key($0 / 8, $0 % 8).withUnsafeBytes { RowNumber.of($0) } }, limit: random.below(30))
            let expected = Set((0..<64).filter { $0 % 8 > 0 && (rows.contains($0) || rows.contains($0 / 8 * 8)) })
            #expect(set.isComplete ? members(set) == expected : members(set).isSuperset(of: expected))
            return set
        }
        for _ in 0..<300 {
            let (left, right) = (draw(), draw())
            #expect(members(left.intersection(right)) == members(left).intersection(members(right)))
            #expect(members(RowSet(uniting: [left, right])) == members(left).union(members(right)))
            var writer = ByteWriter()
            left.write(to: &writer)
            let bytes = writer.array()
            var reader = ByteReader(bytes.span.bytes)
            let decoded = try RowSet(from: &reader)
            #expect(decoded == left)
        }
    }

    @Test(arguments: [UInt64.max, 0xF000_0000_00FF_FFFF, 7]) func bucketsSortLikeComparisons(mask: UInt64) {
        var random = SeededGenerator(seed: mask)
        for count in [0, 1, 2, 25, 5_000] {
            var numbers = (0..<count).map { _ in random.next() & mask }
            let expected = numbers.sorted()
            numbers.sortByBuckets()
            #expect(numbers == expected)
        }
    }
}
