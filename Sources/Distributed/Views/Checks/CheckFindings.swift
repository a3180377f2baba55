import Coordination
import Primitives

/// What a check, or a part of it, has fixed.
struct CheckFindings: Equatable, Sendable {
    /// Hashes of the fixed keys, so that a row that several replicas fix concurrently counts once.
    private var keys: Set<UInt64> = []
    /// The number of fixes that did not fit in `keys`.
    private var overflowCount: Int = 0

    private static let keyLimit: Int = 1 << 16

    init() {}

    var fixedRowCount: Int { keys.count + overflowCount }

    mutating func noteFix(of key: RowKey) {
        let bytes: [UInt8] = key.partition + key.clustering
        insert(Murmur3.hash(bytes.span.bytes).low)
    }

    mutating func add(_ other: CheckFindings) {
        for key in other.keys.sorted() { insert(key) }
        overflowCount += other.overflowCount
    }

    private mutating func insert(_ key: UInt64) {
        if keys.count < CheckFindings.keyLimit { keys.insert(key) } else if !keys.contains(key) { overflowCount += 1 }
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        overflowCount = Int(try reader.readUInt32())
        for _ in 0..<(try reader.readLength()) { insert(try reader.readUInt64()) }
    }

    func write(to writer: inout ByteWriter) {
        writer.write(UInt32(clamping: overflowCount))
        writer.writeLength(keys.count)
        for key in keys.sorted() { writer.write(key) }
    }
}
