import Simulation
import Testing

extension SimulatedCluster {
    /// Polls `condition` once per virtual second, and fails the test if it does not hold within `seconds`.
    func waitUntil(
        _ goal: String, within seconds: Int, sourceLocation: SourceLocation = #_sourceLocation,
        _ condition: () async throws -> Bool
    ) async throws {
        var isReached = false
        for _ in 0..<seconds where !isReached {
            try await clients.sleep(for: .seconds(1))
            isReached = try await condition()
        }
        try #require(isReached, "Waited \(seconds) s in vain until \(goal).", sourceLocation: sourceLocation)
    }
}
