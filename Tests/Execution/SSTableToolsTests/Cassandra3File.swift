import DataModel
import Primitives
import SSTableTools

@testable import CassandraFilesTests

/// Writes an uncompressed `mc` SSTable with one partition, whose key is the int 1.
struct Cassandra3File {
    var key: String = "Int32Type"
    var clustering: [String] = []
    var statics: KeyValuePairs<String, String> = [:]
    var regulars: KeyValuePairs<String, String> = [:]
    /// Encoded rows.
    var rows: [UInt8] = []
    var isDeleted: Bool = false
    /// How far the header's base timestamp is from the one in the statistics.
    var baseShift: UInt8 = 0

    static let folder: String = "/in/moved/t-5e770000000011f18000000000000001"
    /// Of everything in the file.
    static let timestamp: Int64 = 1_442_880_000_000_000

    /// A row that has all columns.
    static func row(_ cells: [UInt8], front: [UInt8] = [0x20]) -> [UInt8] {
        front + [UInt8(cells.count + 1), 0] + cells
    }

    /// A live cell of a type without a fixed length.
    static func cell(_ value: [UInt8]) -> [UInt8] { [0, 0, UInt8(value.count)] + value }

    func files(generation: Int = 1, schema: String? = nil) -> [String: [UInt8]] {
        var data = ByteWriter()
        data.write([0, 4, 0, 0, 0, 1])
        data.write(isDeleted ? 1_500_000_000 : Int32.max)
        data.write(isDeleted ? Self.timestamp : Int64.min)
        data.write(rows + [1])
        let prefix: String = "\(Self.folder)/mc-\(generation)-big-"
        var files: [String: [UInt8]] = [
            prefix + "Data.db": data.array(), prefix + "Statistics.db": Self.statisticsFile([(2, stats), (3, header)]),
        ]
        files[Self.folder + "/schema.cql"] = schema.map { Array($0.utf8) }
        return files
    }

    private var stats: [UInt8] {
        var writer = ByteWriter()
        writer.write(Int32(1))
        for _ in 0..<2 { writer.write(Int64(1)) }  // one partition
        writer.writeZeros(16)
        for _ in 0..<2 { writer.write(Self.timestamp) }
        writer.writeZeros(16)
        writer.write(Double(-1).bitPattern)
        writer.writeZeros(20)
        return writer.array()
    }

    private var header: [UInt8] {
        func texts(_ texts: [String]) -> [UInt8] { texts.flatMap { [UInt8($0.utf8.count)] + Array($0.utf8) } }
        var bytes: [UInt8] = [baseShift, 0, 0] + texts([key])
        bytes += [UInt8(clustering.count)] + texts(clustering)
        for columns in [statics, regulars] { bytes += [UInt8(columns.count)] + texts(columns.flatMap { [$0, $1] }) }
        return bytes
    }

    private static func statisticsFile(_ components: [(kind: Int32, bytes: [UInt8])]) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(Int32(components.count))
        var offset: Int = 4 + 8 * components.count
        for component in components {
            writer.write(component.kind)
            writer.write(Int32(offset))
            offset += component.bytes.count
        }
        return writer.array() + components.flatMap(\.bytes)
    }

    /// Rewrites `nb` files in an older format.
    static func downgraded(_ files: [String: [UInt8]], to version: String) throws -> [String: [UInt8]] {
        var result: [String: [UInt8]] = [:]
        for (path, original) in files {
            var bytes: [UInt8] = original
            var reader = ByteReader(original.span.bytes)
            if version < "na", path.hasSuffix("Statistics.db") {
                let count: Int32 = try reader.readInt32()
                try reader.skip(4)
                var entries: [(kind: Int32, offset: Int)] = []
                for _ in 0..<count { entries.append((try reader.readInt32(), Int(try reader.readInt32()))) }
                let ends: [Int] = entries.dropFirst().map(\.offset) + [original.count]
                bytes = statisticsFile(zip(entries, ends).map { ($0.kind, Array(original[$0.offset..<($1 - 4)])) })
            } else if version < "na", path.hasSuffix("CompressionInfo.db") {
                try reader.skip(Int(try reader.readUInt16()))
                for _ in 0..<(try reader.readInt32() * 2) { try reader.skip(Int(try reader.readUInt16())) }
                bytes.removeSubrange((reader.offset + 4)..<(reader.offset + 8))
            }
            result[path.replacing("/nb-", with: "/\(version)-")] = bytes
        }
        return result
    }
}

extension MemoryCluster {
    /// Imports everything below `/in`, and returns the failures.
    func failures(importing files: [String: [UInt8]]) async throws -> String {
        let disk = MemoryDisk(files)
        let folders: [SSTableFolder] = try await FolderSearch.folders(["/in"], on: disk)
        return try await TableImport(to: self, from: disk, nowSeconds: SampleTests.now).run(folders)
            .compactMap(\.failure).joined(separator: "\n")
    }
}
