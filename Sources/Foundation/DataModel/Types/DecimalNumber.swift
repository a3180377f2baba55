/// A normalized `decimal`: ±0.d₁d₂d₃… × 10^exponent, without leading or trailing zeros, so that equal numbers compare
/// equal regardless of scale.
struct DecimalNumber: Hashable, Sendable {
    /// Exceeds the number of digits in the largest unscaled value.
    static let maximumDigitCount = 80_000

    let isNegative: Bool
    /// Values 0 to 9. Empty for zero.
    let digits: [UInt8]
    let exponent: Int64

    /// - Parameter value: a serialized decimal: a four-byte scale, then the unscaled value.
    init(_ value: RawSpan) {
        let scale = Int64(Int32(bitPattern: value.uint32(at: 0)))
        let unscaled: RawSpan = value.extracting(4..<value.byteCount)
        if let small = BigInteger.int64(unscaled) {
            self.init(isNegative: small < 0, digits: DecimalNumber.digits(of: small.magnitude), scale: scale)
        } else {
            let number = BigInteger(twosComplement: unscaled)
            self.init(isNegative: number.isNegative, digits: number.digits, scale: scale)
        }
    }

    /// - Parameter digits: without leading zeros.
    private init(isNegative: Bool, digits: [UInt8], scale: Int64) {
        self.init(isNegative: isNegative, digits: digits, exponent: Int64(digits.count) - scale)
    }

    init(isNegative: Bool, digits: [UInt8], exponent: Int64) {
        var kept: [UInt8] = digits
        while kept.last == 0 { kept.removeLast() }
        self.digits = kept
        self.isNegative = isNegative && !kept.isEmpty
        self.exponent = kept.isEmpty ? 0 : exponent
    }

    /// Integers with at most this many trailing zeros get scale zero instead of a negative scale.
    private static let plainZeroCount: Int64 = 40

    /// The serialized value with the smallest exact scale, or scale zero for integers that are not huge. Nil if the
    /// scale is out of range.
    var valueBytes: [UInt8]? {
        let (exactScale, overflows) = Int64(digits.count).subtractingReportingOverflow(exponent)
        guard !overflows, exactScale <= Int64(Int32.max) else { return nil }
        var unscaled: [UInt8] = digits
        var scale: Int64 = exactScale
        if scale < 0, scale >= -DecimalNumber.plainZeroCount {
            unscaled += [UInt8](repeating: 0, count: Int(-scale))
            scale = 0
        }
        if scale < Int64(Int32.min) {
            let (padding, isTooFar) = Int64(Int32.min).subtractingReportingOverflow(scale)
            guard !isTooFar, padding <= Int64(DecimalNumber.maximumDigitCount) else { return nil }
            unscaled += [UInt8](repeating: 0, count: Int(padding))
            scale = Int64(Int32.min)
        }
        let bits = UInt32(bitPattern: Int32(truncatingIfNeeded: scale))
        let number = BigInteger(isNegative: isNegative, digits: unscaled)
        return [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: bits >> $0) } + number.twosComplement
    }

    /// Compares two serialized decimals of at least four bytes each.
    static func order(_ left: RawSpan, _ right: RawSpan) -> Int {
        let limit: Int = ValueValidator.maximumIntegerByteCount + 4
        guard left.byteCount <= limit, right.byteCount <= limit else { return left.order(against: right) }
        if left.uint32(at: 0) == right.uint32(at: 0),
            let first = BigInteger.int64(left.extracting(4..<left.byteCount)),
            let second = BigInteger.int64(right.extracting(4..<right.byteCount))
        {
            return first == second ? 0 : first < second ? -1 : 1
        }
        // Avoid converting to digits, which takes quadratic time.
        if left.uint32(at: 0) == right.uint32(at: 0), left.byteCount > 4, right.byteCount > 4 {
            return BigInteger.order(left.extracting(4..<left.byteCount), right.extracting(4..<right.byteCount))
        }
        let first = BigInteger(twosComplement: left.extracting(4..<left.byteCount))
        let second = BigInteger(twosComplement: right.extracting(4..<right.byteCount))
        if first.isZero || second.isZero || first.isNegative != second.isNegative { return first.order(second) }
        let shift: Int = Int(Int32(bitPattern: right.uint32(at: 0))) - Int(Int32(bitPattern: left.uint32(at: 0)))
        // Estimate log2 of the ratio to within one; the constant is log2(10). If it is small, the digit counts bound
        // the shift.
        let gap: Double = Double(first.bitWidth - second.bitWidth) + Double(shift) * 3.321_928_094_887_362
        if abs(gap) > 2 { return (gap < 0) != first.isNegative ? -1 : 1 }
        return first.multiplied(byPowerOfTen: max(0, shift)).order(second.multiplied(byPowerOfTen: max(0, -shift)))
    }

    private static func digits(of number: UInt64) -> [UInt8] {
        var rest: UInt64 = number
        var reversed: [UInt8] = []
        while rest > 0 {
            reversed.append(UInt8(truncatingIfNeeded: rest % 10))
            rest /= 10
        }
        reversed.reverse()
        return reversed
    }
}

/// Parses and prints `decimal` values, preserving their scale.
enum DecimalText {
    /// Numbers with a larger absolute scale use scientific notation, because they could have billions of zeros.
    static let plainScaleLimit = 100

    /// Parses `[+-]digits[.digits][E[+-]digits]` into a serialized decimal. Returns nil for any other text.
    static func valueBytes(_ text: String) -> [UInt8]? {
        var rest = Substring(text).utf8
        guard rest.count <= BigInteger.maximumDigitCount + 32 else { return nil }
        var isNegative = false
        if let sign = rest.first, sign == UInt8(ascii: "-") || sign == UInt8(ascii: "+") {
            isNegative = sign == UInt8(ascii: "-")
            rest = rest.dropFirst()
        }
        var exponent: Int64 = 0
        if let mark = rest.firstIndex(where: { $0 | 0x20 == UInt8(ascii: "e") }) {
            guard let written = Int64(String(Substring(rest[rest.index(after: mark)...]))) else { return nil }
            exponent = written
            rest = rest[..<mark]
        }
        var fraction = rest[rest.endIndex...]
        if let point = rest.firstIndex(of: UInt8(ascii: ".")) {
            fraction = rest[rest.index(after: point)...]
            rest = rest[..<point]
        }
        guard let whole = BigInteger.digitValues(rest), let fractionDigits = BigInteger.digitValues(fraction),
            whole.count + fractionDigits.count > 0, whole.count + fractionDigits.count <= BigInteger.maximumDigitCount
        else { return nil }
        let (wideScale, overflows) = Int64(fractionDigits.count).subtractingReportingOverflow(exponent)
        guard !overflows, let scale = Int32(exactly: wideScale) else { return nil }
        let unscaled = BigInteger(isNegative: isNegative, digits: whole + fractionDigits)
        return CQLType.bytes(scale) + unscaled.twosComplement
    }

    /// - Parameter value: at least four bytes.
    static func text(_ value: RawSpan) -> String {
        let scale = Int(Int32(bitPattern: value.uint32(at: 0)))
        let number = BigInteger(twosComplement: value.extracting(4..<value.byteCount))
        let sign: String = number.isNegative ? "-" : ""
        let digits: [UInt8] = number.digits
        if abs(scale) > plainScaleLimit { return sign + scientific(digits, scale: scale) }
        if scale <= 0 {
            return digits.isEmpty ? "0" : sign + BigInteger.text(digits + [UInt8](repeating: 0, count: -scale))
        }
        let padded: [UInt8] = [UInt8](repeating: 0, count: max(0, scale + 1 - digits.count)) + digits
        let point: Int = padded.count - scale
        return sign + BigInteger.text(Array(padded[..<point])) + "." + BigInteger.text(Array(padded[point...]))
    }

    private static func scientific(_ digits: [UInt8], scale: Int) -> String {
        let written: [UInt8] = digits.isEmpty ? [0] : digits
        let exponent: Int = written.count - 1 - scale
        let tail: String = written.count > 1 ? "." + BigInteger.text(Array(written[1...])) : ""
        return BigInteger.text([written[0]]) + tail + "E" + (exponent < 0 ? "" : "+") + String(exponent)
    }
}
