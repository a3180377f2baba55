import Environment

/// Adapts the host's entropy source to the standard library's shuffles.
struct EntropyGenerator: RandomNumberGenerator {
    private let entropy: any Entropy

    init(_ entropy: any Entropy) {
        self.entropy = entropy
    }

    mutating func next() -> UInt64 { entropy.next() }
}
