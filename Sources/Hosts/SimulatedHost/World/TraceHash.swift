/// A running digest of everything that happened in a world, in order: equal digests mean equal histories.
struct TraceHash {
    private(set) var value: UInt64

    init(seed: UInt64) {
        self.value = seed ^ 0xCBF2_9CE4_8422_2325
    }

    mutating func mix(_ number: UInt64) {
        let mixed: UInt64 = (value ^ number) &* 0x9E37_79B9_7F4A_7C15
        value = mixed ^ mixed >> 29
    }

    mutating func mix(_ number: Int) {
        mix(UInt64(truncatingIfNeeded: number))
    }

    mutating func mix(_ text: String) {
        var contiguous: String = text
        contiguous.withUTF8 { mix(UnsafeRawBufferPointer($0)) }
    }

    mutating func mix(_ bytes: UnsafeRawBufferPointer) {
        let wordByteCount: Int = bytes.count & ~7
        for offset in stride(from: 0, to: wordByteCount, by: 8) {
            mix(bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
        }
        mix(bytes[wordByteCount...].reduce(UInt64(bytes.count)) { $0 << 8 | UInt64($1) })
    }
}
