import DataModel

/// The decimal digits that Java 11 and 17 print for a float or double: 0.d₁d₂… × 10^exponent.
///
/// They are not always the shortest, so `JavaText.double` cannot be used: `9e9f / 0.1f` is 8.9999991E10 (JDK-4511638).
/// The method is that of Steele and White, "How to print floating-point numbers accurately", with the margins of those
/// releases.
struct FloatingPointDigits {
    private var digits: [UInt8] = []
    private(set) var exponent: Int = 0
    /// Java prints at least two digits in scientific notation.
    private let isForFormatter: Bool

    var text: String { String(decoding: digits.map { $0 &+ 48 }, as: UTF8.self) }

    /// `Double.toString` or `Float.toString`.
    static func text(_ number: Double, as type: Primitive, on machine: Machine) throws -> String {
        if number.isNaN { return "NaN" }
        let sign: String = number.sign == .minus ? "-" : ""
        if number.isInfinite || number == 0 { return sign + (number == 0 ? "0.0" : "Infinity") }
        let decimal = try FloatingPointDigits(number.magnitude, as: type, on: machine)
        if decimal.exponent <= 0, decimal.exponent > -3 { return "\(sign)0.\(zeros(-decimal.exponent))\(decimal.text)" }
        let isPlain: Bool = decimal.exponent > 0 && decimal.exponent < 8
        let point: Int = isPlain ? decimal.exponent : 1
        let padded: String = decimal.text + zeros(point + 1 - decimal.digits.count)
        return "\(sign)\(padded.prefix(point)).\(padded.dropFirst(point))\(isPlain ? "" : "E\(decimal.exponent - 1)")"
    }

    /// - Parameter number: positive and finite.
    init(_ number: Double, as type: Primitive, isForFormatter: Bool = false, on machine: Machine) throws {
        self.isForFormatter = isForFormatter
        try machine.spend(100)
        let power: Int = number.exponent
        let precision: Int = type == .float ? min(24, power + 150) : min(53, power + 1075)
        if power <= 62, number == number.rounded() {
            generate(whole: Int(number), noiseBitCount: max(0, power - precision - 1))
            return
        }
        let bitCount: Int = number.significandWidth + 1
        let odd: Int = Int(number.significand * 0x1p52) >> (53 - bitCount)
        let estimate: Double = (number.significand - 1.5) * 0.289529654 + 0.176091259
        exponent = Int((estimate + Double(power) * 0.301029995663981).rounded(.down))
        // The number is rest / unit × 10^exponent. Rest, unit and margin are products of powers of two and five.
        let (fives, unitFives): (Int, Int) = (max(0, -exponent), max(0, exponent))
        let marginPower: Int = fives + power - precision - (bitCount == 1).value
        let common: Int = min(marginPower, unitFives)
        let (restTwos, unitTwos): (Int, Int) = (fives + power + 1 - bitCount - common, unitFives - common)
        let width: Int = max(
            bitCount + restTwos + Self.bitCount(fives: fives), unitTwos + 1 + Self.bitCount(fives: unitFives + 1))
        if width < 64 {
            let factor: Int = Self.powersOfFive[fives]
            generate(
                rest: (odd &* factor) << restTwos, unit: Self.powersOfFive[unitFives] << unitTwos,
                margin: factor << (marginPower - common), in: width < 32 ? .int : .long)
        } else {
            let math = BigMath(machine: machine)
            try machine.spend(500 + 2 * width)
            try generate(
                rest: BigInteger(Int64(odd)) * math.power(twos: restTwos, fives: fives),
                unit: math.power(twos: unitTwos, fives: unitFives),
                margin: math.power(twos: marginPower - common, fives: fives))
        }
    }

    private static let powersOfFive: [Int] = (1..<27).reduce(into: [1]) { $0.append($0[$1 - 1] * 5) }

    private static func bitCount(fives: Int) -> Int {
        fives > 0 && fives < powersOfFive.count ? 64 - powersOfFive[fives].leadingZeroBitCount : 3 * fives
    }

    private mutating func generate(whole: Int, noiseBitCount: Int) {
        var unit: Int = 1
        while unit * 10 <= 1 << noiseBitCount { (unit, exponent) = (unit * 10, exponent + 1) }
        let roundsUp: Bool = whole % unit * 2 >= unit
        digits = String(whole / unit + roundsUp.value).utf8.map { $0 - 48 }
        exponent += digits.count
        while digits.last == 0 { digits.removeLast() }
    }

    /// Java uses machine integers here, and their overflow affects the digits.
    private mutating func generate(rest first: Int, unit: Int, margin firstMargin: Int, in type: Primitive) {
        var (rest, margin, isFirst): (Int, Int, Bool) = (first, firstMargin, true)
        while true {
            let digit: Int = rest / unit
            (rest, margin) = (rest % unit * 10, type.wrap(margin &* 10))
            let overflows: Bool = margin <= 0 && !isFirst
            let (isLow, isHigh): (Bool, Bool) = (rest < margin, type.wrap(rest &+ margin) > unit * 10)
            if emit(digit, &isFirst, isLow: isLow || overflows, isHigh: isHigh || overflows, half: rest - unit * 5) {
                return
            }
        }
    }

    private mutating func generate(rest first: BigInteger, unit: BigInteger, margin firstMargin: BigInteger) {
        var (rest, margin, isFirst): (BigInteger, BigInteger, Bool) = (first, firstMargin, true)
        let (five, ten): (BigInteger, BigInteger) = (unit * BigInteger(5), unit * BigInteger(10))
        while true {
            let (digit, remainder): (BigInteger, BigInteger) = rest.quotientAndRemainder(dividingBy: unit)
            (rest, margin) = (remainder.multiplied(byPowerOfTen: 1), margin.multiplied(byPowerOfTen: 1))
            let (isLow, isHigh): (Bool, Bool) = (rest.order(margin) < 0, (rest + margin).order(ten) >= 0)
            if emit(Int(digit.truncatedInt64), &isFirst, isLow: isLow, isHigh: isHigh, half: rest.order(five)) {
                return
            }
        }
    }

    /// Adds a digit, and returns whether it is the last: rounding down (`isLow`) or up (`isHigh`) stays within the margin.
    private mutating func emit(_ digit: Int, _ isFirst: inout Bool, isLow: Bool, isHigh: Bool, half: Int) -> Bool {
        defer { isFirst = false }
        if isFirst, digit == 0, !isHigh { exponent -= 1 } else { digits.append(UInt8(truncatingIfNeeded: digit)) }
        if isFirst, isForFormatter || exponent < -3 || exponent >= 8 { return false }
        guard isLow || isHigh else { return false }
        exponent += 1
        guard isHigh, !isLow || half > 0 || half == 0 && digit & 1 == 1 else { return true }
        var index: Int = digits.count - 1
        while index > 0, digits[index] == 9 { (digits[index], index) = (0, index - 1) }
        if digits[index] == 9 { (digits[index], exponent) = (1, exponent + 1) } else { digits[index] += 1 }
        return true
    }
}
