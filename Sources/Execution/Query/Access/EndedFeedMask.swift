import CQL
import ChangeFeeds
import Coordination
import DataModel
import Primitives

/// Hides the key in a consumer's position after its feed has ended.
///
/// The schema no longer tells which permissions and masks that key had. A table with the same name may be another one.
final class EndedFeedMask: Sendable {
    /// Replaces the position. A feed refuses it with the same error as the position itself.
    static let replacement: String = "ended"

    /// What the role's permissions on the table of consumers allow.
    let access: MaskAccess
    private let schema: Schema

    /// Nil for other tables, and for a role with UNMASK on the table of consumers.
    init?(on table: CompiledTable, _ context: RequestContext, in catalog: Catalog) {
        guard case .consumers? = table.copiedKeys, let principal = context.login?.principal else { return nil }
        self.access = MaskAccess(principal.permissions(on: table.accessResource))
        self.schema = catalog.schema
        if access == .clear { return nil }
    }

    func applied(to value: [UInt8]?) -> [UInt8]? {
        guard let position = CopiedKeys.snapshotPosition(in: value),
            !schema.changeFeeds.contains(where: { $0.log.id == position.log })
        else { return value }
        return Array(EndedFeedMask.replacement.utf8)
    }

    func applied(to plan: SelectPlan) -> SelectPlan {
        SelectPlan(
            table: plan.table, restrictions: plan.restrictions, indexes: plan.indexes,
            outputs: plan.outputs.map { OutputColumn(specification: $0.specification, selector: masked($0.selector)) },
            aggregates: plan.aggregates.map { AggregateUse(function: $0.function, argument: $0.argument.map(masked)) },
            callsUserFunctions: plan.callsUserFunctions, textCalls: plan.textCalls, grouping: plan.grouping,
            isDistinct: plan.isDistinct, isJSON: plan.isJSON, order: plan.order, limit: plan.limit,
            perPartitionLimit: plan.perPartitionLimit, warnings: plan.warnings)
    }

    private func masked(_ selector: CompiledSelector) -> CompiledSelector {
        switch selector {
        case .column(let column) where column.mask != nil:
            let mask = ScalarFunction("system.mask_position", [.text], returns: .text) { values, _ throws(CQLError) in
                self.applied(to: values[0])
            }
            return .call(mask, [selector])
        case .call(let function, let arguments): return .call(function, arguments.map(masked))
        case .column, .cellTimes, .term, .aggregate: return selector
        }
    }
}
