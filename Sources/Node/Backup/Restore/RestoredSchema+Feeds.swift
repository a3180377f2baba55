import Cluster
import Coordination
import DataModel

/// Change logs are not backed up. A restored table gets a new feed, so that no reader continues across the restore.
extension RestoredSchema {
    /// - Parameter merged: the cluster's schema with the restored tables.
    func startingFeeds(in merged: Schema, formats: FormatVersion, nowMicroseconds: Int64) -> Schema {
        if formats < .changeFeeds { return merged }
        var result: Schema = merged
        for table in tables where table.options.cdc {
            result.keyspaces[table.keyspace]?.startFeed(of: table, seed: table.id, nowMicroseconds: nowMicroseconds)
        }
        return ChangeConsumers.installed(in: result)
    }

    /// Names the feeds that the restore ends, and those that it cannot start.
    func feedWarnings(in live: ClusterMetadata) -> [String] {
        tables.compactMap { table -> String? in
            if table.options.cdc, live.formats < .changeFeeds { return ChangeFeed.upgradeWarning(for: table) + "." }
            guard live.schema.table(table.keyspace, table.changeLogName) != nil else { return nil }
            return "The change feed of \(table.keyspace).\(table.name) ended with the table that was replaced. "
                + (table.options.cdc ? "Restart its readers from a snapshot." : "The restored table has cdc = false.")
        }
    }
}
