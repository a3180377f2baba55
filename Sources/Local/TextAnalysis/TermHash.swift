/// A term packed into three integers. With the term's length, they identify a term of up to 24 bytes exactly. Longer
/// terms can collide.
///
/// Hot: once or twice per analyzed word.
struct TermHash: Equatable {
    static let exactByteCount: Int = 24
    /// Differs between processes, so that an attacker cannot craft colliding words. No result depends on it.
    static let seed: UInt64 = UInt64(truncatingIfNeeded: 0.hashValue)

    private(set) var first: UInt64 = 0
    private(set) var middle: UInt64 = 0
    private(set) var last: UInt64 = 0

    @inline(__always)
    init(_ term: UnsafeRawBufferPointer, seed: UInt64) {
        guard let start = term.baseAddress else { return }
        let count: Int = term.count
        if count >= 8 {
            first = unsafe start.loadUnaligned(as: UInt64.self)
            last = unsafe start.loadUnaligned(fromByteOffset: count &- 8, as: UInt64.self)
            if count > 16 { middle = unsafe start.loadUnaligned(fromByteOffset: 8, as: UInt64.self) }
            var offset: Int = 16
            while offset < count &- 8 {
                let word: UInt64 = unsafe start.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                middle = TermHash.fold(middle ^ seed, word ^ ~seed)
                offset &+= 8
            }
        } else if count >= 4 {
            first = UInt64(unsafe start.loadUnaligned(as: UInt32.self))
            last = UInt64(unsafe start.loadUnaligned(fromByteOffset: count &- 4, as: UInt32.self))
        } else if count > 0 {
            first = UInt64(term[0]) | UInt64(term[count >> 1]) << 8 | UInt64(term[count &- 1]) << 16
        }
    }

    @inline(__always)
    func value(count: Int, seed: UInt64) -> UInt64 {
        let ends: UInt64 = TermHash.fold(first ^ seed, last ^ (seed &* 0x9E37_79B9_7F4A_7C15))
        return TermHash.fold(ends &+ UInt64(truncatingIfNeeded: count), middle ^ ~seed)
    }

    @inline(__always)
    private static func fold(_ left: UInt64, _ right: UInt64) -> UInt64 {
        let product: (high: UInt64, low: UInt64) = left.multipliedFullWidth(by: right)
        return product.high ^ product.low
    }
}
