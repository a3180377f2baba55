import Cluster
package import DataModel
import Environment
import Query
package import Storage

/// Measures this node's data size and gossips it, for `nodetool status`.
package final class NodeLoad: Sendable {
    /// The sampling interval. The load is only informational, so it is gossiped only when it changes by over 1%.
    private static let interval: Duration = .seconds(5)

    private let work: any BackgroundWork

    /// Starts sampling in the background.
    init(of engine: StorageEngine, _ metadata: MetadataLog, through gossip: GossipLoop, on host: Host) {
        let time: any TimeSource = host.time
        self.work = host.background.run("tell the load", on: host.loops[0]) {
            var publishedByteCount: Int?
            while true {
                let byteCount: Int = await NodeLoad.byteCount(of: engine, metadata.current?.schema ?? Schema())
                if publishedByteCount.map({ abs(byteCount - $0) > $0 / 100 }) ?? true {
                    publishedByteCount = byteCount
                    // Cassandra tools expect this value to have a decimal point.
                    gossip.publish(.load, "\(byteCount).0")
                }
                guard await time.tick(NodeLoad.interval) else { return }
            }
        }
    }

    package func stop() async {
        work.cancel()
        await work.wait()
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
