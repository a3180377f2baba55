package import DataModel
package import Primitives

/// Records how the node's data is sharded on disk and which directories are current. It is stored in the file `layout`.
///
/// When the node starts with a different shard count, it fills the directories of a new layout with hard links.
/// Replacing this file makes them current. Directories of any other layout are leftovers from a crash.
package struct ShardLayout: Equatable, Sendable {
    /// The position up to which a shard of an earlier layout flushed a table. Its writes up to there are not replayed.
    package struct Inherited: Equatable, Sendable {
        package var shard: Int
        package var table: UUID
        package var flushed: LogPosition
    }

    package var number: UInt32
    package var shardCount: Int
    package var inherited: [Inherited]
    package var isInterleaved: Bool = false

    package var slices: ShardSlices { ShardSlices(count: shardCount, isInterleaved: isInterleaved) }

    package init(number: UInt32, shardCount: Int, inherited: [Inherited] = []) {
        self.number = number
        self.shardCount = shardCount
        self.inherited = inherited
    }

    package static let magic: UInt32 = 0x4D52_4C59  // MRLY
    package static let fileName = "layout"
    package static let folderPrefix = "shards-"
    /// More shards than any machine has cores. A file that specifies more is corrupt.
    static let maximumShardCount = 4_096

    /// The name of the directory that contains the shards' directories.
    package var folderName: String { ShardLayout.folderPrefix + String(number) }

    /// A shard's directory, relative to the data directory.
    package func shardFolder(_ shard: Int) -> String { "\(folderName)/\(shard)" }

    package func encoded() -> [UInt8] {
        var writer = ByteWriter(capacity: 64)
        writer.write(number)
        writer.write(UInt32(truncatingIfNeeded: shardCount))
        writer.write(UInt32(truncatingIfNeeded: inherited.count))
        for entry in inherited {
            writer.write(UInt32(truncatingIfNeeded: entry.shard))
            writer.write(entry.table.high)
            writer.write(entry.table.low)
            writer.write(entry.flushed.value)
        }
        if isInterleaved { writer.write(UInt8(TokenStripe.periodBitCount)) }
        return writer.array()
    }

    package init(decoding bytes: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(bytes.span.bytes)
        self.number = try reader.readUInt32()
        self.shardCount = Int(try reader.readUInt32())
        guard shardCount > 0, shardCount <= ShardLayout.maximumShardCount else {
            throw .invalid(offset: 4, what: "an impossible number of shards")
        }
        self.inherited = []
        let count = try reader.readUInt32()
        for _ in 0..<count {
            let shard = Int(try reader.readUInt32())
            let high = try reader.readUInt64()
            let low = try reader.readUInt64()
            let flushed = LogPosition(try reader.readUInt64())
            inherited.append(Inherited(shard: shard, table: UUID(high: high, low: low), flushed: flushed))
        }
        if !reader.isAtEnd {
            guard UInt64(try reader.readUInt8()) == TokenStripe.periodBitCount else {
                throw .invalid(offset: reader.offset, what: "an unknown division of tokens")
            }
            isInterleaved = true
        }
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "bytes after the last entry") }
    }

    /// Combines the flushed positions of earlier layouts with those of this layout's shards, for the next layout.
    func inherited(adding manifests: [ShardManifest]) -> [Inherited] {
        var result: [Inherited] = inherited
        for manifest in manifests {
            for table in manifest.tables where table.flushed > .start {
                let index: Int? = result.firstIndex { $0.shard == manifest.shard && $0.table == table.id }
                if let index {
                    result[index].flushed = max(result[index].flushed, table.flushed)
                } else {
                    result.append(Inherited(shard: manifest.shard, table: table.id, flushed: table.flushed))
                }
            }
        }
        return result
    }
}
