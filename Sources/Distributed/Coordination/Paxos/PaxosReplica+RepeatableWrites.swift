import DataModel
import Primitives
import Storage

/// A repeatable write has a row in its partition of the Paxos table. Its ID is the clustering key, and its timestamp is stored as
/// a promise. The row is therefore streamed with the state.
extension PaxosReplica {
    func firstTimestamp(of write: UUID, _ key: [UInt8], _ token: Token) async throws(ReplicaError) -> Int64? {
        let ballot: Ballot = try await readRow(key, token) { try table.clustering(of: write) }.state.promised
        return ballot.isNone ? nil : ballot.microseconds
    }

    func remember(_ write: RepeatableWrite.Record, _ key: [UInt8], in store: TableStore) async throws {
        let state: PaxosState = PaxosState(promised: Ballot(microseconds: write.timestamp, tie: 0))
        let mutation: [UInt8] = table.mutation(
            in: try table.clustering(of: write.id), key: key, from: PaxosTable.Stored(), to: state,
            PaxosTable.Lifetime(now: shard.trustedSeconds, seconds: RepeatableWrite.retentionSeconds))
        _ = try await shard.applyWhenAdmitted(mutation, to: store, WriteTicket(.paxos))
    }
}
