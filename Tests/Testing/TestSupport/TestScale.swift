import Glibc

/// Whether the long cases run too. `tools/test all` sets `MARTLET_LONG_TESTS`.
package let runsLongTests: Bool = getenv("MARTLET_LONG_TESTS") != nil

/// The number of seeds that a random test tries: `usual`, or `long` with the long cases. `MARTLET_SEEDS` overrides both.
package func seedCount(_ usual: Int, long: Int? = nil) -> Int {
    if let text = getenv("MARTLET_SEEDS"), let count = Int(String(cString: text)) { return max(1, count) }
    return runsLongTests ? long ?? usual : usual
}

/// As many consecutive seeds as `seedCount` gives.
package func seeds(_ usual: Int, long: Int? = nil, from first: UInt64 = 1) -> Range<UInt64> {
    first..<first + UInt64(seedCount(usual, long: long))
}

/// The arguments of a test: `usual` in every run, and those in `long` as well with the long cases.
package func cases<Case>(_ usual: [Case], long: [Case]) -> [Case] {
    runsLongTests ? usual + long : usual
}
