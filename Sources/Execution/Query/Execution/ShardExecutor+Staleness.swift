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

    /// Rejects a statement that a revoked permission might authorize, or that names an outdated table. Drivers can still
    /// read the system tables that describe the cluster, so they can find another node.
    func rejectIfStale(_ statement: PreparedStatement, _ context: RequestContext) throws(CQLError) {
        guard let staleness = context.staleness else { return }
        try rejectIfOutdated(statement, staleness)
        guard staleness.affectsAccess, context.login != nil else { return }
        switch statement.plan {
        case .use: return
        case .select(let plan) where plan.table.isComputed && plan.table.keyspace == "system": return
        case .select, .modification, .batch: if !staleness.isLimited { fallthrough }
        default: throw ShardExecutor.staleMetadataError(staleness)
        }
    }

    /// Rejects a statement that was planned against a table which is known to have been altered or dropped. It would
    /// return dropped data, or have a driver bind values of the wrong types.
    package func rejectIfOutdated(_ statement: PreparedStatement, _ staleness: StaleMetadata) throws(CQLError) {
        if staleness.editedTables.isEmpty { return }
        // Copied keys have the masks of another table.
        let isCurrent: (CompiledTable) -> Bool = {
            !staleness.editedTables.contains($0.definition.id) && $0.copiedKeys == nil
        }
        let mayRun: Bool =
            switch statement.plan {
            case .select(let plan): isCurrent(plan.table)
            case .modification(let plan): isCurrent(plan.table)
            case .batch(let batch): batch.plans.allSatisfy { isCurrent($0.table) }
            case .transaction, .changes, .explain: false
            default: true
            }
        if !mayRun { throw ShardExecutor.staleMetadataError(staleness) }
    }

    /// Rejects a change of the metadata that would wait for this node's disk, and then have an unknown outcome.
    func rejectDefinitionIfStalled() throws(CQLError) {
        guard coordination.view.localHealth == .stalled else { return }
        throw .overloaded(
            message: "The request was refused, because this node's disk does not respond. Use another node.")
    }

    /// Replaces an error that may only mean that this node lacks a new table, column or grant. Drivers would not
    /// try another node, nor do they if a statement cannot be prepared again. A feed read times out while it waits for the schema.
    package func replacingIfBehind(_ failure: CQLError) -> CQLError {
        switch failure {
        case .invalid, .badCredentials, .unauthorized, .unprepared, .readTimeout:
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
