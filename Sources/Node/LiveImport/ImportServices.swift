package import AntiEntropy
package import Backup
package import Cluster
package import Coordination
package import DataModel
package import Environment
package import NodeCore
package import NodeRuntime
package import Primitives
package import Query
package import Storage
package import Views

/// The node services that an import uses.
package protocol ImportServices: Sendable {
    var backups: BackupService { get }
    var host: Host { get }
    var local: LocalNode { get }
    var messages: NodeMessages { get }
    var metadata: MetadataLog { get }
    var engine: StorageEngine { get }
    var coordination: NodeCoordination { get }
    var gossip: GossipLoop { get }
    var repair: NodeRepair { get }
    var group: ShardGroup { get }
    var views: NodeViews { get }
}

extension Node.Services: ImportServices {}

extension ImportServices {
    package func hasFeed(_ table: UUID) -> Bool {
        metadata.current?.schema.changeFeeds.contains { $0.base.id == table } ?? false
    }

    /// The replicas of each range of a table; nil while they are changing, or if they cannot be determined.
    package func settledReplicas(of table: TableDefinition) -> [RingRange: [NodeID]]? {
        guard let replication = metadata.current?.schema.keyspace(table.keyspace)?.replication,
            let topology = repair.topology()
        else { return [:] }
        // The import then falls back to row by row, which reports the error.
        guard let placement = try? topology.placement(forKeyspace: table.keyspace, replication: replication) else {
            return nil
        }
        let ranges: [PlacedRange] = placement.scanRanges
        guard ranges.allSatisfy(\.replicas.isSettled) else { return nil }
        return ranges.reduce(into: [:]) { $0[$1.range] = $1.replicas.natural }
    }

    /// The hold includes replicas that receive no rows. Otherwise their repair watermarks would claim that they have
    /// the imported rows.
    package func importHold(of table: UUID) -> ImportHold {
        let (metadata, liveness, local): (MetadataLog, Liveness, NodeID) = (
            metadata, gossip.liveness, NodeID(local.hostID)
        )
        return ImportHold(table, watermarks: repair.watermarks, messenger: messages.service, host: host) {
            guard let current = metadata.current, current.formats >= .checkedWrites else { return [] }
            return current.members.filter { $0.state != .left && $0.id != local && liveness.isAlive($0.id) }.map(\.id)
        }
    }
}
