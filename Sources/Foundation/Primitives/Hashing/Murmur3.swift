/// The 128-bit x64 variant of MurmurHash3 with seed 0, as Cassandra's partitioner computes it.
///
/// Unlike the reference implementation, Cassandra sign-extends the tail bytes before shifting them. Tokens must match
/// exactly, so this does the same.
public enum Murmur3 {
    @usableFromInline static let c1: UInt64 = 0x87c3_7b91_1142_53d5
    @usableFromInline static let c2: UInt64 = 0x4cf5_ad43_2745_937f

    /// Hashes a byte string. Tokens use the `low` half.
    ///
    /// Hot: once per partition key of a request, and per key of a Bloom filter.
    @inlinable
    public static func hash(_ bytes: RawSpan) -> (low: UInt64, high: UInt64) {
        let count: Int = bytes.byteCount
        var h1: UInt64 = 0
        var h2: UInt64 = 0
        var offset = 0
        while offset &+ 16 <= count {
            let (k1, k2): (UInt64, UInt64) = (
                load(bytes, offset, as: UInt64.self), load(bytes, offset &+ 8, as: UInt64.self)
            )
            h1 ^= mix1(k1)
            h1 = (rotate(h1, 27) &+ h2) &* 5 &+ 0x52dc_e729
            h2 ^= mix2(k2)
            h2 = (rotate(h2, 31) &+ h1) &* 5 &+ 0x3849_5ab5
            offset &+= 16
        }
        let tail: Int = count &- offset
        if tail > 8 { h2 ^= mix2(signExtended(last(tail &- 8, of: bytes))) }
        if tail >= 8 {
            h1 ^= mix1(signExtended(load(bytes, offset, as: UInt64.self)))
        } else if tail > 0 {
            h1 ^= mix1(signExtended(last(tail, of: bytes)))
        }
        h1 ^= UInt64(count)
        h2 ^= UInt64(count)
        h1 &+= h2
        h2 &+= h1
        h1 = finish(h1)
        h2 = finish(h2)
        h1 &+= h2
        h2 &+= h1
        return (h1, h2)
    }

    @inlinable
    @inline(__always)
    static func load<Word: FixedWidthInteger & BitwiseCopyable>(_ bytes: RawSpan, _ offset: Int, as _: Word.Type)
        -> UInt64
    {
        let word: Word = unsafe bytes.unsafeLoadUnaligned(fromUncheckedByteOffset: offset, as: Word.self)
        return UInt64(truncatingIfNeeded: Word(littleEndian: word))
    }

    /// Loads the last `count` bytes (one to seven), little-endian. If `bytes` is shorter than eight bytes, `count` must
    /// be its entire length.
    @inlinable
    @inline(__always)
    static func last(_ count: Int, of bytes: RawSpan) -> UInt64 {
        let end: Int = bytes.byteCount
        if end >= 8 { return load(bytes, end &- 8, as: UInt64.self) &>> (64 &- 8 &* count) }
        if end >= 4 {
            return load(bytes, 0, as: UInt32.self) | load(bytes, end &- 4, as: UInt32.self) &<< (8 &* (end &- 4))
        }
        let (middle, last): (Int, Int) = (end >> 1, end &- 1)
        return load(bytes, 0, as: UInt8.self) | load(bytes, middle, as: UInt8.self) &<< (8 &* middle)
            | load(bytes, last, as: UInt8.self) &<< (8 &* last)
    }

    /// Emulates sign-extending each byte: a negative byte inverts all higher bytes.
    @inlinable
    @inline(__always)
    static func signExtended(_ word: UInt64) -> UInt64 {
        let ones: UInt64 = 0x0101_0101_0101_0101
        let negativesBelow: UInt64 = ((word >> 7 & ones) &* ones) << 8
        return word ^ ((negativesBelow & ones) &* 0xFF)
    }

    @inlinable static func rotate(_ value: UInt64, _ by: UInt64) -> UInt64 { value << by | value >> (64 &- by) }
    @inlinable static func mix1(_ k: UInt64) -> UInt64 { rotate(k &* c1, 31) &* c2 }
    @inlinable static func mix2(_ k: UInt64) -> UInt64 { rotate(k &* c2, 33) &* c1 }

    @inlinable
    static func finish(_ value: UInt64) -> UInt64 {
        var h = value
        h ^= h >> 33
        h &*= 0xff51_afd7_ed55_8ccd
        h ^= h >> 33
        h &*= 0xc4ce_b9fe_1a85_ec53
        h ^= h >> 33
        return h
    }
}
