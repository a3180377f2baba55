import Cluster
import Coordination
import DataModel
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
        _ = try await map([run], by: \.request.token) { run, paxos in
            run.trace?.add("Recording the transaction for a backup")
            let (shard, limit): (ReplicaShard, Duration) = (paxos.replica.shard, run.request.timeouts.write)
            guard await shard.recordGroup(mutations, on: run.plan, run.rule, within: limit) else {
                throw CoordinationFailure.writeTimedOut(
                    .simple, run.request.serial, received: 0, required: run.rule.needed)
            }
            guard run.rule.members.nonzeroBitCount == 1 else { return }
            let holder: NodeID = run.plan.set.node(at: run.rule.members.trailingZeroBitCount)
            await shard.recordGroup(mutations, besides: holder, within: limit) { (index: Int) in
                let mutation: [UInt8] = mutations[index]
                guard let table = UUID(mutation.span.bytes), let token = Token(ofMutation: mutation.span.bytes) else {
                    return nil
                }
                return paxos.replica.placement?.plan(of: table, token)
            }
        }
    }
}
