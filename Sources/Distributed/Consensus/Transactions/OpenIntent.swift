import Coordination
package import DataModel
import Environment
package import Primitives

/// An intent on this node whose transaction is not known to have ended, for operators.
package struct OpenIntent: Sendable {
    /// The first participant's ballot, which is the same in all intents of an attempt.
    package let attempt: UUID
    package let table: String
    package let token: Token
    package let ageMilliseconds: Int
    /// The tables of all participants.
    package let tables: String
    package let obstacle: String?

    init?(_ entry: OpenIntents.Entry, _ replica: PaxosReplica) {
        guard let own = entry.participant else { return nil }
        (attempt, table, token) = (entry.record.participants[0].origin.uuid, replica.name(of: own.table), own.token)
        ageMilliseconds = Int(
            clamping: (replica.shard.host.time.monotonicNanoseconds &- entry.seenNanoseconds) / 1_000_000)
        (tables, obstacle) = (replica.tableNames(of: entry.record), entry.obstacle)
    }
}

extension PaxosReplica {
    func tableNames(of record: TransactionRecord) -> String {
        Set(record.participants.map { name(of: $0.table) }).sorted().joined(separator: ", ")
    }
}
