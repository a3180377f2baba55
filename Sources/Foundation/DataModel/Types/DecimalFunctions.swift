/// `exp`, `log` and `log10` for decimals, with the precision of the argument but at least 32 digits.
///
/// They are computed in fixed-point arithmetic with guard digits.
package enum DecimalFunctions {
    /// The maximum precision of an argument. The cost is cubic in the number of digits.
    package static let maximumDigitCount = 512
    private static let minimumDigitCount = 32
    /// Guard digits that absorb intermediate rounding errors.
    private static let guardDigitCount = 16

    package static func exponential(_ number: DecimalValue) throws(ArithmeticFailure) -> DecimalValue {
        try check(number)
        if number.isZero { return DecimalValue(.one, scale: 0) }
        guard number.leadingExponent < 10 else {
            throw ArithmeticFailure(number.unscaled.isNegative ? "Underflow" : "Overflow")
        }
        let digitCount: Int = resultDigitCount(number)
        let fixedPoint = FixedPoint(digitCount: digitCount + guardDigitCount + 11)
        let argument: BigInteger = fixedPoint.fixed(number)
        let power: Int64 = fixedPoint.flooredQuotient(argument, fixedPoint.logarithmOfTen)
        let rest: BigInteger = argument - fixedPoint.logarithmOfTen * BigInteger(power)
        return DecimalValue(fixedPoint.exponential(rest), scale: fixedPoint.digitCount - Int(power)).rounded(
            toDigits: digitCount)
    }

    /// The natural logarithm.
    package static func logarithm(_ number: DecimalValue) throws(ArithmeticFailure) -> DecimalValue {
        guard !number.isZero, !number.unscaled.isNegative else {
            throw ArithmeticFailure("Natural log of number zero or less")
        }
        try check(number)
        let (fixed, digitCount) = fixedLogarithm(number)
        return fixed.rounded(toDigits: digitCount)
    }

    package static func decimalLogarithm(_ number: DecimalValue) throws(ArithmeticFailure) -> DecimalValue {
        guard !number.isZero, !number.unscaled.isNegative else {
            throw ArithmeticFailure("Log10 of number zero or less")
        }
        try check(number)
        let (fixed, digitCount) = fixedLogarithm(number)
        if fixed.isZero { return fixed }
        let fixedPoint = FixedPoint(digitCount: digitCount + guardDigitCount)
        let logarithmOfTen = DecimalValue(fixedPoint.logarithmOfTen, scale: fixedPoint.digitCount)
        let places: Int = digitCount + guardDigitCount / 2 - fixed.leadingExponent
        return try fixed.divided(by: logarithmOfTen, scale: places, roundsHalfToEven: true).rounded(
            toDigits: digitCount)
    }

    private static func check(_ number: DecimalValue) throws(ArithmeticFailure) {
        guard number.digitCount <= maximumDigitCount else {
            throw ArithmeticFailure("functions take numbers of at most \(maximumDigitCount) digits")
        }
    }

    private static func resultDigitCount(_ number: DecimalValue) -> Int {
        max(minimumDigitCount, number.digitCount)
    }

    /// Returns the natural logarithm with guard digits, and the precision to round it to.
    private static func fixedLogarithm(_ number: DecimalValue) -> (DecimalValue, digitCount: Int) {
        let digitCount: Int = resultDigitCount(number)
        let exponent: Int = number.leadingExponent
        // Near one, the logarithm has leading zeros, which cost precision.
        let fromOne: DecimalValue = number.subtracting(DecimalValue(.one, scale: 0))
        if fromOne.isZero { return (.zero, digitCount) }
        let zeros: Int = max(0, -fromOne.leadingExponent)
        let fixedPoint = FixedPoint(digitCount: digitCount + guardDigitCount + 11 + zeros)
        let significand = DecimalValue(number.unscaled, scale: number.digitCount - 1)
        let part: BigInteger = fixedPoint.logarithm(fixedPoint.fixed(significand), near: significand.doubleValue)
        let whole: BigInteger = part + fixedPoint.logarithmOfTen * BigInteger(Int64(exponent))
        return (DecimalValue(whole, scale: fixedPoint.digitCount), digitCount)
    }
}

/// Fixed-point arithmetic with `digitCount` fractional digits.
private struct FixedPoint {
    let digitCount: Int
    let one: BigInteger

    init(digitCount: Int) {
        self.digitCount = digitCount
        self.one = BigInteger.powerOfTen(digitCount)
    }

    var logarithmOfTen: BigInteger {
        FixedPoint.quotient(FixedPoint.longLogarithmOfTen, .powerOfTen(FixedPoint.longDigitCount - digitCount))
    }

    /// More digits than any calculation uses. The logarithm of a number near one needs twice the number's precision.
    private static let longDigitCount: Int = 2 * DecimalFunctions.maximumDigitCount + 64
    private static let longLogarithmOfTen: BigInteger = {
        let one: BigInteger = .powerOfTen(longDigitCount)
        // ln 10 = 46 artanh 1/31 + 34 artanh 1/49 + 20 artanh 1/161
        return inverseHyperbolicTangent(31, one) * BigInteger(46) + inverseHyperbolicTangent(49, one) * BigInteger(34)
            + inverseHyperbolicTangent(161, one) * BigInteger(20)
    }()

    /// Returns artanh(1/n).
    private static func inverseHyperbolicTangent(_ n: Int64, _ one: BigInteger) -> BigInteger {
        let square = BigInteger(n * n)
        var power: BigInteger = quotient(one, BigInteger(n))
        var sum = BigInteger.zero
        var divisor: Int64 = 1
        while !power.isZero {
            sum = sum + quotient(power, BigInteger(divisor))
            power = quotient(power, square)
            divisor += 2
        }
        return sum
    }

    private static func quotient(_ dividend: BigInteger, _ divisor: BigInteger) -> BigInteger {
        dividend.quotientAndRemainder(dividingBy: divisor).quotient
    }

    /// Converts a decimal to fixed point, truncating excess digits.
    func fixed(_ number: DecimalValue) -> BigInteger {
        let shift: Int = digitCount - number.scale
        if shift >= 0 { return number.unscaled.multiplied(byPowerOfTen: shift) }
        if -shift > number.digitCount { return .zero }
        return FixedPoint.quotient(number.unscaled, .powerOfTen(-shift))
    }

    private func product(_ left: BigInteger, _ right: BigInteger) -> BigInteger {
        FixedPoint.quotient(left * right, one)
    }

    /// Returns the quotient rounded down to an integer.
    func flooredQuotient(_ dividend: BigInteger, _ divisor: BigInteger) -> Int64 {
        let (quotient, rest) = dividend.quotientAndRemainder(dividingBy: divisor)
        return quotient.truncatedInt64 - (rest.isNegative ? 1 : 0)
    }

    /// Computes e^x for x from 0 to ln 10: the Taylor series of x/256, squared eight times.
    func exponential(_ argument: BigInteger) -> BigInteger {
        let small: BigInteger = FixedPoint.quotient(argument, BigInteger(256))
        var term: BigInteger = one
        var sum: BigInteger = one
        var divisor: Int64 = 1
        while !term.isZero {
            term = FixedPoint.quotient(product(term, small), BigInteger(divisor))
            sum = sum + term
            divisor += 1
        }
        for _ in 0..<8 { sum = product(sum, sum) }
        return sum
    }

    /// Computes the natural logarithm of a number from 1 to 10. Each iteration triples the number of correct digits.
    func logarithm(_ number: BigInteger, near approximation: Double) -> BigInteger {
        let guess: BigInteger
        if digitCount <= 42 {
            guess = fixed((try? DecimalValue(ElementaryFunctions.logarithm(approximation))) ?? .zero)
        } else {
            let coarse: FixedPoint = FixedPoint(digitCount: digitCount / 3 + 8)
            let factor: BigInteger = .powerOfTen(digitCount - coarse.digitCount)
            guess = coarse.logarithm(FixedPoint.quotient(number, factor), near: approximation) * factor
        }
        let power: BigInteger = exponential(guess)
        return guess + FixedPoint.quotient((number - power) * BigInteger(2) * one, number + power)
    }
}
