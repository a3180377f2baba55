import DataModel
import Primitives
import Testing

@testable import Storage
@testable import Tables

@Suite struct PackedBlockTests {
    /// A few partitions with everything that they can have.
    private static func fill(
        _ builder: any SegmentBuilder, seed: UInt64, hasRows: Bool, hasExplicitTokens: Bool
    ) {
        var generator = SeededGenerator(seed: seed)
        var partitions: [(ordinal: UInt64, key: [UInt8])] = (0..<(1 + generator.below(30))).map { _ in
            let key: [UInt8] = generator.bytes([0, 4, 16, 16, 16, 40, 300][generator.below(7)])
            return (hasExplicitTokens ? generator.next() : Token(ofKey: key.span.bytes).ordinal, key)
        }
        partitions.sort { $0.ordinal == $1.ordinal ? ByteOrder.precedes($0.key, $1.key) : $0.ordinal < $1.ordinal }
        for (ordinal, key) in partitions {
            let deletion: Deletion =
                generator.oneIn(4) ? Deletion(timestamp: Int64(generator.below(9)), localSeconds: 7) : .none
            let staticRow: [UInt8] = generator.oneIn(4) ? generator.bytes(1 + generator.below(200)) : []
            let rowCount: Int = [0, 1, 1, 2, 15, 16, 17, 33, 100][generator.below(9)]
            let clusterings = Set(
                (0..<rowCount).map { _ in
                    [UInt8](repeating: 5, count: generator.below(3) * 70) + generator.bytes(generator.below(4))
                })
            key.withUnsafeBytes { key in
                staticRow.withUnsafeBytes {
                    builder.beginSegment(
                        ordinal, key, flags: generator.oneIn(3) ? .continuesBefore : [], deletion: deletion,
                        staticRow: $0)
                }
            }
            for clustering in clusterings.sorted(by: { ByteOrder.precedes($0, $1) }) {
                let body: [UInt8] =
                    hasRows
                    ? TableModel.row(&generator, now: Int64(generator.below(9)) << 40)
                    : generator.bytes(generator.below(200))
                clustering.withUnsafeBytes { clustering in body.withUnsafeBytes { builder.addRow(clustering, $0) } }
            }
            builder.endSegment(continuesAfter: generator.oneIn(3))
        }
    }

    @Test(arguments: 0..<60)
    func aPackedBlockBecomesTheOneThatWasMeant(seed: UInt64) throws {
        let hasRows: Bool = seed % 3 != 0
        let hasExplicitTokens: Bool = seed % 4 == 0
        let plain = BlockBuilder()
        PackedBlockTests.fill(plain, seed: seed, hasRows: hasRows, hasExplicitTokens: hasExplicitTokens)
        let packed = PackedBlockBuilder(hasRows: hasRows)
        PackedBlockTests.fill(packed, seed: seed, hasRows: hasRows, hasExplicitTokens: hasExplicitTokens)
        let expected: [UInt8] = plain.finish { [UInt8]($0) }
        #expect(packed.byteCount == expected.count)
        let stored: [UInt8] = packed.finish { [UInt8]($0) }
        let memory = try #require(stored.withUnsafeBytes { BlockUnpacker.unpack($0) })
        #expect([UInt8](memory) == expected)
        memory.deallocate()
        #expect(packed.isEmpty)
    }

    @Test(arguments: 0..<8)
    func packedBlocksOfRandomBytesAreRefusedOrWellFormed(seed: UInt64) {
        let builder = PackedBlockBuilder(hasRows: seed % 2 == 0)
        PackedBlockTests.fill(builder, seed: seed, hasRows: seed % 2 == 0, hasExplicitTokens: seed % 3 == 0)
        let intact: [UInt8] = builder.finish { [UInt8]($0) }
        var generator = SeededGenerator(seed: seed)
        for _ in 0..<2_000 {
            var bytes: [UInt8] = intact
            for _ in 0...generator.below(3) {
                let index: Int =
                    generator.oneIn(2) ? generator.below(min(60, bytes.count)) : generator.below(bytes.count)
                bytes[index] = UInt8(generator.below(256))
            }
            if generator.oneIn(5) { bytes.removeLast(generator.below(bytes.count)) }
            guard let memory = bytes.withUnsafeBytes({ BlockUnpacker.unpack($0) }) else { continue }
            // The full check, which blocks of files are spared since the unpacker has made them.
            #expect(throws: Never.self) { _ = try Block(adopting: memory, at: 0) }
        }
    }
}
