import CQL
import Coordination
import DataModel
import Environment
import Primitives

/// Keeps writes to tables with change feeds from overlapping a truncation (`FeedWriteGate`).
extension ShardWriter {
    func writesToFeed(_ workItems: [PartitionWork]) -> Bool {
        guard let changes = replica.changes, changes.hasFeeds else { return false }
        return workItems.contains { changes.log(of: $0.table.definition.id) != nil }
    }

    func betweenTruncations(
        of workItems: [PartitionWork], _ context: RequestContext, _ write: () async throws -> QueryResult
    ) async throws -> QueryResult {
        guard let gate = replica.changes?.gate else { return try await write() }
        let tables: Set<UUID> = Set(workItems.map(\.table.definition.id))
        let deadline: Deadline = Deadline(configuration.timeouts.write, requested: context.timeout, host.time)
        guard try await gate.enter(tables, byNanoseconds: deadline.nanoseconds) else {
            let name: String = workItems.first { gate.isClosed($0.table.definition.id) }?.table.name ?? "its table"
            throw CQLError.overloaded(
                message: "The write was not applied, because \(name) has a change feed and is being truncated. Retry it"
            )
        }
        defer { gate.leave(tables) }
        return try await write()
    }
}
