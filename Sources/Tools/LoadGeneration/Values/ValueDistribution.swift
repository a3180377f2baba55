import DataModel

/// A distribution of integers in cassandra-stress syntax: `uniform(1..100)`, `gaussian(1..10M,5)`, `exp(1..10)`,
/// `fixed(3)`. A leading `~` inverts it.
///
/// A value depends only on 64 random bits, so the same bits always give the same value.
package struct ValueDistribution: Sendable, Equatable {
    private enum Shape: Equatable {
        case uniform
        /// The bits themselves, modulo the size of the range.
        case sequence
        case gaussian(mean: Double, deviation: Double)
        /// The Weibull distribution.
        case extreme(shape: Double, scale: Double)
        case exponential(mean: Double)
        /// The Weibull distribution, quantized into equally probable parts that are uniform inside.
        case quantizedExtreme(shape: Double, scale: Double, partCount: Double)
    }

    package let minimum: Int64
    package let maximum: Int64
    private let shape: Shape
    package let isInverted: Bool

    private init(_ range: ClosedRange<Int64>, _ shape: Shape, isInverted: Bool = false) {
        minimum = range.lowerBound
        maximum = range.upperBound
        self.shape = shape
        self.isInverted = isInverted
    }

    package static func fixed(_ value: Int64) -> ValueDistribution { ValueDistribution(value...value, .uniform) }
    package static func uniform(_ range: ClosedRange<Int64>) -> ValueDistribution { ValueDistribution(range, .uniform) }

    package var isFixed: Bool { minimum == maximum }

    package var rangeText: String { isFixed ? "\(minimum)" : "\(minimum)..\(maximum)" }
    package var isSequence: Bool { shape == .sequence }

    /// Maps random bits to a value.
    ///
    /// Hot: one multiplication for a uniform distribution.
    package func value(_ bits: UInt64) -> Int64 {
        if isFixed { return minimum }
        let found: Int64 = uninvertedValue(bits)
        return isInverted ? minimum + (maximum - found) : found
    }

    /// Returns the number that cassandra-stress draws first from a seeded generator; if uniform, also the later ones.
    func value(drawnBy random: inout JavaRandom) -> Int64 {
        if isFixed { return minimum }
        let found: Int64
        switch shape {
        case .uniform:
            let fraction: Double = random.nextDouble()
            found = clamped(fraction * Double(maximum + 1) + (1 - fraction) * Double(minimum))
        // A negative seed gives a number below the range, in cassandra-stress too.
        case .sequence: found = minimum + random.seed % (maximum - minimum + 1)
        case .gaussian(let mean, let deviation): found = clamped(deviation * random.firstGaussian() + mean)
        case .exponential(let mean): found = clamped(Double(minimum) + (mean * random.nextExponential()).rounded(.down))
        case .extreme, .quantizedExtreme: found = uninvertedValue(UInt64(random.nextDouble() * 0x1p53) << 11)
        }
        return isInverted ? minimum + (maximum - found) : found
    }

    private func uninvertedValue(_ bits: UInt64) -> Int64 {
        // The parser guarantees that ranges are shorter than 2^63.
        let count = UInt64(maximum - minimum) + 1
        switch shape {
        case .uniform: return minimum + Int64(bits.multipliedFullWidth(by: count).high)
        case .sequence: return minimum + Int64(bits % count)
        case .gaussian(let mean, let deviation):
            return clamped(mean + deviation * Self.standardNormal(Self.fraction(bits)))
        case .exponential(let mean): return clamped(Double(minimum) + Self.extreme(Self.fraction(bits), 1, mean))
        case .extreme(let form, let scale):
            return clamped(Double(minimum) + Self.extreme(Self.fraction(bits), form, scale))
        case .quantizedExtreme(let form, let scale, let partCount):
            let scaled: Double = Self.fraction(bits) * partCount
            let part: Double = scaled.rounded(.down)
            let start: Double = Self.extreme(part / partCount, form, scale)
            let end: Double =
                part + 1 >= partCount
                ? Double(maximum - minimum) + 1 : Self.extreme((part + 1) / partCount, form, scale)
            return clamped(Double(minimum) + start + (scaled - part) * max(0, end - start))
        }
    }

    private func clamped(_ value: Double) -> Int64 {
        if value.isNaN || value <= Double(minimum) { return minimum }
        return value >= Double(maximum) ? maximum : Int64(value)
    }

    /// Converts bits to a number in `0..<1`.
    private static func fraction(_ bits: UInt64) -> Double { Double(bits >> 11) * 0x1p-53 }

    private static func extreme(_ fraction: Double, _ shape: Double, _ scale: Double) -> Double {
        let power: Double = -ElementaryFunctions.logarithm(1 - fraction)
        return power > 0 ? scale * ElementaryFunctions.exponential(ElementaryFunctions.logarithm(power) / shape) : 0
    }

    // P. J. Acklam's approximation of the normal distribution's inverse, good to nine digits.
    private static let tailNumerator: [Double] = [
        -7.784894002430293e-03, -3.223964580411365e-01, -2.400758277161838, -2.549732539343734, 4.374664141464968,
        2.938163982698783,
    ]
    private static let tailDenominator: [Double] = [
        7.784695709041462e-03, 3.224671290700398e-01, 2.445134137142996, 3.754408661907416,
    ]
    private static let centralNumerator: [Double] = [
        -3.969683028665376e+01, 2.209460984245205e+02, -2.759285104469687e+02, 1.383577518672690e+02,
        -3.066479806614716e+01, 2.506628277459239,
    ]
    private static let centralDenominator: [Double] = [
        -5.447609879822406e+01, 1.615858368580409e+02, -1.556989798598866e+02, 6.680131188771972e+01,
        -1.328068155288572e+01,
    ]

    /// The inverse cumulative distribution function of N(0, 1).
    private static func standardNormal(_ fraction: Double) -> Double {
        let limit = 0.02425
        if fraction < limit || fraction > 1 - limit {
            let rest: Double = max(0x1p-54, min(fraction, 1 - fraction))
            let distance: Double = (-2 * ElementaryFunctions.logarithm(rest)).squareRoot()
            return (fraction < limit ? 1 : -1) * quotient(distance, tailNumerator, tailDenominator)
        }
        let offset: Double = fraction - 0.5
        return offset * quotient(offset * offset, centralNumerator, centralDenominator)
    }

    private static func quotient(_ variable: Double, _ numerator: [Double], _ denominator: [Double]) -> Double {
        numerator.reduce(0) { $0 * variable + $1 } / (denominator.reduce(0) { $0 * variable + $1 } * variable + 1)
    }
}

extension ValueDistribution {
    /// - Throws: an error that lists the valid forms.
    package init(_ text: String) throws(BenchError) {
        var rest: Substring = text.drop { $0.isWhitespace }
        let isInverted: Bool = rest.hasPrefix("~")
        if isInverted { rest = rest.dropFirst() }
        while rest.last?.isWhitespace == true { rest = rest.dropLast() }
        let syntaxError = BenchError(
            "\"\(text)\" is not a distribution. Examples: fixed(5), uniform(1..100), gaussian(1..100), "
                + "gaussian(1..100,50,10), exp(1..100), extreme(1..100,2), qextreme(1..100,2,5) or seq(1..100).")
        guard let open = rest.firstIndex(of: "("), rest.last == ")" else { throw syntaxError }
        let name: String = rest[..<open].lowercased()
        let list: Substring = rest[rest.index(after: open)...].dropLast()
        let parts: [String] = list.split(separator: ",", omittingEmptySubsequences: false).map { part in
            String(part.filter { !$0.isWhitespace })
        }
        if name == "fixed" {
            guard parts.count == 1, let value = Self.number(parts[0]) else { throw syntaxError }
            self.init(value...value, .uniform)
            return
        }
        guard let range = Self.range(parts[0]) else { throw syntaxError }
        let numbers: [Double] = parts.dropFirst().compactMap { Double($0) }.filter(\.isFinite)
        // Only the mean of a Gaussian distribution may be zero or negative.
        let meanCount: Int = numbers.count == 2 && !name.hasPrefix("qextr") ? 1 : 0
        guard numbers.count == parts.count - 1, numbers.dropFirst(meanCount).allSatisfy({ $0 > 0 }) else {
            throw syntaxError
        }
        guard let shape = Self.shape(name, range, numbers) else { throw syntaxError }
        self.init(range, shape, isInverted: isInverted)
    }

    private static func shape(_ name: String, _ range: ClosedRange<Int64>, _ numbers: [Double]) -> Shape? {
        let length = Double(range.upperBound - range.lowerBound)
        // The tail probability at the end of the range is 1/√length. A rarer end would hardly ever be drawn.
        func scale(_ shape: Double) -> Double {
            let furthest: Double = ElementaryFunctions.logarithm(max(2, length)) / 2
            return length / ElementaryFunctions.exponential(ElementaryFunctions.logarithm(furthest) / shape)
        }
        switch (name, numbers.count) {
        case ("uniform", 0): return .uniform
        case ("seq", 0): return .sequence
        case ("gaussian", 0...1), ("gauss", 0...1), ("normal", 0...1), ("norm", 0...1):
            let middle: Double = Double(range.lowerBound) + length / 2
            return .gaussian(mean: middle, deviation: length / 2 / (numbers.first ?? 3))
        case ("gaussian", 2), ("gauss", 2), ("normal", 2), ("norm", 2):
            return .gaussian(mean: numbers[0], deviation: numbers[1])
        case ("exp", 0): return .exponential(mean: scale(1))
        case ("extreme", 1), ("extr", 1), ("weibull", 1): return .extreme(shape: numbers[0], scale: scale(numbers[0]))
        case ("qextreme", 2), ("qextr", 2):
            return .quantizedExtreme(
                shape: numbers[0], scale: scale(numbers[0]), partCount: max(1, numbers[1].rounded(.down)))
        default: return nil
        }
    }

    /// Parses a range such as `1..100`, with two or more dots.
    package static func range(_ text: String) -> ClosedRange<Int64>? {
        guard let dots = text.firstRange(of: "..") else { return nil }
        let end: Substring = text[dots.upperBound...].drop { $0 == "." }
        guard let minimum = number(String(text[..<dots.lowerBound])), let maximum = number(String(end)),
            minimum <= maximum
        else { return nil }
        return minimum...maximum
    }

    /// Parses an integer with an optional suffix K, M or B (billions). Returns nil above 10^18.
    package static func number(_ text: String) -> Int64? {
        var digits: Substring = text[...]
        var factor: Int64 = 1
        switch text.last?.lowercased() {
        case "k": factor = 1_000
        case "m": factor = 1_000_000
        case "b": factor = 1_000_000_000
        default: break
        }
        if factor > 1 { digits = digits.dropLast() }
        guard let value = Int64(digits) else { return nil }
        let (product, isTooLarge) = value.multipliedReportingOverflow(by: factor)
        return isTooLarge || product.magnitude > 1_000_000_000_000_000_000 ? nil : product
    }
}

/// A distribution of fractions, such as `fixed(1)/10` or `uniform(1..10)/10`.
package struct RatioDistribution: Sendable, Equatable {
    private let part: ValueDistribution
    private let whole: Double

    package static let all = RatioDistribution(part: .fixed(1), whole: 1)

    private init(part: ValueDistribution, whole: Double) {
        self.part = part
        self.whole = whole
    }

    package init(_ text: String) throws(BenchError) {
        let divisor: String = String(text.split(separator: "/", omittingEmptySubsequences: false).last ?? "")
            .filter { !$0.isWhitespace }
        guard let slash = text.lastIndex(of: "/"),
            let whole = Double(divisor) ?? ValueDistribution.number(divisor).map({ Double($0) }), whole > 0,
            whole.isFinite
        else { throw BenchError("\"\(text)\" is not a ratio, such as fixed(1)/10 or uniform(1..10)/10.") }
        self.init(part: try ValueDistribution(String(text[..<slash])), whole: whole)
    }

    /// From 0 to 1.
    package func value(_ bits: UInt64) -> Double { max(0, min(1, Double(part.value(bits)) / whole)) }
}
