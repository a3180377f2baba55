/// An arithmetic error, with Cassandra's message where Cassandra has one.
package struct ArithmeticFailure: Error, Hashable, Sendable, CustomStringConvertible {
    package let description: String

    package init(_ description: String) {
        self.description = description
    }
}

/// A `decimal` for arithmetic: an unscaled integer and a scale, the number of fractional digits (negative for implied
/// trailing zeros). The scale follows the rules of Java's `BigDecimal`, because clients see it.
///
/// Sums and products are rounded half up to `maximumDigitCount` digits, and longer operands are rejected. This bounds
/// the cost of an operation.
package struct DecimalValue: Hashable, Sendable {
    /// The maximum precision of an operand.
    package static let maximumDigitCount = 4_096
    /// The minimum precision of a quotient before trailing zeros are stripped, and its maximum scale.
    private static let quotientDigitCount = 32
    private static let maximumQuotientScale = 1_000

    package let unscaled: BigInteger
    package let scale: Int

    package static let zero = DecimalValue(.zero, scale: 0)

    package init(_ unscaled: BigInteger, scale: Int) {
        self.unscaled = unscaled
        self.scale = scale
    }

    /// - Parameter bytes: a serialized `decimal`.
    package init(valueBytes bytes: RawSpan) throws(ArithmeticFailure) {
        guard bytes.byteCount >= 4 else { throw ArithmeticFailure("A decimal has at least 4 bytes") }
        let unscaled = BigInteger(twosComplement: bytes.extracting(4..<bytes.byteCount))
        try DecimalValue.check(unscaled)
        self.init(unscaled, scale: Int(Int32(bitPattern: bytes.uint32(at: 0))))
    }

    /// Uses the shortest digits that uniquely identify the number, as Java does.
    package init(_ number: Double) throws(ArithmeticFailure) {
        if number.isNaN { throw ArithmeticFailure("A NaN cannot be converted into a decimal") }
        if number.isInfinite { throw ArithmeticFailure("An infinite number cannot be converted into a decimal") }
        guard let bytes = DecimalText.valueBytes(FloatingPointText.text(number)) else {
            throw ArithmeticFailure("A number cannot be converted into a decimal")
        }
        self = try DecimalValue(valueBytes: bytes.span.bytes)
    }

    /// Parses a decimal literal. Returns nil if it is invalid.
    package init?(text: String) {
        guard let bytes = DecimalText.valueBytes(text), let value = try? DecimalValue(valueBytes: bytes.span.bytes)
        else { return nil }
        self = value
    }

    /// Rejects numbers that are too large to calculate with.
    package static func check(_ number: BigInteger) throws(ArithmeticFailure) {
        // Ten digits are a little more than 33 bits.
        guard number.bitWidth <= maximumDigitCount / 10 * 34, number.decimalDigitCount <= maximumDigitCount else {
            throw ArithmeticFailure("numbers of more than \(maximumDigitCount) digits cannot be calculated with")
        }
    }

    package func valueBytes() throws(ArithmeticFailure) -> [UInt8] {
        guard let storedScale = Int32(exactly: scale) else {
            throw ArithmeticFailure(scale > 0 ? "Underflow" : "Overflow")
        }
        return CQLType.bytes(storedScale) + unscaled.twosComplement
    }

    package var isZero: Bool { unscaled.isZero }
    package var digitCount: Int { unscaled.decimalDigitCount }
    package var negated: DecimalValue { DecimalValue(unscaled.negated, scale: scale) }
    package var magnitude: DecimalValue { DecimalValue(unscaled.magnitude, scale: scale) }
    /// The decimal exponent of the first digit.
    var leadingExponent: Int { digitCount - 1 - scale }

    /// The nearest `Double`.
    package var doubleValue: Double { Double("\(unscaled.text)e\(-scale)") ?? 0 }

    package func order(_ other: DecimalValue) -> Int {
        if unscaled.isNegative != other.unscaled.isNegative { return unscaled.isNegative ? -1 : 1 }
        if isZero || other.isZero { return isZero && other.isZero ? 0 : isZero ? -1 : 1 }
        let sign: Int = unscaled.isNegative ? -1 : 1
        if leadingExponent != other.leadingExponent { return leadingExponent < other.leadingExponent ? -sign : sign }
        let commonScale: Int = max(scale, other.scale)
        return unscaled.multiplied(byPowerOfTen: commonScale - scale)
            .order(other.unscaled.multiplied(byPowerOfTen: commonScale - other.scale))
    }

    // MARK: Addition and multiplication

    package func adding(_ other: DecimalValue) -> DecimalValue {
        if isZero || other.isZero { return sumWithZero(other) }
        let (coarse, fine) = scale <= other.scale ? (self, other) : (other, self)
        let addend: DecimalValue = DecimalValue.clampedAddend(fine, to: coarse)
        let commonScale: Int = max(coarse.scale, addend.scale)
        let sum: BigInteger =
            coarse.unscaled.multiplied(byPowerOfTen: commonScale - coarse.scale)
            + addend.unscaled.multiplied(byPowerOfTen: commonScale - addend.scale)
        return DecimalValue(sum, scale: commonScale).rounded(toDigits: DecimalValue.maximumDigitCount)
    }

    package func subtracting(_ other: DecimalValue) -> DecimalValue { adding(other.negated) }

    private func sumWithZero(_ other: DecimalValue) -> DecimalValue {
        let targetScale: Int = max(scale, other.scale)
        let value: DecimalValue = isZero ? other : self
        if value.isZero { return DecimalValue(.zero, scale: targetScale) }
        let padding: Int = min(targetScale - value.scale, DecimalValue.maximumDigitCount - value.digitCount)
        return DecimalValue(value.unscaled.multiplied(byPowerOfTen: padding), scale: value.scale + padding)
    }

    /// Replaces an addend that is too small to affect anything but rounding with a small value of the same sign.
    private static func clampedAddend(_ fine: DecimalValue, to coarse: DecimalValue) -> DecimalValue {
        let lastPlace: Int = coarse.scale - coarse.digitCount + maximumDigitCount
        let firstPlace: Int = fine.scale - fine.digitCount + 1
        guard firstPlace > coarse.scale + 2, firstPlace > lastPlace + 2 else { return fine }
        return DecimalValue(
            fine.unscaled.isNegative ? BigInteger.one.negated : .one, scale: max(coarse.scale, lastPlace) + 3)
    }

    package func multiplied(by other: DecimalValue) -> DecimalValue {
        DecimalValue(unscaled * other.unscaled, scale: scale + other.scale)
            .rounded(toDigits: DecimalValue.maximumDigitCount)
    }

    // MARK: Division

    /// Returns the quotient with at least 32 digits, rounded half up, with trailing zeros stripped.
    package func divided(by other: DecimalValue) throws(ArithmeticFailure) -> DecimalValue {
        let firstPlace: Int = (digitCount - scale) - (other.digitCount - other.scale)
        var targetScale: Int = DecimalValue.quotientDigitCount - firstPlace
        targetScale = max(targetScale, scale, other.scale, DecimalValue.quotientDigitCount)
        targetScale = min(targetScale, DecimalValue.maximumQuotientScale)
        return try divided(by: other, scale: targetScale, roundsHalfToEven: false).strippingZeros()
    }

    package func divided(
        by other: DecimalValue, scale targetScale: Int, roundsHalfToEven: Bool
    ) throws(ArithmeticFailure) -> DecimalValue {
        if other.isZero { throw ArithmeticFailure("BigInteger divide by zero") }
        let shift: Int = targetScale + other.scale - scale
        let limit: Int = DecimalValue.maximumDigitCount * 2
        if isZero || digitCount + shift < other.digitCount - 1 { return DecimalValue(.zero, scale: targetScale) }
        guard shift <= limit, -shift <= limit else {
            throw ArithmeticFailure("the quotient has more than \(DecimalValue.maximumDigitCount) digits")
        }
        let dividend: BigInteger = unscaled.multiplied(byPowerOfTen: max(0, shift))
        let divisor: BigInteger = other.unscaled.multiplied(byPowerOfTen: max(0, -shift))
        return DecimalValue(
            DecimalValue.roundedQuotient(dividend, divisor, roundsHalfToEven: roundsHalfToEven), scale: targetScale)
    }

    private static func roundedQuotient(
        _ dividend: BigInteger, _ divisor: BigInteger, roundsHalfToEven: Bool
    ) -> BigInteger {
        let (quotient, remainder) = dividend.quotientAndRemainder(dividingBy: divisor)
        let twice: BigInteger = remainder.magnitude + remainder.magnitude
        let order: Int = twice.order(divisor.magnitude)
        guard order > 0 || order == 0 && (!roundsHalfToEven || quotient.isOdd) else { return quotient }
        return quotient + (dividend.isNegative != divisor.isNegative ? BigInteger.one.negated : .one)
    }

    /// Returns the remainder of an integer division, which has the sign of the dividend.
    package func remainder(dividingBy other: DecimalValue) throws(ArithmeticFailure) -> DecimalValue {
        if other.isZero { throw ArithmeticFailure("Division by zero") }
        let commonScale: Int = max(scale, other.scale)
        if isZero || leadingExponent < other.leadingExponent { return self }
        guard commonScale - scale <= DecimalValue.maximumDigitCount,
            commonScale - other.scale <= DecimalValue.maximumDigitCount
        else { throw ArithmeticFailure("the quotient has more than \(DecimalValue.maximumDigitCount) digits") }
        let dividend: BigInteger = unscaled.multiplied(byPowerOfTen: commonScale - scale)
        let divisor: BigInteger = other.unscaled.multiplied(byPowerOfTen: commonScale - other.scale)
        let (quotient, rest) = dividend.quotientAndRemainder(dividingBy: divisor)
        if quotient.isZero { return self }
        // Java subtracts the divisor times the quotient without its trailing zeros, and keeps the resulting scale.
        let stripped: Int = DecimalValue(quotient, scale: 0)
            .strippingZeros(downTo: min(0, scale - other.scale)).scale
        let resultScale: Int = max(scale, other.scale + stripped)
        return DecimalValue(
            rest.quotientAndRemainder(dividingBy: .powerOfTen(commonScale - resultScale)).quotient, scale: resultScale)
    }

    // MARK: Rounding

    /// Rounds half away from zero to at most `count` digits.
    package func rounded(toDigits count: Int) -> DecimalValue {
        var value = self
        while case let surplus = value.digitCount - count, surplus > 0 {
            let quotient: BigInteger = DecimalValue.roundedQuotient(
                value.unscaled, .powerOfTen(surplus), roundsHalfToEven: false)
            value = DecimalValue(quotient, scale: value.scale - surplus)
        }
        return value
    }

    /// Rounds half up to an integer with scale zero.
    package func roundedToInteger() throws(ArithmeticFailure) -> DecimalValue {
        try divided(by: DecimalValue(.one, scale: 0), scale: 0, roundsHalfToEven: false)
    }

    /// Returns the integer part, truncated toward zero.
    package func truncatedInteger() throws(ArithmeticFailure) -> BigInteger {
        if scale <= 0 {
            guard isZero || digitCount - scale <= DecimalValue.maximumDigitCount else {
                throw ArithmeticFailure(
                    "numbers of more than \(DecimalValue.maximumDigitCount) digits cannot be calculated with")
            }
            return unscaled.multiplied(byPowerOfTen: -scale)
        }
        if scale >= digitCount { return .zero }
        return unscaled.quotientAndRemainder(dividingBy: .powerOfTen(scale)).quotient
    }

    /// Removes trailing zeros. Zero gets scale zero.
    package func strippingZeros() -> DecimalValue { isZero ? .zero : strippingZeros(downTo: .min) }

    private func strippingZeros(downTo minimumScale: Int) -> DecimalValue {
        let zeros: Int = unscaled.digits.reversed().prefix { $0 == 0 }.count
        let count: Int = minimumScale == .min ? zeros : min(zeros, max(0, scale - minimumScale))
        if count == 0 { return self }
        return DecimalValue(
            unscaled.quotientAndRemainder(dividingBy: .powerOfTen(count)).quotient, scale: scale - count)
    }
}
