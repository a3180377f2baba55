package import DataModel

/// A parsed mutation that contains exactly one row and nothing else, which is the common case.
///
/// Hot: once per write. The initializer returns nil for other or malformed mutations, which `MutationReader` handles.
package struct SingleRowMutation {
    package let token: Token
    package let key: UnsafeRawBufferPointer
    package let clustering: UnsafeRawBufferPointer
    package let body: UnsafeRawBufferPointer

    /// The bytes must outlive the result.
    @inline(__always)
    init?(_ bytes: UnsafeRawBufferPointer) {
        let headByteCount = 26
        guard bytes.count >= headByteCount, let start = bytes.baseAddress else { return nil }
        let keyByteCount = Int(UInt16(bigEndian: unsafe start.loadUnaligned(fromByteOffset: 24, as: UInt16.self)))
        // Flags, row count and clustering key length.
        var offset: Int = headByteCount &+ keyByteCount
        guard bytes.count &- offset >= 9 else { return nil }
        let flags: UInt8 = unsafe start.load(fromByteOffset: offset, as: UInt8.self)
        let rowCount = UInt32(bigEndian: unsafe start.loadUnaligned(fromByteOffset: offset &+ 1, as: UInt32.self))
        guard flags == 0, rowCount == 1 else { return nil }
        let clusteringByteCount = Int(
            UInt32(bigEndian: unsafe start.loadUnaligned(fromByteOffset: offset &+ 5, as: UInt32.self)))
        offset &+= 9
        guard bytes.count &- offset >= clusteringByteCount &+ 4 else { return nil }
        self.clustering = unsafe UnsafeRawBufferPointer(start: start + offset, count: clusteringByteCount)
        offset &+= clusteringByteCount
        let bodyByteCount = Int(UInt32(bigEndian: unsafe start.loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
        offset &+= 4
        // Only the range tombstone count may follow the body.
        guard bytes.count &- offset == bodyByteCount &+ 4 else { return nil }
        guard unsafe start.loadUnaligned(fromByteOffset: offset &+ bodyByteCount, as: UInt32.self) == 0 else {
            return nil
        }
        self.body = unsafe UnsafeRawBufferPointer(start: start + offset, count: bodyByteCount)
        self.key = unsafe UnsafeRawBufferPointer(start: start + headByteCount, count: keyByteCount)
        self.token = Token(Int64(bigEndian: unsafe start.loadUnaligned(fromByteOffset: 16, as: Int64.self)))
    }
}
