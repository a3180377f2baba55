import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Storage
@testable import Tables

/// Dictionaries that files of tables with zstd get while they are written.
@Suite struct DictionaryTests {
    /// Partitions with a row each: like what programs write, or noise.
    private static func partitions(_ count: Int, isNoise: Bool) -> [ModelPartition] {
        var generator = SeededGenerator(seed: 5)
        let cities: [String] = ["Amsterdam", "Berlin", "Copenhagen", "Dublin", "Edinburgh", "Florence", "Geneva"]
        return (0..<count).map { _ in
            let key: [UInt8] = generator.bytes(8)
            let number: Int = generator.below(1_000_000)
            let text = "{\"city\":\"\(cities[generator.below(7)])\",\"order\":\(number),\"state\":\"delivered\"}"
            let value: [UInt8] = isNoise ? generator.bytes(60) : Array(text.utf8)
            var writer = ByteWriter()
            var row = RowWriter(marker: nil, baseTimestamp: 7, deletion: .none, to: &writer)
            row.live(column: 3, timestamp: 7, value: value.span.bytes, to: &writer)
            row.finish(&writer)
            var partition = ModelPartition(token: Token(ofKey: key.span.bytes), key: key)
            partition.rows = [ModelRow(clustering: [], body: writer.array())]
            return partition
        }.sorted { TableModel.precedes($0, $1) }
    }

    private static func write(
        _ partitions: [ModelPartition], _ disk: any Disk, generation: UInt64 = 1, trainingByteCount: Int = 100_000
    ) async throws -> SSTable {
        var options: SSTableWriter.Options = writerOptions(
            generation: generation, compression: .zstd(level: 3), blockByteCount: 4_096)
        options.trainingByteCount = trainingByteCount
        let written = try await StorageTests.write(TableModel(partitions), disk: disk, options: options)
        return try await SSTable.open(path: try #require(written).path, disk: disk)
    }

    private func onDisk(_ body: @escaping @Sendable (SimulatedMachine) async throws -> Void) throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a")
        try world.run {
            try await machine.host.disk.createDirectory("/t")
            try await body(machine)
        }
    }

    @Test func aLargeFileOfRowsThatAreAlikeBecomesSmallerByADictionary() throws {
        try onDisk { machine in
            let disk: any Disk = machine.host.disk
            let partitions: [ModelPartition] = DictionaryTests.partitions(20_000, isNoise: false)
            let table: SSTable = try await DictionaryTests.write(partitions, disk)
            let other: SSTable = try await DictionaryTests.write(
                partitions, disk, generation: 2, trainingByteCount: .max)
            #expect(table.dictionary != nil && other.dictionary == nil)
            #expect(table.byteCount * 100 < other.byteCount * 95, "\(table.byteCount) and \(other.byteCount) bytes")
            try await table.verify()
            let read: [ModelPartition] = try await readAll(
                table.makeCursor(ReadCommand(partitions: .all), cache: BlockCache(byteLimit: 1 << 20)))
            #expect(read == partitions)
        }
    }

    @Test func aDictionaryThatWouldNotPayIsNotKept() throws {
        try onDisk { machine in
            let partitions: [ModelPartition] = DictionaryTests.partitions(3_000, isNoise: true)
            let table: SSTable = try await DictionaryTests.write(partitions, machine.host.disk)
            #expect(table.dictionary == nil)
        }
    }

    @Test func aDamagedDictionaryIsReportedWithItsFile() throws {
        try onDisk { machine in
            let partitions: [ModelPartition] = DictionaryTests.partitions(3_000, isNoise: false)
            let table: SSTable = try await DictionaryTests.write(partitions, machine.host.disk)
            #expect(table.dictionary != nil)
            var bytes: [UInt8] = try #require(machine.disk.contents(of: "/t/1.sst"))
            let footer = try SSTableFooter([UInt8](bytes.suffix(SSTableFooter.largestByteCount)), endingAt: bytes.count)
            let location: BlockLocation = try #require(footer.dictionary)
            bytes[location.offset + location.storedByteCount / 2] ^= 4
            machine.disk.putFile(bytes, at: "/t/2.sst")
            do throws(StorageError) {
                _ = try await SSTable.open(path: "/t/2.sst", disk: machine.host.disk)
                Issue.record("the file opens")
            } catch {
                let message = "\(error)"
                #expect(message.contains("/t/2.sst") && message.contains("\(location.offset)"))
            }
        }
    }
}
