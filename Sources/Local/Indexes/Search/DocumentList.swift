import DataModel
import Tables

/// The documents of an in-memory segment: the row key and token count of each.
struct DocumentList {
    private var lengths: [UInt32] = []
    private var rowKeys: [UInt8] = []
    /// The start offset of each row key, followed by the end of the last.
    private var offsets: [Int] = [0]
    private(set) var tokenCount: Int = 0

    init() {}

    /// A list without row keys, for building posting lists. Unknown lengths are zero.
    init(lengths: [UInt32]) {
        self.lengths = lengths
        tokenCount = lengths.reduce(0) { $0 + Int($1) } / max(1, lengths.count { $0 > 0 }) * lengths.count
    }

    var count: Int { lengths.count }
    var averageLength: Double { Double(tokenCount) / Double(max(1, count)) }
    var byteCount: Int { 4 * lengths.capacity + rowKeys.capacity + 8 * offsets.capacity }

    mutating func append(_ rowKey: UnsafeRawBufferPointer, length: Int) {
        lengths.append(UInt32(clamping: length))
        rowKeys.append(contentsOf: rowKey)
        offsets.append(rowKeys.count)
        tokenCount += self.length(of: count - 1)
    }

    @inline(__always)
    func length(of document: Int) -> Int { Int(lengths[document]) }

    func rowKey(of document: Int) -> [UInt8] { Array(rowKeys[offsets[document]..<offsets[document + 1]]) }

    func token(of document: Int) -> Token {
        rowKeys.withUnsafeBytes {
            Token(
                ordinal: UInt64(
                    bigEndian: unsafe $0.loadUnaligned(fromByteOffset: offsets[document] + 1, as: UInt64.self)))
        }
    }

    @inline(__always)
    func withRowKey<Result>(of document: Int, _ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        rowKeys.withUnsafeBytes {
            body(UnsafeRawBufferPointer(rebasing: $0[offsets[document]..<offsets[document + 1]]))
        }
    }

    func isInside(_ document: Int, _ slice: ClusteringSlice) -> Bool {
        withRowKey(of: document) { rowKey in
            slice.start.withUnsafeBytes { ByteOrder.compare($0, rowKey) <= 0 }
                && slice.end.withUnsafeBytes { ByteOrder.compare(rowKey, $0) < 0 }
        }
    }
}
