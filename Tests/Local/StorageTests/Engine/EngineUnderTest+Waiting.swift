import Environment
import TestSupport
import Testing

@testable import Storage
@testable import Tables

extension EngineUnderTest: Pausing {
    func pause(_ duration: Duration) async throws {
        try await host.time.sleep(for: duration)
    }

    /// Waits until an SSTable is quarantined, and the lost tokens of every such SSTable are known.
    func waitUntilCorruptionIsExamined() async throws {
        try await wait(until: "the corruption is examined", within: .seconds(5)) {
            !engine.health.quarantinedSSTables.isEmpty
                && engine.health.quarantinedSSTables.allSatisfy { $0.lost != nil }
        }
    }
}
