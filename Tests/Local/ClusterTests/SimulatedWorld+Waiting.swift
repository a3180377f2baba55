import SimulatedHost
import Testing

extension SimulatedWorld {
    /// Runs until `condition` holds, and fails the test if it does not within `limit` of virtual time.
    func run(
        until goal: String, within limit: Duration, sourceLocation: SourceLocation = #_sourceLocation,
        _ condition: () -> Bool
    ) throws {
        let pollCount = 100
        for _ in 0..<pollCount {
            if condition() { return }
            try run(for: limit / pollCount)
        }
        let isReached: Bool = condition()
        try #require(isReached, "waited \(limit) in vain until \(goal) (seed \(seed))", sourceLocation: sourceLocation)
    }
}
