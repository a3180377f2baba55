public import DataModel
package import Primitives
import Tables

/// The key by which an index refers to a row or an entire partition.
///
///     bytes := 03 · token with its sign flipped u64 · key length u16 · key · clustering key
///
/// The encoded keys sort in ring order, like the rows of a scan.
public struct IndexedRowKey: Hashable, Sendable {
    public var token: Token
    public var key: [UInt8]
    /// Empty for a partition, and for tables without clustering columns.
    public var clustering: [UInt8]

    public init(token: Token, key: [UInt8], clustering: [UInt8]) {
        self.token = token
        self.key = key
        self.clustering = clustering
    }

    /// The first byte of every encoded key.
    static let header: UInt8 = 0x03
    /// The placeholder key that keeps an index file from being empty.
    static let none: [UInt8] = [0x01]

    package init(_ bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        guard try reader.readUInt8() == IndexedRowKey.header else {
            throw .invalid(offset: 0, what: "an invalid index entry")
        }
        token = Token(ordinal: try reader.readUInt64())
        key = try reader.readArray(Int(try reader.readUInt16()))
        clustering = reader.isAtEnd ? [] : try reader.readArray(reader.remaining)
    }

    package var bytes: [UInt8] {
        var writer = ByteWriter(capacity: key.count + clustering.count + 11)
        key.withUnsafeBytes { key in
            clustering.withUnsafeBytes { IndexedRowKey.write(token, key, $0, to: &writer) }
        }
        return writer.array()
    }

    static func write(
        _ token: Token, _ key: UnsafeRawBufferPointer, _ clustering: UnsafeRawBufferPointer, to writer: inout ByteWriter
    ) {
        writer.write(header)
        writer.write(token.ordinal)
        writer.write(UInt16(truncatingIfNeeded: key.count))
        writer.write(key)
        writer.write(clustering)
    }

    /// Encodes a partition position as a bound on encoded row keys.
    static func bound(_ position: PartitionPosition) -> [UInt8] {
        var writer = ByteWriter(capacity: 16)
        guard let key = position.key else {
            guard position.isAfter else {
                writer.write(header)
                writer.write(position.token.ordinal)
                return writer.array()
            }
            if position.token == .maximum { return [header + 1] }
            return bound(.before(Token(ordinal: position.token.ordinal + 1)))
        }
        let none = UnsafeRawBufferPointer(start: nil, count: 0)
        key.withUnsafeBytes { write(position.token, $0, none, to: &writer) }
        return position.isAfter ? ClusteringBound.after(writer.array()) : writer.array()
    }
}

extension IndexedRowKey {
    /// Reads only the token of an encoded row key. Returns nil if that is too short.
    package static func token(in bytes: UnsafeRawBufferPointer) -> Token? {
        bytes.count < 9
            ? nil : Token(ordinal: UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: 1, as: UInt64.self)))
    }
}

extension TokenStripe {
    /// Whether an encoded row key is in the stripe. Shards that share an SSTable also share its index files.
    func contains(rowKey: UnsafeRawBufferPointer) -> Bool {
        IndexedRowKey.token(in: rowKey).map { contains($0) } ?? true
    }
}
