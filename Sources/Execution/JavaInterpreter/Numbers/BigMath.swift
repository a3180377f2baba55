import DataModel

/// `RoundingMode`, in the order of its constants.
enum Rounding: Int {
    case up, down, ceiling, floor, halfUp, halfDown, halfEven, unnecessary
}

/// The exact arithmetic of `BigInteger` and `BigDecimal`. Each operation is charged before it runs.
///
/// The operators of `DecimalValue` cannot be used, because they round as CQL does.
struct BigMath {
    static let maximumBitCount: Int = 8 * ValueValidator.maximumIntegerByteCount

    let machine: Machine

    static func check(bitCount: Int) throws {
        guard bitCount <= maximumBitCount else { throw Machine.exceeded(maximumBitCount, "bits in a number") }
    }

    /// Charges for an operation that is quadratic in two bit counts.
    func charge(_ first: Int, _ second: Int) throws { try machine.spend(20 + (1 + first / 64) * (1 + second / 64)) }

    func product(_ left: BigInteger, _ right: BigInteger) throws -> BigInteger {
        try BigMath.check(bitCount: left.bitWidth + right.bitWidth - 1)
        try charge(left.bitWidth, right.bitWidth)
        return left * right
    }

    func power(_ base: BigInteger, _ exponent: Int) throws -> BigInteger {
        guard exponent > 1 else { return exponent == 1 ? base : .one }
        let half: BigInteger = try power(base, exponent / 2)
        return try product(half, exponent & 1 == 0 ? half : product(half, base))
    }

    func power(twos: Int, fives: Int = 0) throws -> BigInteger {
        try product(power(BigInteger(2), twos), power(BigInteger(5), fives))
    }

    func division(_ left: BigInteger, _ right: BigInteger) throws -> (quotient: BigInteger, remainder: BigInteger) {
        guard !right.isZero else { throw Raised(.arithmetic, "Division by zero") }
        try charge(max(0, left.bitWidth - right.bitWidth) + 128, right.bitWidth + 64)
        return left.quotientAndRemainder(dividingBy: right)
    }

    func quotient(_ left: BigInteger, _ right: BigInteger, _ rounding: Rounding) throws -> BigInteger {
        let (quotient, rest): (BigInteger, BigInteger) = try division(left, right)
        if rest.isZero { return quotient }
        let (isNegative, half): (Bool, Int) = (
            left.isNegative != right.isNegative, (rest + rest).magnitude.order(right.magnitude)
        )
        let roundsAwayFromZero: Bool =
            switch rounding {
            case .up: true
            case .down: false
            case .ceiling: !isNegative
            case .floor: isNegative
            case .halfUp: half >= 0
            case .halfDown: half > 0
            case .halfEven: half > 0 || half == 0 && quotient.isOdd
            case .unnecessary: throw Raised(.arithmetic, "Rounding necessary")
            }
        return roundsAwayFromZero ? quotient + BigInteger(isNegative ? -1 : 1) : quotient
    }

    /// The digits of the magnitude.
    func digits(_ number: BigInteger) throws -> String {
        try charge(number.bitWidth + 512, number.bitWidth + 64)
        return number.magnitude.text
    }

    // MARK: Decimals

    /// Multiplies by a power of ten, if the exponent is positive.
    func shifted(_ number: BigInteger, by exponent: Int) throws -> BigInteger {
        guard exponent > 0, !number.isZero else { return number }
        try BigMath.check(bitCount: number.bitWidth + 3 * exponent)
        try charge(number.bitWidth + 2 * exponent, 4 * exponent)
        return number.multiplied(byPowerOfTen: exponent)
    }

    func precision(_ number: DecimalValue) throws -> Int {
        try charge(number.unscaled.bitWidth, number.unscaled.bitWidth)
        return number.digitCount
    }

    func sum(_ left: DecimalValue, _ right: DecimalValue) throws -> DecimalValue {
        let gap: Int = right.scale - left.scale
        return DecimalValue(
            try shifted(left.unscaled, by: gap) + shifted(right.unscaled, by: -gap), scale: max(left.scale, right.scale)
        )
    }

    func product(_ left: DecimalValue, _ right: DecimalValue) throws -> DecimalValue {
        DecimalValue(try product(left.unscaled, right.unscaled), scale: left.scale + right.scale)
    }

    func quotient(_ left: DecimalValue, _ right: DecimalValue, scale: Int, _ rounding: Rounding) throws -> DecimalValue
    {
        let shift: Int = scale + right.scale - left.scale
        return DecimalValue(
            try quotient(shifted(left.unscaled, by: shift), shifted(right.unscaled, by: -shift), rounding), scale: scale
        )
    }

    /// - Parameter digitCount: 0 for the exact quotient.
    func quotient(_ left: DecimalValue, _ right: DecimalValue, digitCount: Int, _ rounding: Rounding) throws
        -> DecimalValue
    {
        let (preferredScale, shift): (Int, Int) = (left.scale - right.scale, right.unscaled.bitWidth + digitCount)
        let (whole, rest): (BigInteger, BigInteger) = try division(shifted(left.unscaled, by: shift), right.unscaled)
        if rest.isZero {
            return try rounded(
                stripped(DecimalValue(whole, scale: preferredScale + shift), downTo: preferredScale),
                digitCount: digitCount,
                rounding)
        }
        guard digitCount > 0 else {
            throw Raised(.arithmetic, "Non-terminating decimal expansion; no exact representable decimal result.")
        }
        // Append a digit that represents the nonzero remainder.
        let marked: BigInteger = try shifted(whole, by: 1) + BigInteger(whole.isNegative ? -1 : 1)
        return try rounded(DecimalValue(marked, scale: preferredScale + shift + 1), digitCount: digitCount, rounding)
    }

    func integralQuotient(_ left: DecimalValue, _ right: DecimalValue) throws -> DecimalValue {
        let (whole, preferredScale): (DecimalValue, Int) = (
            try quotient(left, right, scale: 0, .down), left.scale - right.scale
        )
        return try preferredScale >= 0
            ? rescaled(whole, to: preferredScale, .down) : stripped(whole, downTo: preferredScale)
    }

    func rescaled(_ number: DecimalValue, to scale: Int, _ rounding: Rounding) throws -> DecimalValue {
        scale == number.scale ? number : try quotient(number, DecimalValue(.one, scale: 0), scale: scale, rounding)
    }

    func rounded(_ number: DecimalValue, digitCount: Int, _ rounding: Rounding) throws -> DecimalValue {
        guard digitCount > 0, case let surplus = try precision(number) - digitCount, surplus > 0 else { return number }
        return try rounded(rescaled(number, to: number.scale - surplus, rounding), digitCount: digitCount, rounding)
    }

    /// Removes trailing zeros while the scale is above `minimumScale`.
    func stripped(_ number: DecimalValue, downTo minimumScale: Int) throws -> DecimalValue {
        if number.isZero { return DecimalValue(.zero, scale: minimumScale) }
        let zeroCount: Int = try digits(number.unscaled).utf8.reversed().prefix { $0 == 48 }.count
        return try rescaled(number, to: max(minimumScale, number.scale - zeroCount), .down)
    }

    /// `toPlainString`.
    func plainText(_ number: DecimalValue) throws -> String {
        let (sign, digits): (String, String) = (number.unscaled.isNegative ? "-" : "", try digits(number.unscaled))
        try machine.spend(20 + 2 * abs(number.scale))
        if number.scale <= 0 { return number.isZero ? "0" : "\(sign)\(digits)\(zeros(-number.scale))" }
        let padded: String = zeros(number.scale + 1 - digits.utf8.count) + digits
        return "\(sign)\(padded.dropLast(number.scale)).\(padded.suffix(number.scale))"
    }

    /// `toString`.
    func text(_ number: DecimalValue) throws -> String {
        let count: Int = try precision(number)
        let exponent: Int = count - 1 - number.scale
        if number.scale >= 0, exponent >= -6 { return try plainText(number) }
        return "\(try plainText(DecimalValue(number.unscaled, scale: count - 1)))E\(exponent > 0 ? "+" : "")\(exponent)"
    }
}
