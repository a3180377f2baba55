import CQL
import Cluster
import DataModel
import Environment
import Primitives

@testable import Definitions
@testable import Query

extension NodeContext {
    /// Returns the context of a node without peers, clients, settings, roles or backups.
    static func standalone(
        _ local: LocalNodeDescription, host: Host, log: MetadataLog, limits: QueryLimits = QueryLimits()
    ) -> NodeContext {
        let sources = Sources(
            present: { _ in (local, []) }, clients: { [] }, settings: { [:] }, access: { AccessRules() },
            liveRows: { _ in [] })
        let context = NodeContext(
            local: local, host: host, sources: sources,
            schemaChanges: SchemaChanges(log: log, host: host), roleChanges: nil, limits: limits,
            reportTombstones: { _ in }, exportTrace: nil)
        context.runBackup.bind { _, _ in throw CQLError.invalid(message: "This node has no backups.") }
        return context
    }
}
