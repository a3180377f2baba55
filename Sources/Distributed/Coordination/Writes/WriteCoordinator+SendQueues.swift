import Cluster
package import DataModel

extension WriteCoordinator {
    /// Whether a client's write should wait: for the window, or because full send queues would make it fail.
    @inline(__always)
    package func mustWait(byteCount: Int, _ plan: ReplicaPlan, _ level: Consistency) -> Bool {
        mustWait || window.byteCount > 2 << 20 && lacksSendSpace(byteCount: byteCount, plan, level)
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
