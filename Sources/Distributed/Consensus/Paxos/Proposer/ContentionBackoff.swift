import Coordination
import Environment

/// Randomized exponential backoff for a Paxos proposer whose ballot was superseded. It lets competing proposers find
/// gaps between each other's rounds.
struct ContentionBackoff: Sendable {
    private var count = 0

    /// The upper bound of the first delay.
    private static let firstMicroseconds: UInt64 = 2_000

    /// Returns the next delay: a random duration up to a bound that doubles each time.
    ///
    /// - Parameter isShort: set by a proposer that must learn the outcome of its proposal before too many others are
    ///   decided.
    mutating func next(_ entropy: any Entropy, _ roundTime: RoundTime, isShort: Bool = false) -> Duration {
        var bound: UInt64 = min(
            UInt64(roundTime.longestBackoff / .microseconds(1)),
            ContentionBackoff.firstMicroseconds << UInt64(min(count, 16)))
        if isShort { bound = ContentionBackoff.firstMicroseconds }
        count += 1
        return .microseconds(Int64(entropy.next() % bound))
    }
}
