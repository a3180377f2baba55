import Cluster
import Coordination
import Environment

/// Reports a node as not ready while it cannot catch up with the cluster's metadata.
struct MetadataLagWatch: Sendable {
    let lag: MetadataLag
    let condition: ConditionKeeper
    let host: Host

    private static let pause: Duration = .seconds(1)

    func begin() -> any BackgroundWork {
        host.background.run("watch metadata lag", on: host.loops[0]) {
            while true {
                do throws(CancellationError) {
                    try await host.time.sleep(for: MetadataLagWatch.pause)
                } catch { return }
                condition.note(.metadata, lag.staleness?.reason)
            }
        }
    }
}
