import DataModel
import Primitives

/// A copy of the current partition's key and static row, which stays valid while cursors advance.
///
/// Hot: filled once per partition read. It allocates nothing once its buffer is large enough.
final class HeldPartition {
    private var bytes = ByteWriter(capacity: 256)
    private var keyByteCount = 0

    private static let retainedBufferByteCount = 64 << 10

    func hold(key: UnsafeRawBufferPointer, staticRow: UnsafeRawBufferPointer) {
        bytes.removeAll(keepingAtMost: HeldPartition.retainedBufferByteCount)
        bytes.write(key)
        keyByteCount = key.count
        bytes.write(staticRow)
    }

    /// Valid until the next call of `hold`, as is `staticRow`.
    var key: UnsafeRawBufferPointer {
        bytes.withUnsafeBytes { UnsafeRawBufferPointer(rebasing: $0[0..<keyByteCount]) }
    }

    var staticRow: UnsafeRawBufferPointer {
        bytes.withUnsafeBytes { UnsafeRawBufferPointer(rebasing: $0[keyByteCount...]) }
    }

    func hasKey(_ other: UnsafeRawBufferPointer) -> Bool { ByteOrder.compare(key, other) == 0 }

    func hasKey(_ other: [UInt8]) -> Bool { other.withUnsafeBytes { hasKey($0) } }
}
