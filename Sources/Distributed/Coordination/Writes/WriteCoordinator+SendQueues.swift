import Cluster
package import DataModel
import Environment

extension WriteCoordinator {
    /// Whether a client's write should wait: for the window, or because full send queues would make it fail.
    @inline(__always)
    package func mustWait(byteCount: Int, _ plan: ReplicaPlan, _ level: Consistency) -> Bool {
        mustWait || window.byteCount > 2 << 20 && lacksSendSpace(byteCount: byteCount, plan, level)
    }

    /// Suspends a task until it may start a write. Returns false at the deadline.
    package func waitForWindow(byteCount: Int, until deadline: UInt64) async -> Bool {
        guard mustWait else { return true }
        let turn: Awaited<Void> = Awaited()
        waitForWindow(until: deadline) { [self] in
            // The space is held until the task runs. Otherwise all waiting tasks would find the window open.
            window.begin(byteCount: byteCount)
            turn.finish(())
        }
        await turn.wait()
        window.begin(byteCount: -byteCount)
        return replica.host.time.monotonicNanoseconds < deadline
    }

    @inline(never)
    private func lacksSendSpace(byteCount: Int, _ plan: ReplicaPlan, _ level: Consistency) -> Bool {
        let alive: UInt64 = view.writable(of: plan)
        var full: UInt64 = 0
        for position in 0..<min(plan.set.count, ConsistencyRequirement.maximumReplicaCount)
        where position != plan.localPosition {
            let node: NodeID = plan.set.node(at: position)
            let link: PeerLink = view.messages.link(
                to: node, lane: byteCount > MessageSettings.largeByteCount ? .bulk : .data)
            // Waiting does not help if the replica has stopped responding.
            if link.isFull, !view.isLastResort(node) { full |= 1 << UInt64(position) }
        }
        guard full != 0, level != .any, case let rule = plan.writeRule(level) else { return false }
        return rule.isMet(by: alive) && !rule.isMet(by: alive & ~full)
    }
}
