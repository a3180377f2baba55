import DataModel

/// Draws ranks as YCSB's `ZipfianGenerator` does: rank k has a probability proportional to 1 / (k + 1)^0.99.
///
/// The method is that of Gray et al., "Quickly Generating Billion-Record Synthetic Databases", SIGMOD 1994.
struct ZipfianRanks: Sendable {
    /// The rank count of YCSB's scrambled distribution, regardless of the number of rows.
    static let scrambledCount: UInt64 = 10_000_000_001
    private static let exponent: Double = 0.99
    /// The sums of the first 0 to 100 weights.
    private static let firstSums: [Double] = (1...100).reduce(into: [0]) { sums, rank in
        sums.append(sums[rank - 1] + power(Double(rank), -exponent))
    }

    let count: UInt64
    private let weightSum: Double
    private let firstTwoWeights: Double
    private let slope: Double

    init(count: UInt64) {
        self.count = count
        weightSum = Self.weightSum(count)
        firstTwoWeights = Self.firstSums[2]
        let tail: Double = 1 - firstTwoWeights / weightSum
        slope = count > 2 ? (1 - Self.power(2 / Double(count), 1 - Self.exponent)) / tail : 0
    }

    /// Returns the rank in `0..<count` for 64 random bits. Hot: a dozen multiplications.
    func rank(_ bits: UInt64) -> UInt64 {
        let fraction: Double = Double(bits >> 11) * 0x1p-53
        let weight: Double = fraction * weightSum
        if weight < firstTwoWeights { return weight < 1 ? 0 : min(1, count - 1) }
        // The power is 1 / (1 - 0.99) = 100.
        let base: Double = slope * fraction - slope + 1
        let fourth: Double = (base * base) * (base * base)
        let sixteenth: Double = (fourth * fourth) * (fourth * fourth)
        let thirtySecond: Double = sixteenth * sixteenth
        return min(count - 1, UInt64(Double(count) * thirtySecond * thirtySecond * thirtySecond * fourth))
    }

    /// Takes constant time: after the first terms, the integral matches the sum to six digits.
    private static func weightSum(_ count: UInt64) -> Double {
        let last: Int = firstSums.count - 1
        if count <= last { return firstSums[Int(count)] }
        let rest: Double = 1 - exponent
        return firstSums[last] + (power(Double(count) + 0.5, rest) - power(Double(last) + 0.5, rest)) / rest
    }

    private static func power(_ base: Double, _ exponent: Double) -> Double {
        ElementaryFunctions.exponential(exponent * ElementaryFunctions.logarithm(base))
    }
}
