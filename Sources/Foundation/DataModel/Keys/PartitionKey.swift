public import Primitives

/// The serialized form of a partition key. A single column is stored as is. A composite key stores a 2-byte length, the
/// bytes and a zero byte for each column (Cassandra's CompositeType).
public enum PartitionKey {
    public static let maximumByteCount: Int = 65_535

    /// Appends one column of a composite key. The caller has checked that it is at most 65,535 bytes.
    @inlinable
    public static func appendComponent(_ bytes: RawSpan, to writer: inout ByteWriter) {
        writer.write(UInt16(truncatingIfNeeded: bytes.byteCount))
        writer.write(bytes)
        writer.write(UInt8(0))
    }

    /// Splits a key into its `count` column values.
    public static func components(of key: RawSpan, count: Int) throws(DecodingError) -> [[UInt8]] {
        if count == 1 { return [[UInt8](copying: key)] }
        var reader = ByteReader(key)
        var columns: [[UInt8]] = []
        for _ in 0..<count {
            let length = Int(try reader.readUInt16())
            columns.append(try reader.readArray(length))
            try reader.skip(1)
        }
        return columns
    }
}

/// Bounds over byte-comparable clustering keys, in which every component starts with a byte in 01…FE.
///
/// All ranges are half-open, `[start, end)`, and compared with memcmp. The empty bound sorts before every row, and the
/// single byte FF after every row. The rows with the clustering prefix `p` are `[p, p + FF)`.
public enum ClusteringBound {
    public static let afterEverything: [UInt8] = [0xFF]

    /// The bound after every row that starts with `prefix`.
    public static func after(_ prefix: [UInt8]) -> [UInt8] { prefix + [0xFF] }
}
