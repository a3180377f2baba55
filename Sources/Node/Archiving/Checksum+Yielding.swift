package import Primitives

extension Checksum {
    /// Computes a CRC-32C, yielding between chunks so that the loop can serve requests.
    package static func yieldingCRC32C(_ bytes: [UInt8], seed: UInt32 = 0) async -> UInt32 {
        let step: Int = 256 << 10
        var checksum: UInt32 = seed
        for start in stride(from: 0, to: bytes.count, by: step) {
            if start > 0 { await Task.yield() }
            checksum = Checksum.crc32c(
                bytes.span.bytes.extracting(start..<min(bytes.count, start + step)), seed: checksum)
        }
        return checksum
    }
}
