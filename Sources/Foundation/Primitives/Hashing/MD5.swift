/// MD5 (RFC 1321), for identifiers in the native protocol and the schema tables. Never used for secrets.
public enum MD5 {
    private static let sines: [UInt32] = [
        0xd76a_a478, 0xe8c7_b756, 0x2420_70db, 0xc1bd_ceee, 0xf57c_0faf, 0x4787_c62a, 0xa830_4613, 0xfd46_9501,
        0x6980_98d8, 0x8b44_f7af, 0xffff_5bb1, 0x895c_d7be, 0x6b90_1122, 0xfd98_7193, 0xa679_438e, 0x49b4_0821,
        0xf61e_2562, 0xc040_b340, 0x265e_5a51, 0xe9b6_c7aa, 0xd62f_105d, 0x0244_1453, 0xd8a1_e681, 0xe7d3_fbc8,
        0x21e1_cde6, 0xc337_07d6, 0xf4d5_0d87, 0x455a_14ed, 0xa9e3_e905, 0xfcef_a3f8, 0x676f_02d9, 0x8d2a_4c8a,
        0xfffa_3942, 0x8771_f681, 0x6d9d_6122, 0xfde5_380c, 0xa4be_ea44, 0x4bde_cfa9, 0xf6bb_4b60, 0xbebf_bc70,
        0x289b_7ec6, 0xeaa1_27fa, 0xd4ef_3085, 0x0488_1d05, 0xd9d4_d039, 0xe6db_99e5, 0x1fa2_7cf8, 0xc4ac_5665,
        0xf429_2244, 0x432a_ff97, 0xab94_23a7, 0xfc93_a039, 0x655b_59c3, 0x8f0c_cc92, 0xffef_f47d, 0x8584_5dd1,
        0x6fa8_7e4f, 0xfe2c_e6e0, 0xa301_4314, 0x4e08_11a1, 0xf753_7e82, 0xbd3a_f235, 0x2ad7_d2bb, 0xeb86_d391,
    ]

    /// Returns the 16-byte digest of `message`.
    public static func digest(_ message: [UInt8]) -> [UInt8] {
        var padded: [UInt8] = message
        padded.append(0x80)
        while padded.count % 64 != 56 { padded.append(0) }
        let bitCount = UInt64(message.count) &* 8
        for index in 0..<8 { padded.append(UInt8(truncatingIfNeeded: bitCount >> UInt64(index * 8))) }
        var state: (UInt32, UInt32, UInt32, UInt32) = (0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476)
        for start in stride(from: 0, to: padded.count, by: 64) { absorb(padded, at: start, into: &state) }
        var digest: [UInt8] = []
        for word in [state.0, state.1, state.2, state.3] {
            for index in 0..<4 { digest.append(UInt8(truncatingIfNeeded: word >> UInt32(index * 8))) }
        }
        return digest
    }

    private static func absorb(_ bytes: [UInt8], at start: Int, into state: inout (UInt32, UInt32, UInt32, UInt32)) {
        var (a, b, c, d) = state
        let sines: [UInt32] = MD5.sines
        // Each round has four rotations, here as the bytes of one number.
        @inline(__always)
        func round(_ first: Int, _ rotations: UInt32, _ mix: (UInt32, UInt32, UInt32, Int) -> (UInt32, Int)) {
            for step in first..<first + 16 {
                let (mixed, index): (UInt32, Int) = mix(b, c, d, step)
                let word: UInt32 = bytes.span.bytes.unsafeLoadUnaligned(
                    fromByteOffset: start &+ (index & 15) &* 4, as: UInt32.self)
                let sum: UInt32 = mixed &+ a &+ sines[step] &+ word.littleEndian
                let rotation: UInt32 = rotations &>> UInt32(truncatingIfNeeded: 24 &- 8 &* (step & 3)) & 31
                (a, b, c, d) = (d, b &+ (sum &<< rotation | sum &>> (32 &- rotation)), b, c)
            }
        }
        round(0, 0x070C_1116) { b, c, d, step in (b & c | ~b & d, step) }
        round(16, 0x0509_0E14) { b, c, d, step in (d & b | ~d & c, 5 &* step &+ 1) }
        round(32, 0x040B_1017) { b, c, d, step in (b ^ c ^ d, 3 &* step &+ 5) }
        round(48, 0x060A_0F15) { b, c, d, step in (c ^ (b | ~d), 7 &* step) }
        state = (state.0 &+ a, state.1 &+ b, state.2 &+ c, state.3 &+ d)
    }
}
