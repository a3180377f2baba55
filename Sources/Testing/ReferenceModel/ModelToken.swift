/// The token of a partition key under Murmur3Partitioner: the first half of MurmurHash3 x64 128.
package enum ModelToken {
    private static let factors: [UInt64] = [0x87C3_7B91_1142_53D5, 0x4CF5_AD43_2745_937F]

    package static func of(_ key: [ModelValue]) -> Int64 {
        let parts: [[UInt8]] = key.map(\.bytes)
        return hash(parts.count == 1 ? parts[0] : parts.flatMap { ModelValue.bigEndian(UInt16($0.count)) + $0 + [0] })
    }

    private static func hash(_ bytes: [UInt8]) -> Int64 {
        var halves: [UInt64] = [0, 0]
        let tailStart: Int = bytes.count / 16 * 16
        for start in stride(from: 0, to: tailStart, by: 8) {
            let half: Int = start / 8 % 2
            let word: UInt64 = bytes[start..<(start + 8)].reversed().reduce(0) { $0 << 8 | UInt64($1) }
            let rotatedHalf: UInt64 = rotated(halves[half] ^ mixed(word, half), by: half == 0 ? 27 : 31)
            halves[half] = (rotatedHalf &+ halves[1 - half]) &* 5 &+ (half == 0 ? 0x52DC_E729 : 0x3849_5AB5)
        }
        var words: [UInt64] = [0, 0]
        for (index, byte) in bytes[tailStart...].enumerated() {
            // Unlike the published algorithm, Cassandra sign-extends the bytes of the tail.
            words[index / 8] ^= UInt64(truncatingIfNeeded: Int8(bitPattern: byte)) << UInt64(index % 8 * 8)
        }
        for half in 0..<2 { halves[half] ^= mixed(words[half], half) ^ UInt64(bytes.count) }
        halves[0] &+= halves[1]
        halves[1] &+= halves[0]
        return Int64(bitPattern: finalMix(halves[0]) &+ finalMix(halves[1]))
    }

    private static func mixed(_ word: UInt64, _ half: Int) -> UInt64 {
        rotated(word &* factors[half], by: half == 0 ? 31 : 33) &* factors[1 - half]
    }

    private static func rotated(_ word: UInt64, by count: UInt64) -> UInt64 { word << count | word >> (64 - count) }

    private static func finalMix(_ word: UInt64) -> UInt64 {
        let first: UInt64 = (word ^ word >> 33) &* 0xFF51_AFD7_ED55_8CCD
        let second: UInt64 = (first ^ first >> 33) &* 0xC4CE_B9FE_1A85_EC53
        return second ^ second >> 33
    }
}
