package import Cluster
package import Environment

/// Counts the replicas that confirm a message, until they meet a rule or no longer can. A message's tag is the position of its
/// replica.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
package final class ConfirmationCollector: ReplyReceiver, @unchecked Sendable {
    private let rule: ConsistencyRequirement
    private let loop: any Loop
    private let ended: Awaited<Bool> = Awaited()
    private var possible: UInt64
    private var confirmed: UInt64 = 0

    package init(of targets: UInt64, _ rule: ConsistencyRequirement, on loop: any Loop) {
        (self.rule, possible, self.loop) = (rule, targets, loop)
        checkProgress()
    }

    package var isConfirmed: Bool { ended.end == true }

    package func confirm(_ position: Int) {
        confirmed |= 1 << UInt64(position & 63)
        checkProgress()
    }

    package func fail(_ position: Int) {
        possible &= ~(1 << UInt64(position & 63))
        checkProgress()
    }

    package func wait(atMost limit: Duration) async {
        if ended.end != nil { return }
        let timer: any LoopTimer = loop.schedule(after: limit) { [ended] in ended.finish(false) }
        _ = await ended.wait()
        timer.cancel()
    }

    private func checkProgress() {
        if rule.isMet(by: confirmed) { ended.finish(true) } else if !rule.isMet(by: possible) { ended.finish(false) }
    }

    package func waitingOperation(_ tag: UInt64) -> WaitingOperation? { ended.end == nil ? .write : nil }

    package func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) { confirm(Int(truncatingIfNeeded: tag)) }

    package func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {
        fail(Int(truncatingIfNeeded: tag))
    }
}

extension Duration {
    /// The duration as a message timeout: whole milliseconds, at least 1.
    package var messageMilliseconds: UInt32 { UInt32(max(1, min(3_600_000, clampedNanoseconds / 1_000_000))) }
}
