package import Testing

/// A simulated world in which a test can let virtual time pass.
package protocol Pausing {
    func pause(_ duration: Duration) async throws
}

extension Pausing {
    /// Waits until `condition` holds, and fails the test if it does not within `limit` of virtual time.
    package func wait(
        until goal: String, within limit: Duration, sourceLocation: SourceLocation = #_sourceLocation,
        _ condition: () async throws -> Bool
    ) async throws {
        let pollCount = 100
        for _ in 0..<pollCount {
            if try await condition() { return }
            try await pause(limit / pollCount)
        }
        let isReached: Bool = try await condition()
        try #require(isReached, "waited \(limit) in vain until \(goal)", sourceLocation: sourceLocation)
    }
}
