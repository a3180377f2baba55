import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Storage
@testable import Tables

/// What files cost on the disk, at their opening and in memory.
@Suite struct FileSizeTests {
    /// A partition with a row, whose value is the key or as long as it is said to be.
    private static func partition(_ number: Int, valueByteCount: Int = 8) -> ModelPartition {
        var writer = ByteWriter()
        writer.write(UInt64(number))
        let key: [UInt8] = writer.array()
        writer.removeAll()
        var row = RowWriter(marker: RowMarker(timestamp: 5), baseTimestamp: 5, deletion: .none, to: &writer)
        var generator = SeededGenerator(seed: UInt64(number))
        let value: [UInt8] = valueByteCount == 8 ? key : generator.bytes(valueByteCount)
        row.live(column: 1, timestamp: 5, value: value.span.bytes, to: &writer)
        row.finish(&writer)
        var partition = ModelPartition(token: Token(ofKey: key.span.bytes), key: key)
        partition.rows = [ModelRow(clustering: [], body: writer.array())]
        return partition
    }

    private static func partitions(_ numbers: Range<Int>) -> [ModelPartition] {
        numbers.map { partition($0) }.sorted { TableModel.precedes($0, $1) }
    }

    private func onDisk(_ body: @escaping @Sendable (CountingDisk) async throws -> Void) throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a")
        machine.disk.faults.cacheMissProbability = 1
        let disk = CountingDisk(machine.host.disk)
        try world.run {
            try await disk.createDirectory("/t")
            try await body(disk)
        }
    }

    private func open(
        _ partitions: [ModelPartition], _ disk: CountingDisk, blockByteCount: Int = 16_384
    ) async throws -> SSTable {
        let options: SSTableWriter.Options = writerOptions(blockByteCount: blockByteCount)
        _ = try await write(TableModel(partitions), disk: disk, options: options)
        disk.forget()
        return try await SSTable.open(path: "/t/1.sst", disk: disk)
    }

    @Test func aFileOfTenRowsIsSmall() throws {
        try onDisk { disk in
            let table: SSTable = try await open(FileSizeTests.partitions(0..<10), disk)
            #expect(table.byteCount < 700, "\(table.byteCount) bytes")
        }
    }

    @Test(arguments: [BlockCompression.none, .lz4, .zstd(level: 3)])
    func smallRowsTakeAThirdLessThanInTheFirstForm(compression: BlockCompression) throws {
        try onDisk { disk in
            let model = TableModel(FileSizeTests.partitions(0..<10_000))
            var sizes: [Int] = []
            for format in SSTableFormat.allCases {
                let options: SSTableWriter.Options = writerOptions(
                    generation: UInt64(format.rawValue), compression: compression, blockByteCount: 16_384,
                    expected: 10_000,
                    format: format)
                sizes.append(try #require(try await write(model, disk: disk, options: options)).byteCount)
            }
            #expect(sizes[1] * 3 < sizes[0] * 2, "\(sizes) bytes for 10,000 rows")
        }
    }

    @Test(arguments: [1, 5_000, 30_000])
    func openingTakesOneSmallRead(count: Int) throws {
        try onDisk { disk in
            let table: SSTable = try await open(FileSizeTests.partitions(0..<count), disk)
            #expect(disk.readCount == 1)
            #expect(disk.readByteCount <= 32 << 10)
            #expect(table.residentByteCount <= 32 << 10)
        }
    }

    @Test func aThousandTablesWithTenGibibytesOpenWithinASecond() throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a")
        let disk = CountingDisk(machine.host.disk)
        let partitions: [ModelPartition] = (0..<2_650).map { FileSizeTests.partition($0, valueByteCount: 4_096) }
            .sorted { TableModel.precedes($0, $1) }
        try world.run {
            try await disk.createDirectory("/t")
            _ = try await write(TableModel(partitions), disk: disk, options: writerOptions(blockByteCount: 16_384))
        }
        let bytes: [UInt8] = try #require(machine.disk.contents(of: "/t/1.sst"))
        #expect(bytes.count * 1_000 >= 10 << 30)
        try world.run {
            for number in 2...1_000 { try await disk.link("/t/1.sst", to: "/t/\(number).sst") }
            disk.forget()
            // The disk takes a tenth of a millisecond for what it is asked, one thing after the other.
            let start: UInt64 = machine.host.time.monotonicNanoseconds
            for number in 1...1_000 { _ = try await SSTable.open(path: "/t/\(number).sst", disk: disk) }
            #expect(machine.host.time.monotonicNanoseconds - start < 1_000_000_000)
        }
        #expect(disk.readCount == 1_000)
    }

    @Test func aReadOfAPartitionThatIsNotThereTouchesOnePartOfTheFilter() throws {
        try onDisk { disk in
            let present: [ModelPartition] = FileSizeTests.partitions(0..<30_000)
            let table: SSTable = try await open(present, disk)
            #expect(try #require(table.filterParts).count > 1)
            let cache = BlockCache(byteLimit: 1 << 24)
            var foundCount = 0
            for partition in FileSizeTests.partitions(30_000..<30_300) where table.mightContain(partition.token, cache)
            {
                disk.forget()
                let command = ReadCommand(partitions: .one(token: partition.token, key: partition.key))
                let read: [ModelPartition] = try await readAll(table.makeCursor(command, cache: cache))
                #expect(read.isEmpty)
                if disk.readCount > 1 { foundCount += 1 }
            }
            #expect(foundCount <= 15, "the filter was wrong \(foundCount) times of 300")
            for partition in present where partition.key[7] == 3 {
                #expect(table.mightContain(partition.token, cache))
                let command = ReadCommand(partitions: .one(token: partition.token, key: partition.key))
                let read: [ModelPartition] = try await readAll(table.makeCursor(command, cache: cache))
                #expect(read == [partition])
            }
        }
    }

    @Test func aDamagedPartOfTheFilterIsToldAndDoneWithout() throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a")
        let disk: any Disk = machine.host.disk
        let present: [ModelPartition] = FileSizeTests.partitions(0..<20_000)
        try world.run {
            try await disk.createDirectory("/t")
            _ = try await write(TableModel(present), disk: disk, options: writerOptions(blockByteCount: 16_384))
            var table = try await SSTable.open(path: "/t/1.sst", disk: disk)
            let part: BlockLocation = try #require(table.filterParts)[0]
            var bytes: [UInt8] = try #require(machine.disk.contents(of: "/t/1.sst"))
            bytes[part.offset + 100] ^= 1
            machine.disk.putFile(bytes, at: "/t/2.sst")
            table = try await SSTable.open(path: "/t/2.sst", disk: disk)
            let heard = Heard()
            table.observeCorruption { heard.errors.append($0) }
            let cache = BlockCache(byteLimit: 1 << 24)
            for partition in present.prefix(20) {
                #expect(table.mightContain(partition.token, cache))
                let command = ReadCommand(partitions: .one(token: partition.token, key: partition.key))
                let read: [ModelPartition] = try await readAll(table.makeCursor(command, cache: cache))
                #expect(read == [partition])
            }
            #expect(heard.errors.count == 1)
            await #expect(throws: StorageError.self) { try await table.verify() }
        }
    }

    /// `Sendable` is unchecked because a world runs on one thread.
    private final class Heard: @unchecked Sendable {
        var errors: [StorageError] = []
    }

    @Test func partsOfAFilterAreFoundWhateverTheTokensAre() {
        var generator = SeededGenerator(seed: 3)
        for round in 0..<40 {
            var parts = FilterParts()
            let bits: UInt64 = [0, 20, 40, 63][round % 4]
            let ordinals: [UInt64] = Set((0..<(1 + generator.below(300))).map { _ in generator.next() >> bits })
                .sorted()
            for ordinal in ordinals { parts.append(ordinal, BlockLocation(offset: 0, storedByteCount: 1)) }
            for _ in 0..<200 {
                let wanted: UInt64 = max(ordinals[0], generator.next() >> bits)
                #expect(parts.index(of: wanted) == ordinals.lastIndex { $0 <= wanted })
            }
        }
    }
}
