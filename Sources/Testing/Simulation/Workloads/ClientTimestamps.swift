import Primitives

/// Generates unique client-side timestamps from clocks that may be off by seconds, so that timestamp order can differ
/// from arrival order.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class ClientTimestamps: @unchecked Sendable {
    private let clock: HistoryClock
    private var used: Set<Int64> = []

    init(_ clock: HistoryClock) {
        self.clock = clock
    }

    /// Returns the next timestamp, in microseconds since 1970.
    func next(_ client: WorkloadClient) -> Int64 {
        var timestamp: Int64 = clock.wallMicroseconds
        if client.generator.oneIn(4) { timestamp += Int64(client.generator.below(4_000_000)) - 2_000_000 }
        return unused(timestamp)
    }

    /// Returns a timestamp that is greater than all earlier ones from correct clocks.
    func nextInOrder() -> Int64 { unused(clock.wallMicroseconds) }

    private func unused(_ preferred: Int64) -> Int64 {
        var timestamp: Int64 = preferred
        while !used.insert(timestamp).inserted { timestamp += 1 }
        return timestamp
    }
}
