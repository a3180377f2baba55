import Cluster
import DataModel
import Environment
import Primitives
import Storage

extension ReplicaShard {
    /// Has the replicas of a plan record a group. Returns whether enough of them have confirmed it.
    func recordGroup(
        _ mutations: [[UInt8]], on plan: ReplicaPlan, _ rule: ConsistencyRequirement, within limit: Duration
    ) async -> Bool {
        let (view, loop): (ClusterView, any Loop) = (admission.view, store.loop)
        let targets: UInt64 = plan.writable(view.liveness) & rule.members
        let collector: PaxosResponseCollector<RecordRound> = PaxosResponseCollector(
            RecordRound(rule: rule, possible: targets), on: loop)
        let body: [UInt8] = WriteGroup.encode(mutations)
        view.messages.renewClock()
        for position in 0..<min(plan.set.count, ConsistencyRequirement.maximumReplicaCount)
        where targets & 1 << UInt64(position) != 0 {
            if position == plan.localPosition {
                recordGroup(mutations)
                collector.update { $0.confirm(position) }
                continue
            }
            let node: NodeID = plan.set.node(at: position)
            let link: PeerLink = view.messages.link(to: node, lane: .data)
            guard
                link.begin(
                    .paxosRecordGroup, for: collector, tag: UInt64(position),
                    timeoutMilliseconds: limit.paxosMilliseconds) == .ready
            else {
                collector.update { $0.failed(position, node, .nodeDown) }
                continue
            }
            link.output.write(body)
            link.end()
        }
        return rule.isMet(by: await collector.wait(atMost: limit).confirmed)
    }

    /// Whether a backup needs the groups that write to a table.
    func recordsGroups(of table: UUID) -> Bool {
        admission.view.messages.formats >= .wholeTransactions
            && recorders.all.contains { $0.isRecording(table, on: store.loop.index) }
    }
}

private struct RecordRound: ParticipantResponses, Sendable {
    let rule: ConsistencyRequirement
    var possible: UInt64
    var confirmed: UInt64 = 0

    var hasRefusal: Bool { false }
    var isOver: Bool { rule.isMet(by: confirmed) || !rule.isMet(by: possible) }

    mutating func confirm(_ position: Int) { confirmed |= 1 << UInt64(position & 63) }
    mutating func replied(_ position: Int, _ body: RawSpan) { confirm(position) }
    mutating func failed(_ position: Int, _ node: NodeID, _ reason: ReplicaFailure) {
        possible &= ~(1 << UInt64(position & 63))
    }
}
