package import Cluster
package import Coordination
import DataModel
package import Environment

extension HintDelivery {
    /// Delivers a node's hints, except those for tables that have been dropped or truncated.
    package convenience init(
        store: HintStore, host: Host, messenger: MessageService, liveness: Liveness, metadata: MetadataLog,
        coordination: NodeCoordination, missed: MissedWrites
    ) {
        let truncations: TruncationTimes = coordination.services.truncations
        self.init(
            store: store, host: host, messenger: messenger, liveness: liveness,
            tableExists: { table in
                metadata.current?.schema.sortedKeyspaces.contains { $0.tables.values.contains { $0.id == table } }
                    ?? true
            }, truncatedAt: { truncations.time(of: $0) }, ticket: coordination.replica.hintTicket, missed: missed,
            clock: coordination.services.clock.data)
    }
}
