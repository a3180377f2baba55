internal import DataModel
internal import Primitives

/// A Bloom filter over an SSTable's tokens. A lookup touches a single cache line.
///
/// It is a blocked Bloom filter (Putze, Sanders, Singler, "Cache-, Hash- and Space-Efficient Bloom Filters"): a token
/// selects a 512-bit line that holds all of its bits. The token is already a hash, but is mixed again because an
/// SSTable covers only part of the ring.
///
/// `Sendable` is unchecked because the filter is immutable once it is built or decoded.
package final class PartitionFilter: CachedPart, @unchecked Sendable {
    private static let lineByteCount: Int = 64

    private let lines: UnsafeMutableRawPointer
    private let lineCount: Int
    private let probeCount: Int

    /// Creates an empty filter for about `partitionCount` partitions. Returns nil if `chance` disables the filter.
    init?(partitionCount: Int, falsePositiveChance chance: Double) {
        guard chance > 0, chance < 1 else { return nil }
        let size: FilterSize = FilterSize(chance: chance)
        // Cap the filter at 32 GiB, more than any SSTable needs.
        let bits: Double = min(Double(max(1, partitionCount)) * size.bitsPerKey, 0x1p38)
        self.lineCount = max(1, Int((bits / 512).rounded(.up)))
        self.probeCount = size.probeCount
        self.lines = UnsafeMutableRawPointer.allocate(
            byteCount: lineCount * PartitionFilter.lineByteCount, alignment: PartitionFilter.lineByteCount)
        lines.initializeMemory(as: UInt8.self, repeating: 0, count: lineCount * PartitionFilter.lineByteCount)
        super.init(byteCount: lineCount * PartitionFilter.lineByteCount)
    }

    /// Decodes the output of `write`. Returns nil if it is malformed.
    init?(_ stored: UnsafeRawBufferPointer) {
        guard stored.count >= 5, let start = stored.baseAddress else { return nil }
        let count: Int = (stored.count - 1) / PartitionFilter.lineByteCount
        let probes = Int(stored[0])
        guard count > 0, count * PartitionFilter.lineByteCount == stored.count - 1, probes >= 1, probes <= 32 else {
            return nil
        }
        self.lineCount = count
        self.probeCount = probes
        self.lines = UnsafeMutableRawPointer.allocate(
            byteCount: count * PartitionFilter.lineByteCount, alignment: PartitionFilter.lineByteCount)
        lines.copyMemory(from: start + 1, byteCount: count * PartitionFilter.lineByteCount)
        super.init(byteCount: count * PartitionFilter.lineByteCount)
    }

    deinit {
        lines.deallocate()
    }

    /// Hot: once per flushed or compacted partition.
    func insert(_ ordinal: UInt64) {
        var bits: UInt64 = PartitionFilter.mixed(ordinal)
        let line: UnsafeMutableRawPointer = lines + lineOffset(bits)
        for _ in 0..<probeCount {
            bits = bits &* PartitionFilter.step
            let word = Int(truncatingIfNeeded: bits >> 61) &* 8
            let mask: UInt64 = 1 << (bits >> 55 & 63)
            let old: UInt64 = line.load(fromByteOffset: word, as: UInt64.self)
            line.storeBytes(of: old | UInt64(littleEndian: mask), toByteOffset: word, as: UInt64.self)
        }
    }

    /// Returns false only if no partition with this token was inserted.
    ///
    /// Hot: once per SSTable per point read.
    @inline(__always)
    func mayContain(_ ordinal: UInt64) -> Bool {
        var bits: UInt64 = PartitionFilter.mixed(ordinal)
        let line = UnsafeRawPointer(lines + lineOffset(bits))
        for _ in 0..<probeCount {
            bits = bits &* PartitionFilter.step
            let word = UInt64(
                littleEndian: line.load(fromByteOffset: Int(truncatingIfNeeded: bits >> 61) &* 8, as: UInt64.self))
            if word >> (bits >> 55 & 63) & 1 == 0 { return false }
        }
        return true
    }

    /// Appends the encoded filter: the probe count, then the lines.
    func write(to writer: inout ByteWriter) {
        writer.write(UInt8(truncatingIfNeeded: probeCount))
        writer.write(UnsafeRawBufferPointer(start: lines, count: byteCount))
    }

    private static let step: UInt64 = 0x9E37_79B9_7F4A_7C15

    @inline(__always)
    private static func mixed(_ ordinal: UInt64) -> UInt64 {
        var bits: UInt64 = ordinal ^ ordinal >> 32
        bits = bits &* 0xD6E8_FEB8_6659_FD93
        bits ^= bits >> 32
        bits = bits &* 0xD6E8_FEB8_6659_FD93
        return (bits ^ bits >> 32) | 1
    }

    @inline(__always)
    private func lineOffset(_ bits: UInt64) -> Int {
        Int(truncatingIfNeeded: bits.multipliedFullWidth(by: UInt64(lineCount)).high) &* PartitionFilter.lineByteCount
    }
}

/// The bits per partition and the probe count that achieve a given false-positive chance.
struct FilterSize {
    var bitsPerKey: Double
    var probeCount: Int

    /// Finds the smallest size, in steps of half a bit, whose expected false-positive chance is at most `chance`.
    ///
    /// Lines fill unevenly. With `b` bits per key, the keys per line are Poisson-distributed around 512 / b, and fuller
    /// lines give more false positives. The expectation is taken over that distribution.
    init(chance: Double) {
        let targetChance: Double = max(chance, 0.000_01)
        // A Bloom filter needs at least log2(1 / chance) / ln 2 bits per key.
        var bits: Double = max(2, (Double(-targetChance.exponent - 1) * 1.44).rounded(.down))
        while bits < 64 {
            let best: Int = max(1, min(24, Int(bits * 0.69)))
            for probes in max(1, best - 1)...best
            where FilterSize.expectedChance(bits: bits, probes: probes) <= targetChance {
                self.bitsPerKey = bits
                self.probeCount = probes
                return
            }
            bits += 0.5
        }
        self.bitsPerKey = bits
        self.probeCount = 24
    }

    static func expectedChance(bits: Double, probes: Int) -> Double {
        let mean: Double = 512 / bits
        // e^-mean, as a power of a number close to one.
        var weight: Double = 1 - mean / 1_048_576
        for _ in 0..<20 { weight *= weight }
        var clearChance: Double = 1
        var expected: Double = 0
        var perKey: Double = 1
        for _ in 0..<probes { perKey *= 1 - 1.0 / 512 }
        for keys in 0..<Int(mean * 3 + 60) {
            var hit: Double = 1
            for _ in 0..<probes { hit *= 1 - clearChance }
            expected += weight * hit
            weight *= mean / Double(keys + 1)
            clearChance *= perKey
        }
        return expected
    }
}
