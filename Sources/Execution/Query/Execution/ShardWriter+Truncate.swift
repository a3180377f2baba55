import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives

/// TRUNCATE.
extension ShardWriter {
    /// Truncates a table and then its materialized views on all nodes. Every node must be up.
    func truncate(_ table: CompiledTable, _ context: RequestContext) async throws -> QueryResult {
        if table.isNodeLocal {
            throw CQLError.unauthorized(message: "\(table.keyspace) keyspace is not user-modifiable.")
        }
        let coordinator: TruncationCoordinator = group.coordination.truncation
        let members: [Member] = coordination.view.topology.members
        let views: [UUID] = table.views.dependents.map(\.id)
        let time: any TimeSource = host.time
        let limit: Duration = context.deadline(afterArrival: context.timeout ?? configuration.timeouts.truncate, time)
            .remaining(time)
        // Peers get a slightly shorter timeout, so that the error can name those that did not respond.
        let deadline = Deadline(limit - min(limit / 10, .milliseconds(250)), time)
        let done: Bool?
        do {
            done = try await host.within(limit, on: loop, "truncate") {
                try await coordinator.truncate(
                    table.definition.id, views: views, members: members, timeout: deadline.remaining(time))
                return true
            }
        } catch {
            throw CQLError.truncateError(message: "Error during truncate: \(ShardWriter.message(error))")
        }
        if done == nil {
            throw CQLError.truncateError(message: "Truncating \(table.name) timed out. \(ShardWriter.timeoutAdvice)")
        }
        return .void
    }

    private static let timeoutAdvice: String =
        "Some rows may have been removed. Repeat it, with USING TIMEOUT if the automatic snapshot needs longer"

    private static func message(_ error: any Error) -> String {
        if case .timedOut? = error as? TruncationFailure { return "\(error). \(timeoutAdvice)" }
        if case .storage(let failure)? = error as? TruncationFailure { return StorageFailure.message(failure) }
        return StorageFailure.message(error)
    }
}
