/// Conversion to and from decimal digits, in 64-bit words and 19 digits at a time.
extension BigInteger {
    private static let chunkDigitCount: Int = 19
    private static let chunkBase: UInt64 = 10_000_000_000_000_000_000
    /// (2^128 − 1) / `chunkBase` − 2^64, rounded down.
    private static let chunkReciprocal: UInt64 = 0xD83C_94FB_6D2A_C34A

    /// - Parameter digits: values 0 to 9, most significant first. Empty means zero.
    init(isNegative: Bool, digits: [UInt8]) {
        var words: [UInt64] = []
        words.reserveCapacity(digits.count / BigInteger.chunkDigitCount + 1)
        var carry: UInt64 = 0
        for (index, digit) in digits.enumerated() {
            carry = carry * 10 + UInt64(digit)
            guard (digits.count - 1 - index).isMultiple(of: BigInteger.chunkDigitCount) else { continue }
            for wordIndex in words.indices {
                let product: UInt128 = UInt128(words[wordIndex]) &* UInt128(BigInteger.chunkBase) &+ UInt128(carry)
                words[wordIndex] = UInt64(truncatingIfNeeded: product)
                carry = UInt64(truncatingIfNeeded: product &>> 64)
            }
            if carry > 0 { words.append(carry) }
            carry = 0
        }
        let limbs: [UInt32] = (0..<words.count * 2).map { (index: Int) -> UInt32 in
            UInt32(truncatingIfNeeded: words[index / 2] >> UInt64(index % 2 * 32))
        }
        self.init(isNegative: isNegative, limbs: limbs)
    }

    /// The decimal digits of the magnitude, most significant first. Empty for zero.
    var digits: [UInt8] {
        var words: [UInt64] = Array(repeating: 0, count: (limbs.count + 1) / 2)
        for (index, limb) in limbs.enumerated() { words[index / 2] |= UInt64(limb) << UInt64(index % 2 * 32) }
        var reversed: [UInt8] = []
        reversed.reserveCapacity(words.count * 20 + 2 * BigInteger.chunkDigitCount)
        while !words.isEmpty {
            // Two divisions in one pass, which the CPU overlaps.
            var (low, high): (UInt64, UInt64) = (0, 0)
            var wordIndex: Int = words.count
            while wordIndex > 0 {
                wordIndex &-= 1
                words[wordIndex] = BigInteger.divideByBase(&high, BigInteger.divideByBase(&low, words[wordIndex]))
            }
            while words.last == 0 { words.removeLast() }
            BigInteger.appendDigits(of: low, to: &reversed)
            if high > 0 || !words.isEmpty { BigInteger.appendDigits(of: high, to: &reversed) }
        }
        while reversed.last == 0 { reversed.removeLast() }
        reversed.reverse()
        return reversed
    }

    private static func appendDigits(of chunk: UInt64, to reversed: inout [UInt8]) {
        var rest: UInt64 = chunk
        for _ in 0..<chunkDigitCount {
            reversed.append(UInt8(truncatingIfNeeded: rest % 10))
            rest /= 10
        }
    }

    /// Divides `remainder` × 2^64 + `word` by `chunkBase` (Möller and Granlund, Improved division by invariant integers).
    @inline(__always)
    private static func divideByBase(_ remainder: inout UInt64, _ word: UInt64) -> UInt64 {
        let dividend: UInt128 = UInt128(remainder) &<< 64 | UInt128(word)
        let estimate: UInt128 = UInt128(remainder) &* UInt128(chunkReciprocal) &+ dividend
        var quotient: UInt64 = UInt64(truncatingIfNeeded: estimate &>> 64) &+ 1
        remainder = word &- quotient &* chunkBase
        // All ones if the quotient is too large. A branch here would be unpredictable.
        let difference: UInt128 = UInt128(UInt64(truncatingIfNeeded: estimate)) &- UInt128(remainder)
        let mask: UInt64 = UInt64(truncatingIfNeeded: difference &>> 64)
        quotient &+= mask
        remainder &+= mask & chunkBase
        if _slowPath(remainder >= chunkBase) {
            quotient &+= 1
            remainder &-= chunkBase
        }
        return quotient
    }
}
