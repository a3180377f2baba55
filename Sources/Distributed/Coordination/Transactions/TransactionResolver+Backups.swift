import Cluster
import DataModel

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
            if await paxos.replica.shard.recordGroup(
                mutations, on: run.plan, run.rule, within: run.request.timeouts.write)
            {
                return
            }
            throw CoordinationFailure.writeTimedOut(.simple, run.request.serial, received: 0, required: run.rule.needed)
        }
    }
}
