import Cluster
import Coordination
import Environment

/// Drives the heartbeat of `MetadataLag`, and reports the node as not ready while its metadata is stale.
struct MetadataLagWatch: Sendable {
    let lag: MetadataLag
    let metadata: MetadataLog
    let condition: HealthReporter
    let host: Host

    /// The polling interval on a node without peers.
    private static let idleInterval: Duration = .seconds(1)

    func run() async {
        defer { lag.recordHeartbeat(expectsAnother: false) }
        while true {
            let hasOthers: Bool = (metadata.current?.members.count ?? 0) > 1
            lag.recordHeartbeat(expectsAnother: hasOthers)
            guard await host.time.tick(hasOthers ? MetadataLag.heartbeat : MetadataLagWatch.idleInterval) else {
                return
            }
            condition.note(.metadata, lag.staleness?.reason)
        }
    }
}
