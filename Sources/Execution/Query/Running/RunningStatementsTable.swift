import CQL
import DataModel
import Environment
import Primitives

/// `system_views.running_statements`: SELECT lists the statements that this node coordinates, and DELETE cancels a read.
///
/// Every role sees and cancels its own. Those of other roles need the SELECT and MODIFY permissions on the table.
struct RunningStatementsTable: Sendable {
    static let definition: TableDefinition = NodeStateTables.view(
        "running_statements", "statements that this node is coordinating; DELETE cancels a read",
        partition: [("id", .uuid)],
        [
            ("address", .inet), ("cancellable", .boolean), ("cancelled", .boolean), ("consistency", .text),
            ("elapsed_ms", .bigint), ("port", .int), ("progress_percent", .int), ("same_connection", .boolean),
            ("statement", .text),
            ("username", .text),
        ])

    let group: ShardGroup
    /// The request that reads the table, or deletes from it.
    let context: RequestContext

    /// Returns the statements that the caller may see, except the caller's own request.
    func rows() async throws -> [NodeStateTables.Row] {
        let canListAll: Bool = isGranted(.select)
        var rows: [NodeStateTables.Row] = []
        for shard in group.executors.indices {
            rows += try await group.run(on: shard) { executor in
                executor.clientServices.value.registry.statements.compactMap { id, statement -> NodeStateTables.Row? in
                    if let own = context.cancellation, own === statement.cancellation { return nil }
                    return canListAll || isOwn(statement) ? row(id, statement) : nil
                }
            }
        }
        return rows
    }

    /// Cancels a read. Once this has returned, that read cannot succeed.
    func cancel(_ id: UUID) async throws {
        for shard in group.executors.indices {
            let isFound: Bool = try await group.run(on: shard) { executor in
                let registry: any StatementRegistry = executor.clientServices.value.registry
                guard let found = registry.statements.first(where: { $0.id == id }) else { return false }
                try cancel(found.statement, id)
                return true
            }
            if isFound { return }
        }
        throw CQLError.invalid(
            message: "Statement \(id) is not running on this node: it has finished, or has another coordinator")
    }

    private func cancel(_ statement: any RunningStatement, _ id: UUID) throws(CQLError) {
        if !isOwn(statement) { try context.login?.principal.require(.modify, on: RunningStatementsTable.resource) }
        guard statement.cancellation != nil else {
            throw .invalid(
                message: "Statement \(id) was not cancelled and may take effect: only a read that is executing can be "
                    + "cancelled")
        }
        statement.cancel()
    }

    private static var resource: AccessResource { .table(keyspace: definition.keyspace, name: definition.name) }

    /// Ignores the SELECT permission that every role has on this table without a grant.
    private func isGranted(_ permission: PermissionSet) -> Bool {
        guard let principal = context.login?.principal, !principal.isUnrestricted else { return true }
        return principal.rules.permissions(of: principal.roles, on: RunningStatementsTable.resource).contains(
            permission)
    }

    private func isOwn(_ statement: any RunningStatement) -> Bool {
        guard let principal = context.login?.principal else { return true }
        // A role that was dropped and recreated is a different role.
        return (try? statement.login?.principal.renewed(under: principal.rules))?.role == principal.role
    }

    private func row(_ id: UUID, _ statement: any RunningStatement) -> NodeStateTables.Row {
        let elapsed: UInt64 = group.host.time.monotonicNanoseconds &- statement.arrivedNanoseconds
        var row: NodeStateTables.Row = [
            "id": .uuid(id), "statement": .text(statement.displayText),
            "elapsed_ms": .bigint(Int(clamping: elapsed / 1_000_000)),
            "cancellable": .boolean(statement.cancellation != nil),
            "cancelled": .boolean(statement.cancellation?.isCancelled == true),
            "username": .text(statement.login?.principal.role ?? "anonymous"),
        ]
        row["progress_percent"] = statement.cancellation?.percent.map { .int($0) }
        row["consistency"] = statement.consistency.map { .text($0.name) }
        if let client = statement.client {
            row["address"] = InetAddress(bytes: client.host).map { .inet($0) }
            row["port"] = .int(Int(client.port))
            row["same_connection"] = .boolean(client == context.client && isOwn(statement))
        }
        return row
    }
}
