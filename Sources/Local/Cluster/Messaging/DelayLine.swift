import Environment
import Primitives

/// The time by which a node holds back what it sends to its peers, to imitate a slow node or a distant datacenter.
package struct AddedDelays: Sendable, Equatable {
    package var toAll: Duration = .zero
    /// In addition to `toAll`.
    package var toOtherDatacenters: Duration = .zero

    package init() {}
}

/// Delays the bytes of one connection, and keeps their order when the delay changes.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class DelayLine: @unchecked Sendable {
    private let connection: any Connection
    private let loop: any Loop
    private let time: any TimeSource
    private var held: ArraySlice<(dueNanoseconds: UInt64, bytes: [UInt8])> = []
    private var timer: (any LoopTimer)?

    init(_ connection: any Connection, on loop: any Loop, _ time: any TimeSource) {
        (self.connection, self.loop, self.time) = (connection, loop, time)
    }

    var isEmpty: Bool { held.isEmpty }

    func send(_ bytes: [UInt8], after delay: Duration) {
        held.append((time.monotonicNanoseconds &+ delay.clampedNanoseconds, bytes))
        if timer == nil { sendDue() }
    }

    func discard() {
        timer.take()?.cancel()
        held = []
    }

    private func sendDue() {
        let now: UInt64 = time.monotonicNanoseconds
        var output = ByteWriter()
        while let first = held.first, first.dueNanoseconds <= now { output.write(held.removeFirst().bytes) }
        timer = held.first.map { loop.schedule(after: .nanoseconds($0.dueNanoseconds - now)) { [self] in sendDue() } }
        if !output.isEmpty { connection.send(&output) }
    }
}
