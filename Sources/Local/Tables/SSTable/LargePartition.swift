package import DataModel
import Primitives

/// Identifies a partition in diagnostics, in bounded memory.
package struct PartitionLabel: Sendable, Hashable {
    static let keyByteLimit: Int = 1_024

    package private(set) var token: Token = .minimum
    /// Empty if the key is longer than `keyByteLimit`.
    package private(set) var key: [UInt8] = []

    package init(token: Token, key: [UInt8]) {
        key.withUnsafeBytes { set(token, $0) }
    }

    /// Reuses the memory of the previous key.
    package mutating func set(_ token: Token, _ key: UnsafeRawBufferPointer) {
        self.token = token
        self.key.removeAll(keepingCapacity: true)
        if key.count <= PartitionLabel.keyByteLimit { self.key.append(contentsOf: key) }
    }
}

/// One of the largest partitions of an SSTable or a table.
package struct LargePartition: Sendable, Equatable {
    /// Smaller partitions are not recorded. It is the default of Cassandra's `min_tracked_partition_size`.
    package static var minimumByteCount: Int { 1 << 20 }
    static let countLimit: Int = 10

    package let label: PartitionLabel
    /// The uncompressed size. A row that is in several SSTables counts for each.
    package let byteCount: Int

    /// Adds up the parts of each partition, and returns the largest partitions in descending order.
    package static func largest(of parts: [LargePartition]) -> [LargePartition] {
        let sums: [PartitionLabel: Int] = Dictionary(parts.map { ($0.label, $0.byteCount) }, uniquingKeysWith: &+)
        return sums.sorted { ($1.value, $0.key.token) < ($0.value, $1.key.token) }.prefix(countLimit).map {
            LargePartition(label: $0.key, byteCount: $0.value)
        }
    }

    static func write(_ partitions: [LargePartition], to writer: inout ByteWriter) {
        writer.writeLength(partitions.count)
        for partition in partitions {
            writer.write(partition.label.token.value)
            writer.writeLength(partition.label.key.count)
            writer.write(partition.label.key)
            writer.writeUnsignedVint(UInt64(partition.byteCount))
        }
    }

    static func readList(from reader: inout ByteReader) throws(DecodingError) -> [LargePartition] {
        let count: Int = try reader.readLength()
        guard count <= countLimit else { throw .invalid(offset: reader.offset, what: "too many large partitions") }
        var partitions: [LargePartition] = []
        for _ in 0..<count {
            let token: Token = Token(try reader.readInt64())
            let label: PartitionLabel = PartitionLabel(token: token, key: try reader.readArray(try reader.readLength()))
            partitions.append(LargePartition(label: label, byteCount: Int(clamping: try reader.readUnsignedVint())))
        }
        return partitions
    }
}

extension SSTable {
    /// Leaves out the partitions of other shards, and those that cleanup has hidden.
    package var visibleLargePartitions: [LargePartition] {
        statistics.largestPartitions.filter { partition in
            let token: Token = partition.label.token
            return clip.contains(token) && restriction?.contains(token) != false
                && hiddenTokens?.contains(token) != true
        }
    }
}
