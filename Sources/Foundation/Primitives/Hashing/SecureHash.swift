/// SHA-1 (FIPS 180-4), for hashing values at a client's request. Never used for secrets.
public enum SHA1 {
    /// Returns the 20-byte digest of `message`.
    public static func digest(_ message: [UInt8]) -> [UInt8] {
        let padded: [UInt8] = SHA2.padded(message, blockByteCount: 64)
        var state: [UInt32] = [0x6745_2301, 0xefcd_ab89, 0x98ba_dcfe, 0x1032_5476, 0xc3d2_e1f0]
        for start in stride(from: 0, to: padded.count, by: 64) { absorb(padded, at: start, into: &state) }
        return state.flatMap { word in (0..<4).map { UInt8(truncatingIfNeeded: word >> UInt32(24 - $0 * 8)) } }
    }

    private static func absorb(_ padded: [UInt8], at start: Int, into state: inout [UInt32]) {
        var words: [UInt32] = SHA2.words(padded, at: start)
        for index in 16..<80 {
            words.append(rotated(words[index - 3] ^ words[index - 8] ^ words[index - 14] ^ words[index - 16], 1))
        }
        var (a, b, c, d, e) = (state[0], state[1], state[2], state[3], state[4])
        for index in 0..<80 {
            let mixed: UInt32
            let constant: UInt32
            switch index {
            case ..<20: (mixed, constant) = ((b & c) | (~b & d), 0x5a82_7999)
            case ..<40: (mixed, constant) = (b ^ c ^ d, 0x6ed9_eba1)
            case ..<60: (mixed, constant) = ((b & c) | (b & d) | (c & d), 0x8f1b_bcdc)
            default: (mixed, constant) = (b ^ c ^ d, 0xca62_c1d6)
            }
            let next: UInt32 = rotated(a, 5) &+ mixed &+ e &+ constant &+ words[index]
            (e, d, c, b, a) = (d, c, rotated(b, 30), a, next)
        }
        for (index, word) in [a, b, c, d, e].enumerated() { state[index] &+= word }
    }

    private static func rotated(_ word: UInt32, _ count: UInt32) -> UInt32 { word << count | word >> (32 - count) }
}

/// SHA-224, SHA-256, SHA-384 and SHA-512 (FIPS 180-4), for hashing values at a client's request.
public enum SHA2 {
    public static func digest224(_ message: [UInt8]) -> [UInt8] {
        Array(digest(message, start224, constants256, rotations256)[..<28])
    }

    public static func digest256(_ message: [UInt8]) -> [UInt8] {
        digest(message, start256, constants256, rotations256)
    }

    public static func digest384(_ message: [UInt8]) -> [UInt8] {
        Array(digest(message, start384, constants512, rotations512)[..<48])
    }

    public static func digest512(_ message: [UInt8]) -> [UInt8] {
        digest(message, start512, constants512, rotations512)
    }

    /// The rotation and shift amounts: Σ0 and Σ1 for the state, σ0 and σ1 for the message schedule.
    private struct Rotations {
        let first: (Int, Int, Int)
        let second: (Int, Int, Int)
        let early: (Int, Int, shift: Int)
        let late: (Int, Int, shift: Int)
    }

    private static var rotations256: Rotations {
        Rotations(first: (2, 13, 22), second: (6, 11, 25), early: (7, 18, 3), late: (17, 19, 10))
    }
    private static var rotations512: Rotations {
        Rotations(first: (28, 34, 39), second: (14, 18, 41), early: (1, 8, 7), late: (19, 61, 6))
    }

    private static func digest<Word: FixedWidthInteger & UnsignedInteger>(
        _ message: [UInt8], _ start: [Word], _ constants: [Word], _ rotations: Rotations
    ) -> [UInt8] {
        let blockByteCount: Int = Word.bitWidth * 2
        let padded: [UInt8] = padded(message, blockByteCount: blockByteCount)
        var state: [Word] = start
        for offset in stride(from: 0, to: padded.count, by: blockByteCount) {
            absorb(padded, at: offset, into: &state, constants, rotations)
        }
        return state.flatMap { word in
            stride(from: Word.bitWidth - 8, through: 0, by: -8).map { UInt8(truncatingIfNeeded: word >> Word($0)) }
        }
    }

    private static func absorb<Word: FixedWidthInteger & UnsignedInteger>(
        _ padded: [UInt8], at start: Int, into state: inout [Word], _ constants: [Word], _ rotations: Rotations
    ) {
        var words: [Word] = words(padded, at: start)
        for index in 16..<constants.count {
            let early: Word = words[index - 15]
            let late: Word = words[index - 2]
            let first: Word =
                rotatedRight(early, rotations.early.0) ^ rotatedRight(early, rotations.early.1) ^ early
                >> Word(rotations.early.2)
            let second: Word =
                rotatedRight(late, rotations.late.0) ^ rotatedRight(late, rotations.late.1) ^ late
                >> Word(rotations.late.2)
            words.append(words[index - 16] &+ first &+ words[index - 7] &+ second)
        }
        var v: [Word] = state
        for index in constants.indices {
            let second: Word =
                rotatedRight(v[4], rotations.second.0) ^ rotatedRight(v[4], rotations.second.1)
                ^ rotatedRight(v[4], rotations.second.2)
            let choice: Word = (v[4] & v[5]) ^ (~v[4] & v[6])
            let one: Word = v[7] &+ second &+ choice &+ constants[index] &+ words[index]
            let first: Word =
                rotatedRight(v[0], rotations.first.0) ^ rotatedRight(v[0], rotations.first.1)
                ^ rotatedRight(v[0], rotations.first.2)
            let majority: Word = (v[0] & v[1]) ^ (v[0] & v[2]) ^ (v[1] & v[2])
            v = [one &+ first &+ majority, v[0], v[1], v[2], v[3] &+ one, v[4], v[5], v[6]]
        }
        for index in state.indices { state[index] &+= v[index] }
    }

    private static func rotatedRight<Word: FixedWidthInteger & UnsignedInteger>(_ word: Word, _ count: Int) -> Word {
        word >> Word(count) | word << Word(Word.bitWidth - count)
    }

    /// Pads the message with a one bit, zeros, and its bit length in the last eighth of the last block.
    static func padded(_ message: [UInt8], blockByteCount: Int) -> [UInt8] {
        var padded: [UInt8] = message
        padded.append(0x80)
        while padded.count % blockByteCount != blockByteCount - blockByteCount / 8 { padded.append(0) }
        for _ in 8..<max(8, blockByteCount / 8) { padded.append(0) }
        let bitCount = UInt64(message.count) &* 8
        for index in 0..<8 { padded.append(UInt8(truncatingIfNeeded: bitCount >> UInt64(56 - index * 8))) }
        return padded
    }

    /// The sixteen big-endian words of a block.
    static func words<Word: FixedWidthInteger>(_ bytes: [UInt8], at start: Int) -> [Word] {
        let size: Int = Word.bitWidth / 8
        return (0..<16).map { index in
            bytes[(start + index * size)..<(start + (index + 1) * size)].reduce(Word(0)) { $0 << 8 | Word($1) }
        }
    }

    // The fractional parts of roots of primes: square roots for the initial state, cube roots for the rounds.

    private static let start224: [UInt32] = [
        0xc105_9ed8, 0x367c_d507, 0x3070_dd17, 0xf70e_5939, 0xffc0_0b31, 0x6858_1511, 0x64f9_8fa7, 0xbefa_4fa4,
    ]
    private static let start256: [UInt32] = start512.map { UInt32(truncatingIfNeeded: $0 >> 32) }
    private static let start384: [UInt64] = [
        0xcbbb_9d5d_c105_9ed8, 0x629a_292a_367c_d507, 0x9159_015a_3070_dd17, 0x152f_ecd8_f70e_5939,
        0x6733_2667_ffc0_0b31, 0x8eb4_4a87_6858_1511, 0xdb0c_2e0d_64f9_8fa7, 0x47b5_481d_befa_4fa4,
    ]
    private static let start512: [UInt64] = [
        0x6a09_e667_f3bc_c908, 0xbb67_ae85_84ca_a73b, 0x3c6e_f372_fe94_f82b, 0xa54f_f53a_5f1d_36f1,
        0x510e_527f_ade6_82d1, 0x9b05_688c_2b3e_6c1f, 0x1f83_d9ab_fb41_bd6b, 0x5be0_cd19_137e_2179,
    ]
    private static let constants256: [UInt32] = constants512[..<64].map { UInt32(truncatingIfNeeded: $0 >> 32) }
    private static let constants512: [UInt64] = [
        0x428a_2f98_d728_ae22, 0x7137_4491_23ef_65cd, 0xb5c0_fbcf_ec4d_3b2f, 0xe9b5_dba5_8189_dbbc,
        0x3956_c25b_f348_b538, 0x59f1_11f1_b605_d019, 0x923f_82a4_af19_4f9b, 0xab1c_5ed5_da6d_8118,
        0xd807_aa98_a303_0242, 0x1283_5b01_4570_6fbe, 0x2431_85be_4ee4_b28c, 0x550c_7dc3_d5ff_b4e2,
        0x72be_5d74_f27b_896f, 0x80de_b1fe_3b16_96b1, 0x9bdc_06a7_25c7_1235, 0xc19b_f174_cf69_2694,
        0xe49b_69c1_9ef1_4ad2, 0xefbe_4786_384f_25e3, 0x0fc1_9dc6_8b8c_d5b5, 0x240c_a1cc_77ac_9c65,
        0x2de9_2c6f_592b_0275, 0x4a74_84aa_6ea6_e483, 0x5cb0_a9dc_bd41_fbd4, 0x76f9_88da_8311_53b5,
        0x983e_5152_ee66_dfab, 0xa831_c66d_2db4_3210, 0xb003_27c8_98fb_213f, 0xbf59_7fc7_beef_0ee4,
        0xc6e0_0bf3_3da8_8fc2, 0xd5a7_9147_930a_a725, 0x06ca_6351_e003_826f, 0x1429_2967_0a0e_6e70,
        0x27b7_0a85_46d2_2ffc, 0x2e1b_2138_5c26_c926, 0x4d2c_6dfc_5ac4_2aed, 0x5338_0d13_9d95_b3df,
        0x650a_7354_8baf_63de, 0x766a_0abb_3c77_b2a8, 0x81c2_c92e_47ed_aee6, 0x9272_2c85_1482_353b,
        0xa2bf_e8a1_4cf1_0364, 0xa81a_664b_bc42_3001, 0xc24b_8b70_d0f8_9791, 0xc76c_51a3_0654_be30,
        0xd192_e819_d6ef_5218, 0xd699_0624_5565_a910, 0xf40e_3585_5771_202a, 0x106a_a070_32bb_d1b8,
        0x19a4_c116_b8d2_d0c8, 0x1e37_6c08_5141_ab53, 0x2748_774c_df8e_eb99, 0x34b0_bcb5_e19b_48a8,
        0x391c_0cb3_c5c9_5a63, 0x4ed8_aa4a_e341_8acb, 0x5b9c_ca4f_7763_e373, 0x682e_6ff3_d6b2_b8a3,
        0x748f_82ee_5def_b2fc, 0x78a5_636f_4317_2f60, 0x84c8_7814_a1f0_ab72, 0x8cc7_0208_1a64_39ec,
        0x90be_fffa_2363_1e28, 0xa450_6ceb_de82_bde9, 0xbef9_a3f7_b2c6_7915, 0xc671_78f2_e372_532b,
        0xca27_3ece_ea26_619c, 0xd186_b8c7_21c0_c207, 0xeada_7dd6_cde0_eb1e, 0xf57d_4f7f_ee6e_d178,
        0x06f0_67aa_7217_6fba, 0x0a63_7dc5_a2c8_98a6, 0x113f_9804_bef9_0dae, 0x1b71_0b35_131c_471b,
        0x28db_77f5_2304_7d84, 0x32ca_ab7b_40c7_2493, 0x3c9e_be0a_15c9_bebc, 0x431d_67c4_9c10_0d4c,
        0x4cc5_d4be_cb3e_42b6, 0x597f_299c_fc65_7e2a, 0x5fcb_6fab_3ad6_faec, 0x6c44_198c_4a47_5817,
    ]
}
