import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Storage
@testable import Tables

/// What stands behind a right checksum is not trusted either: decoders refuse what makes no sense, or return something.
@Suite struct DecoderDamageTests {
    /// Bytes with some of them changed, and sometimes cut.
    private static func corrupted(_ intact: [UInt8], _ generator: inout SeededGenerator) -> [UInt8] {
        var bytes: [UInt8] = intact
        for _ in 0...generator.below(3) {
            bytes[generator.below(bytes.count)] = [0, 0x7F, 0xFF, UInt8(generator.below(256))][generator.below(4)]
        }
        if generator.oneIn(4) { bytes.removeLast(generator.below(bytes.count)) }
        return bytes
    }

    private static func statistics() throws -> SSTableStatistics {
        let world = SimulatedWorld(seed: 3)
        let disk: any Disk = world.makeHost(name: "a").host.disk
        return try world.run {
            try await disk.createDirectory("/t")
            let model = TableModel(partitionCount: 20, rowLimit: 20, seed: 3)
            return try #require(try await write(model, disk: disk, options: writerOptions())).statistics
        }
    }

    @Test(arguments: SSTableFormat.allCases)
    func damagedStatisticsAreRefusedOrRead(format: SSTableFormat) throws {
        var statistics: SSTableStatistics = try DecoderDamageTests.statistics()
        var writer = ByteWriter()
        if format == .first { statistics.write(to: &writer) } else { statistics.writePacked(to: &writer) }
        let intact: [UInt8] = writer.array()
        statistics.encodingVersion = intact[0]
        #expect(try SSTableStatistics(intact.span.bytes) == statistics)
        var generator = SeededGenerator(seed: 4)
        var refusedCount = 0
        for _ in 0..<5_000 {
            let bytes: [UInt8] = DecoderDamageTests.corrupted(intact, &generator)
            do throws(DecodingError) { _ = try SSTableStatistics(bytes.span.bytes) } catch { refusedCount += 1 }
        }
        #expect(refusedCount > 1_000)
    }

    @Test func damagedPartsOfAFilterLeadNowhereOutsideTheFile() {
        var generator = SeededGenerator(seed: 5)
        var parts = FilterParts()
        for index in 0..<50 {
            parts.append(UInt64(index) << 57, BlockLocation(offset: index * 9_000, storedByteCount: 8_202))
        }
        var writer = ByteWriter()
        parts.write(to: &writer)
        let intact: [UInt8] = writer.array()
        #expect(FilterParts(intact.span.bytes, fileByteCount: 500_000)?.count == 50)
        #expect(FilterParts(intact.span.bytes, fileByteCount: 400_000) == nil)
        for _ in 0..<5_000 {
            let bytes: [UInt8] = DecoderDamageTests.corrupted(intact, &generator)
            guard let read = FilterParts(bytes.span.bytes, fileByteCount: 500_000) else { continue }
            let place: BlockLocation = read[read.index(of: generator.next())]
            #expect(place.offset >= 0 && place.offset + place.storedByteCount <= 500_000)
        }
    }

    /// Footers are small enough to be tried whole, each with a checksum that is right.
    @Test(arguments: SSTableFormat.allCases)
    func aFooterThatMakesNoSenseIsRefused(format: SSTableFormat) throws {
        let part = BlockLocation(offset: 100, storedByteCount: 50)
        var footer = SSTableFooter(
            format: format, dictionary: format == .first ? nil : part, dataRoot: part, deletionsRoot: nil, filter: part,
            statistics: part, dataHeight: 1, deletionsHeight: 0)
        if format == .split { footer.addChunks((part, 1)) }
        var writer = ByteWriter()
        footer.write(to: &writer, at: 1_000)
        let intact: [UInt8] = writer.array()
        let end: Int = 1_000 + intact.count
        // As many bytes as the largest footer has are always there.
        let before = [UInt8](repeating: 9, count: 30)
        #expect(try SSTableFooter(before + intact, endingAt: end) == footer)
        for place in 0..<(intact.count - 12) {
            for value in [UInt8(0), 1, 3, 0x7F, 0xFF] {
                var bytes: [UInt8] = intact
                bytes[place] = value
                let sum: UInt32 = bytes.withUnsafeBytes { all in
                    BlockEnvelope.checksum(of: UnsafeRawBufferPointer(rebasing: all[..<(all.count - 12)]), at: 1_000)
                }
                withUnsafeBytes(of: sum.bigEndian) {
                    bytes.replaceSubrange((bytes.count - 12)..<(bytes.count - 8), with: $0)
                }
                guard let read = try? SSTableFooter(before + bytes, endingAt: end) else { continue }
                #expect(
                    read.dataRoot.offset < BlockLocation.offsetLimit && read.dataHeight <= BlockIndexCursor.heightLimit)
            }
        }
    }
}
