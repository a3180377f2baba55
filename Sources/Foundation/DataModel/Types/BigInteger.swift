import Primitives

/// An arbitrary-precision integer: a sign and a magnitude in 32-bit limbs, least significant first.
///
/// It converts to and from two's complement and decimal digits, and compares. Conversions take quadratic time, bounded
/// by `ValueValidator.maximumIntegerByteCount` and `maximumDigitCount`.
package struct BigInteger: Hashable, Sendable {
    /// The maximum number of digits in a literal.
    static let maximumDigitCount = 65_536

    package private(set) var isNegative: Bool
    /// Has no trailing zero limbs. Empty for zero.
    private(set) var limbs: [UInt32]

    /// - Parameter limbs: least significant first. Trailing zeros are removed.
    init(isNegative: Bool, limbs: [UInt32]) {
        self.limbs = limbs
        while self.limbs.last == 0 { self.limbs.removeLast() }
        self.isNegative = isNegative && !self.limbs.isEmpty
    }

    /// - Parameter twosComplement: big-endian; empty means zero.
    package init(twosComplement bytes: RawSpan) {
        let count: Int = bytes.byteCount
        self.isNegative = count > 0 && bytes.byte(at: 0) >= 0x80
        let fill: UInt8 = isNegative ? 0xFF : 0
        var carry: UInt64 = isNegative ? 1 : 0
        var limbs: [UInt32] = []
        limbs.reserveCapacity(count / 4 + 1)
        var end = count
        while end > 0 {
            var limb: UInt32 = 0
            for index in 0..<4 {
                let offset: Int = end - 1 - index
                let byte: UInt8 = (offset >= 0 ? bytes.byte(at: offset) : fill) ^ fill
                limb |= UInt32(byte) << UInt32(index * 8)
            }
            let sum: UInt64 = UInt64(limb) + carry
            limbs.append(UInt32(truncatingIfNeeded: sum))
            carry = sum >> 32
            end -= 4
        }
        if carry > 0 { limbs.append(1) }
        while limbs.last == 0 { limbs.removeLast() }
        self.limbs = limbs
    }

    /// The shortest two's complement, big-endian; at least one byte.
    package var twosComplement: [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(limbs.count * 4 + 1)
        var carry: UInt64 = isNegative ? 1 : 0
        for limb in limbs {
            let sum: UInt64 = UInt64(isNegative ? ~limb : limb) + carry
            carry = sum >> 32
            for index in 0..<4 { bytes.append(UInt8(truncatingIfNeeded: sum >> UInt64(index * 8))) }
        }
        bytes.append(isNegative ? 0xFF : 0)
        bytes.reverse()
        return [UInt8](copying: BigInteger.shortest(bytes.span.bytes))
    }

    package var text: String { (isNegative ? "-" : "") + BigInteger.text(digits) }

    /// Parses an optional sign and at most `maximumDigitCount` decimal digits. Returns nil for any other text.
    package init?(text: String) {
        var digits = Substring(text).utf8
        var isNegative = false
        if let sign = digits.first, sign == UInt8(ascii: "-") || sign == UInt8(ascii: "+") {
            isNegative = sign == UInt8(ascii: "-")
            digits = digits.dropFirst()
        }
        guard let values = BigInteger.digitValues(digits), !values.isEmpty else { return nil }
        self.init(isNegative: isNegative, digits: values)
    }

    static func text(_ digits: [UInt8]) -> String {
        digits.isEmpty ? "0" : String(decoding: digits.map { $0 + UInt8(ascii: "0") }, as: UTF8.self)
    }

    /// Returns the values of decimal digits, or nil if there are other characters or too many digits.
    static func digitValues(_ text: some Collection<UInt8>) -> [UInt8]? {
        guard text.count <= maximumDigitCount else { return nil }
        var values: [UInt8] = []
        values.reserveCapacity(text.count)
        for character in text {
            guard character >= UInt8(ascii: "0"), character <= UInt8(ascii: "9") else { return nil }
            values.append(character - UInt8(ascii: "0"))
        }
        return values
    }

    // MARK: Serialized two's complement

    /// Drops leading bytes that only extend the sign.
    @_lifetime(copy bytes)
    static func shortest(_ bytes: RawSpan) -> RawSpan {
        var start = 0
        while start + 1 < bytes.byteCount {
            let first: UInt8 = bytes.byte(at: start)
            let isNextNegative: Bool = bytes.byte(at: start + 1) >= 0x80
            guard first == 0 && !isNextNegative || first == 0xFF && isNextNegative else { break }
            start += 1
        }
        return bytes.extracting(start..<bytes.byteCount)
    }

    /// Compares two numbers of at least one byte each.
    static func order(_ left: RawSpan, _ right: RawSpan) -> Int {
        let first: RawSpan = shortest(left)
        let second: RawSpan = shortest(right)
        let isNegative: Bool = first.byte(at: 0) >= 0x80
        if isNegative != (second.byte(at: 0) >= 0x80) { return isNegative ? -1 : 1 }
        if first.byteCount != second.byteCount { return (first.byteCount < second.byteCount) != isNegative ? -1 : 1 }
        return first.order(against: second)
    }

    /// The shortest two's complement of a number.
    static func bytes(of number: Int64) -> [UInt8] {
        var bytes: [UInt8] = []
        for index in 0..<8 { bytes.append(UInt8(truncatingIfNeeded: number >> Int64(56 - index * 8))) }
        return [UInt8](copying: shortest(bytes.span.bytes))
    }

    /// Returns the value if it has at most eight bytes. Empty means zero.
    static func int64(_ bytes: RawSpan) -> Int64? {
        guard bytes.byteCount <= 8 else { return nil }
        guard bytes.byteCount > 0 else { return 0 }
        var number: Int64 = Int64(Int8(bitPattern: bytes.byte(at: 0)))
        for offset in 1..<max(1, bytes.byteCount) { number = number << 8 | Int64(bytes.byte(at: offset)) }
        return number
    }
}
