import DataModel
import Environment
import Glibc
import Primitives
import SimulatedHost
import Storage

/// `martlet-files ROWS [FOLDER]`: how large SSTables become, and what writing, scanning and reading them costs the
/// processor, without a disk. One line of JSON for each kind of rows and each way of compression.
///
/// With a folder, the keys and the rows of each kind are written there, for other programs that make files of them:
/// key length u32 · row length u32 · key · row, in ascending order.
@main
enum MeasureFiles {
    static func main() {
        let arguments: [String] = CommandLine.arguments
        guard arguments.count >= 2, let rowCount = Int(arguments[1]), rowCount > 0 else {
            print("usage: martlet-files ROWS [FOLDER]")
            exit(64)
        }
        do {
            for kind in RowKind.allCases {
                let rows = SampleRows(kind, count: rowCount)
                if arguments.count > 2 { try rows.dump(to: "\(arguments[2])/\(kind).rows") }
                for compression in ["none", "lz4", "zstd"] {
                    for format in [SSTableFormat.first, .newest] { try measure(rows, compression, format) }
                }
            }
        } catch {
            print("martlet-files: \(error)")
            exit(1)
        }
    }

    private static func measure(_ rows: SampleRows, _ compression: String, _ format: SSTableFormat) throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a")
        machine.disk.faults.cacheMissProbability = 0
        let disk: any Disk = machine.host.disk
        let classes: [String: String] = ["lz4": "LZ4Compressor", "zstd": "ZstdCompressor"]
        var table = TableDefinition(
            keyspace: "k", name: "t", id: UUID(high: 1, low: 2), columns: [], nextColumnID: 10)
        table.options.compression = classes[compression].map { ["class": $0] } ?? [:]
        let definition: TableDefinition = table
        try world.run {
            try await disk.createDirectory("/t")
            var cost = Cost()
            let written: Int = try await write(rows, of: definition, format, to: disk)
            let writing: Double = cost.lap(rows.entries.count)
            let file: SSTable = try await SSTable.open(path: "/t/1.sst", disk: disk)
            _ = cost.lap(1)
            let count: Int = try await scan(file)
            let scanning: Double = cost.lap(count)
            let (reading, missing) = try await read(rows, file)
            let perRow: Int = file.byteCount * 100 / rows.entries.count
            print(
                "{\"figure\":\"files\",\"rows\":\"\(rows.kind)\",\"compression\":\"\(compression)\","
                    + "\"form\":\(format.rawValue),\"bytes\":\(written),"
                    + "\"hundredths_per_row\":\(perRow),\"raw\":\(file.statistics.rawByteCount),"
                    + "\"resident\":\(file.residentByteCount),\"write_ns\":\(Int(writing)),"
                    + "\"scan_ns\":\(Int(scanning)),\"read_ns\":\(reading),\"cold_read_ns\":\(missing)}")
            await file.close()
        }
    }

    private static func write(
        _ rows: SampleRows, of table: TableDefinition, _ format: SSTableFormat, to disk: any Disk
    ) async throws -> Int {
        let options = SSTableWriter.Options(
            table: table, format: format, generation: 1, expectedPartitionCount: rows.partitionCount,
            createdSeconds: 500)
        let writer: SSTableWriter = try await SSTableWriter.create(in: "/t", disk: disk, options: options)
        var key: [UInt8]?
        for entry in rows.entries {
            if entry.key != key {
                if key != nil { writer.endPartition() }
                key = entry.key
                entry.key.withUnsafeBytes { writer.beginPartition(token: entry.token, key: $0, deletion: .none) }
            }
            try entry.clustering.withUnsafeBytes { clustering in
                try entry.row.withUnsafeBytes { try writer.addRow(clustering: clustering, row: $0) }
            }
            if writer.needsDrain { try await writer.drain() }
        }
        writer.endPartition()
        return try await writer.finish()?.byteCount ?? 0
    }

    private static func scan(_ file: SSTable) async throws -> Int {
        let cursor = file.makeCursor(ReadCommand(partitions: .all), cache: nil)
        var count = 0
        while true {
            switch try cursor.nextPartition() {
            case .end: return count
            case .blocked:
                try await cursor.load()
                continue
            case .ready: break
            }
            rows: while true {
                switch try cursor.nextRow() {
                case .end: break rows
                case .blocked: try await cursor.load()
                case .ready: count += 1
                }
            }
        }
    }

    /// Reads random rows: all blocks cached, then none.
    private static func read(_ rows: SampleRows, _ file: SSTable) async throws -> (warm: Int, cold: Int) {
        var generator = SeededGenerator(seed: 4)
        let sample: [SampleRows.Entry] = (0..<2_000).map { _ in rows.entries[generator.below(rows.entries.count)] }
        let cache = BlockCache(byteLimit: 1 << 30)
        var cost = Cost()
        try look(up: sample, in: file, cache)
        let cold: Double = cost.lap(sample.count)
        try readCached(sample, in: file, cache)
        return (Int(cost.lap(sample.count * 20)), Int(cold))
    }

    /// By itself, so that callgrind can count nothing else (`--toggle-collect='*readCached*'`): 40,000 reads.
    @inline(never)
    private static func readCached(_ sample: [SampleRows.Entry], in file: SSTable, _ cache: BlockCache) throws {
        for _ in 0..<20 { try look(up: sample, in: file, cache) }
    }

    private static func look(up sample: [SampleRows.Entry], in file: SSTable, _ cache: BlockCache) throws {
        var lookup = RowLookup()
        for entry in sample {
            var isFound = false
            if file.mightContain(entry.token, cache) {
                let outcome: RowLookup.Outcome = try entry.key.withUnsafeBytes { key in
                    try entry.clustering.withUnsafeBytes {
                        try file.find(
                            token: entry.token, key: key, clustering: $0, cache: cache, into: &lookup)
                    }
                }
                if case .present = outcome { isFound = lookup.row.count == entry.row.count }
            }
            guard isFound else { throw Lost() }
        }
    }

    private struct Lost: Error {}
}

/// Processor time, lap by lap.
struct Cost {
    private var last: Double = Cost.now

    private static var now: Double {
        var time = timespec()
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time)
        return Double(time.tv_sec) * 1e9 + Double(time.tv_nsec)
    }

    /// Nanoseconds since the last lap, for each of `count`.
    mutating func lap(_ count: Int) -> Double {
        let now: Double = Cost.now
        defer { last = Cost.now }
        return (now - last) / Double(max(1, count))
    }
}
