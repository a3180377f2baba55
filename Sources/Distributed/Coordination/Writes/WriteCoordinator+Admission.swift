import Cluster
package import DataModel
import Environment

/// When a client's write may start, and which replicas it leaves to hints (docs/decisions/admission.md).
extension WriteCoordinator {
    /// Levels that can need another datacenter have their own window, so that a slow region does not hold up the others.
    /// So do those that need every replica or every datacenter.
    @inline(__always)
    package func gate(for level: Consistency) -> WriteGate {
        switch level {
        case .any, .one, .localOne, .localQuorum, .localSerial, .nodeLocal: localGate
        case .two, .three, .quorum, .serial: globalGate
        case .eachQuorum, .all: strictGate
        }
    }

    /// Whether a write at this level may have to wait for another datacenter.
    package func isDistant(_ level: Consistency) -> Bool {
        view.topology.datacenters.count > 1 && gate(for: level) !== localGate
    }

    /// Adopts this node's health. Copies that wait for a hung disk stop counting, or they would block their clients.
    package func follow(_ health: LocalHealth) {
        view.localHealth = health
        if health == .stalled { heldCopies.releaseAll() }
    }

    /// Whether a client's write should wait: for the window, or because full send queues would make it fail.
    @inline(__always)
    package func mustWait(byteCount: Int, _ plan: ReplicaPlan, _ level: Consistency) -> Bool {
        // All windows share the send queues.
        let unanswered: Int = localGate.window.byteCount &+ globalGate.window.byteCount &+ strictGate.window.byteCount
        return gate(for: level).mustWait
            || unanswered &+ backlog.byteCount > 2 << 20 && lacksSendSpace(byteCount: byteCount, plan, level)
    }

    @inline(never)
    private func lacksSendSpace(byteCount: Int, _ plan: ReplicaPlan, _ level: Consistency) -> Bool {
        let alive: UInt64 = view.writable(of: plan)
        var full: UInt64 = 0
        for position in Positions(alive) where position != plan.localPosition {
            let node: NodeID = plan.set.node(at: position)
            let link: PeerLink =
                byteCount > MessageSettings.largeByteCount
                ? view.messages.link(to: node, lane: .bulk) : plan.link(at: position, of: view.messages)
            // Waiting does not help if the replica has stopped responding.
            if link.isFull, !view.messages.isSilent(node) { full |= 1 << UInt64(position) }
        }
        guard full != 0, level != .any, case let rule = plan.writeRule(level) else { return false }
        return rule.isMet(by: alive) && !rule.isMet(by: alive & ~full)
    }

    /// Whether a replica is far behind the others and has so many requests that a view update becomes a hint. The updates
    /// for it would otherwise fill the backlog of its base replicas, which then take no more writes.
    ///
    /// That backlog is limited in bytes, so the larger the update, the fewer requests are too many.
    func isFlooded(_ position: Int, of plan: ReplicaPlan, among alive: UInt64, byteCount: Int) -> Bool {
        outstandingCount(at: position, of: plan, byteCount: byteCount) > (1 << 20) / max(byteCount, 4 << 10)
            && view.ranking(alive, of: plan).farBehind >> UInt64(position) & 1 != 0
    }

    /// Counts the unanswered requests on the links that a write of some size takes to a peer.
    func outstandingCount(at position: Int, of plan: ReplicaPlan, byteCount: Int) -> Int {
        let count: Int = plan.link(at: position, of: view.messages).outstandingCount
        guard byteCount > MessageSettings.largeByteCount else { return count }
        return count + view.messages.link(to: plan.set.node(at: position), lane: .bulk).outstandingCount
    }

    /// Returns the live replicas without the peers whose backlog is full and that the consistency level can do without.
    @inline(never)
    func withoutLaggards(_ alive: UInt64, _ plan: ReplicaPlan, _ quorum: WriteQuorum) -> UInt64 {
        let doubtful: UInt64 =
            quorum.failed | view.ranking(alive, of: plan).unusable | (view.localHealth == .stalled ? plan.localBit : 0)
        var kept: UInt64 = alive
        var full: UInt64 = Positions(alive & ~plan.localBit).reduce(0) {
            backlog.isFull(plan.link(at: $1, of: view.messages), view) ? $0 | 1 << UInt64($1) : $0
        }
        func byteCount(_ position: Int) -> Int { plan.link(at: position, of: view.messages).backlogByteCount }
        while let worst = Positions(full).max(by: { byteCount($0) < byteCount($1) }) {
            let bit: UInt64 = 1 << UInt64(worst)
            full &= ~bit
            if quorum.rule.isMet(by: kept & ~bit & ~doubtful) { kept &= ~bit }
        }
        if kept != alive { reached(.backlogBecomesHint) }
        return kept
    }
}
