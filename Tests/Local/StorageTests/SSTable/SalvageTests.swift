import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Storage
@testable import Tables

/// Files whose footer, root or index is damaged, opened by their blocks alone.
@Suite struct SalvageTests {
    private static let owner = UUID(high: 1, low: 2)

    /// A table in which every token has one partition, as it is but for a coincidence.
    private static func model(_ seed: UInt64) -> TableModel {
        var seen: Set<Token> = []
        let model = TableModel(partitionCount: seed < 40 ? 80 : 16, rowLimit: 20, seed: seed, hasLargeRows: seed >= 40)
        return TableModel(model.partitions.filter { seen.insert($0.token).inserted })
    }

    private static func write(_ model: TableModel, seed: UInt64) throws -> (SimulatedWorld, SimulatedMachine, [UInt8]) {
        let world = SimulatedWorld(seed: seed)
        let machine = world.makeHost(name: "a")
        let disk: any Disk = machine.host.disk
        let compression: BlockCompression = [.none, .lz4, .zstd(level: 1)][Int(seed % 3)]
        try world.run {
            try await disk.createDirectory("/t")
            _ = try await StorageTests.write(model, disk: disk, options: writerOptions(compression: compression))
        }
        return (world, machine, try #require(machine.disk.contents(of: "/t/1.sst")))
    }

    private static func salvage(_ disk: any Disk) async throws -> SalvagedTable? {
        try await SSTable.salvage(
            path: "/t/2.sst", disk: disk, clip: Token.minimum...Token.maximum, of: SalvageTests.owner)
    }

    @Test(arguments: 0..<15)
    func aFileWithoutItsFooterAndRootsLosesNothing(seed: UInt64) throws {
        // Several keys with one token, empty keys too.
        let model = TableModel(partitionCount: seed < 12 ? 80 : 12, rowLimit: 20, seed: seed, hasLargeRows: seed >= 12)
        let (world, machine, intact) = try SalvageTests.write(model, seed: seed)
        let footer = try SSTableFooter(Array(intact.suffix(SSTableFooter.largestByteCount)), endingAt: intact.count)
        var bytes: [UInt8] = intact
        bytes[bytes.count - 30] ^= 4
        bytes[footer.dataRoot.offset + 3] ^= 1
        if let root = footer.deletionsRoot { bytes[root.offset + 5] ^= 1 }
        machine.disk.putFile(bytes, at: "/t/2.sst")
        let disk: any Disk = machine.host.disk
        try world.run {
            let found: SalvagedTable = try #require(try await SalvageTests.salvage(disk))
            #expect(found.lost.isEmpty)
            var generator = SeededGenerator(seed: seed)
            for _ in 0..<60 {
                let command: ReadCommand = model.command(&generator)
                let read: [ModelPartition] = try await readAll(
                    found.table.makeCursor(command, cache: BlockCache(byteLimit: 10_000)))
                #expect(read == model.answer(command))
            }
            await found.table.close()
        }
    }

    /// Whatever is hit besides: what is read is right, what is not among the lost tokens can be read, and a copy
    /// without the lost tokens has all others.
    @Test(arguments: 0..<55)
    func whatIsNotLostIsReadAndWhatIsLostIsNeverTakenForAbsent(seed: UInt64) throws {
        let model: TableModel = SalvageTests.model(seed)
        let (world, machine, intact) = try SalvageTests.write(model, seed: seed)
        var generator = SeededGenerator(seed: seed ^ 77)
        var bytes: [UInt8] = intact
        bytes[bytes.count - 30] ^= 4
        for _ in 0..<(1 + generator.below(4)) {
            let start: Int = generator.below(bytes.count)
            for offset in start..<min(bytes.count, start + [1, 9, 600][generator.below(3)]) { bytes[offset] ^= 0x55 }
        }
        if generator.oneIn(4) { bytes.removeLast(generator.below(bytes.count / 2)) }
        machine.disk.putFile(bytes, at: "/t/2.sst")
        let disk: any Disk = machine.host.disk
        try world.run {
            guard let found = try await SalvageTests.salvage(disk) else { return }
            for partition in model.partitions {
                let command = ReadCommand(partitions: .one(token: partition.token, key: partition.key))
                do {
                    let read: [ModelPartition] = try await readAll(found.table.makeCursor(command, cache: nil))
                    #expect(read == [partition], "token \(partition.token.value)")
                } catch StorageError.damaged {
                    #expect(found.lost.contains(partition.token), "token \(partition.token.value) cannot be read")
                }
            }
            let all = found.table.makeCursor(
                ReadCommand(partitions: .all), cache: nil, avoiding: found.lost.isEmpty ? nil : found.lost)
            let kept: [ModelPartition] = try await readAll(all)
            #expect(kept == model.partitions.filter { !found.lost.contains($0.token) })
            await found.table.close()
        }
    }

    /// What is left behind the last whole block is as long as a footer.
    @Test func aFileThatWasCutShortReportsAllItsLossesInEverySurvey() throws {
        let model: TableModel = SalvageTests.model(1)
        let (world, machine, intact) = try SalvageTests.write(model, seed: 1)
        let disk: any Disk = machine.host.disk
        try world.run {
            let file: any DiskFile = try await disk.open("/t/1.sst", .read)
            var chain = BlockScanner(file)
            while try await chain.next() != nil, chain.offset < intact.count / 2 {
                machine.disk.putFile(
                    Array(intact.prefix(chain.offset + SSTableFooter.largestByteCount)), at: "/t/2.sst")
                guard let found = try await SalvageTests.salvage(disk) else { continue }
                #expect(found.lost.contains(Token.maximum), "cut after \(chain.offset)")
                let surveyed: TokenRanges = try await found.table.findUnreadableTokens()
                #expect(surveyed.union(found.lost) == surveyed, "cut after \(chain.offset)")
                await found.table.close()
            }
            await file.close()
        }
    }

    /// Rows of nine bytes and a text of five look like ends of ranges with their deletions, and the other way round.
    @Test func rowsAreToldFromDeletionsWhateverTheirBytesAre() throws {
        var partitions: [ModelPartition] = []
        for token in 0..<400 {
            var partition = ModelPartition(token: Token(Int64(token)), key: [UInt8(token >> 8), UInt8(token & 255)])
            var writer = ByteWriter()
            var row = RowWriter(marker: RowMarker(timestamp: 3), baseTimestamp: 3, deletion: .none, to: &writer)
            row.live(column: 0, timestamp: 3, value: [0, 0, 0, 0, 9].span.bytes, to: &writer)
            row.finish(&writer)
            partition.rows = [ModelRow(clustering: [], body: writer.array())]
            if token % 3 == 0 {
                partition.ranges = [
                    RangeDeletion(start: [1], end: [2], deletion: Deletion(timestamp: 1 << 40, localSeconds: 77))
                ]
            }
            partitions.append(partition)
        }
        let model = TableModel(partitions)
        let (world, machine, intact) = try SalvageTests.write(model, seed: 3)
        machine.disk.putFile(intact.dropLast(1) + [0], at: "/t/2.sst")
        let disk: any Disk = machine.host.disk
        try world.run {
            let found: SalvagedTable = try #require(try await SalvageTests.salvage(disk))
            let read: [ModelPartition] = try await readAll(
                found.table.makeCursor(ReadCommand(partitions: .all), cache: nil))
            #expect(read == model.partitions && found.lost.isEmpty)
            await found.table.close()
        }
    }

    @Test func ofAFileWithoutBlocksNothingIsFound() throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a")
        let disk: any Disk = machine.host.disk
        var generator = SeededGenerator(seed: 1)
        for count in [0, 1, 68, 69, 5_000, 300_000] {
            machine.disk.putFile(generator.bytes(count), at: "/t/2.sst")
            let isFound: Bool = try world.run { try await SalvageTests.salvage(disk) != nil }
            #expect(!isFound, "\(count) bytes")
        }
    }
}
