import Cluster
import Environment
import Primitives

/// Sends a write to each remote datacenter once, through one of its replicas.
extension WriteCoordinator {
    /// Sends a mutation to one replica in a remote datacenter, which relays it to the others and returns their
    /// responses. The relay rotates among the replicas without lag, and the others follow if their links are full.
    ///
    /// - Returns: The positions that the message covers; 0 if it could not be sent to any replica.
    func relay(
        _ mutation: RawSpan, to positions: UInt64, _ plan: ReplicaPlan, _ operation: WriteOperation,
        _ timeoutMilliseconds: UInt32
    ) -> UInt64 {
        relayCount &+= 1
        let healthy: UInt64 = view.ranking(positions, of: plan).healthy
        var untried: UInt64 = positions
        while untried != 0 {
            let choices: UInt64 = untried & healthy == 0 ? untried : untried & healthy
            let first: Int = WriteCoordinator.position(relayCount % choices.nonzeroBitCount, in: choices)
            untried &= ~(1 << UInt64(first))
            let covered: UInt64 = relay(mutation, to: positions, through: first, plan, operation, timeoutMilliseconds)
            if covered != 0 { return covered }
        }
        return 0
    }

    private func relay(
        _ mutation: RawSpan, to positions: UInt64, through first: Int, _ plan: ReplicaPlan, _ operation: WriteOperation,
        _ timeoutMilliseconds: UInt32
    ) -> UInt64 {
        let isChecked: Bool = view.messages.checksWrites
        let link: PeerLink = plan.link(at: first, of: view.messages)
        let outcome: SendOutcome = link.begin(
            isChecked ? .checkedForwardedMutation : .forwardedMutation, for: operation, tag: operation.tag(first),
            timeoutMilliseconds: timeoutMilliseconds, placement: operation.placement, trace: operation.trace)
        guard outcome == .ready else { return 0 }
        if operation.waitsForViews { link.leaveUntimed() }
        var forwarded = ForwardedMutation(to: &link.output)
        var relayed: UInt64 = 0
        for position in Positions(positions) where position != first {
            let receiver: any ReplyReceiver = operation.trace.map { link.traced(operation, $0, .mutation) } ?? operation
            let request: UInt64 = link.expectAnswer(
                for: receiver, tag: operation.tag(position), timeoutMilliseconds: timeoutMilliseconds)
            if request == 0 { continue }
            forwarded.add(plan.set.node(at: position), request, to: &link.output)
            relayed |= 1 << UInt64(position)
        }
        if isChecked { operation.ticket.write(to: &link.output) }
        forwarded.finish(mutation, to: &link.output)
        operation.relay(to: relayed, through: first)
        link.end()
        return relayed | 1 << UInt64(first)
    }

    /// Returns the index of the set bit that has `rank` set bits below it.
    private static func position(_ rank: Int, in positions: UInt64) -> Int {
        var rest: UInt64 = positions
        for _ in 0..<rank { rest &= rest &- 1 }
        return rest.trailingZeroBitCount
    }

    /// Sends a write that its client still waits for directly to the replicas whose relay has fallen far behind them, or
    /// has answered for itself and seems unable to reach them.
    func bypassSlowRelays(of operation: WriteOperation, now: UInt64) {
        guard let plan = operation.plan else { return }
        let generation: UInt64 = operation.generation
        for group in plan.remoteGroups {
            let (relays, waiting): (UInt64, UInt64) = operation.relaying(in: group)
            let ranking: ReplicaRanking = view.ranking(group, of: plan)
            let isOverdue: Bool = ranking.isFarBehind(after: now &- min(now, operation.startNanoseconds))
            for position in Positions(waiting)
            where relays == 0 ? isOverdue : ranking.isFarBehind(relays, spare: position, isTimed: true) {
                guard operation.isActive, operation.generation == generation else { return }
                reached(.relayBypassed)
                operation.bypassRelay(position, plan.set.node(at: position))
            }
        }
    }
}
