package import SimulatedHost
package import Testing

extension SimulatedWorld {
    /// Runs until `condition` holds, and fails the test if it does not within `limit` of virtual time.
    package func run(
        until goal: String, within limit: Duration, sourceLocation: SourceLocation = #_sourceLocation,
        _ condition: () throws -> Bool
    ) throws {
        let pollCount = 100
        for _ in 0..<pollCount {
            if try condition() { return }
            try run(for: limit / pollCount)
        }
        let isReached: Bool = try condition()
        try #require(isReached, "waited \(limit) in vain until \(goal) (seed \(seed))", sourceLocation: sourceLocation)
    }
}
