import CQL
import Coordination
import DataModel
import Storage

/// `system_views.availability`: the consistency levels that currently have enough replicas for the statement in the
/// partition key.
///
/// The statement is planned with the reader's permissions and never executed.
enum AvailabilityTable {
    static let definition: TableDefinition = NodeStateTables.view(
        "availability", "the consistency levels that have enough replicas for a given statement",
        partition: [("statement", .text)], clustering: [("consistency", .text)],
        [
            ("available", .boolean), ("conditional", .boolean), ("down", .frozenList(.text)), ("note", .text),
            ("read_only", .frozenList(.text)), ("replica_sets", .int), ("replicas", .frozenList(.text)),
            ("required", .int), ("silent", .frozenList(.text)), ("usable", .int),
        ])

    private static let pingTimeout: Duration = .seconds(1)

    /// A full scan names no statement, so it returns no rows.
    static func rows(
        _ commands: [ReadCommand], _ context: RequestContext, on executor: ShardExecutor
    ) async throws -> [NodeStateTables.Row] {
        guard case .one(_, let key)? = commands.first?.partitions else { return [] }
        guard commands.count == 1 else {
            throw CQLError.invalid(message: "system_views.availability takes one statement at a time")
        }
        let text: String = String(decoding: key, as: UTF8.self)
        let statement: PreparedStatement = try executor.parse(text, keyspace: context.keyspace)
        try context.login?.check(statement, keyspace: context.keyspace, executor.catalog.schema)
        let demand: ReplicaDemand = try ReplicaDemand(statement, on: executor)
        var availability: ReplicaAvailability = ReplicaAvailability(demand, executor.coordination.view)
        availability.silent = await executor.group.coordination.services.messages.silentNodes(
            among: availability.livePeers, within: pingTimeout, executor.host)
        return availability.rows(statement: text)
    }
}
