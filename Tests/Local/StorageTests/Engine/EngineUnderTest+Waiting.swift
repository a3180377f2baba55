import Environment
import Testing

extension EngineUnderTest {
    /// Waits until `condition` holds, and fails the test if it does not within `limit` of virtual time.
    func wait(
        until goal: String, within limit: Duration, sourceLocation: SourceLocation = #_sourceLocation,
        _ condition: () -> Bool
    ) async throws {
        let pollCount = 100
        for _ in 0..<pollCount {
            if condition() { return }
            try await host.time.sleep(for: limit / pollCount)
        }
        let isReached: Bool = condition()
        try #require(isReached, "waited \(limit) in vain until \(goal)", sourceLocation: sourceLocation)
    }
}
