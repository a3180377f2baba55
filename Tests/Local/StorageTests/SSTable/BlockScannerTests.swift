import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Storage
@testable import Tables

/// Blocks that are found one after the other, without an index.
@Suite struct BlockScannerTests {
    private static func parts(of path: String, _ disk: any Disk) async throws -> [BlockScanner.Part] {
        let file: any DiskFile = try await disk.open(path, .readFromMedium)
        var scanner = BlockScanner(file, format: .packed)
        var parts: [BlockScanner.Part] = []
        while let part = try await scanner.next() { parts.append(part) }
        await file.close()
        return parts
    }

    private static func location(_ part: BlockScanner.Part) -> BlockLocation {
        switch part {
        case .block(let location), .corrupt(let location): location
        }
    }

    private static func holes(_ parts: [BlockScanner.Part]) -> [BlockLocation] {
        parts.compactMap { part in if case .corrupt(let location) = part { location } else { nil } }
    }

    /// A world with the file `/t/1.sst`; what it holds.
    private func withFile(
        seed: UInt64, _ compression: BlockCompression, partitionCount: Int = 60,
        _ body: (SimulatedWorld, SimulatedMachine, [UInt8]) throws -> Void
    ) throws {
        let world = SimulatedWorld(seed: seed)
        let machine = world.makeHost(name: "a")
        let disk: any Disk = machine.host.disk
        let model = TableModel(partitionCount: partitionCount, rowLimit: 12, seed: seed)
        try world.run {
            try await disk.createDirectory("/t")
            _ = try await write(model, disk: disk, options: writerOptions(compression: compression))
        }
        try body(world, machine, try #require(machine.disk.contents(of: "/t/1.sst")))
    }

    @Test(arguments: [BlockCompression.none, .lz4, .zstd(level: 1)])
    func everyByteOfAFileIsInABlockThatIsFound(compression: BlockCompression) throws {
        try withFile(seed: 3, compression) { world, machine, bytes in
            let disk: any Disk = machine.host.disk
            try world.run {
                let parts: [BlockScanner.Part] = try await BlockScannerTests.parts(of: "/t/1.sst", disk)
                var offset = 0
                for part in parts {
                    #expect(BlockScannerTests.location(part).offset == offset)
                    offset += BlockScannerTests.location(part).storedByteCount
                }
                #expect(BlockScannerTests.holes(parts).isEmpty && parts.count > 20)
                #expect(offset == bytes.count - SSTableFooter.byteCount(.packed))
            }
        }
    }

    @Test(arguments: [BlockCompression.none, .lz4, .zstd(level: 1)])
    func aFlippedBitCostsOneBlockWhereverItIs(compression: BlockCompression) throws {
        try withFile(seed: 4, compression) { world, machine, intact in
            let disk: any Disk = machine.host.disk
            var generator = SeededGenerator(seed: 4)
            let whole: [BlockScanner.Part] = try world.run { try await BlockScannerTests.parts(of: "/t/1.sst", disk) }
            for _ in 0..<60 {
                var bytes: [UInt8] = intact
                let offset: Int = generator.below(bytes.count - SSTableFooter.byteCount(.packed))
                bytes[offset] ^= 1 << UInt8(generator.below(8))
                machine.disk.putFile(bytes, at: "/t/2.sst")
                let parts: [BlockScanner.Part] = try world.run {
                    try await BlockScannerTests.parts(of: "/t/2.sst", disk)
                }
                let expected: [BlockScanner.Part] = whole.map { part in
                    let location: BlockLocation = BlockScannerTests.location(part)
                    let isHit: Bool = offset >= location.offset && offset - location.offset < location.storedByteCount
                    return isHit ? .corrupt(location) : part
                }
                #expect(parts == expected, "byte \(offset)")
            }
        }
    }

    @Test func whatTheDiskCannotReadIsDamageOfThatPlaceAlone() throws {
        try withFile(seed: 5, .lz4, partitionCount: 2_000) { world, machine, bytes in
            let disk: any Disk = machine.host.disk
            machine.disk.markUnreadable(20_480..<24_576, in: "/t/1.sst")
            let parts: [BlockScanner.Part] = try world.run { try await BlockScannerTests.parts(of: "/t/1.sst", disk) }
            let holes: [BlockLocation] = BlockScannerTests.holes(parts)
            #expect(holes.count == 1)
            let hole: BlockLocation = try #require(holes.first)
            #expect(hole.offset > 18_000 && hole.offset <= 20_480)
            #expect(hole.offset + hole.storedByteCount >= 24_576 && hole.offset + hole.storedByteCount < 27_000)
            #expect(bytes.count > 60_000)
        }
    }

    @Test func blocksLargerThanWhatIsReadAtOnceAreFound() throws {
        let world = SimulatedWorld(seed: 6)
        let machine = world.makeHost(name: "a")
        let disk: any Disk = machine.host.disk
        var generator = SeededGenerator(seed: 6)
        var writer = ByteWriter()
        var sizes: [Int] = []
        for size in [100, 400_000, 1_500_000, 50] {
            let raw: [UInt8] = generator.bytes(size)
            let location: BlockLocation = raw.withUnsafeBytes {
                BlockEnvelope.append($0, at: writer.count, compressor: BlockCompressor(.lz4), to: &writer)
            }
            sizes.append(location.storedByteCount)
        }
        writer.write([UInt8](repeating: 0, count: SSTableFooter.byteCount(.packed)))
        machine.disk.putFile(writer.array(), at: "/t/1.sst")
        let parts: [BlockScanner.Part] = try world.run { try await BlockScannerTests.parts(of: "/t/1.sst", disk) }
        #expect(parts.map { BlockScannerTests.location($0).storedByteCount } == sizes)
        #expect(BlockScannerTests.holes(parts).isEmpty)
    }
}
