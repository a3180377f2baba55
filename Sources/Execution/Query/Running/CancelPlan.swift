import CQL
import Primitives

/// A DELETE from `system_views.running_statements`. It names one statement, so it cannot partially succeed.
package struct CancelPlan: Sendable {
    private let id: Expression

    init(_ statement: DeleteStatement, _ table: CompiledTable, _ binder: inout TermBinder) throws(CQLError) {
        var analyzer: WhereAnalyzer = WhereAnalyzer(table, purpose: .modification("DELETE"))
        let restrictions: Restrictions = try analyzer.analyze(statement.whereClause, &binder)
        guard case .equal(let id)? = restrictions.partitionKey.first, restrictions.filters.isEmpty,
            statement.deletions.isEmpty, statement.condition == .none, statement.timestamp == nil,
            statement.timeout == nil
        else {
            throw .invalid(
                message: "To cancel a statement, use DELETE FROM system_views.running_statements WHERE id = ? "
                    + "without other clauses")
        }
        self.id = id
    }

    func statementID(_ bindings: Bindings) throws(CQLError) -> UUID {
        let bytes: [UInt8] = try Restrictions.required(id, bindings, named: "id", isPartition: true)
        guard let found = UUID(bytes.span.bytes) else { throw .invalid(message: "Key may not be empty") }
        return found
    }
}
