import Cluster
package import DataModel
import Environment
import Query
package import Storage

/// Measures this node's data size and gossips it, for `nodetool status`.
package enum NodeLoad {
    /// The sampling interval. The load is only informational, so it is gossiped only when it changes by over 1%.
    private static let interval: Duration = .seconds(5)

    static func publish(of services: Node.Services) async {
        var publishedByteCount: Int?
        repeat {
            let byteCount: Int = await byteCount(of: services.engine, services.metadata.current?.schema ?? Schema())
            guard publishedByteCount.map({ abs(byteCount - $0) > $0 / 100 }) ?? true else { continue }
            publishedByteCount = byteCount
            // Cassandra tools expect this value to have a decimal point.
            services.gossip.publish(.load, "\(byteCount).0")
        } while await services.host.time.tick(interval)
    }

    /// Returns the total size of all tables, on disk and in memtables.
    package static func byteCount(of engine: StorageEngine, _ shared: Schema) async -> Int {
        var byteCount = 0
        for keyspace in LiveSchema.withLocalKeyspaces(shared).sortedKeyspaces where !keyspace.isVirtual {
            for table in keyspace.sortedTables {
                // Skip a table that is being dropped.
                guard let statistics = try? await engine.statistics(of: table.id) else { continue }
                byteCount += statistics.diskByteCount + statistics.memtableByteCount
            }
        }
        return byteCount
    }
}
