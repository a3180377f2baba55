import CLZ4
package import Primitives

/// LZ4 block compression for frame payloads and archive segments.
package enum FrameCompression {
    /// The maximum expansion ratio of LZ4 decompression.
    private static let maximumExpansion = 255

    /// Appends the compressed bytes, or nothing if compression fails.
    package static func compress(_ source: UnsafeRawBufferPointer, _ target: inout ByteWriter) {
        guard source.count <= Int(Int32.max) else { return }
        let bound = Int(LZ4_compressBound(Int32(source.count)))
        guard bound > 0 else { return }
        target.writeDirectly(upTo: bound) { buffer in
            let written = LZ4_compress_default(
                source.baseAddress?.assumingMemoryBound(to: CChar.self),
                buffer.baseAddress?.assumingMemoryBound(to: CChar.self), Int32(source.count), Int32(bound))
            return max(0, Int(written))
        }
    }

    /// Decompresses `block` into `target`. Returns false unless the result is exactly `byteCount` bytes.
    package static func decompress(_ block: UnsafeRawBufferPointer, byteCount: Int, _ target: inout ByteWriter) -> Bool
    {
        target.removeAll()
        guard block.count <= Int(Int32.max), byteCount <= Int(Int32.max),
            byteCount <= block.count * maximumExpansion + 64
        else { return false }
        var isComplete = false
        target.writeDirectly(upTo: byteCount) { buffer in
            let written = LZ4_decompress_safe(
                block.baseAddress?.assumingMemoryBound(to: CChar.self),
                buffer.baseAddress?.assumingMemoryBound(to: CChar.self), Int32(block.count), Int32(byteCount))
            isComplete = Int(written) == byteCount
            return isComplete ? byteCount : 0
        }
        return isComplete
    }
}
