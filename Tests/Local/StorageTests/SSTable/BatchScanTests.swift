import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Storage
@testable import Tables

/// Scans that take partitions of one row by the batch, from block to block.
@Suite struct BatchScanTests {
    private static func partition(_ number: Int, clusteringByteCount: Int = 0, valueByteCount: Int = 20)
        -> ModelPartition
    {
        var writer = ByteWriter()
        var row = RowWriter(marker: RowMarker(timestamp: 5), baseTimestamp: 5, deletion: .none, to: &writer)
        let value = [UInt8](repeating: UInt8(number % 256), count: valueByteCount)
        row.live(column: 1, timestamp: 5, value: value.span.bytes, to: &writer)
        row.finish(&writer)
        let only = ModelRow(clustering: [UInt8](repeating: 7, count: clusteringByteCount), body: writer.array())
        return ModelPartition(token: Token(Int64(number) * 1_000), key: Array("\(number)".utf8), rows: [only])
    }

    private struct Scan {
        var rows: [ModelRow] = []
        var largestBatch = 0
        var isCorrupt = false
    }

    private static func scan(_ path: String, _ disk: any Disk) async throws -> Scan {
        var scan = Scan()
        do throws(StorageError) {
            let table = try await SSTable.open(path: path, disk: disk)
            let source = table.makeCursor(ReadCommand(partitions: .all), cache: BlockCache(byteLimit: 1 << 20))
            let (cursor, batch) = (ReadCursor(sources: [source], isReversed: false), RowBatch())
            while true {
                try cursor.fill(batch, limit: RowBatch.capacity, now: 0)
                scan.rows += batch.rows.map { ModelRow(clustering: [UInt8]($0.clustering), body: [UInt8]($0.body)) }
                scan.largestBatch = max(scan.largestBatch, batch.rows.count)
                guard batch.rows.isEmpty else { continue }
                switch try cursor.step() {
                case .partition: break
                case .row: scan.rows.append(ModelRow(clustering: [UInt8](cursor.clustering), body: [UInt8](cursor.row)))
                case .blocked: try await cursor.load()
                case .end: return scan
                }
            }
        } catch {
            guard case .damaged = error else { throw error }
            scan.isCorrupt = true
            return scan
        }
    }

    @Test func lengthsOfOneTwoAndThreeBytesAreReadRight() throws {
        let world = SimulatedWorld(seed: 1)
        let disk: any Disk = world.makeHost(name: "a").host.disk
        let sizes = [0, 1, 127, 128].flatMap { clustering in
            (Array(105...125) + Array(16_360...16_380)).map { (clustering, $0) }
        }
        let model = TableModel(
            sizes.enumerated().map { BatchScanTests.partition($0, clusteringByteCount: $1.0, valueByteCount: $1.1) })
        let lengths = Set(model.partitions.map { $0.rows[0].body.count })
        #expect(lengths.isSuperset(of: [127, 128, 16_383, 16_384]))
        try world.run {
            try await disk.createDirectory("/t")
            _ = try await write(model, disk: disk, options: writerOptions(blockByteCount: 64 << 10))
            let scan = try await BatchScanTests.scan("/t/1.sst", disk)
            #expect(scan.rows == model.partitions.flatMap(\.rows) && scan.largestBatch > 1)
        }
    }

    @Test(arguments: [0, 0.5]) func aDamagedBlockIsNeverPassedInSilence(cacheMisses: Double) throws {
        let world = SimulatedWorld(seed: 2)
        let machine = world.makeHost(name: "a")
        machine.disk.faults.cacheMissProbability = cacheMisses
        let disk: any Disk = machine.host.disk
        let model = TableModel((0..<120).map { BatchScanTests.partition($0) })
        let rows: [ModelRow] = model.partitions.flatMap(\.rows)
        try world.run {
            try await disk.createDirectory("/t")
            _ = try await write(model, disk: disk, options: writerOptions(compression: .none))
            // A block holds six at most.
            if cacheMisses == 0 { #expect(try await BatchScanTests.scan("/t/1.sst", disk).largestBatch > 20) }
        }
        let intact: [UInt8] = try #require(machine.disk.contents(of: "/t/1.sst"))
        var ends: Set<Int> = []
        for offset in stride(from: 0, to: intact.count, by: 53) {
            var bytes: [UInt8] = intact
            bytes[offset] ^= 0x10
            machine.disk.putFile(bytes, at: "/t/2.sst")
            let scan = try world.run { try await BatchScanTests.scan("/t/2.sst", disk) }
            #expect(scan.isCorrupt ? rows.starts(with: scan.rows) : scan.rows == rows, "byte \(offset)")
            if scan.isCorrupt { ends.insert(scan.rows.count) }
        }
        #expect(ends.count > 10, "scans end where the damage is")
    }
}
