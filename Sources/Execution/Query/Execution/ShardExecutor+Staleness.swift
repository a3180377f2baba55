package import CQL
package import Coordination
import DataModel
import Environment
import Primitives

/// Requests on a node whose cluster metadata is out of date.
extension ShardExecutor {
    /// Waits for newer metadata that this node knows to exist. Returns the reason if it did not arrive.
    package func catchUp() async -> StaleMetadata? {
        replica.mayBeStale(at: time.monotonicNanoseconds) ? await group.coordination.lag.catchUp(on: loop) : nil
    }

    /// Rejects a write, because it might be encoded for columns that no longer exist.
    ///
    /// - Parameter tables: those that it writes to; nil stands for any table.
    func rejectWriteIfStale(_ context: RequestContext, to tables: @autoclosure () -> [UUID?] = [nil]) throws(CQLError) {
        guard let staleness = context.staleness, tables().contains(where: staleness.affects) else { return }
        throw ShardExecutor.staleMetadataError(staleness)
    }

    /// Rejects a statement that a revoked permission might authorize. Drivers can still read the system tables that
    /// describe the cluster, so they can find another node.
    func rejectAccessIfStale(_ statement: PreparedStatement, _ context: RequestContext) throws(CQLError) {
        guard let staleness = context.staleness, staleness.affectsAccess, context.login != nil else { return }
        switch statement.plan {
        case .use: return
        case .select(let plan) where plan.table.isComputed && plan.table.keyspace == "system": return
        case .select where !staleness.affects(statement.table?.definition.id): return
        case .modification(let plan) where !staleness.affects(plan.table.definition.id): return
        case .batch(let batch) where !batch.plans.contains(where: { staleness.affects($0.table.definition.id) }): return
        default: throw ShardExecutor.staleMetadataError(staleness)
        }
    }

    /// Rejects a change of the metadata that would wait for this node's disk, and then have an unknown outcome.
    func rejectDefinitionIfStalled() throws(CQLError) {
        guard coordination.view.localHealth == .stalled else { return }
        throw .overloaded(
            message: "The request was refused, because this node's disk does not respond. Use another node.")
    }

    /// Replaces an error that may only mean that this node lacks a new table, column or grant. Drivers would not
    /// try another node. A feed read times out while it waits for the schema.
    package func replacingIfBehind(_ failure: CQLError) -> CQLError {
        switch failure {
        case .invalid, .unauthorized, .readTimeout:
            guard group.coordination.lag.isBehind else { return failure }
            return .overloaded(
                message: "The request was refused, because this node has not applied the latest cluster metadata yet. "
                    + "Use another node. With the older metadata, the error is: \(failure.message)")
        default: return failure
        }
    }

    /// Drivers respond to OVERLOADED by trying the next node.
    private static func staleMetadataError(_ staleness: StaleMetadata) -> CQLError {
        .overloaded(message: "The request was refused, because this node \(staleness.reason). Use another node.")
    }
}
