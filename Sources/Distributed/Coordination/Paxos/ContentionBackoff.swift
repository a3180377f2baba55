package import Environment

/// Randomized exponential backoff for a Paxos proposer whose ballot was superseded. It lets competing proposers find
/// gaps between each other's rounds.
package struct ContentionBackoff: Sendable {
    private var count = 0

    /// The upper bounds of the first delay and of any delay.
    private static let firstMicroseconds: UInt64 = 2_000
    private static let longestMicroseconds: UInt64 = 50_000

    package init() {}

    /// Returns the next delay: a random duration up to a bound that doubles each time.
    ///
    /// - Parameter isShort: set by a proposer that must learn the outcome of its proposal before too many others are
    ///   decided.
    package mutating func next(_ entropy: any Entropy, isShort: Bool = false) -> Duration {
        var bound: UInt64 = min(
            ContentionBackoff.longestMicroseconds, ContentionBackoff.firstMicroseconds << UInt64(min(count, 16)))
        if isShort { bound = ContentionBackoff.firstMicroseconds }
        count += 1
        return .microseconds(Int64(entropy.next() % bound))
    }
}
