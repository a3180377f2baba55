package import Cluster
import DataModel
import Environment
package import Primitives
import Storage

extension ReplicaShard {
    /// Has the replicas of a plan record a group. Returns whether enough of them have confirmed it.
    package func recordGroup(
        _ mutations: [[UInt8]], on plan: ReplicaPlan, _ rule: ConsistencyRequirement, within limit: Duration
    ) async -> Bool {
        let (view, loop): (ClusterView, any Loop) = (admission.view, store.loop)
        let targets: UInt64 = plan.writable(view.liveness) & rule.members
        let collector: ConfirmationCollector = ConfirmationCollector(of: targets, rule, on: loop)
        let body: [UInt8] = WriteGroup.encode(mutations)
        view.messages.renewClock()
        for position in 0..<min(plan.set.count, ConsistencyRequirement.maximumReplicaCount)
        where targets & 1 << UInt64(position) != 0 {
            if position == plan.localPosition {
                recordGroup(mutations)
                collector.confirm(position)
                continue
            }
            let node: NodeID = plan.set.node(at: position)
            let link: PeerLink = view.messages.link(to: node, lane: .data)
            guard
                link.begin(
                    .paxosRecordGroup, for: collector, tag: UInt64(position),
                    timeoutMilliseconds: limit.messageMilliseconds) == .ready
            else {
                collector.fail(position)
                continue
            }
            link.output.write(body)
            link.end()
        }
        await collector.wait(atMost: limit)
        return collector.isConfirmed
    }

    /// Has a further replica record a group that only one node has recorded, because that node's crash would lose the record.
    ///
    /// A failure is ignored: the group is applied in any case, and its writes report the replicas that have failed.
    package func recordGroup(
        _ mutations: [[UInt8]], besides holder: NodeID, within limit: Duration, plan: (Int) -> ReplicaPlan?
    ) async {
        for (index, mutation) in mutations.enumerated() {
            guard let table = UUID(mutation.span.bytes), recordsGroups(of: table), let replicas = plan(index) else {
                continue
            }
            let own: UInt64 = replicas.set.position(of: holder).map { 1 << UInt64($0) } ?? 0
            let others: ConsistencyRequirement.Group = ConsistencyRequirement.Group(
                members: replicas.writable(admission.view.liveness) & ~own, needed: 1)
            if others.members == 0 { continue }
            _ = await recordGroup(
                mutations, on: replicas, ConsistencyRequirement([others], needed: 1), within: limit / 2)
            return
        }
    }

    /// Whether a backup needs the groups that write to a table.
    package func recordsGroups(of table: UUID) -> Bool {
        admission.view.messages.formats >= .wholeTransactions
            && recorders.all.contains { $0.isRecording(table, on: store.loop.index) }
    }
}
