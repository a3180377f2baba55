/// Counts how many trials succeeded.
struct SuccessRate {
    var successCount: Int = 0
    var trialCount: Int = 0

    mutating func record(_ isSuccess: Bool) {
        trialCount += 1
        if isSuccess { successCount += 1 }
    }

    /// Returns the p-value of Fisher's one-sided exact test. It overflows beyond about 200 trials against 2,000.
    func probability(ifNoHigherThan other: SuccessRate) -> Double {
        let (successes, trials): (Int, Int) = (successCount + other.successCount, trialCount + other.trialCount)
        let ways: Double = (successCount...min(trialCount, successes)).reduce(0) { sum, count in
            sum + Self.binomial(successes, count) * Self.binomial(trials - successes, trialCount - count)
        }
        return ways / Self.binomial(trials, trialCount)
    }

    private static func binomial(_ total: Int, _ chosen: Int) -> Double {
        (0..<chosen).reduce(1) { (product: Double, index: Int) in product * Double(total - index) / Double(index + 1) }
    }
}
