import CQL
import Cluster
import Coordination
import DataModel
import Query

/// Creates, updates and drops change logs together with their tables.
struct ChangeLogRules {
    typealias Outcome = SchemaChangeApplier.Outcome

    let applier: SchemaChangeApplier

    func updatingLogs(after outcome: Outcome, of statement: Statement) throws(CQLError) -> Outcome {
        guard var keyspace = outcome.keyspace, let before = applier.schema.keyspace(keyspace.name) else {
            return outcome
        }
        let (difference, context): (TableDifference, SchemaContext) = (
            TableDifference(from: before, to: keyspace), applier.context
        )
        let touched: [TableDefinition] = difference.dropped + difference.altered.map(\.after) + difference.created
        if let log = touched.first(where: { $0.options.extensions[TableOptions.changeFeedName] != nil }) {
            throw .invalid(message: "\(log.name) stores a change feed. Use the option cdc of its table instead")
        }
        var result: Outcome = outcome
        for table in difference.dropped { keyspace.tables[table.changeLogName] = nil }
        for (old, new) in difference.altered {
            guard let log = before.changeLog(of: old), var feed = log.changeFeed else { continue }
            feed.addEvent(
                statement.cqlText, at: context.nowMicroseconds,
                retentionSeconds: new.options.changes.retentionSeconds)
            keyspace.tables[log.name] = new.options.cdc ? feed.log(of: new, id: log.id) : nil
        }
        if case .table(let name) = outcome.event.target, let table = keyspace.tables[name], table.options.cdc,
            keyspace.changeLog(of: table) == nil, before.tables[name]?.options.cdc != true || setsCDCOption(statement)
        {
            if table.isView {
                result.warnings.append("A materialized view has no change feed. Read that of its base table")
            } else if context.formats < .changeFeeds {
                result.warnings.append(ChangeFeed.upgradeWarning(for: table))
            } else {
                keyspace.startFeed(of: table, seed: context.newTableID, nowMicroseconds: context.nowMicroseconds)
            }
        }
        result.keyspace = keyspace
        return result
    }

    /// `cdc` may have been set under a release that ignored it. Unrelated statements must not start a costly feed.
    private func setsCDCOption(_ statement: Statement) -> Bool {
        guard case .alterTable(let alter) = statement, case .setProperties(let properties) = alter.change else {
            return false
        }
        return properties.contains { $0.name == "cdc" }
    }
}
