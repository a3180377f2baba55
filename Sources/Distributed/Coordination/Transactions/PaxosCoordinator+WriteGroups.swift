import Cluster
import DataModel
import Environment
import Primitives

extension TransactionResolver {
    /// Has a quorum record a committed transaction as a whole, if a backup needs that. No part may be applied before.
    ///
    /// - Parameter intents: those of all participants, whose runs are idle.
    func recordForBackups(_ intents: [(run: PaxosRun, mutation: [UInt8])]) async throws {
        let backedUp: [PaxosRun] = intents.map(\.run).filter(\.isBackedUp)
        guard let run = backedUp.max(by: { $0.rule.needed < $1.rule.needed }),
            case let mutations = intents.map(\.mutation).filter({ !$0.isEmpty }), mutations.count > 1
        else { return }
        _ = try await map([run], by: \.request.token) { run, paxos in try await paxos.record(mutations, run) }
    }
}

extension PaxosCoordinator {
    fileprivate func record(_ mutations: [[UInt8]], _ run: PaxosRun) async throws {
        run.trace?.add("Recording the transaction for a backup")
        let targets: UInt64 = run.plan.writable(view.liveness) & run.rule.members
        let collector: PaxosResponseCollector<RecordRound> = PaxosResponseCollector(
            RecordRound(rule: run.rule, possible: targets), on: loop)
        let (body, limit): ([UInt8], Duration) = (WriteGroup.encode(mutations), run.request.timeouts.write)
        view.messages.renewClock()
        for position in 0..<min(run.plan.set.count, ConsistencyRequirement.maximumReplicaCount)
        where targets & 1 << UInt64(position) != 0 {
            if position == run.plan.localPosition {
                replica.shard.recordGroup(mutations)
                collector.update { $0.confirm(position) }
                continue
            }
            let node: NodeID = run.plan.set.node(at: position)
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
        let confirmed: UInt64 = await collector.wait(atMost: limit).confirmed
        if run.rule.isMet(by: confirmed) { return }
        throw CoordinationFailure.writeTimedOut(
            .simple, run.request.serial, received: run.rule.received(confirmed), required: run.rule.needed)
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
