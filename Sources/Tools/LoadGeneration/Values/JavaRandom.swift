import DataModel

/// The sequence that the specification of `java.util.Random` prescribes. cassandra-stress derives its rows from it.
struct JavaRandom {
    private static let multiplier: Int64 = 0x5_DEEC_E66D
    let seed: Int64
    /// Only the low 48 bits matter.
    private var state: Int64

    init(seed: Int64) {
        self.seed = seed
        state = seed ^ Self.multiplier
    }

    mutating func nextLong() -> Int64 { (next(bitCount: 32) << 32) &+ next(bitCount: 32) }

    /// Returns a number in `0..<1`.
    mutating func nextDouble() -> Double { Double((next(bitCount: 26) << 27) + next(bitCount: 27)) * 0x1p-53 }

    /// Returns the first of a pair of standard normal numbers, by the polar method.
    mutating func firstGaussian() -> Double {
        while true {
            let (first, second): (Double, Double) = (2 * nextDouble() - 1, 2 * nextDouble() - 1)
            let square: Double = first * first + second * second
            if square < 1, square > 0 {
                return first * (-2 * ElementaryFunctions.logarithm(square) / square).squareRoot()
            }
        }
    }

    /// Returns an exponential number with mean 1, by algorithm SA of Ahrens and Dieter, which Commons Math uses.
    mutating func nextExponential() -> Double {
        let logarithmOfTwo: Double = 0x1.62e42fefa39efp-1
        var (whole, fraction): (Double, Double) = (0, max(0x1p-54, nextDouble()))
        while fraction < 0.5 { (whole, fraction) = (whole + logarithmOfTwo, fraction * 2) }
        fraction += fraction - 1
        if fraction <= logarithmOfTwo { return whole + fraction }
        var (minimum, term, sum): (Double, Double, Double) = (nextDouble(), logarithmOfTwo, logarithmOfTwo)
        for index in 2...20 where fraction > sum {
            minimum = min(minimum, nextDouble())
            term *= logarithmOfTwo / Double(index)
            sum += term
        }
        return whole + minimum * logarithmOfTwo
    }

    private mutating func next(bitCount: Int64) -> Int64 {
        state = (state &* Self.multiplier &+ 11) & 0xFFFF_FFFF_FFFF
        return Int64(Int32(truncatingIfNeeded: state >> (48 - bitCount)))
    }
}
